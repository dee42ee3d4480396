// Files of certificates: missing, damaged, and replaced while the node runs.
#define CAF_SUITE net_tls
#include <caf/test/unit_test.hpp>

#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include <filesystem>

#include "tests/support/eventually.hpp"
#include "tests/support/hanging_file.hpp"
#include "tests/support/skip.hpp"
#include "tests/unit/net/tls_fixture.hpp"

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;
using namespace std::chrono_literals;

namespace {

struct fixture : tls_fixture {
  security_config from_settings = settings_of(dialing, "dialing");
  std::shared_ptr<const tls_factory> from = load(dialing, from_settings);
  std::shared_ptr<const tls_factory> to = load(accepting, settings_of(accepting, "accepting"));

  std::string rejection() {
    auto made = tls_factory::load(from_settings, true);
    auto message = made ? std::string{} : made.error().message;
    CAF_MESSAGE(message);
    return message;
  }

  bool opens() {
    auto x = pair(*from, *to);
    return x.open();
  }

  /// Returns the error of a reload with this certificate, after a check that the previous one is still in use.
  std::string rejection_of(const credentials& own) {
    replace(own);
    auto again = from->reload();
    CAF_CHECK(!again && contains(again.error().message, from->reload_problem() + "; the previous certificates stay"));
    CAF_CHECK(opens());
    CAF_MESSAGE(from->reload_problem());
    return from->reload_problem();
  }

  void replace(const credentials& own) {
    write_text(from_settings.certificate_file, own.certificate_text());
    write_text(from_settings.private_key_file, own.key_text());
  }
};

bool keeps_the_old_ones(const failure& x) {
  return contains(x.message, "the previous certificates stay in use");
}

} // namespace

CAF_TEST_FIXTURE_SCOPE(tls_reload_tests, fixture)

CAF_TEST(a file that is missing is named) {
  for (auto member :
       {&security_config::certificate_file, &security_config::private_key_file, &security_config::ca_file}) {
    auto good = from_settings;
    from_settings.*member = directory / "nowhere.pem";
    CAF_CHECK(contains(rejection(), "nowhere.pem\" cannot be opened: No such file"));
    from_settings.*member = directory.path();
    CAF_CHECK(contains(rejection(), "cannot be read: Is a directory"));
    from_settings = good;
  }
}

CAF_TEST(a file that is broken is named) {
  const auto whole = issue(node_request(1), &test_ca).certificate_text();
  const auto bad_texts = {std::string{}, std::string{"nothing of use"}, whole.substr(0, whole.size() / 2),
                          whole + whole.substr(0, whole.size() / 2), std::string(100'000, '\xff')};
  for (auto member :
       {&security_config::certificate_file, &security_config::private_key_file, &security_config::ca_file})
    for (const auto& text : bad_texts) {
      auto good = from_settings;
      from_settings.*member = directory / "broken.pem";
      write_text(directory / "broken.pem", text);
      CAF_CHECK(contains(rejection(), "broken.pem\" has no "));
      from_settings = good;
    }
}

CAF_TEST(a file of gigabytes is not read) {
  write_text(directory / "large.pem", "");
  std::filesystem::resize_file(directory / "large.pem", std::uintmax_t{1} << 33);
  from_settings.ca_file = directory / "large.pem";
  CAF_CHECK(contains(rejection(), "is larger than 1 MiB"));
}

CAF_TEST(a key of another certificate is rejected) {
  write_text(from_settings.private_key_file, issue(node_request(1)).key_text());
  CAF_CHECK(contains(rejection(), "dialing.key\" does not belong to certificate_file"));
}

CAF_TEST(a key with a password opens only with that password in PEM and in PKCS 12) {
  auto own = issue(dialing.request, &test_ca);
  replace(own);
  bio_ptr pem{BIO_new(BIO_s_mem())}, bundle{BIO_new(BIO_s_mem())};
  unsigned char password[] = "a secret";
  CAF_REQUIRE(PEM_write_bio_PrivateKey(pem.get(), own.key.get(), EVP_aes_128_cbc(), password, 8, nullptr, nullptr)
              == 1);
  std::unique_ptr<PKCS12, openssl_deleter<PKCS12_free>> both{
    PKCS12_create("a secret", nullptr, own.key.get(), own.certificate.get(), nullptr, 0, 0, 0, 0, 0)};
  CAF_REQUIRE(both && i2d_PKCS12_bio(bundle.get(), both.get()) == 1);
  for (auto* content : {pem.get(), bundle.get()}) {
    write_text(from_settings.private_key_file, content_of(content));
    if (content == bundle.get())
      from_settings.certificate_file = from_settings.private_key_file;
    from_settings.private_key_password.clear();
    CAF_CHECK(contains(rejection(), "dialing.key\" has a password: set private_key_password_file"));
    from_settings.private_key_password_file = directory / "password";
    write_text(directory / "password", "\n");
    CAF_CHECK(contains(rejection(), "has nothing in its first line"));
    write_text(directory / "password", "another secret\n");
    CAF_CHECK(contains(rejection(), "cannot be decrypted with the given password"));
    write_text(directory / "password", "a secret\r\na further line\n");
    from = load(dialing, from_settings);
    CAF_CHECK(opens());
    from_settings.private_key_password = "a secret";
    CAF_CHECK(contains(rejection(), "both are set"));
    from_settings.private_key_password_file.clear();
    CAF_CHECK_EQUAL(rejection(), "");
  }
}

CAF_TEST(a certificate that peers would reject does not replace a good one) {
  auto changed = [&](auto change) {
    auto request = dialing.request;
    change(request);
    return issue(request, &test_ca);
  };
  CAF_CHECK(contains(rejection_of(changed([](auto& x) {
                       x.end = -1h;
                       x.begin = -2h;
                     })),
                     "expired on"));
  CAF_CHECK(contains(rejection_of(changed([](auto& x) { x.begin = 1h; })), "is not valid before"));
  CAF_CHECK(contains(rejection_of(changed([](auto& x) { x.usage = "serverAuth"; })), "purpose"));
  CAF_CHECK(contains(rejection_of(changed([](auto& x) { x.usage = "clientAuth"; })), "purpose"));
  CAF_CHECK(contains(rejection_of(changed([](auto& x) { x.names[0] = "IP:10.0.0.9"; })), "lacks the first address"));
  CAF_CHECK(
    contains(rejection_of(issue(node_request(4), &test_ca)), "names node 4, but the previous one names node 1"));
  CAF_CHECK(contains(rejection_of(issue(dialing.request, &other_ca)), "not signed by a CA in ca_file"));
  write_text(from_settings.ca_file, other_ca.certificate_text()); // all files of another cluster
  CAF_CHECK(contains(rejection_of(issue(dialing.request, &other_ca)), "lacks the previous one"));
  write_text(from_settings.ca_file, test_ca.certificate_text());
  replace(changed([](auto& x) { x.names.push_back("DNS:ledger-1.example"); }));
  CAF_CHECK(from->reload());
  CAF_CHECK_EQUAL(from->reload_problem(), "");
  CAF_CHECK(opens());
}

CAF_TEST(a pinned certificate is replaced only by a pinned one) {
  auto first = issue(dialing.request, &test_ca), second = issue(dialing.request, &test_ca);
  from_settings.pinned_certificates = {first.pin(), second.pin()};
  replace(first);
  from = load(dialing, from_settings);
  replace(issue(dialing.request, &test_ca));
  CAF_CHECK(!from->reload() && contains(from->reload_problem(), "not among pinned_certificates"));
  replace(second);
  CAF_CHECK(from->reload());
}

CAF_TEST(an expired certificate and one of a CA that only peers know are renewed) {
  auto old = dialing.request;
  old.begin = -2h;
  old.end = -1h;
  replace(issue(old, &test_ca));
  from = load(dialing, from_settings);
  CAF_CHECK(!opens());
  replace(issue(dialing.request, &test_ca));
  CAF_CHECK(from->reload() && opens());
  replace(issue(dialing.request, &other_ca));
  from = load(dialing, from_settings);
  replace(issue(dialing.request, &other_ca));
  CAF_CHECK(from->reload());
}

CAF_TEST(a certificate that is not valid yet is loaded once it is valid) {
  auto early = issue(dialing.request, &test_ca);
  X509_gmtime_adj(X509_getm_notBefore(early.certificate.get()), 2);
  CAF_REQUIRE(X509_sign(early.certificate.get(), test_ca.key.get(), EVP_sha256()) > 0);
  replace(early);
  auto is_taken = [&] {
    auto again = from->reload_if_changed();
    return again && *again;
  };
  CAF_CHECK(eventually(is_taken, timeout, 50ms));
  CAF_CHECK(from->reload_problem().empty() && opens());
}

CAF_TEST(a file that hangs is reported while connections use the previous certificates) {
  from = tls_factory::load(from_settings, true, false, {}, 0s).value();
  {
    hanging_file hang{from_settings.private_key_file};
    if (skipped(hang.skip_reason))
      return;
    CAF_CHECK(opens() && opens());
    CAF_CHECK(contains(from->reload_problem(), "check the file system"));
  }
  CAF_CHECK(eventually([&] { return opens() && from->reload_problem().empty(); }, timeout, 50ms));
}

CAF_TEST(a connection to one port makes the other ports of the node check the files) {
  auto quiet = tls_factory::load(from_settings, true, false, {}, 0s);
  auto visited = tls_factory::load(from_settings, true, true, {}, 0s);
  CAF_REQUIRE(quiet && visited);
  from = *visited;
  replace(issue(dialing.request, &other_ca));
  CAF_CHECK(opens());
  CAF_CHECK(contains((*quiet)->reload_problem(), "not signed by a CA"));
  replace(issue(dialing.request, &test_ca));
  CAF_CHECK(opens());
  CAF_CHECK_EQUAL((*quiet)->reload_problem(), "");
}

CAF_TEST(a peer has a common name only if its verified certificate has exactly one without a null byte) {
  auto name_after = [&](const std::vector<std::string>& names) {
    auto own = issue(dialing.request, &test_ca);
    std::unique_ptr<X509_NAME, openssl_deleter<X509_NAME_free>> subject{X509_NAME_new()};
    auto add = [&](int field, const std::string& text) {
      X509_NAME_add_entry_by_NID(subject.get(), field, V_ASN1_UTF8STRING,
                                 reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()), -1,
                                 0);
    };
    add(NID_organizationName, "CN=admin");
    for (const auto& name : names)
      add(NID_commonName, name);
    X509_set_subject_name(own.certificate.get(), subject.get());
    X509_sign(own.certificate.get(), test_ca.key.get(), EVP_sha256());
    replace(own);
    auto x = pair(*load(dialing, from_settings), *to);
    CAF_REQUIRE(x.open());
    CAF_CHECK_EQUAL(x.accepting.layer->peer().fingerprint, net::to_text(*fingerprint_of(*own.certificate)));
    return x.accepting.layer->peer().common_name;
  };
  CAF_CHECK_EQUAL(name_after({"admin"}), "admin");
  CAF_CHECK_EQUAL(name_after({}), "");
  CAF_CHECK_EQUAL(name_after({"admin", "shop"}), "");
  CAF_CHECK_EQUAL(name_after({std::string{"admin\0.shop", 11}}), "");
  security_config careless;
  careless.allow_insecure_certificate_validation = true;
  accepting.demands = false;
  auto x = pair(**tls_factory::load(careless, false), *load(accepting, settings_of(accepting, "accepting")));
  CAF_REQUIRE(x.open());
  CAF_CHECK_EQUAL(x.dialing.layer->peer().common_name + x.dialing.layer->peer().fingerprint, "");
}

CAF_TEST(contradictory settings are rejected) {
  auto good = from_settings;
  from_settings.private_key_file.clear();
  CAF_CHECK(contains(rejection(), "both or none"));
  from_settings.certificate_file.clear();
  CAF_CHECK(contains(rejection(), "certificate_file: is empty"));
  from_settings = good;
  from_settings.ca_file.clear();
  CAF_CHECK(contains(rejection(), "ca_file and pinned_certificates: both are empty"));
}

CAF_TEST(new certificates are used by new connections and the old ones go on) {
  auto old = pair(*from, *to);
  CAF_REQUIRE(old.open());
  auto fresh = dialing.request;
  fresh.subject = "node 1 renewed";
  replace(issue(fresh, &test_ca));
  CAF_CHECK(from->reload());
  auto x = pair(*from, *to);
  CAF_REQUIRE(x.open());
  CAF_CHECK_EQUAL(x.accepting.layer->peer().name, "CN=node 1 renewed");
  old.dialing.say("still here");
  old.run();
  CAF_CHECK_EQUAL(text_of(old.accepting.plain), "still here");
}

CAF_TEST(all certificates of the process are read again at once and the first failure is named) {
  auto fresh = dialing.request;
  fresh.subject = "node 1 of today";
  replace(issue(fresh, &test_ca));
  CAF_CHECK(tls_factory::reload_all());
  auto x = pair(*from, *to);
  CAF_REQUIRE(x.open());
  CAF_CHECK_EQUAL(x.accepting.layer->peer().name, "CN=node 1 of today");
  std::filesystem::remove(from_settings.certificate_file);
  auto failed = tls_factory::reload_all();
  CAF_REQUIRE(!failed);
  CAF_CHECK(contains(failed.error().message, from_settings.certificate_file));
  CAF_CHECK(keeps_the_old_ones(failed.error()));
  CAF_CHECK(opens());
}

CAF_TEST(only files that have changed are read again) {
  auto again = from->reload_if_changed();
  CAF_CHECK(again && !*again);
  replace(issue(dialing.request, &test_ca));
  again = from->reload_if_changed();
  CAF_CHECK(again && *again);
  again = from->reload_if_changed();
  CAF_CHECK(again && !*again);
  CAF_CHECK(opens());
}

CAF_TEST(new connections trigger a reload of the files) {
  auto made = tls_factory::load(from_settings, true, false, {}, 0s);
  CAF_REQUIRE(made);
  from = *made;
  auto fresh = dialing.request;
  fresh.subject = "node 1 renewed";
  auto good = issue(fresh, &test_ca);
  write_text(from_settings.certificate_file, good.certificate_text());
  CAF_CHECK(opens()); // with the old certificates
  write_text(from_settings.private_key_file, good.key_text());
  auto x = pair(*from, *to);
  CAF_REQUIRE(x.open());
  CAF_CHECK_EQUAL(x.accepting.layer->peer().name, "CN=node 1 renewed");
}

CAF_TEST(files are not checked for each connection) {
  replace(issue(certificate_request{}, &test_ca));
  CAF_CHECK(opens());
  CAF_CHECK(!from->reload_if_changed()); // the files are invalid, and only this call notices it
}

CAF_TEST(broken new files leave the old ones in use and are reported once) {
  auto good = issue(dialing.request, &test_ca);
  write_text(from_settings.certificate_file, good.certificate_text()); // and its key is not there yet
  auto again = from->reload_if_changed();
  CAF_REQUIRE(!again);
  CAF_CHECK(keeps_the_old_ones(again.error()));
  CAF_CHECK(contains(again.error().message, "does not belong to certificate_file"));
  CAF_CHECK(opens());
  again = from->reload_if_changed();
  CAF_CHECK(again && !*again);
  write_text(from_settings.private_key_file, good.key_text());
  again = from->reload_if_changed();
  CAF_CHECK(again && *again);
  CAF_CHECK(opens());
}

CAF_TEST(files that are gone leave the old ones in use) {
  for (const auto& file : {from_settings.certificate_file, from_settings.private_key_file, from_settings.ca_file}) {
    std::filesystem::rename(file, file + ".away");
    auto again = from->reload_if_changed();
    CAF_CHECK(!again && keeps_the_old_ones(again.error()) && contains(again.error().message, file));
    auto forced = from->reload();
    CAF_CHECK(!forced && keeps_the_old_ones(forced.error()));
    CAF_CHECK(opens());
    std::filesystem::rename(file + ".away", file);
  }
}

CAF_TEST(a certificate without a node does not replace one with a node) {
  replace(issue(certificate_request{}, &test_ca));
  auto again = from->reload();
  CAF_CHECK(!again && keeps_the_old_ones(again.error()));
  CAF_CHECK_EQUAL(from->own_name().node, raft_id{1});
  CAF_CHECK(opens());
}

CAF_TEST(a certificate of another node is rejected with both ids at the start and later) {
  auto made = tls_factory::load(from_settings, true, false, raft_id{7});
  CAF_REQUIRE(!made);
  CAF_CHECK_EQUAL(made.error().message,
                  "certificate_file: \"" + from_settings.certificate_file + "\" names node 1, but this is node 7");
  made = tls_factory::load(from_settings, true, false, raft_id{1});
  CAF_REQUIRE(made);
  from = *made;
  replace(issue(node_request(4), &test_ca));
  auto again = from->reload();
  CAF_REQUIRE(!again);
  CAF_CHECK(keeps_the_old_ones(again.error()));
  CAF_CHECK(contains(again.error().message, "names node 4, but this is node 1"));
  CAF_CHECK_EQUAL(from->own_name().node, raft_id{1});
  CAF_CHECK(opens());
  auto client = node_request(1);
  client.names.back() = "URI:kommander:client";
  replace(issue(client, &test_ca));
  auto changed = from->reload_if_changed();
  CAF_CHECK(!changed && contains(changed.error().message, "names a client, but this is node 1"));
  CAF_CHECK(opens());
  replace(issue(dialing.request, &test_ca));
  CAF_CHECK(from->reload());
  CAF_CHECK(opens());
}

CAF_TEST(a CA is replaced while nodes can always connect) {
  // First all nodes trust both CAs, then all get new certificates, then the old CA is removed.
  auto trust = [&](const security_config& x, const std::string& text) { write_text(x.ca_file, text); };
  auto to_settings = settings_of(accepting, "accepting");
  auto both = test_ca.certificate_text() + other_ca.certificate_text();
  trust(from_settings, both);
  CAF_CHECK(from->reload());
  CAF_CHECK(opens());
  trust(to_settings, both);
  CAF_CHECK(to->reload());
  CAF_CHECK(opens());
  replace(issue(dialing.request, &other_ca));
  CAF_CHECK(from->reload());
  CAF_CHECK(opens());
  auto new_other = issue(accepting.request, &other_ca);
  write_text(to_settings.certificate_file, new_other.certificate_text());
  write_text(to_settings.private_key_file, new_other.key_text());
  CAF_CHECK(to->reload());
  CAF_CHECK(opens());
  trust(from_settings, other_ca.certificate_text());
  trust(to_settings, other_ca.certificate_text());
  CAF_CHECK(from->reload() && to->reload());
  CAF_CHECK(opens());
  replace(issue(dialing.request, &test_ca));
  CAF_CHECK(!from->reload());
  from = load(dialing, from_settings); // a restart takes the files as they are
  CAF_CHECK(!opens());
}

CAF_TEST_FIXTURE_SCOPE_END()
