// Writes the reply to a plain call as an HTTP body, and chooses its content type. Replies carry no
// type of their own, so a body is labelled as JSON or NDJSON by its content. Use it from one thread
// only.
#pragma once

#include <memory>

#include "dataplane/gateway/http/exchange.hpp"

namespace sluice::gateway {

class ReplyBody {
 public:
  // Chooses the format from the request's Accept and Content-Type headers and the reply's first
  // part, which must then be passed to add(). The response of a stored reply must not be cached.
  static std::unique_ptr<ReplyBody> create(Exchange& exchange, const Part& first,
                                           bool is_stored = false);
  virtual ~ReplyBody() = default;

  // The last part ends the response.
  virtual void add(const Part& part) = 0;
  // Writes any buffered chunks. Call this before failing the response.
  virtual void flush() {}

 protected:
  bool is_stored_ = false;
};

}  // namespace sluice::gateway
