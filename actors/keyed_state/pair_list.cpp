#include "actors/keyed_state/pair_list.hpp"

#include "kommander/detail/encoding.hpp"

namespace kommander {

std::string pairs_of(const keyed_state& state, const key_set& keys) {
  std::string result;
  byte_writer out{result};
  state.save(keys, [&out](std::string_view key, std::string_view value) {
    out.put_bytes(key);
    out.put_bytes(value);
  });
  return result;
}

bool load_pairs(keyed_state& state, const bytes& pairs) {
  byte_reader in{pairs};
  while (in.ok() && in.remaining() > 0) {
    auto key = in.get_view();
    auto value = in.get_view();
    if (in.ok())
      state.load(key, value);
  }
  return in.complete();
}

std::uint64_t digest_of_pairs(const bytes& pairs) {
  std::uint64_t sum = 0;
  for (byte_reader in{pairs}; in.ok() && in.remaining() > 0;) {
    auto key = in.get_view();
    sum += record_digest(key, in.get_view());
  }
  return sum;
}

pair_part next_part(const bytes& pairs, std::size_t begin, std::size_t bytes_max) {
  byte_reader in{pairs.slice(begin, pairs.size() - std::min(begin, pairs.size()))};
  auto all = in.remaining();
  std::size_t size = 0;
  while (in.ok() && size < all) {
    in.get_view();
    in.get_view();
    if (size > 0 && all - in.remaining() > bytes_max)
      break;
    size = all - in.remaining();
  }
  return {begin + size, size == all};
}

} // namespace kommander
