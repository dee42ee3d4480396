#include "net/security/tls_context.hpp"
#include "kommander/text_encoding.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <optional>
#include <vector>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>

namespace kommander::net {

namespace {

constexpr int chain_length_max = 8;
constexpr long certificate_bytes_max = 32 * 1024;
constexpr std::time_t expiry_warning_seconds = 14 * 24 * 3600;

failure bad_file(const char* setting, const std::string& file, const std::string& reason) {
  return invalid_argument(std::string{setting} + ": \"" + file + "\" " + reason);
}

failure_or<done> read_file(const char* setting, const std::string& path, std::string& out) {
  if (path.empty())
    return done{};
  std::unique_ptr<std::FILE, openssl_deleter<std::fclose>> file{std::fopen(path.c_str(), "rb")};
  if (!file)
    return bad_file(setting, path, std::string{"cannot be opened: "} + std::strerror(errno));
  std::vector<char> buffer(4096);
  while (auto n = std::fread(buffer.data(), 1, buffer.size(), file.get())) {
    out.append(buffer.data(), n);
    if (out.size() > tls_file_bytes_max)
      return bad_file(setting, path, "is larger than 1 MiB: it must contain a key or a few certificates in PEM");
  }
  if (std::ferror(file.get()) != 0)
    return bad_file(setting, path, std::string{"cannot be read: "} + std::strerror(errno));
  return done{};
}

/// Without a callback, OpenSSL would ask for a password at the terminal. `password`: a `std::string`, or null.
int password_callback(char* to, int capacity, int, void* password) {
  const auto* text = static_cast<const std::string*>(password);
  if (text == nullptr || text->empty() || std::ssize(*text) > capacity)
    return -1;
  std::ranges::copy(*text, to);
  return static_cast<int>(text->size());
}

failure_or<done> read_password(const security_config& settings, std::string& out) {
  const auto& file = settings.private_key_password_file;
  out = settings.private_key_password;
  if (file.empty())
    return done{};
  if (!out.empty())
    return invalid_argument("private_key_password and private_key_password_file: both are set; set only one of them");
  auto line = read_first_line(file);
  if (!line)
    return bad_file("private_key_password_file", file, line.error().message);
  out = *std::move(line);
  return done{};
}

std::string password_problem(const tls_files& files) {
  ERR_clear_error();
  return files.password.empty() ? "has a password: set private_key_password_file"
                                : "cannot be decrypted with the given password: correct private_key_password_file";
}

/// Content of a PKCS #12 file.
struct pkcs12_bundle {
  std::vector<x509_ptr> chain;
  private_key_ptr key;
};

/// Returns nothing if `text` is in another format, and an empty bundle if the password is wrong.
std::optional<pkcs12_bundle> read_pkcs12_bundle(const std::string& text, const std::string& password) {
  auto in = read_only_bio(text);
  std::unique_ptr<PKCS12, openssl_deleter<PKCS12_free>> file{in ? d2i_PKCS12_bio(in.get(), nullptr) : nullptr};
  ERR_clear_error();
  if (!file)
    return std::nullopt;
  EVP_PKEY* key = nullptr;
  X509* own = nullptr;
  STACK_OF(X509)* others = nullptr;
  pkcs12_bundle out;
  if (PKCS12_parse(file.get(), password.c_str(), &key, &own, &others) != 1)
    return out;
  out.key.reset(key);
  if (own != nullptr)
    out.chain.emplace_back(own);
  while (sk_X509_num(others) > 0)
    out.chain.emplace_back(sk_X509_shift(others));
  sk_X509_free(others);
  return out;
}

/// Returns all certificates in a PEM file, or none if any part of it is invalid.
std::vector<x509_ptr> read_certificates(const std::string& text) {
  std::vector<x509_ptr> out;
  auto in = read_only_bio(text);
  while (in) {
    x509_ptr next{PEM_read_bio_X509(in.get(), nullptr, password_callback, nullptr)};
    if (!next)
      break;
    out.push_back(std::move(next));
  }
  auto end = ERR_peek_last_error();
  if (ERR_GET_LIB(end) == ERR_LIB_PEM && ERR_GET_REASON(end) == PEM_R_NO_START_LINE && !out.empty())
    ERR_clear_error(); // the end of the file
  else
    out.clear();
  return out;
}

int verify_certificate(X509_STORE_CTX* context, void*) {
  auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(context, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* verifier = ssl == nullptr ? nullptr : static_cast<tls_verifier*>(SSL_get_app_data(ssl));
  return verifier != nullptr && verifier->verify(*context) ? 1 : 0;
}

} // namespace

failure_or<tls_files> read_tls_files(const security_config& settings) {
  tls_files out;
  if (auto good = read_file("certificate_file", settings.certificate_file, out.certificate); !good)
    return good.error();
  if (auto good = read_file("private_key_file", settings.private_key_file, out.private_key); !good)
    return good.error();
  if (auto good = read_file("ca_file", settings.ca_file, out.ca_certificates); !good)
    return good.error();
  if (auto good = read_password(settings, out.password); !good)
    return good.error();
  return out;
}

failure_or<tls_context_ptr> tls_context::make(const security_config& settings, bool require_client_certificate,
                                              bool admit_clients, const tls_files& files,
                                              bool request_client_certificate, SSL_CTX* target) {
  ERR_clear_error();
  std::shared_ptr<tls_context> context{new tls_context};
  if (auto good = context->set_rules(settings, require_client_certificate, admit_clients); !good)
    return good.error();
  context->rules_.request_client_certificate = request_client_certificate;
  if (auto good = context->prepare(target); !good)
    return good.error();
  if (auto good = context->load_certificate(settings, files); !good)
    return good.error();
  if (!settings.ca_file.empty())
    if (auto good = context->load_ca_certificates(settings.ca_file, files.ca_certificates); !good)
      return good.error();
  return tls_context_ptr{std::move(context)};
}

bool tls_context::has_certificate() const noexcept {
  return SSL_CTX_get0_certificate(context_.get()) != nullptr;
}

std::pair<std::int64_t, std::int64_t> tls_context::own_validity() const {
  const auto* own = SSL_CTX_get0_certificate(context_.get());
  if (own == nullptr)
    return {};
  auto from_now = [](const ASN1_TIME* time) {
    int days = 0, seconds = 0;
    ASN1_TIME_diff(&days, &seconds, nullptr, time);
    return std::int64_t{days} * 24 * 3600 + seconds;
  };
  return {from_now(X509_get0_notBefore(own)), from_now(X509_get0_notAfter(own))};
}

std::string tls_context::warning() const {
  const auto* own = SSL_CTX_get0_certificate(context_.get());
  if (own == nullptr)
    return {};
  if (auto valid = check_validity(*own); !valid)
    return valid.error().message + "; other nodes reject it, so replace it";
  auto soon = std::time(nullptr) + expiry_warning_seconds;
  const auto* end = X509_get0_notAfter(own);
  return X509_cmp_time(end, &soon) < 0 ? "the certificate of this node expires soon, on " + to_text(end)
                                       : std::string{};
}

/// The previous certificate determines which checks apply. For example, a client's own CA need not be in its CA file.
std::string tls_context::check_replacement(const tls_context& previous, bool mutual) const {
  if (!has_certificate() || !previous.has_certificate())
    return {};
  if (auto valid = check_validity(*SSL_CTX_get0_certificate(context_.get())); !valid)
    return valid.error().message;
  const auto& before = previous.own_name_;
  auto named = [](const certificate_name& x) { return x.node ? x.label : x.client ? "a client" : "no node"; };
  if (own_name_.client != before.client || (before.node && own_name_.node != before.node && (own_name_.node || mutual)))
    return "it names " + named(own_name_) + ", but the previous one names " + named(before);
  // Further names, such as a load balancer's, may be shared by all nodes, and so say nothing about this one's address.
  if (!before.client && rules_.pins.empty() && !before.hosts.empty()
      && !std::ranges::contains(own_name_.hosts, before.hosts.front()))
    return "it lacks the first address or host name of the previous one: a node at another address needs a restart";
  for (auto purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    auto is_needed = purpose == X509_PURPOSE_SSL_SERVER ? !before.client : mutual;
    if (!is_needed || !previous.trust_error(previous, purpose, /*checks_time=*/false).empty())
      continue;
    if (auto reason = trust_error(*this, purpose, /*checks_time=*/true); !reason.empty())
      return reason;
    if (!previous.trust_error(*this, purpose, /*checks_time=*/false).empty()
        && !trust_error(previous, purpose, /*checks_time=*/false).empty())
      return "it has another CA, and ca_file lacks the previous one: keep both in the file, until "
             "all nodes have new certificates";
  }
  return {};
}

/// Returns why this context's pins or CAs reject the certificate of `presented`. Empty: they accept it.
std::string tls_context::trust_error(const tls_context& presented, int purpose, bool checks_time) const {
  auto* certificate = SSL_CTX_get0_certificate(presented.get());
  if (!rules_.pins.empty()) {
    auto hash = fingerprint_of(*certificate);
    return hash && rules_.pins.contains(*hash) ? "" : "it is not among pinned_certificates";
  }
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(presented.get(), &chain);
  std::unique_ptr<X509_STORE_CTX, openssl_deleter<X509_STORE_CTX_free>> check{X509_STORE_CTX_new()};
  if (!check || X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(get()), certificate, chain) != 1
      || X509_STORE_CTX_set_purpose(check.get(), purpose) != 1)
    return "it cannot be checked: " + take_openssl_reason();
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_PARTIAL_CHAIN | (checks_time ? 0 : X509_V_FLAG_NO_CHECK_TIME));
  auto good = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return good ? ""
              : std::string{"it is not signed by a CA in ca_file: "}
                  + X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get()));
}

failure_or<done> tls_context::set_rules(const security_config& settings, bool require_client_certificate,
                                        bool admit_clients) {
  rules_.require_client_certificate = require_client_certificate;
  rules_.admit_clients = admit_clients;
  rules_.insecure = settings.allow_insecure_certificate_validation;
  if (rules_.insecure && (require_client_certificate || settings.mode == auth_mode::mutual_tls))
    return invalid_argument(
      "allow_insecure_certificate_validation: is for development only, and not allowed with mutual TLS");
  for (const auto& text : settings.pinned_certificates) {
    auto pin = parse_pin(text);
    if (!pin)
      return pin.error();
    rules_.pins.insert(*pin);
  }
  if (settings.certificate_file.empty() != settings.private_key_file.empty())
    return invalid_argument("certificate_file and private_key_file: only one is set; set both or none");
  if (require_client_certificate && settings.certificate_file.empty())
    return invalid_argument("certificate_file: is empty, but mutual TLS needs a certificate and its private_key_file");
  if (!rules_.insecure && rules_.pins.empty() && settings.ca_file.empty())
    return invalid_argument(
      "ca_file and pinned_certificates: both are empty, but one of them is needed to check certificates");
  return done{};
}

failure_or<done> tls_context::prepare(SSL_CTX* target) {
  context_.reset(target == nullptr ? SSL_CTX_new(TLS_method()) : SSL_CTX_up_ref(target) == 1 ? target : nullptr);
  auto* context = context_.get();
  if (context == nullptr || SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1
      || SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) != 1 || SSL_CTX_set_num_tickets(context, 0) != 1
      || SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256")
           != 1
      || SSL_CTX_set_max_early_data(context, 0) != 1)
    return failure{status::errored, "OpenSSL does not offer TLS 1.3: " + take_openssl_reason()};
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_AUTO_RETRY);
  SSL_CTX_set_verify_depth(context, chain_length_max);
  SSL_CTX_set_max_cert_list(context, certificate_bytes_max);
  SSL_CTX_set_default_passwd_cb(context, password_callback);
  if (target == nullptr) // another library's connections have no verifier
    SSL_CTX_set_cert_verify_callback(context, verify_certificate, nullptr);
  // The CA in the file may itself be signed by one that is not.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  return done{};
}

failure_or<done> tls_context::load_certificate(const security_config& settings, const tls_files& files) {
  const auto& file = settings.certificate_file;
  if (file.empty())
    return done{};
  if (auto good = load_chain(file, files); !good)
    return good;
  if (auto good = load_private_key(settings.private_key_file, files); !good)
    return good;
  auto name = read_name(*SSL_CTX_get0_certificate(context_.get()));
  if (!name)
    return bad_file("certificate_file", file, "cannot be used: " + name.error().message);
  own_name_ = *name;
  if (rules_.require_client_certificate && !own_name_.node && !own_name_.client)
    return bad_file("certificate_file", file,
                    "names no node: it needs a URI kommander:name:<name> among the subject alternative names");
  return done{};
}

failure_or<done> tls_context::load_chain(const std::string& file, const tls_files& files) {
  auto bundle = read_pkcs12_bundle(files.certificate, files.password);
  if (bundle && bundle->chain.empty())
    return bad_file("certificate_file", file, password_problem(files));
  auto chain = bundle ? std::move(bundle->chain) : read_certificates(files.certificate);
  if (chain.empty())
    return bad_file("certificate_file", file, "has no certificate in PEM, or a broken one: " + take_openssl_reason());
  if (chain.size() > chain_length_max)
    return bad_file("certificate_file", file, "has a chain of more than 8 certificates");
  auto good = SSL_CTX_use_certificate(context_.get(), chain.front().get()) == 1;
  for (auto i = std::size_t{1}; good && i < chain.size(); ++i)
    good = SSL_CTX_add1_chain_cert(context_.get(), chain[i].get()) == 1;
  if (!good)
    return bad_file("certificate_file", file, "is not accepted: " + take_openssl_reason());
  return done{};
}

failure_or<done> tls_context::load_private_key(const std::string& file, const tls_files& files) {
  auto bundle = read_pkcs12_bundle(files.private_key, files.password);
  auto in = read_only_bio(files.private_key);
  auto password = files.password;
  private_key_ptr key{bundle ? bundle->key.release()
                      : in   ? PEM_read_bio_PrivateKey(in.get(), nullptr, password_callback, &password)
                             : nullptr};
  if (!key && (bundle || files.private_key.contains("ENCRYPTED")))
    return bad_file("private_key_file", file, password_problem(files));
  if (!key)
    return bad_file("private_key_file", file, "has no private key in PEM: " + take_openssl_reason());
  if (SSL_CTX_use_PrivateKey(context_.get(), key.get()) != 1 || SSL_CTX_check_private_key(context_.get()) != 1)
    return bad_file("private_key_file", file, "does not belong to certificate_file: " + take_openssl_reason());
  return done{};
}

failure_or<done> tls_context::load_ca_certificates(const std::string& file, const std::string& text) {
  auto ca_certificates = read_certificates(text);
  if (ca_certificates.empty())
    return bad_file("ca_file", file, "has no certificate in PEM, or a broken one: " + take_openssl_reason());
  for (const auto& ca : ca_certificates)
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context_.get()), ca.get()) != 1)
      return bad_file("ca_file", file, "is not accepted: " + take_openssl_reason());
  return done{};
}

} // namespace kommander::net
