#include "certificate_authority.hpp"

#include "cluster_connection.hpp"

#include <kommander/text_encoding.hpp>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>

namespace ctl {

namespace {

/// Certificates are backdated by this much to tolerate clock skew.
constexpr long backdate_seconds = 24 * 3600;

void check_openssl(bool succeeded, const char* step) {
  if (succeeded)
    return;
  const auto* reason = ERR_reason_error_string(ERR_peek_error());
  throw rejection(std::string{"OpenSSL cannot "} + step + ": " + (reason != nullptr ? reason : "it gives no reason"));
}

/// Without a callback, OpenSSL would prompt for a password on the terminal.
int password_callback(char* to, int capacity, int, void* password) {
  const auto* text = static_cast<const std::string*>(password);
  if (text == nullptr || text->empty() || std::ssize(*text) > capacity)
    return -1;
  std::ranges::copy(*text, to);
  return static_cast<int>(text->size());
}

std::shared_ptr<BIO> memory_reader(const std::string& text) {
  std::shared_ptr<BIO> in{BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
  check_openssl(in != nullptr, "read a string");
  return in;
}

std::shared_ptr<X509> next_certificate(BIO& in) {
  return {PEM_read_bio_X509(&in, nullptr, password_callback, nullptr), X509_free};
}

template <class Write>
std::string pem_text(Write write) {
  std::shared_ptr<BIO> out{BIO_new(BIO_s_mem()), BIO_free};
  check_openssl(out && write(out.get()) == 1, "write PEM");
  char* data = nullptr;
  auto size = BIO_get_mem_data(out.get(), &data);
  return {data, static_cast<std::size_t>(size)};
}

/// Generates a key and builds its certificate.
class certificate_builder {
public:
  /// `issuer` is null for a self-signed certificate.
  certificate_builder(X509* issuer, int days) : issuer_{issuer != nullptr ? issuer : certificate_.get()} {
    auto* cert = certificate_.get();
    std::shared_ptr<BIGNUM> serial{BN_new(), BN_free};
    check_openssl(cert != nullptr && key_ && serial
                    && BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1
                    && BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(cert)) != nullptr
                    && X509_set_version(cert, X509_VERSION_3) == 1 && X509_set_pubkey(cert, key_.get()) == 1
                    && X509_gmtime_adj(X509_getm_notBefore(cert), -backdate_seconds) != nullptr
                    && X509_time_adj_ex(X509_getm_notAfter(cert), days, 0, nullptr) != nullptr,
                  "make a certificate");
    // Peers reject a certificate once its CA has expired, and the expiry finding must appear before that.
    if (const auto* last = X509_get0_notAfter(issuer_); ASN1_TIME_compare(last, X509_get0_notAfter(cert)) < 0)
      check_openssl(X509_set1_notAfter(cert, last) == 1, "set the certificate expiry");
    add_extension(NID_subject_key_identifier, "hash");
  }

  void name(int field, const std::string& text) {
    check_openssl(X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate_.get()), field, MBSTRING_UTF8,
                                             reinterpret_cast<const unsigned char*>(text.c_str()), -1, -1, 0)
                    == 1,
                  "name a certificate");
  }

  void add_extension(int kind, const std::string& text) {
    X509V3_CTX context{};
    X509V3_set_ctx(&context, issuer_, certificate_.get(), nullptr, nullptr, 0);
    std::shared_ptr<X509_EXTENSION> extension{X509V3_EXT_conf_nid(nullptr, &context, kind, text.c_str()),
                                              X509_EXTENSION_free};
    check_openssl(extension && X509_add_ext(certificate_.get(), extension.get(), -1) == 1, "extend a certificate");
  }

  /// `signer` is null for a self-signed certificate.
  key_pair sign(EVP_PKEY* signer, std::string password) {
    check_openssl(X509_set_issuer_name(certificate_.get(), X509_get_subject_name(issuer_)) == 1
                    && X509_sign(certificate_.get(), signer != nullptr ? signer : key_.get(), EVP_sha256()) > 0,
                  "sign a certificate");
    const auto* cipher = password.empty() ? nullptr : EVP_aes_256_cbc();
    return {pem_text([&](BIO* out) { return PEM_write_bio_X509(out, certificate_.get()); }), pem_text([&](BIO* out) {
              return PEM_write_bio_PrivateKey(out, key_.get(), cipher, nullptr, 0, password_callback, &password);
            })};
  }

private:
  std::shared_ptr<X509> certificate_{X509_new(), X509_free};
  std::shared_ptr<EVP_PKEY> key_{EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free};
  X509* issuer_;
};

} // namespace

key_pair certificate_authority::make(const std::string& cluster, const std::string& password) {
  certificate_builder builder{nullptr, ca_validity_days};
  builder.name(NID_organizationName, cluster);
  builder.name(NID_commonName, "Kommander authority " + new_token().substr(0, 8)); // unique name for each CA
  builder.add_extension(NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  builder.add_extension(NID_key_usage, "critical,keyCertSign,cRLSign");
  return builder.sign(nullptr, password);
}

certificate_authority::certificate_authority(const key_pair& files, const std::string& password) {
  auto password_copy = password;
  key_.reset(PEM_read_bio_PrivateKey(memory_reader(files.key).get(), nullptr, password_callback, &password_copy),
             EVP_PKEY_free);
  if (!key_)
    throw rejection("authority.key is damaged, or has another password: name the file with its "
                    "password with --ca-password-file");
  auto in = memory_reader(files.certificate);
  do
    certificate_ = next_certificate(*in);
  while (certificate_ && X509_check_private_key(certificate_.get(), key_.get()) != 1);
  ERR_clear_error();
  if (!certificate_)
    throw rejection("authority.pem has no certificate for authority.key: restore both files");
}

key_pair certificate_authority::for_node(const std::string& name, const std::vector<std::string>& hosts) const {
  auto names = "URI:kommander:name:" + name;
  for (const auto& host : hosts)
    names += (kommander::is_numeric_address(host) ? ",IP:" : ",DNS:") + host;
  return issue(name, names, "serverAuth,clientAuth");
}

key_pair certificate_authority::for_client(const std::string& name) const {
  return issue(name, "URI:kommander:client", "clientAuth");
}

bool certificate_authority::has_signed(const std::string& certificate) const {
  auto found = next_certificate(*memory_reader(certificate));
  return found && X509_verify(found.get(), key_.get()) == 1;
}

std::string certificate_authority::certificate() const {
  return pem_text([this](BIO* out) { return PEM_write_bio_X509(out, certificate_.get()); });
}

key_pair certificate_authority::issue(const std::string& name, const std::string& names, const char* usage) const {
  if (X509_cmp_current_time(X509_get0_notAfter(certificate_.get())) < 0)
    throw rejection("the CA has expired: create a new one with init --add-ca");
  certificate_builder builder{certificate_.get(), certificate_validity_days};
  builder.name(NID_commonName, name);
  builder.add_extension(NID_basic_constraints, "critical,CA:FALSE");
  builder.add_extension(NID_key_usage, "critical,digitalSignature");
  builder.add_extension(NID_ext_key_usage, usage);
  builder.add_extension(NID_authority_key_identifier, "keyid");
  builder.add_extension(NID_subject_alt_name, names);
  return builder.sign(key_.get(), {});
}

std::optional<std::time_t> certificate_expiry(const std::string& path) {
  std::shared_ptr<BIO> in{BIO_new_file(path.c_str(), "r"), BIO_free};
  auto found = in ? next_certificate(*in) : nullptr;
  ERR_clear_error();
  std::tm end{};
  if (!found || ASN1_TIME_to_tm(X509_get0_notAfter(found.get()), &end) != 1)
    return std::nullopt;
  return ::timegm(&end);
}

std::string new_token() {
  std::array<unsigned char, 32> bytes{};
  check_openssl(RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) == 1, "generate random bytes");
  return kommander::to_hex(std::string{bytes.begin(), bytes.end()});
}

std::string hashed_token_field(const std::string& token) {
  std::array<unsigned char, 32> hash{};
  check_openssl(EVP_Digest(token.data(), token.size(), hash.data(), nullptr, EVP_sha256(), nullptr) == 1,
                "hash a token");
  return "token-sha256=" + kommander::to_hex(std::string{hash.begin(), hash.end()});
}

} // namespace ctl
