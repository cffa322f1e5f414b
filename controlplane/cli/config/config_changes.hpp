// The differences between two texts of the configuration, for people and as JSON: old and new value
// of each key, and whether the change needs a restart. One thread; no state.
#pragma once

#include <string>
#include <vector>

#include "config/change/effects.hpp"
#include "configuration.pb.h"
#include "controlplane/cli/shell/client.hpp"
#include "controlplane/cli/shell/json.hpp"
#include "controlplane/cli/shell/text.hpp"
#include "sluice.pb.h"

namespace sluice::cli {

using config::ShownChange;

// Says when a key takes effect, given the fields of config::KeyInfo. `live` is the text for a key
// that needs no restart.
std::string when_effective(std::string_view restart, std::string_view also_restart,
                           std::string_view live = "at once");
std::string text_of(const config::Effects& effects, const Paint& paint,
                    std::string_view live = "at once");
void write_json(const config::Effects& effects, JsonWriter& json);
void write_json_without_notes(const config::Effects& effects, JsonWriter& json);

// Converts a key from the control plane's form with an index, "ports[0].mtu", to the form with the
// item's name, "ports.left.mtu". Reads the name from the configuration file; returns the key
// unchanged if the file cannot be read.
std::string named_key(const std::string& key, const std::string& file);
using Differences = google::protobuf::RepeatedPtrField<api::ConfigDifference>;
// A line for each difference from the configuration in effect, and when it takes effect.
// `restarting`: the processes that it waits for are restarting already.
std::string difference_lines(const Differences& differences, const std::string& file,
                             bool restarting = false);
// Errors in a new text cite `file`, which the text is to replace. Returns the error with `given`,
// the name by which the user knows the text.
Error in_given_file(const Error& error, const std::string& file, const std::string& given);
// Why the configuration file, which has changed since the router loaded it, cannot be loaded. Empty
// if it can, or if this user cannot read it.
std::string error_in_file(const api::ConfigStateReply& state);
// Says how the running configuration differs from the file; empty if it does not.
std::vector<std::string> notices_of(const api::ConfigStateReply& state);
std::string text_of(const api::ConfigStateReply& state, const Paint& paint);
// A notice for each file of rules, keys or agents that was written after the router loaded it.
std::vector<std::string> edited_named_files(Client& client);

}  // namespace sluice::cli
