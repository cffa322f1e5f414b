#include "controlplane/api/services/jobs_service.hpp"

#include <chrono>

#include "controlplane/api/jobs/job_link.hpp"
#include "controlplane/api/services/convert.hpp"

namespace sluice::controlplane {

grpc::Status JobsService::View(grpc::ServerContext*, const api::ViewJobsRequest* request,
                               api::ViewJobsReply* reply) {
  if (subsystems_.jobs == nullptr)
    return {grpc::StatusCode::FAILED_PRECONDITION, "this router has no jobs"};
  auto answer =
      control_.run([&] { return subsystems_.jobs->view(request->tenant(), request->request()); });
  if (answer.wait_for(std::chrono::seconds(8)) != std::future_status::ready)
    return {grpc::StatusCode::FAILED_PRECONDITION, "sluice-jobs is not responding"};
  const auto text = answer.get();
  if (!text) return to_grpc(text.error());
  reply->set_reply(*text);
  return grpc::Status::OK;
}

grpc::Status JobsService::Storage(grpc::ServerContext*, const api::JobStorageRequest*,
                                  api::JobStorageReply* reply) {
  if (subsystems_.jobs == nullptr) return grpc::Status::OK;
  return control_.run([&]() -> grpc::Status {
    const jobs::link::Report& report = subsystems_.jobs->monitor().report();
    reply->set_directory(report.directory());
    reply->set_database_file(report.database_file());
    reply->set_served_elsewhere(subsystems_.jobs->monitor().is_served_elsewhere());
    return grpc::Status::OK;
  });
}

}  // namespace sluice::controlplane
