// Calls by service for the golden texts, with names that must stay text.
#include <google/protobuf/text_format.h>

#include "fixture.hpp"

namespace sluice::cli {

void fill_services(FakeState& state) {
  ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(R"(
    service {
      tenant: 1 tenant_name: "research" name: "files" health: HEALTH_DEGRADED members: 2
      problem: "its member acme/prod/files/b fails 100 % of its calls" served_by: "acme/prod/files"
      calls_per_second: 12 failed_per_second: 4 tools: 1 error_rate: 0.334
      recent {
        calls: 720 failed: 240 sends: 20
        failures { reason: "tool_error" calls: 240 } failures { reason: "cancelled" calls: 3 }
        waited { p50_ns: 208000 p99_ns: 960000 } taken { p50_ns: 22528000 p99_ns: 90112000 }
      }
      total { calls: 9000 failed: 240 failures { reason: "tool_error" calls: 240 } }
      callers { name: "acme/prod/shop" calls: 720 failed: 240 calls_per_second: 12 }
    }
    members {
      id: "aaaaaaaaaaaaaaaa" name: "acme/prod/files/a" router: "r1"
      calls: 360 share: 0.5 reporting: false
    }
    members {
      id: "bbbbbbbbbbbbbbbb" name: "acme/prod/files/b" router: "r2"
      calls: 240 failed: 240 share: 0.333 failing: true
      errors: 240 error_rate: 1 handler_failures: 7 abandoned: 3 open: 2 latency_ns: 22528000
    }
    members { id: "cccccccccccccccc" calls: 120 share: 0.167 }
    tools {
      name: "<b>read\x1b[2J" calls_per_second: 12
      recent { calls: 720 failed: 240 } total { calls: 9000 }
    }
    errors {
      time_ns: 1798527000000000000 reason: "handler_error" code: 500 text: "no\ndisk"
      caller: "acme/prod/shop" member: "acme/prod/files/b"
      trace_id: "4bf92f3577b34da6a3ce929d0e0e4736"
    }
    step_s: 10
    history { time_ns: 1798527000000000000 calls_per_second: 12 }
    coverage {
      window_s: 60 routers: ["r1", "r2"] silent_routers: "r3" old_routers: "r4" not_reporting: 2
      not_reporting_services { tenant: 1 name: "acme/prod/legacy" agents: 2 }
      calls_without_row: 5 reports_refused: 1
    })",
                                                            &state.service));
  *state.services.add_services() = state.service.service();
  api::ServiceRow& idle = *state.services.add_services();
  idle.set_tenant(2);
  idle.set_name("acme/prod/db");
  idle.set_kind(api::SERVICE_NAME);
  state.services.set_more(true);
  *state.services.mutable_coverage() = state.service.coverage();
}

}  // namespace sluice::cli
