/// The store's rejections as typed values, and their wire encoding.
///
/// Result tables store the encoding, and clients of other releases read it. It is frozen, except for TEXT:
///
///     rejected_request   CODE ": " TEXT                    CODE is the name of a `rejection_code`
///     duplicate          "repeated: " REVISION " " LEASE   numbers are decimal, and LEASE may be empty
///     stale_time         "old_time: " TIME " " TEXT
///     stale_keys         "old_list: " TEXT
#pragma once

#include "actors/kv/messages.hpp"

namespace kommander::kv::wire {

/// A rejection that reaches the application. The client handles the other three itself.
struct rejected_request {
  rejection_code code = rejection_code::none;
  std::string text = {};
};

/// The transaction has already been applied under its idempotency key.
struct duplicate {
  receipt first;
};

/// The entry would move a revision backwards. A retry passes `latest` as `not_before`.
struct stale_time {
  std::uint64_t latest = 0;
};

/// A `delete_lease` has an outdated key list.
struct stale_keys {};

using store_rejection = std::variant<rejected_request, duplicate, stale_time, stale_keys>;

/// Returns a failure with `status::rejected`.
failure encode_rejection(const store_rejection& cause);

/// Another status gives the code `none`, and an unknown encoding gives `invalid`.
store_rejection decode_rejection(const failure& error);

rejected_request no_such_key(std::string_view key);
rejected_request no_such_lease(std::string_view lease);

} // namespace kommander::kv::wire
