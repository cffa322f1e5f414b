// The tables with the state that the dataplane should have. The subsystems can change the tables at
// any time, whether a dataplane is connected or not. The feed sends changes of the tables while the
// link is ready, and all tables with a new sync id after each reconnection. Thread of the
// io_context only.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "controlplane/routing/tables/feed.hpp"
#include "controlplane/routing/tables/next_image.hpp"

namespace sluice::controlplane {

class Programmer {
 public:
  Programmer() = default;
  Programmer(const Programmer&) = delete;
  Programmer& operator=(const Programmer&) = delete;

  RouterSettings& router() noexcept { return tables_.router; }
  PortSettings& ports() noexcept { return tables_.ports; }
  TenantSettings& tenants() noexcept { return tables_.tenants; }
  AdjacencyTable& adjacencies() noexcept { return tables_.adjacencies; }
  MemberTable& members() noexcept { return tables_.members; }
  GroupTable& groups() noexcept { return tables_.groups; }
  NameMatchTable& name_matches() noexcept { return tables_.name_matches; }
  RouteTable& routes() noexcept { return tables_.routes; }
  const RouteTable& routes() const noexcept { return tables_.routes; }

  ImageInUse& image() noexcept { return tables_.image; }
  NextImage& next_image() noexcept { return next_image_; }

  Feed& feed() noexcept { return feed_; }

  // Sets the function that receives an error text for the log when the tables reject a change.
  void on_problem(std::function<void(const std::string&)> report) { report_ = std::move(report); }
  // Reports a change that a table has rejected.
  void tell_problem(const Error& error) const {
    if (report_) report_(error.message());
  }

 private:
  ForwardingTables tables_;
  NextImage next_image_{tables_.store, tables_.images, tables_.adjacencies};
  Feed feed_{tables_};
  std::function<void(const std::string&)> report_;
};

}  // namespace sluice::controlplane
