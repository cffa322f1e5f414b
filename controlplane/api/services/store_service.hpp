// The gRPC service of the durable store. Its methods run on gRPC threads and use the index
// directly, which is safe on any thread. The control thread is only needed for changes that the
// journal has not written yet.
#pragma once

#include <atomic>

#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/stream_watch.hpp"
#include "controlplane/api/services/subsystems.hpp"
#include "controlplane/store/index.hpp"
#include "store.grpc.pb.h"

namespace sluice::controlplane {

class StoreService final : public api::Store::Service {
 public:
  StoreService(ControlThread& control, Subsystems subsystems, StreamWatch& streams,
               const std::atomic<bool>& stopping)
      : control_(control), subsystems_(subsystems), streams_(streams), stopping_(stopping) {}

  grpc::Status Show(grpc::ServerContext*, const api::ShowStoreRequest*,
                    api::ShowStoreReply*) override;
  grpc::Status Verify(grpc::ServerContext*, const api::VerifyStoreRequest*,
                      grpc::ServerWriter<api::VerifyStoreReply>*) override;
  grpc::Status Backup(grpc::ServerContext*, const api::BackupStoreRequest*,
                      grpc::ServerWriter<api::BackupStoreReply>*) override;
  grpc::Status Compact(grpc::ServerContext*, const api::CompactStoreRequest*,
                       grpc::ServerWriter<api::CompactStoreReply>*) override;
  grpc::Status Migrate(grpc::ServerContext*, const api::MigrateStoreRequest*,
                       grpc::ServerWriter<api::MigrateStoreReply>*) override;
  // Implemented in store_tenants.cpp:
  grpc::Status Usage(grpc::ServerContext*, const api::StoreUsageRequest*,
                     grpc::ServerWriter<api::StoreUsageReply>*) override;
  grpc::Status Export(grpc::ServerContext*, const api::ExportTenantRequest*,
                      grpc::ServerWriter<api::ExportTenantReply>*) override;
  grpc::Status DeleteTenant(grpc::ServerContext*, const api::DeleteTenantRequest*,
                            grpc::ServerWriter<api::DeleteTenantReply>*) override;

 private:
  bool may_have_jobs(std::uint16_t tenant);
  void delete_jobs(std::uint16_t tenant, api::TenantDeleted& report);
  bool is_unknown(std::uint16_t tenant);
  grpc::Status unknown(std::uint16_t tenant);
  grpc::Status confirm(std::uint16_t tenant, std::uint64_t agents, const store::Progress& progress);

  ControlThread& control_;
  Subsystems subsystems_;
  StreamWatch& streams_;
  const std::atomic<bool>& stopping_;
};

}  // namespace sluice::controlplane
