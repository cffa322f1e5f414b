// The outcome of a command that adds or deletes something. With --idempotent, it is no error that
// the state already matches, and the JSON has the member "changed". One thread; no state.
#pragma once

#include <string>
#include <string_view>

#include "controlplane/cli/shell/context.hpp"

namespace sluice::cli {

inline constexpr std::string_view kNothingChanged = "nothing changed\n";

inline bool is_idempotent(const Context& c) {
  return c.args.has("idempotent");
}

// Whether the router has answered with this error.
template <class Reply>
bool is_refused_as(const Result<Reply>& reply, ErrorCode code) {
  return !reply && reply.error().code() == code && reply.error().source() != ErrorSource::kLocal;
}

// Ends an open JSON object.
inline std::string end_with_changed(const Context& c, JsonWriter& json, bool changed) {
  if (is_idempotent(c)) json.member("changed", changed);
  return json.end_object().take();
}

// Like show(), for the reply to a change.
template <class Reply>
Outcome show_change(Context& c, const Result<Reply>& reply,
                    std::string (*render)(const Reply&, const Paint&), bool changed = true) {
  if (!reply) return std::unexpected(reply.error());
  if (c.json) {
    c.print(end_with_changed(c, JsonWriter().begin_object().fields(*reply), changed));
  } else {
    c.print(changed || !is_idempotent(c) ? render(*reply, c.paint) : std::string(kNothingChanged));
  }
  return kDone;
}

inline std::unexpected<Error> with_last_line(const Error& error, std::string_view line) {
  return fail(error.code(), error.message() + '\n' + std::string(line), error.source());
}

// For an item to add that exists. With --idempotent, the caller has found that it differs.
inline Outcome already_exists(const Context& c, const Error& error) {
  return with_last_line(error, is_idempotent(c)
                                   ? "it differs from the requested one; delete it first"
                                   : "with --idempotent, an identical one is not an error");
}

// For an item to delete that does not exist.
inline Outcome already_deleted(Context& c, const Error& error) {
  if (!is_idempotent(c)) return with_last_line(error, "with --idempotent, this is not an error");
  c.print(c.json ? end_with_changed(c, JsonWriter().begin_object(), false)
                 : std::string(kNothingChanged));
  return kDone;
}

template <class Reply>
Outcome show_deletion(Context& c, const Result<Reply>& reply,
                      std::string (*render)(const Reply&, const Paint&), bool changed = true) {
  if (is_refused_as(reply, ErrorCode::kNotFound)) return already_deleted(c, reply.error());
  return show_change(c, reply, render, changed);
}

}  // namespace sluice::cli
