// Keeps the last attempts of a job in its terms, which are in memory during an attempt anyway.
// Any thread may use this file.
#pragma once

#include <job_parts.pb.h>
#include <cstdint>
#include "controlplane/jobs/broker/transport.hpp"
#include "sdk/core/engine/common/failure.hpp"

namespace sluice::jobs {

StoredError stored_error(const agentlib::Failure& failure);

// Sets the attempt's error, unless it already has one.
void record_error(AttemptRecord& attempt, const agentlib::Failure& failure);

// Moves the body's current attempt into its history, and returns the terms, which the caller must
// store. `failure` is null after a success.
Terms& record_attempt(Body& body, std::int64_t now_ms, const agentlib::Failure* failure);

// Records the attempt of a stored job that was running when its daemon ended. The worker and the
// start are unknown, because storing them would cost another write for each attempt.
void record_orphaned_attempt(const Header& job, Terms& terms, std::int64_t now_ms);

}  // namespace sluice::jobs
