#include <mutex>

#include "kommander/raft.hpp"
#include "net/security/tls_context.hpp"

namespace kommander {

namespace {

/// Verification rules for the connections of one SSL context, which owns this object.
struct https_peer {
  net::tls_rules rules;
  raft_id node;
  std::mutex mutex;
  std::string rejection; ///< Protected by `mutex`.
};

using https_peer_ptr = std::shared_ptr<https_peer>;

void release_https_peer(void*, void* peer, CRYPTO_EX_DATA*, int, long, void*) {
  delete static_cast<https_peer_ptr*>(peer);
}

int verify_https_peer(X509_STORE_CTX* presented, void* argument) {
  auto& peer = *static_cast<https_peer*>(argument);
  net::tls_verifier verifier{peer.rules, net::layer_side::dialing, peer.node};
  auto good = verifier.verify(*presented);
  try {
    std::lock_guard guard{peer.mutex};
    peer.rejection = verifier.rejection();
  } catch (...) { // out of memory; exceptions must not pass through OpenSSL
    good = false;
  }
  return good ? 1 : 0;
}

} // namespace

failure_or<std::function<std::string()>> secure_https_client(ssl_ctx_st& context, const client_security& security,
                                                             const std::string& host) {
  static const auto slot = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, release_https_peer);
  if (SSL_CTX_get_ex_data(&context, slot) != nullptr)
    return invalid_argument("the context is already configured: use a new context for each host");
  SSL_CTX_set_verify(&context, SSL_VERIFY_PEER, nullptr);
  const auto& settings = security.security;
  auto files = net::read_tls_files(settings);
  if (!files)
    return files.error();
  auto created = net::tls_context::make(settings, settings.mode == auth_mode::mutual_tls, /*admit_clients=*/true,
                                        *files, /*request_client_certificate=*/false, &context);
  if (!created)
    return created.error();
  if (auto good = net::expect_host((*created)->rules(), *SSL_CTX_get0_param(&context), host); !good)
    return good.error();
  auto peer = std::make_shared<https_peer>();
  peer->rules = (*created)->rules();
  peer->node = security.node;
  auto owner = std::make_unique<https_peer_ptr>(peer);
  if (SSL_CTX_set_ex_data(&context, slot, owner.get()) != 1)
    return failure{status::errored, "TLS: cannot set up a connection: " + net::take_openssl_reason()};
  SSL_CTX_set_cert_verify_callback(&context, verify_https_peer, owner.release()->get());
  return std::function<std::string()>{[peer] {
    std::lock_guard guard{peer->mutex};
    return peer->rejection;
  }};
}

} // namespace kommander
