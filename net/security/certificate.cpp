#include "net/security/certificate.hpp"

#include <algorithm>
#include <cctype>

#include "actors/common/strings.hpp"
#include "kommander/config.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::net {

namespace {

constexpr std::string_view scheme = "kommander:";
constexpr std::string_view node_prefix = "kommander:node:";
constexpr std::string_view name_prefix = "kommander:name:";
constexpr std::string_view client_uri = "kommander:client";
constexpr std::size_t subject_bytes_max = 200;

std::string subject_of(const X509& certificate) {
  bio_ptr out{BIO_new(BIO_s_mem())};
  if (!out || X509_NAME_print_ex(out.get(), X509_get_subject_name(&certificate), 0, XN_FLAG_RFC2253) < 0)
    return {};
  auto text = content_of(out.get());
  return text.size() <= subject_bytes_max ? text : text.substr(0, subject_bytes_max) + "…";
}

/// Implementations disagree on how to treat multiple common names and embedded null bytes.
std::string common_name_of(const X509& certificate) {
  const auto* subject = X509_get_subject_name(&certificate);
  auto position = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (position < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, position) >= 0)
    return {};
  unsigned char* text = nullptr;
  auto size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, position)));
  auto name = size > 0 ? std::string(reinterpret_cast<char*>(text), static_cast<std::size_t>(size)) : std::string{};
  OPENSSL_free(text);
  return name.contains('\0') ? std::string{} : name;
}

/// Truncates a string from a certificate and masks unprintable characters.
std::string printable(std::string_view text) {
  constexpr std::size_t length_max = 64;
  std::string out;
  for (auto c : text.substr(0, length_max))
    out += c >= ' ' && c <= '~' ? c : '?';
  return out + (text.size() > length_max ? "…" : "");
}

/// Returns the id if `text` is a positive number in the format of `std::to_string`, otherwise 0.
raft_id parse_node(std::string_view text) {
  return text.starts_with('0') ? raft_id{} : raft_id{parse_number(text).value_or(0)};
}

/// Returns the id of a named node, or 0 if the name would need escaping in a URI.
raft_id parse_node_name(std::string_view name) {
  auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || std::string_view{"-._~"}.contains(c); };
  return !name.empty() && std::ranges::all_of(name, is_plain) ? derive_node_id(std::string{name}) : raft_id{};
}

std::string_view content_of(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<std::size_t>(ASN1_STRING_length(text))};
}

} // namespace

failure_or<certificate_name> read_name(const X509& certificate) {
  certificate_name out;
  out.subject = subject_of(certificate);
  out.common_name = common_name_of(certificate);
  auto* extension = X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr);
  std::unique_ptr<GENERAL_NAMES, openssl_deleter<GENERAL_NAMES_free>> names{static_cast<GENERAL_NAMES*>(extension)};
  auto count = names ? sk_GENERAL_NAME_num(names.get()) : 0;
  for (int i = 0; i < count; ++i) {
    const auto& name = *sk_GENERAL_NAME_value(names.get(), i);
    if (name.type == GEN_DNS || name.type == GEN_IPADD)
      out.hosts.emplace_back(content_of(name.type == GEN_DNS ? name.d.dNSName : name.d.iPAddress));
    auto uri = name.type == GEN_URI ? content_of(name.d.uniformResourceIdentifier) : std::string_view{};
    if (!uri.starts_with(scheme))
      continue;
    if (out.node || out.client)
      return failure{status::unauthorized,
                     "the certificate of \"" + out.subject + "\" names more than one node or client"};
    out.client = uri == client_uri;
    if (uri.starts_with(node_prefix)) {
      out.node = parse_node(uri.substr(node_prefix.size()));
      out.label = "node " + to_string(out.node);
    } else if (uri.starts_with(name_prefix)) {
      out.label = uri.substr(name_prefix.size());
      out.node = parse_node_name(out.label);
    }
    if (!out.node && !out.client)
      return failure{status::unauthorized, "the certificate of \"" + out.subject + "\" has the invalid name \""
                                             + printable(uri)
                                             + "\"; valid are kommander:name:<name>, kommander:node:<id> and "
                                               "kommander:client"};
  }
  return out;
}

failure_or<done> check_validity(const X509& certificate) {
  const auto* begin = X509_get0_notBefore(&certificate);
  const auto* end = X509_get0_notAfter(&certificate);
  auto since = X509_cmp_current_time(begin); // negative: in the past; 0: invalid
  auto until = X509_cmp_current_time(end);
  if (since == 0 || until == 0)
    return failure{status::unauthorized, "a certificate's period of validity cannot be read"};
  if (since > 0)
    return failure{status::unauthorized,
                   "the certificate of \"" + subject_of(certificate) + "\" is not valid before " + to_text(begin)};
  if (until < 0)
    return failure{status::unauthorized,
                   "the certificate of \"" + subject_of(certificate) + "\" expired on " + to_text(end)};
  return done{};
}

std::string to_text(const ASN1_TIME* time) {
  bio_ptr out{BIO_new(BIO_s_mem())};
  if (!out || ASN1_TIME_print(out.get(), time) != 1)
    return "an unreadable time";
  return content_of(out.get());
}

failure_or<fingerprint> fingerprint_of(const X509& certificate) {
  fingerprint out;
  unsigned n = 0;
  if (X509_digest(&certificate, EVP_sha256(), out.data(), &n) != 1 || n != out.size())
    return failure{status::errored, "a certificate's SHA-256 cannot be computed: " + take_openssl_reason()};
  return out;
}

std::string to_text(const fingerprint& hash) {
  return to_hex(std::string{hash.begin(), hash.end()});
}

failure_or<fingerprint> parse_pin(std::string_view text) {
  fingerprint out{};
  std::string digits;
  for (unsigned char c : text)
    if (c != ':' && c != ' ')
      digits += static_cast<char>(std::tolower(c));
  auto hash = from_hex(digits);
  if (!hash || hash->size() != out.size())
    return invalid_argument("pinned_certificates: \"" + printable(text)
                            + "\" is not a SHA-256 digest: set 64 hexadecimal digits");
  hash->copy(reinterpret_cast<char*>(out.data()), out.size());
  return out;
}

} // namespace kommander::net
