#include "net/security/keys.hpp"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>

namespace kommander::net {

namespace {

const unsigned char* octets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

/// OpenSSL only reads the values, although its parameters are not const.
OSSL_PARAM text_parameter(const char* name, const char* value) {
  return OSSL_PARAM_construct_utf8_string(name, const_cast<char*>(value), 0);
}

OSSL_PARAM octet_parameter(const char* name, std::string_view value) {
  return OSSL_PARAM_construct_octet_string(name, const_cast<char*>(value.data()), value.size());
}

} // namespace

hmac_sha256::hmac_sha256(const key_array& key) {
  std::unique_ptr<EVP_MAC, openssl_deleter<EVP_MAC_free>> mac{EVP_MAC_fetch(nullptr, "HMAC", nullptr)};
  if (!mac)
    return;
  const OSSL_PARAM parameters[] = {text_parameter(OSSL_MAC_PARAM_DIGEST, "SHA256"), OSSL_PARAM_construct_end()};
  context_.reset(EVP_MAC_CTX_new(mac.get()));
  if (context_ && EVP_MAC_init(context_.get(), key.data(), key.size(), parameters) != 1)
    context_ = nullptr;
}

bool hmac_sha256::compute(std::initializer_list<std::string_view> parts, key_array& out) {
  if (!context_ || EVP_MAC_init(context_.get(), nullptr, 0, nullptr) != 1) // with the same key
    return false;
  for (auto part : parts)
    if (!part.empty() && EVP_MAC_update(context_.get(), octets(part), part.size()) != 1)
      return false;
  std::size_t n = 0;
  return EVP_MAC_final(context_.get(), out.data(), &n, out.size()) == 1 && n == out.size();
}

bool derive_key(std::string_view secret, std::string_view salt, std::string_view info, key_array& out) {
  std::unique_ptr<EVP_KDF, openssl_deleter<EVP_KDF_free>> kdf{EVP_KDF_fetch(nullptr, "HKDF", nullptr)};
  if (!kdf)
    return false;
  std::unique_ptr<EVP_KDF_CTX, openssl_deleter<EVP_KDF_CTX_free>> context{EVP_KDF_CTX_new(kdf.get())};
  const OSSL_PARAM parameters[] = {
    text_parameter(OSSL_KDF_PARAM_DIGEST, "SHA256"), octet_parameter(OSSL_KDF_PARAM_KEY, secret),
    octet_parameter(OSSL_KDF_PARAM_SALT, salt), octet_parameter(OSSL_KDF_PARAM_INFO, info), OSSL_PARAM_construct_end()};
  return context && EVP_KDF_derive(context.get(), out.data(), out.size(), parameters) == 1;
}

bool hash_of(std::initializer_list<std::string_view> parts, key_array& out) {
  std::unique_ptr<EVP_MD_CTX, openssl_deleter<EVP_MD_CTX_free>> context{EVP_MD_CTX_new()};
  if (!context || EVP_DigestInit_ex(context.get(), EVP_sha256(), nullptr) != 1)
    return false;
  for (auto part : parts)
    if (EVP_DigestUpdate(context.get(), part.data(), part.size()) != 1)
      return false;
  unsigned n = 0;
  return EVP_DigestFinal_ex(context.get(), out.data(), &n) == 1 && n == out.size();
}

bool fill_random(std::span<unsigned char> out) {
  return RAND_bytes(out.data(), static_cast<int>(out.size())) == 1;
}

bool constant_time_equal(std::string_view one, std::string_view other) noexcept {
  return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
}

void wipe(std::span<char> secret) noexcept {
  OPENSSL_cleanse(secret.data(), secret.size());
}

} // namespace kommander::net
