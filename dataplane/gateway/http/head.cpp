// What a connection makes of the head of a request, before it looks at the pass.
#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <utility>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/connection.hpp"
#include "dataplane/gateway/http/metrics.hpp"
#include "dataplane/gateway/sign_in/discovery.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/json_writer.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

std::string_view without_port(std::string_view host) noexcept {
  const std::size_t last = host.find_last_not_of("0123456789");
  return last != std::string_view::npos && host[last] == ':' ? host.substr(0, last) : host;
}

bool is_of_oauth(std::string_view path) noexcept {
  return path == "/register" || path == "/authorize" || path == "/token" ||
         path.starts_with("/.well-known/oauth-") || path.starts_with("/.well-known/openid-");
}

// An allowed origin that ends with ":*" matches every port, including the default one.
bool matches_origin(std::string_view allowed, std::string_view origin) {
  if (allowed.ends_with(":*")) {
    allowed.remove_suffix(2);
    const std::size_t colon = origin.find_last_not_of("0123456789");
    if (colon != std::string_view::npos && origin[colon] == ':') origin = origin.substr(0, colon);
  }
  return equal_ignoring_case(allowed, origin);
}

}  // namespace

// The name keeps web pages out whose own name leads here. The port adds nothing to that, and
// proxies and forwarded ports change it.
bool is_host_of(std::string_view url, std::string_view host) noexcept {
  const auto is_this_machine = [](std::string_view name) {
    return name == "127.0.0.1" || name == "[::1]" || equal_ignoring_case(name, "localhost");
  };
  std::string_view own = parts_of_url(url).first;
  if (own == host) return true;
  own = without_port(own);
  host = without_port(host);
  return equal_ignoring_case(own, host) || (is_this_machine(own) && is_this_machine(host));
}

void Connection::on_request(std::string_view method, std::string_view target, bool is_http11) {
  const std::size_t mark = std::min(target.find('?'), target.size());
  std::string_view path = target.substr(0, mark);
  target_host_.reset();
  // The absolute form, whose host replaces the header Host (RFC 9112, 3.2.2).
  if (equal_ignoring_case(path.substr(0, 7), "http://") ||
      equal_ignoring_case(path.substr(0, 8), "https://")) {
    const auto [host, rest] = parts_of_url(path);
    target_host_.emplace(host);
    path = rest;
  }
  // A proxy may have removed it already.
  const std::string_view prefix = parts_of_url(url()).second;
  if (path.starts_with(prefix) && path.substr(prefix.size()).starts_with('/'))
    path.remove_prefix(prefix.size());
  request_.method = method;
  request_.path = path;
  request_.query = target.substr(std::min(mark + 1, target.size()));
  is_http11_ = is_http11;
}

void Connection::handle_head() {
  if (!is_for_metrics_ || request_.header("user-agent") != "sluice-controlplane")  // its probe
    ++server_.pool.counters().requests;
  // A proxy in front must see the same end of the body.
  const auto coding = request_.header("transfer-encoding");
  if (request_.count("content-length") + request_.count("transfer-encoding") > 1 ||
      (coding && (!equal_ignoring_case(*coding, "chunked") || !is_http11_))) {
    return refuse(Refusal::kBadHttp,
                  "a request may have either one Content-Length or, with HTTP/1.1, "
                  "'Transfer-Encoding: chunked'");
  }
  keeps_alive_ = reader_->keeps_alive();
  if (answer_without_route()) return;
  if (request_.path == "/connect") return upgrade();
  route_ = route_of(request_.path);
  if (route_ == nullptr) return answer_other_path();
  if (check_body_size(reader_->length().value_or(0))) check_pass();
}

void Connection::answer_other_path() {
  if (!is_of_oauth(request_.path)) {
    return refuse(Refusal::kNotFound,
                  fmt::format("there is no path {}; the paths are /any/, /all/, /agent/, /publish, "
                              "/affected, /jobs/, /capabilities, /mcp and /connect, below {}",
                              cited_text(request_.path), url()));
  }
  if (const auto metadata = resource_metadata(server_.settings, request_)) {
    if (request_.method != "GET" && request_.method != "HEAD")
      return refuse(Refusal::kMethod, "use GET for the OAuth metadata");
    return respond(200, "application/json", *metadata, {});
  }
  // After a status 401, hosts of MCP look for a server of OAuth, and show only this error.
  const std::string& issuer = server_.settings.sign_in.issuer;
  const std::string text =
      issuer.empty()
          ? "this gateway takes a pass, not OAuth, and the pass is missing, has expired or is not "
            "valid: send a valid pass in the header 'Authorization: Bearer PASS'"
          : "people sign in at " + issuer +
                "; a client discovers this through /.well-known/oauth-protected-resource (MCP "
                "2025-06-18)";
  std::string problem = to_json(refused(Refusal::kNotFound, text));
  problem.pop_back();
  problem += fmt::format(R"(,"error":"invalid_request","error_description":{}}})", json_text(text));
  count(Refusal::kNotFound);
  respond(404, "application/problem+json", problem + '\n', {});
}

// Answers what needs no pass, and what is not for this gateway. Returns whether it has.
bool Connection::answer_without_route() {
  using Header = std::pair<std::string_view, std::string_view>;
  const auto origin = request_.header("origin");
  has_origin_ = origin && std::ranges::any_of(
                              server_.settings.origins,
                              [&](const std::string& one) { return matches_origin(one, *origin); });
  const bool looks = request_.method == "GET" || request_.method == "HEAD";
  const std::string_view host = target_host_ ? *target_host_ : request_.header("host").value_or("");
  if (origin && !has_origin_) {
    refuse(Refusal::kOrigin, "the origin " + cited_text(*origin) + " is not in gateway.origins");
  } else if (request_.path == "/healthz") {
    const std::string problem(server_.health_problem());
    respond(problem.empty() ? 200 : 503, "text/plain", (problem.empty() ? "ok" : problem) + '\n',
            {});
  } else if (is_for_metrics_ && looks && request_.path == "/metrics") {
    respond(200, "text/plain; version=0.0.4; charset=utf-8", metrics_of(server_), {});
  } else if (is_for_metrics_) {
    refuse(Refusal::kNotFound, "this port serves only /metrics and /healthz");
  } else if (request_.count("host") != 1) {
    refuse(Refusal::kHost, "a request must have exactly one Host header");
  } else if (!server_.settings.insecure && !is_host_of(url(), host)) {
    refuse(Refusal::kHost, fmt::format("the request is for the host {}, but gateway.url is {}; a "
                                       "proxy must forward the client's Host header",
                                       cited_text(host), url()));
  } else if (has_origin_ && request_.method == "OPTIONS") {
    const std::array headers{
        Header{"Access-Control-Allow-Methods", "GET, POST, DELETE"},
        Header{"Access-Control-Allow-Headers",
               request_.header("access-control-request-headers").value_or("authorization")},
        Header{"Access-Control-Max-Age", "600"}};
    respond(204, {}, {}, headers);
  }
  return state_ != State::kHead;
}

IpAddress Connection::client_address() const {
  if (!server_.settings.behind_proxy) return from_;
  std::optional<std::string_view> list;
  for (const auto& [name, value] : request_.headers)
    if (name == "x-forwarded-for") list = value;
  if (!list) return from_;
  // Only the last one is the proxy's own word. Some proxies add the client's port.
  const std::string_view last = trimmed(list->substr(list->rfind(',') + 1));
  if (const auto client = parse_endpoint(last, 1)) return client->address;
  if (server_.proxy_warnings.allow(server_.pool.clock().now_ns())) {
    spdlog::warn(
        "event=bad_forwarded_for value={} effect=\"such clients share the limits of the proxy's "
        "address\" remedy=\"let the proxy append the client's IP address to X-Forwarded-For\"",
        json_text(first_bytes(agent::without_passes(std::string(last)), 100)));
  }
  return from_;
}

}  // namespace sluice::gateway
