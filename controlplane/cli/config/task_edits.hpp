// Concurrent tasks share the candidate, so one task's commit can include the edits of another,
// whose own commit then finds no candidate. This record lists the tasks that have edited since
// their last commit. The task of an edit is the nearest ancestor of its command that still runs,
// such as a script or a subshell, and every command that this process starts belongs to the task.
// One thread; the caller holds the lock of the history.
#pragma once

#include "config/change/history.hpp"

namespace sluice::cli {

// Records that this command's task has edited the candidate.
void record_task_edit(const config::History& history);

// Every commit calls this, which deletes the record of its task. Returns whether the task had
// recently edited the candidate, and no rollback or manual edit has followed a commit since then.
bool take_task_edits(const config::History& history);

// Call this if edits have left the candidate without taking effect.
void forget_task_edits(const config::History& history);

}  // namespace sluice::cli
