// The status of jobs as text and as JSON. Destinations and errors come from users, and cannot
// control the terminal. Any thread; no state.
#pragma once

#include <span>
#include <string>

#include "controlplane/cli/shell/json.hpp"
#include "controlplane/cli/shell/text.hpp"
#include "sdk/core/jobs/client.hpp"

namespace sluice::cli::job {

std::string failure_text(const agentlib::Failure& failure);
std::string status_text(const job_client::JobStatus& job, const Paint& paint);
std::string table_text(std::span<const job_client::JobStatus> all, const Paint& paint);
std::string paused_text(std::span<const std::string> destinations);
// Writes the members of an object that the caller begins and ends.
JsonWriter& write_status(JsonWriter& json, const job_client::JobStatus& job);

}  // namespace sluice::cli::job
