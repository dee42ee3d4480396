/// The one call that differs between versions of cpp-httplib.
#pragma once

#include <httplib.h>

namespace kommander::net {

/// Reads one request and answers it. `Engine` is a `httplib::Server` with a public `process_request`. Returns false if
/// the stream has failed.
template <class Engine>
bool process_request(Engine& engine, httplib::Stream& stream, bool closes) {
  auto closed = false;
  if constexpr (requires { engine.process_request(stream, closes, closed, nullptr); })
    return engine.process_request(stream, closes, closed, nullptr);
  else // version 0.18 also takes both addresses, which no handler reads
    return engine.process_request(stream, "unknown", 0, "unknown", 0, closes, closed, nullptr);
}

} // namespace kommander::net
