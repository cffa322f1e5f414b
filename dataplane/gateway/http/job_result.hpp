// Writes the stored result of a job unchanged. With the parameter chunks=1, the Accept header can
// select NDJSON or events, which are written as fast as the client reads them. Use it from one
// thread only.
#pragma once

#include <memory>
#include <string_view>

#include "dataplane/gateway/http/exchange.hpp"

namespace sluice::gateway {

// Returns the Content-Type of a payload or result that is sent unchanged.
std::string_view stored_content_type(const HttpRequest& request, std::string_view bytes);

// `chunks` lists the sizes of the result's chunks, and may be empty. Unless the returned handler is
// null, it needs the calls of on_room().
std::unique_ptr<Handler> write_job_result(Exchange& exchange, const Id& from,
                                          std::string_view bytes, std::string_view chunks);

}  // namespace sluice::gateway
