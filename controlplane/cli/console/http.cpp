#include "controlplane/cli/console/http.hpp"

#include <civetweb.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>

namespace sluice::cli::web {
namespace {

std::string decoded(std::string_view text) {
  std::string plain(text.size() + 1, '\0');
  const int length = ::mg_url_decode(text.data(), static_cast<int>(text.size()), plain.data(),
                                     static_cast<int>(plain.size()), 1);
  plain.resize(static_cast<std::size_t>(std::max(length, 0)));
  return plain;
}

Pairs pairs_in(std::string_view query) {
  Pairs pairs;
  while (!query.empty()) {
    const std::string_view pair = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(pair.size() + 1, query.size()));
    const std::size_t equals = std::min(pair.find('='), pair.size());
    if (pair.empty()) continue;
    pairs.emplace_back(decoded(pair.substr(0, equals)),
                       decoded(pair.substr(std::min(equals + 1, pair.size()))));
  }
  return pairs;
}

Request request_of(const mg_connection* connection) {
  const auto text = [](const char* chars) { return std::string(chars != nullptr ? chars : ""); };
  const mg_request_info& info = *::mg_get_request_info(connection);
  Request request{.method = text(info.request_method),
                  .path = text(info.local_uri),
                  .query = pairs_in(text(info.query_string)),
                  .host = text(::mg_get_header(connection, "Host")),
                  .origin = std::nullopt,
                  .authorization = text(::mg_get_header(connection, "Authorization")),
                  .secret = text(::mg_get_header(connection, "Sluice-Secret"))};
  if (const char* origin = ::mg_get_header(connection, "Origin")) request.origin = origin;
  return request;
}

void write_response(mg_connection* connection, const Response& response, bool with_body) {
  std::string text =
      fmt::format("HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n", response.status,
                  ::mg_get_response_code_text(connection, response.status), response.type,
                  response.body.size());
  for (const auto& [name, value] : response.headers)
    text += fmt::format("{}: {}\r\n", name, value);
  text += "Connection: close\r\n\r\n";
  if (with_body) text += response.body;
  ::mg_write(connection, text.data(), text.size());
}

}  // namespace

Result<std::unique_ptr<HttpServer>> HttpServer::create(std::uint16_t port, Answer answer) {
  auto server = std::make_unique<HttpServer>(std::move(answer));
  mg_callbacks callbacks{};
  // Takes every request, so that nothing of the library's own, such as serving files, is reached.
  callbacks.begin_request = [](mg_connection* connection) {
    const mg_context* context = ::mg_get_context(connection);
    mg_server_port own{};
    ::mg_get_server_ports(context, 1, &own);
    const Request request = request_of(connection);
    const Response response = static_cast<const HttpServer*>(::mg_get_user_data(context))
                                  ->answer_(request, static_cast<std::uint16_t>(own.port));
    write_response(connection, response, request.method != "HEAD");
    return response.status;
  };
  const std::string at = fmt::format("127.0.0.1:{}", port);
  // A connection occupies a thread, also while it sends nothing; a browser opens up to six.
  // A browser sends along the cookies of all programs on localhost, whatever their ports.
  std::array<const char*, 11> options = {"listening_ports",    at.c_str(), "num_threads", "64",
                                         "request_timeout_ms", "5000",     "tcp_nodelay", "1",
                                         "max_request_size",   "262144",   nullptr};
  server->context_ = ::mg_start(&callbacks, server.get(), options.data());
  mg_server_port own{};
  if (server->context_ == nullptr || ::mg_get_server_ports(server->context_, 1, &own) != 1) {
    return fail(
        ErrorCode::kUnavailable,
        fmt::format("cannot listen on {}; if the unit sluice-console is using this port, 'sudo "
                    "sluice console --link' prints its link; otherwise choose another --port",
                    at));
  }
  server->port_ = static_cast<std::uint16_t>(own.port);
  return server;
}

HttpServer::~HttpServer() {
  if (context_ != nullptr) ::mg_stop(context_);
}

}  // namespace sluice::cli::web
