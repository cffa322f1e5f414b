#include "dataplane/gateway/http/context_headers.hpp"

#include <tuple>
#include <utility>

#include "sluice/base/baggage.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace context_headers {
namespace {

constexpr std::string_view kForUser = "sluice-for-user";
constexpr std::string_view kBaggage = "baggage";

void add_if_possible(Baggage& metadata, std::string_view key, std::string_view value) {
  if (metadata.find(key) == nullptr) std::ignore = metadata.set(key, value);
}

// `_meta.baggage` can have megabytes, so the work is limited to the largest header's length, and to
// the 180 entries that the grammar of W3C Baggage allows.
void import_baggage(Baggage& metadata, std::string_view text) {
  constexpr std::size_t kMaxImportedBytes = 16 << 10;
  constexpr int kMaxImportedEntries = 180;
  if (text.size() > kMaxImportedBytes) {
    const std::size_t end = text.rfind(',', kMaxImportedBytes);
    text = text.substr(0, end == std::string_view::npos ? 0 : end);
  }
  for (int count = 0; count < kMaxImportedEntries && !text.empty(); ++count) {
    std::string_view with_properties = cut(text, ',');
    if (const auto entry = Baggage::parse_entry(cut(with_properties, ';')))
      add_if_possible(metadata, entry->key, entry->value);
  }
}

void convert(Baggage& metadata, const HttpRequest& request, std::span<const std::string> headers,
             std::optional<std::string_view> body_baggage) {
  bool imports_baggage = false;
  for (const std::string& header : headers) {
    const std::string name = lower_case(header);
    if (name == kBaggage) {
      imports_baggage = true;
    } else if (const std::string value = request.joined_header(name); !value.empty()) {
      add_if_possible(metadata, name, value);
    }
  }
  if (!imports_baggage) return;
  const std::string of_header = request.joined_header(kBaggage);
  import_baggage(metadata, body_baggage.value_or(of_header));
}

}  // namespace
}  // namespace context_headers

std::string user_named_in(const HttpRequest& request) {
  using context_headers::kForUser;
  if (!request.header(kForUser)) return {};
  return request.decoded_header(kForUser).value_or(request.joined_header(kForUser));
}

std::expected<GivenContext, Failure> context_in(const HttpRequest& request,
                                                std::span<const std::string> converted,
                                                std::optional<std::string_view> body_baggage) {
  GivenContext given;
  if (request.header(context_headers::kForUser)) {
    given.user = request.decoded_header(context_headers::kForUser);
    if (!given.user) {
      return std::unexpected(refused(Refusal::kInvalid,
                                     "a request may have one header Sluice-For-User, whose value "
                                     "must be plain ASCII, or encoded as =?base64?...?="));
    }
  }
  auto metadata = Baggage::parse(request.joined_header("sluice-metadata"));
  if (!metadata) {
    return std::unexpected(
        refused(Refusal::kInvalid, "Sluice-Metadata: " + metadata.error().message()));
  }
  const bool is_explicit = !metadata->empty();
  context_headers::convert(*metadata, request, converted, body_baggage);
  if (!metadata->empty())
    (is_explicit ? given.metadata : given.default_metadata) = metadata->text();
  return given;
}

}  // namespace sluice::gateway
