/// Sources of secrets, and invalid settings.
#define CAF_SUITE net_secrets

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <unistd.h>

#include "net/security/factory.hpp"
#include "net/security/secrets.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::net;

namespace {

const std::string enough(32, 's');

/// File that this object deletes at its end.
struct file {
  std::string path;

  explicit file(const std::string& content)
    : path{(std::filesystem::temp_directory_path() / ("kommander_secret_" + std::to_string(::getpid()))).string()} {
    std::ofstream{path, std::ios::binary} << content;
  }

  ~file() {
    std::filesystem::remove(path);
  }
};

security_config with(const std::string& secret) {
  security_config x;
  x.mode = auth_mode::shared_secret;
  x.shared_secret = secret;
  return x;
}

shared_secrets loaded(const security_config& x) {
  auto found = load_secrets(x);
  return found ? *found : shared_secrets{};
}

std::string rejection(const security_config& x) {
  auto found = load_secrets(x);
  return found ? "none" : found.error().message;
}

std::string rejection(const security_config& x, const std::string& host) {
  auto found = make_layer_factory(x, {layer_purpose::nodes, raft_id{1}, "test", {host, 4001}});
  return found ? "none" : found.error().message;
}

} // namespace

CAF_TEST(a secret comes from the settings or a file or the environment) {
  CAF_CHECK_EQUAL(std::string{loaded(with(enough)).first}, enough);
  file written{"\xef\xbb\xbf" + enough + "  \r\nsecond line\n"};
  security_config x;
  x.shared_secret_file = written.path;
  CAF_CHECK_EQUAL(std::string{loaded(x).first}, enough);
  x = {};
  ::setenv("KOMMANDER_TEST_SECRET", enough.c_str(), 1);
  x.shared_secret_variable = "KOMMANDER_TEST_SECRET";
  CAF_CHECK_EQUAL(std::string{loaded(x).first}, enough);
  x.accepted_secret_file = written.path;
  CAF_CHECK_EQUAL(std::string{loaded(x).accepted}, enough);
}

CAF_TEST(exactly one source must provide the secret) {
  CAF_CHECK_EQUAL(rejection(security_config{}), "exactly one of shared_secret, shared_secret_file and "
                                                "shared_secret_variable must be set, but 0 are");
  auto two = with(enough);
  two.shared_secret_file = "x";
  CAF_CHECK_EQUAL(rejection(two), "exactly one of shared_secret, shared_secret_file and "
                                  "shared_secret_variable must be set, but 2 are");
  CAF_CHECK_EQUAL(rejection(with(" \t")), "shared_secret is blank, but a secret needs at least 32 bytes");
  CAF_CHECK_EQUAL(rejection(with(std::string(4097, 's'))),
                  "shared_secret has 4097 bytes, but a secret has at most 4096");
  file blank{"\nsecret on the second line\n"};
  security_config x;
  x.shared_secret_file = blank.path;
  CAF_CHECK_EQUAL(rejection(x), "shared_secret_file \"" + blank.path + "\" has nothing in its first line");
  x.shared_secret_file = "/nowhere/secret";
  CAF_CHECK_EQUAL(rejection(x), "shared_secret_file \"/nowhere/secret\" cannot be read: No such file or directory");
  x.shared_secret_file = "/";
  CAF_CHECK(rejection(x) != "none");
  x = {};
  x.shared_secret_variable = "KOMMANDER_NO_SUCH";
  CAF_CHECK_EQUAL(rejection(x),
                  "shared_secret_variable names KOMMANDER_NO_SUCH, but the environment has no such variable");
  auto both = with(enough);
  both.accepted_secret = enough;
  both.accepted_secret_file = "x";
  CAF_CHECK_EQUAL(rejection(both), "accepted_secret and accepted_secret_file exclude each other, but both are set");
}

CAF_TEST(clients need secrets of their own) {
  auto x = with(enough);
  x.accepted_secret = std::string(32, 'a');
  CAF_CHECK(load_client_secrets(x).error().message.starts_with("client_secret_file is not set"));
  file written{std::string(32, 'c') + "\n"};
  x.client_secret_file = written.path;
  x.accepted_client_secret = std::string(32, 'd');
  auto own = load_client_secrets(x);
  CAF_REQUIRE(own.ok());
  CAF_CHECK_EQUAL(own->first, std::string(32, 'c'));
  CAF_CHECK_EQUAL(own->accepted, x.accepted_client_secret);
  CAF_CHECK_EQUAL(loaded(x).first, enough); // the secret of the nodes is unchanged
}

CAF_TEST(a client secret that would also authenticate nodes is rejected) {
  auto rejection_of = [](const security_config& x) {
    auto found = load_client_secrets(x);
    return found ? "none" : found.error().message;
  };
  auto x = with(enough);
  x.client_secret = enough;
  CAF_CHECK_EQUAL(rejection_of(x),
                  "client_secret is also a secret of the nodes, so clients could act as nodes: use another one");
  x.client_secret = std::string(32, 'c');
  x.accepted_client_secret = enough;
  CAF_CHECK_EQUAL(rejection_of(x),
                  "client_secret is also a secret of the nodes, so clients could act as nodes: use another one");
  x.accepted_client_secret.clear();
  x.accepted_secret = x.client_secret;
  CAF_CHECK_EQUAL(rejection_of(x),
                  "client_secret is also a secret of the nodes, so clients could act as nodes: use another one");
  x = with(enough);
  x.accepted_client_secret = std::string(32, 'c');
  CAF_CHECK(rejection_of(x).starts_with("client_secret_file is not set"));
  x.client_secret = " ";
  CAF_CHECK_EQUAL(rejection_of(x), "client_secret is blank, but a secret needs at least 32 bytes");
  x.client_secret_file = "x";
  CAF_CHECK_EQUAL(rejection_of(x), "client_secret and client_secret_file exclude each other, but both are set");
}

CAF_TEST(a short secret is refused and not revealed) {
  CAF_CHECK(rejection(with("short")).contains("only 5 bytes") && !rejection(with("short")).contains("short"));
  auto weak = with(enough);
  weak.accepted_secret = std::string(31, 'a');
  CAF_CHECK(rejection(weak).starts_with("accepted_secret has only 31 bytes"));
}

CAF_TEST(a token leaves this machine only over TLS unless that is switched off) {
  auto is_in_clear_text = [](const std::string& host, bool sends_token, std::optional<bool> require_tls = {}) {
    security_config x;
    x.require_tls = require_tls;
    auto made = make_layer_factory(x, {layer_purpose::clients, {}, "test", {host, 7101}, false, sends_token});
    return made && made->layers == nullptr;
  };
  CAF_CHECK(!is_in_clear_text("10.0.0.1", true));
  CAF_CHECK(is_in_clear_text("10.0.0.1", true, false) && is_in_clear_text("10.0.0.1", false));
  CAF_CHECK(is_in_clear_text("127.0.0.1", true));
}

CAF_TEST(a port beyond loopback needs authentication or an explicit setting) {
  for (const auto* host : {"127.0.0.1", "127.8.9.10", "::1", "localhost"})
    CAF_CHECK_EQUAL(rejection({}, host), "none");
  for (const auto* host : {"10.0.0.1", "0.0.0.0", "::", "fe80::1"})
    CAF_CHECK(rejection({}, host).starts_with("host is \"" + std::string{host} + "\", which other machines can reach"));
  security_config allowed;
  allowed.allow_unauthenticated_cluster = true;
  CAF_CHECK_EQUAL(rejection(allowed, "10.0.0.1"), "none");
  auto made = make_layer_factory(allowed, {layer_purpose::nodes, raft_id{1}, "test", {"10.0.0.1", 4001}});
  CAF_CHECK_EQUAL(made->warnings.size(), 1u);
}

CAF_TEST(an invalid pin is rejected without TLS as well) {
  auto x = with(enough);
  x.pinned_certificates = {"zz"};
  CAF_CHECK_EQUAL(rejection(x, "127.0.0.1"),
                  "pinned_certificates: \"zz\" is not a SHA-256 digest: set 64 hexadecimal digits");
}

CAF_TEST(a secret without TLS needs loopback or an explicit setting) {
  auto made = make_layer_factory(with(enough), {layer_purpose::nodes, raft_id{1}, "test", {"127.0.0.1", 4001}});
  CAF_REQUIRE(made.ok());
  CAF_CHECK_EQUAL(made->description, "a shared secret: signed, but not encrypted");
  CAF_CHECK(rejection(with(enough), "10.0.0.1") != "none"); // this address needs TLS, but there is no certificate
  auto plain = with(enough);
  plain.require_tls = false;
  CAF_CHECK_EQUAL(rejection(plain, "10.0.0.1"), "none");
}
