// Compiles the rules of one tenant into Hyperscan databases, and measures what scanning a message
// with them costs. Main thread.
#pragma once

#include <hs/hs.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/link/rule_text.hpp"

namespace sluice::rules {

struct FreeDatabase {
  void operator()(hs_database_t* database) const noexcept { ::hs_free_database(database); }
};
using Database = std::unique_ptr<hs_database_t, FreeDatabase>;

// A fault of one rule, or of all rules of a tenant.
struct Fault {
  std::size_t rule;  // position in the set
  std::string what;
  bool is_cost = false;  // the rules can be compiled, but scanning takes too long
};

struct TenantInput {
  std::uint16_t tenant = 0;
  std::vector<std::size_t> positions;        // of its rules in the set, ascending
  std::vector<const link::RuleLine*> rules;  // the same rules
  std::uint32_t head_bytes = 0;
  bool has_ends = true;  // with the second expressions of expression_at_end()
  // The database enforces every rule's `bytes` by itself, because the dataplane does not know
  // CompiledRule::max_end. This makes compiling ten times slower, and the database as much larger.
  bool has_max_offsets = false;
};
std::vector<TenantInput> split_by_tenant(const link::RuleText& set);

struct TenantOutput {
  std::string single;        // serialised; empty: no rule has a pattern
  std::string joined;        // empty: not worth while
  std::uint32_t cycles = 0;  // to scan one message
};

// Compiles the rules with patterns. `joined`: for several payloads with line feeds between them.
std::expected<Database, Fault> compile_database(const TenantInput& input, bool joined);

// Compiles the rules of a tenant. `cycles`: limit on the cost of a message.
std::expected<TenantOutput, Fault> compile_tenant(const TenantInput& input, std::uint32_t cycles);

}  // namespace sluice::rules
