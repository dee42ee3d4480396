/// The credentials file, and the callers that it names.
#define CAF_SUITE net_credentials
#include "net/security/credentials.hpp"

#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <semaphore>

#include "tests/support/certificates.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/hanging_file.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;

namespace {

net::presented_credentials token_proof(const std::string& token) {
  return {"10.0.0.9", {}, net::token_hash(token)};
}

net::presented_credentials certificate_proof(const std::string& name, bool is_client = true) {
  return {"10.0.0.9", {true, is_client, {}, {}, name, net::token_hash("certificate of " + name)}};
}

const net::presented_credentials secret_proof{"10.0.0.9", {true, true, {}, {}}};

struct listed_callers {
  /// An empty text: no file.
  explicit listed_callers(const std::string& text, auth_mode mode = auth_mode::mutual_tls) {
    config.mode = mode;
    config.credentials_file = text.empty() ? "" : file;
    test::write_text(file, text);
    access = net::access_control::open(config, audit).value();
  }

  /// Returns the name and the access level after the reload interval.
  std::string of(const net::presented_credentials& proof) {
    auto found = access->identify(proof, now += net::access_control::reload_interval);
    CAF_CHECK(found.problem.empty() || found.sender.permission == access_level::none);
    return found.sender.name + " " + std::string{to_string(found.sender.permission)};
  }

  test::temporary_directory directory;
  std::string file = directory.path() + "/credentials";
  security_config config;
  std::shared_ptr<audit_trail> audit = std::make_shared<audit_trail>();
  std::shared_ptr<net::access_control> access;
  net::access_control::clock::time_point now = net::access_control::clock::now();
};

const std::string first_token = " token-sha256=" + net::token_hash("first");
const std::string second_token = " token-sha256=" + net::token_hash("second");

} // namespace

CAF_TEST(a credential has up to 64 actor patterns and then no keys) {
  std::string line = "ada write" + first_token;
  for (std::size_t i = 0; i < actor_patterns_max; ++i)
    line += " actor=t" + std::to_string(i);
  CAF_CHECK(!net::parse_credentials(line + " actor=more"));
  listed_callers limited{line}, unlimited{"ada write" + first_token};
  auto ada = limited.access->identify(token_proof("first")).sender;
  CAF_CHECK(ada.may_use_actor("t63", "any") && !ada.may_use_actor("t64", "any") && !ada.may_use("t1/key"));
  CAF_CHECK(!net::missing_permission(ada, access_level::read, true).empty());
  CAF_CHECK(!net::keeps_permissions(unlimited.access->identify(token_proof("first")).sender, ada));
  CAF_CHECK(limited.audit->credentials_digest() != unlimited.audit->credentials_digest());
}

CAF_TEST(each mistake in the file names its line and its rule) {
  const std::pair<std::string, std::string> cases[] = {
    {"a/b read certificate", "a name has"},
    {"anonymous read certificate", "a name has"},
    {"ada", "must be the permission"},
    {"ada admin certificate", "must be the permission"},
    {"ada read", "has no proof"},
    {"ada read token-sha256=secret-in-the-wrong-place", "64 hexadecimal digits"},
    {"ada read secret-in-the-wrong-place", "is unknown"},
    {"ada read certificate prefix=shop", "must end with '/'"},
    {"ada read certificate prefix=shop/,carts/", "write prefix= before each"},
    {"ada read certificate actor=account,cart", "write actor= before each"},
    {"ada read certificate prefix=", "must end with '/'"},
    {"ada administer certificate prefix=shop/", "only the permissions read and write"},
    {"ada administer certificate actor=account", "only the permissions read and write"},
    {"ada read certificate actor=", "TYPE/PREFIX*"},
    {"ada read certificate actor=acc*", "TYPE/PREFIX*"},
    {"ada read certificate actor=/ann", "TYPE/PREFIX*"},
    {"ada read certificate actor=account/eu/", "TYPE/PREFIX*"},
    {"ada read certificate actor=account/*/ann", "TYPE/PREFIX*"},
    {"ada monitor certificate inspect", "inspect needs at least the permission read"},
    {"* administer", "cannot administer"},
    {"* read certificate", "no token and no certificate"},
    {"bob write certificate", "an earlier line has the name bob"},
    {"ada write" + first_token, "already has this token"},
  };
  for (const auto& [line, rule] : cases) {
    auto parsed = net::parse_credentials("# callers\nbob read" + first_token + " # a remark\r\n" + line);
    CAF_REQUIRE(!parsed);
    const auto& text = parsed.error().message;
    if (!text.starts_with("has an error on line 3: ") || text.find(rule) == std::string::npos
        || text.find("wrong-place") != std::string::npos)
      CAF_ERROR(line << " gives: " << text);
  }
  CAF_CHECK(!net::parse_credentials("# nothing\n"));
}

CAF_TEST(a token or the certificate of a client names the caller) {
  listed_callers x{"ada administer certificate" + first_token + "\nbob read" + second_token
                   + "\neve write certificate-sha256=" + net::token_hash("certificate of pinned")};
  CAF_CHECK(x.of(token_proof("first")) == "ada administer");
  CAF_CHECK(x.of(certificate_proof("ada")) == "ada administer");
  CAF_CHECK(x.of(certificate_proof("pinned")) == "eve write");
  CAF_CHECK(x.of(certificate_proof("ada", false)) == "*node ada none");
  CAF_CHECK(x.of(certificate_proof("bob")) == "*unlisted bob none");
  CAF_CHECK(x.of(certificate_proof("eve")) == "*unlisted eve none");
  CAF_CHECK(x.of(certificate_proof("carl")) == "*carl none");
  CAF_CHECK(x.of({"10.0.0.9"}) == "*no credential none");
  auto both = certificate_proof("ada");
  both.token = net::token_hash("second");
  CAF_CHECK(x.of(both) == "bob read");
  both.token = net::token_hash("wrong");
  CAF_CHECK(x.of(both) == "*no credential none");
  auto auth_failures = certificate_proof("ada");
  auth_failures.peer.authenticated = false;
  CAF_CHECK(x.of(auth_failures) == "*no credential none");
}

CAF_TEST(losing the grant inspect ends open requests) {
  const kommander::caller plain{"ada", "", kommander::access_level::read};
  auto inspecting = plain;
  inspecting.inspects = true;
  CAF_CHECK(kommander::net::keeps_permissions(plain, inspecting));
  CAF_CHECK(!kommander::net::keeps_permissions(inspecting, plain));
}

CAF_TEST(an unlisted caller administers only without authentication and without a file) {
  CAF_CHECK(listed_callers("", auth_mode::disabled).of({}) == "*anonymous administer");
  CAF_CHECK(listed_callers("").of(certificate_proof("ada")) == "*ada write");
  CAF_CHECK(listed_callers("").of({}) == "*no credential none");
  CAF_CHECK(listed_callers("").of(token_proof("first")) == "*no credential none");
  CAF_CHECK(listed_callers("", auth_mode::shared_secret).of(secret_proof) == "*holder of the secret write");
  CAF_CHECK(listed_callers("* read", auth_mode::shared_secret).of(secret_proof) == "*holder of the secret read");
  CAF_CHECK(listed_callers("* read").of({}) == "*no credential none");
  CAF_CHECK(listed_callers("* read", auth_mode::disabled).of({}) == "*anonymous read");
  CAF_CHECK(listed_callers("ada read" + first_token, auth_mode::disabled).of({}) == "*no credential none");
}

CAF_TEST(a changed file rotates and revokes and an invalid one changes nothing) {
  listed_callers x{"ada write" + first_token};
  auto digest = x.audit->credentials_digest();
  test::write_text(x.file, "# only a remark is new\nada  write" + first_token);
  CAF_CHECK(x.of(token_proof("first")) == "ada write");
  CAF_CHECK(x.audit->credentials_digest() == digest && x.audit->recent().empty());
  test::write_text(x.file, "ada read" + second_token);
  CAF_CHECK(x.of(token_proof("first")) == "*no credential none");
  CAF_CHECK(x.audit->credentials_digest() != digest && x.audit->recent().size() == 1);
  for (const auto& wrong : {std::string{"ada rede"}, std::string{}, std::string(2 << 20, '#')}) {
    test::write_text(x.file, wrong);
    CAF_CHECK(x.of(token_proof("second")) == "ada read");
    CAF_CHECK(x.audit->credentials_problem().find(x.file) != std::string::npos);
    CAF_CHECK(!net::access_control::open(x.config, x.audit));
  }
  std::filesystem::remove(x.file);
  CAF_CHECK(x.of(token_proof("second")) == "ada read");
  test::write_text(x.file, "* none");
  CAF_CHECK(x.of(token_proof("second")) == "*no credential none");
  CAF_CHECK(x.audit->credentials_problem().empty());
}

CAF_TEST(a file that hangs is reported while the previous credentials keep working) {
  listed_callers x{"ada write" + first_token};
  test::write_text(x.file, "ada read" + first_token);
  {
    test::hanging_file hang{x.file};
    if (test::skipped(hang.skip_reason))
      return;
    for (auto i = 0; i < 100; ++i)
      CAF_REQUIRE_EQUAL(x.of(token_proof("first")), "ada write");
    CAF_CHECK(x.audit->credentials_problem().ends_with("check the file system"));
  }
  CAF_CHECK(test::eventually([&] { return x.of(token_proof("first")) == "ada read"; }, std::chrono::seconds{30}));
  CAF_CHECK_EQUAL(x.audit->credentials_problem(), "");
}

CAF_TEST(a read that misses its timeout still delivers its result) {
  auto reads = std::make_shared<std::counting_semaphore<>>(0);
  net::timed_reader<std::string> reader{"it", [reads] {
                                          reads->acquire();
                                          return std::string{"content"};
                                        }};
  CAF_CHECK(!reader.read());
  reads->release();
  CAF_CHECK(test::eventually([&] { return reader.read().ok(); }));
  reads->release(); // ends the next read
}

CAF_TEST(a certificate keeps its sessions when the first file lists it) {
  CAF_CHECK(net::owner_number({"*shop", {}}) == net::owner_number({"shop", {}}));
  CAF_CHECK(net::owner_number({"*unlisted shop", {}}) != net::owner_number({"shop", {}}));
  CAF_CHECK(net::owner_number({"shop", {}}) == 0xe643f0ce8928ac92U); // logs store this number
}
