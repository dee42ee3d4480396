/// Owning pointers for OpenSSL objects, and OpenSSL error messages.
#pragma once

#include <memory>
#include <string>

#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

namespace kommander::net {

template <auto Free>
struct openssl_deleter {
  template <class T>
  void operator()(T* object) const noexcept {
    Free(object);
  }
};

using bio_ptr = std::unique_ptr<BIO, openssl_deleter<BIO_free_all>>;
using private_key_ptr = std::unique_ptr<EVP_PKEY, openssl_deleter<EVP_PKEY_free>>;
using ssl_ptr = std::unique_ptr<SSL, openssl_deleter<SSL_free>>;
using ssl_context_ptr = std::unique_ptr<SSL_CTX, openssl_deleter<SSL_CTX_free>>;
using x509_ptr = std::unique_ptr<X509, openssl_deleter<X509_free>>;

/// Returns why the last OpenSSL call on this thread failed, and clears the error queue.
std::string take_openssl_reason();

/// Creates a reader over `text`, which must outlive it. Returns null if out of memory.
bio_ptr read_only_bio(const std::string& text);

/// Returns the content of a memory BIO.
std::string content_of(BIO* buffer);

} // namespace kommander::net
