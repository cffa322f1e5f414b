// The revisions of a configuration file, and the step from one to the next. They are kept in a
// directory beside the file, "sluice.yaml.history", which only its owner can read. If a process
// ends in the middle of a step, the file still has either the old or the new text, and the old text
// is saved as a revision. lock() prevents several programs from changing the file at the same time.
// One thread at a time.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/change/named_files.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::config {

struct Revision {
  std::uint32_t number = 0;
  std::uint64_t time_ns = 0;  // since the Unix epoch
  std::string by;             // "alice on pts/3"
  std::string how;            // "commit", "edited by hand", "rollback to 3", ...
  std::string comment;
  std::string text;
};

// What the end of a trial has done to the files that the configuration names.
struct FilesBack {
  std::vector<FileCopy> tried;      // the restored files, as they were during the trial
  std::vector<std::string> errors;  // of those that could not be restored
  std::string kept_in;              // a directory with `tried`, for their author

  std::vector<std::string> in_words() const;
};

// A revision that must be confirmed; otherwise an earlier one is restored.
struct Trial {
  std::uint32_t revision = 0;
  std::uint32_t back_to = 0;
  std::string by;
  bool restart = false;        // a rollback also restarts what the change has restarted
  std::int64_t left_ns = 0;    // until the deadline; negative: it has passed
  std::uint64_t until_ns = 0;  // since the Unix epoch
  FilesBack files = {};        // only from take_back_if_due()
};

class History {
 public:
  // Opens the history of this configuration file, which need not exist. Keeps symbolic links.
  explicit History(const std::string& file);

  // If the file is a symbolic link, this is the link, because relative paths start beside it.
  const std::string& file() const noexcept { return name_; }
  // The file that is written, behind symbolic links. The JSON member `file` reports this one.
  const std::string& target() const noexcept { return file_; }
  const std::string& folder() const noexcept { return folder_; }
  // Creates the directory, waits for other programs, and finishes the step of a program that was
  // killed. kTimeout: another program holds the lock for too long.
  Result<UniqueFd> lock();

  Result<std::string> text() const;    // of the file; empty if there is none
  std::vector<Revision> list() const;  // newest first, without their texts
  std::vector<std::uint32_t> newest(std::size_t count) const;  // the numbers of revisions
  Result<Revision> read(std::uint32_t number) const;
  std::optional<Trial> trial() const;

  struct Next {
    Revision revision;  // its number is ignored
    std::optional<std::chrono::nanoseconds> confirm_within;
    bool restart = false;
    // What a trial returns to. Null: the present text of the file, and no other files.
    const LoadedFiles* running = nullptr;
  };
  // Replaces the text of the file; returns the number of the new revision. If the old text is not a
  // revision yet, it becomes one, too. On an error, nothing has changed. The return from a trial
  // needs no room on the disk. Needs the lock.
  Result<std::uint32_t> replace(const Next& next);
  // Saves the file's text as a revision. Call this if a program has changed the file without
  // replace(); `before` is the text before that change. Needs the lock.
  Status record(const std::string& before, Revision now);
  // Undoes replace(), because the new text cannot be used. Needs the lock.
  Status undo(std::uint32_t revision, const std::string& old_text);
  Status end_trial();  // confirms the revision, which stays in effect
  // Restores the files that the configuration from before the trial names. Fails only if another
  // attempt may do better. Needs the lock.
  Result<FilesBack> restore_named_files(const Trial& trial) const;
  // Restores all files from before the trial if the trial was not confirmed in time. Takes the lock
  // itself. Returns that trial; nullopt: none is due.
  Result<std::optional<Trial>> take_back_if_due();
  // Fails while a revision is not confirmed yet.
  Status check_settled() const;
  // The revision to return to: the one before the trial, or the newest that differs from the file.
  Result<std::uint32_t> previous() const;

 private:
  std::string path_of(std::uint32_t number) const;
  std::vector<std::uint32_t> numbers() const;  // increasing
  Status write_file(const std::string& text) const;
  Result<std::uint32_t> keep_old(const std::string& text) const;
  void finish_interrupted();
  void drop_oldest() const;
  Result<std::uint32_t> append(const Next& next);
  static Status write_revision(const std::string& path, const Revision& revision);
  std::unexpected<Error> no_folder(int error) const;

  // history_trial.cpp
  Status begin_trial(const Next& next, std::uint32_t number, std::uint32_t old) const;
  Status prepare_way_back(const Next& next, std::uint32_t number, std::uint32_t old,
                          std::uint64_t until_ns) const;
  std::optional<std::uint32_t> return_without_room(const std::string& text) const;

  std::string name_;
  std::string file_;  // behind symbolic links
  std::string folder_;
};

// A warning for each file that the revision names and that may differ from what it was then.
// `file`: the configuration file.
std::vector<std::string> files_that_stay(const Revision& revision, const std::string& file);

}  // namespace sluice::config
