// Metadata and context blocks from a caller. Accepted metadata is safe in a header and survives its
// encoding, and a block names no user whom the caller's pass does not cover.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "sdk/core/engine/common/call_context.hpp"
#include "sdk/core/engine/common/peer_identity.hpp"
#include "sluice/agent/pass.hpp"
#include "tests/fuzz/fuzz.hpp"

namespace {

bool is_printable(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

void check_metadata(const sluice::Baggage& metadata, std::size_t input_bytes) {
  FUZZ_REQUIRE(is_printable(metadata.text()) && metadata.text().size() <= input_bytes);
  FUZZ_REQUIRE(metadata.entries().size() <= sluice::Baggage::kMaxEntries);
  const auto again = sluice::Baggage::parse(metadata.text());
  FUZZ_REQUIRE(again && *again == metadata);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace sluice::agentlib;
  if (const auto metadata = sluice::Baggage::parse({reinterpret_cast<const char*>(data), size}))
    check_metadata(*metadata, size);

  const PeerIdentity caller(
      "a/b/desk/1", "",
      std::make_shared<const sluice::agent::PassClaims>(
          sluice::agent::PassClaims{.service = "a/b/desk", .act_for = {"a/b/people"}}),
      false, 0, {.is_of_own_tenant = true});
  const ContextPtr context = read_context_block(std::as_bytes(std::span(data, size)), &caller);
  if (!context) return 0;
  check_metadata(context->metadata, size);
  if (const User* user = context->user.get()) {
    FUZZ_REQUIRE(user->text() == user->for_user && user->text().starts_with("a/b/people/"));
    FUZZ_REQUIRE(user->delegated == 1 && is_printable(user->header));
  }
  return 0;
}
