#include "actors/common/secret_session.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <string>

#include <openssl/sha.h>

namespace kommander {

client_id public_id_of(client_id secret) {
  auto text = "kommander secret session " + std::to_string(secret.value());
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  if (SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), hash.data()) == nullptr)
    throw std::bad_alloc{}; // the only possible cause; a fallback id would merge sessions
  std::uint64_t id = 0;
  for (auto each : std::span{hash}.first<sizeof id>())
    id = id << 8 | each;
  return client_id{std::max<std::uint64_t>(id, 1)};
}

} // namespace kommander
