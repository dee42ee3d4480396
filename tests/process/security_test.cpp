/// Servers that authenticate each other and their clients.
#define CAF_SUITE process_security

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <sys/resource.h>

#include <csignal>

#include "net/security/credentials.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/support/system_config.hpp"
#include "tests/unit/net/cluster/security.hpp"

using namespace process_test;
using kommander::test::certificate_office;
using kommander::test::write_text;

namespace {

constexpr std::size_t members = 3;

/// Runs three servers. A leader is killed and returns, and a fourth server has no valid identity. `rejection`: message of
/// the others about it.
void check_cluster(const cluster_options& options, const std::string& rejection) {
  try {
    cluster servers{options};
    servers.start_all();
    client user{servers};
    user.await_all_ready();
    user.run();
    user.await_progress(100);
    auto old = user.leader_of(1, 0);
    auto survivor = other_than(old.node, old.node);
    servers.kill(old.node);
    CAF_CHECK(eventually([&] { return user.leader_of(1, survivor).term > old.term; }));
    user.await_progress(100);
    auto outsider = servers.add_node();
    servers.start(outsider);
    CAF_CHECK(eventually([&] { return servers.output_of(survivor).find(rejection) != std::string::npos; }));
    servers.start(old.node);
    user.await_ready(old.node);
    user.await_progress(100);
    CAF_CHECK(servers.process(outsider).alive()); // it still tries to connect
    CAF_CHECK(user.await_voters(survivor, {0, 1, 2}));
    for (std::uint64_t partition = 1; partition <= options.partitions; ++partition)
      CAF_CHECK(servers.applied(outsider, partition).empty());
    servers.kill(outsider);
    CAF_CHECK_EQUAL(user.verdict(), "");
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}

/// Each start of a server renews its certificate.
cluster_options with_certificates(const certificate_office& office) {
  cluster_options options{.partitions = 2};
  options.security = [&](std::size_t node) -> std::vector<std::string> {
    if (node >= members)
      return {};
    auto x = office.for_node(cluster::name_of(node));
    return {"--node-auth-mode=mutual-tls", "--certificate=" + x.certificate_file, "--private-key=" + x.private_key_file,
            "--ca-file=" + x.ca_file};
  };
  options.clients.security = office.for_client();
  options.clients.cluster_id = options.cluster_id;
  return options;
}

} // namespace

CAF_TEST(servers with a secret elect and write and reject a server without it) {
  temporary_directory files;
  const std::string secret = "the secret of the servers has 32+";
  const std::string client_secret = "and this one is that of clients.";
  write_text(files / "secret", secret + "\n");
  write_text(files / "client-secret", client_secret + "\n");
  cluster_options options{.partitions = 2};
  options.security = [&](std::size_t node) -> std::vector<std::string> {
    if (node >= members)
      return {};
    return {"--node-auth-mode=shared-secret", "--node-shared-secret-file=" + (files / "secret"),
            "--client-secret-file=" + (files / "client-secret")};
  };
  options.clients.security.mode = kommander::auth_mode::shared_secret;
  options.clients.security.shared_secret = client_secret;
  options.clients.cluster_id = options.cluster_id;
  check_cluster(options, "it does not begin with a greeting");
}

CAF_TEST(servers with certificates elect and write and reject a server without one) {
  certificate_office office;
  check_cluster(with_certificates(office), ": TLS: ");
}

CAF_TEST(the certificate of a removed node lets it join only after its admission) {
  certificate_office office;
  temporary_directory files;
  const std::string token = "the-token-of-the-administrator-has-32+";
  write_text(files / "token", token + "\n");
  write_text(files / "credentials",
             "admin administer token-sha256=" + kommander::net::token_hash(token) + "\n* write\n");
  auto options = with_certificates(office);
  options.security = [&, usual = options.security](std::size_t node) {
    auto words = usual(node);
    words.push_back("--credentials-file=" + (files / "credentials"));
    return words;
  };
  const auto own = options.clients.security;
  with_cluster(options, [&](cluster& servers, client& user) {
    auto administer = [&](std::vector<std::string> words) {
      words.insert(words.end(), {"--certificate", own.certificate_file, "--private-key", own.private_key_file,
                                 "--ca-file", own.ca_file, "--token-file", files / "token"});
      auto ran = run_ctl(servers, {0}, words);
      CAF_CHECK_EQUAL(ran.end == ending{} ? "" : ran.output, "");
    };
    auto logs = [&](std::size_t node, const std::string& words) {
      return servers.output_of(node).find(words) != std::string::npos;
    };
    administer({"member", "remove", "n3", "--yes"});
    for (std::size_t node : {0, 1, 2})
      servers.kill(node);
    std::filesystem::remove_all(servers.data_dir(2));
    servers.start_all();
    CAF_CHECK(eventually([&] { return logs(2, "the cluster does not accept this node: n3 was removed"); }));
    CAF_CHECK(eventually([&] { return logs(0, "rejected the join") || logs(1, "rejected the join"); }));
    CAF_CHECK(user.await_voters(0, {0, 1}));
    administer({"member", "admit", "n3"});
    CAF_CHECK(user.await_voters(0, {0, 1, 2}));
  });
}

CAF_TEST(certificates are renewed while the servers run) {
  certificate_office office;
  with_cluster(with_certificates(office), [&](cluster& servers, client& user) {
    user.run();
    user.await_progress(50);
    for (std::size_t i = 0; i < servers.size(); ++i) {
      office.for_node(cluster::name_of(i));
      servers.process(i).signal(SIGHUP);
      CAF_CHECK(eventually(
        [&] { return servers.output_of(i).find("the certificates were loaded again") != std::string::npos; }));
    }
    for (std::size_t i = 0; i < servers.size(); ++i) { // new connections between all servers
      CAF_CHECK(servers.terminate(i) == ending{});
      servers.start(i);
      user.await_ready(i);
      user.await_progress(50);
    }
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(a server keeps its certificate instead of an expired or foreign one and has a finding) {
  certificate_office office;
  with_cluster(with_certificates(office), [&](cluster& servers, client& user) {
    const auto name = cluster::name_of(0);
    const auto own = office.for_node(name);
    auto logs = [&](const std::string& words) {
      return eventually([&] { return servers.output_of(0).find(words) != std::string::npos; });
    };
    auto is_rejected = [&](const kommander::security_config& files, const std::string& reason) {
      write_text(own.certificate_file, read_file(files.certificate_file));
      write_text(own.private_key_file, read_file(files.private_key_file));
      servers.process(0).signal(SIGHUP);
      CAF_CHECK(eventually([&] { return user.status(0).certificate_problem.find(reason) != std::string::npos; }));
      auto tool = office.for_client();
      return logs(reason)
             && run_ctl(servers, {0},
                        {"metrics", "--certificate=" + tool.certificate_file, "--private-key=" + tool.private_key_file,
                         "--ca-file=" + tool.ca_file})
                    .end
                  == ending{};
    };
    using std::chrono::hours;
    kommander::test::certificate_request request;
    request.begin = hours{-2};
    request.end = hours{-1};
    CAF_CHECK(is_rejected(office.for_node(name, request), "expired on"));
    CAF_CHECK(logs("finding certificate_not_loaded: n1 still uses its previous certificate"));
    certificate_office other;
    CAF_CHECK(is_rejected(other.for_node(name), "not signed by a CA in ca_file"));
    CAF_CHECK(is_rejected(office.for_node("n9"), "names n9"));
    request.end = hours{100};
    office.for_node(name, request);
    servers.process(0).signal(SIGHUP);
    CAF_CHECK(logs("finding certificate_not_loaded has ended"));
    CAF_CHECK(logs("the certificate of this node expires soon"));
  });
}

CAF_TEST(a client learns that its own certificate is not valid) {
  certificate_office office;
  with_cluster(with_certificates(office), [&](cluster& servers, client&) {
    kommander::test::middleman_config config;
    caf::actor_system system{config};
    auto error_with = [&](int begin_hours, int end_hours) {
      kommander::test::certificate_request request;
      request.begin = std::chrono::hours{begin_hours};
      request.end = std::chrono::hours{end_hours};
      auto identity = servers.options().clients;
      identity.security = office.for_client(request);
      auto port = kommander::connect(system, servers.client_address(0), timeout, identity);
      return port ? "" : port.error().message;
    };
    CAF_CHECK(contains(error_with(-2, -1), "the certificate of this process has expired"));
    CAF_CHECK(contains(error_with(1, 2), "the certificate of this process is not valid yet"));
    CAF_CHECK_EQUAL(error_with(-1, 1), "");
  });
}

CAF_TEST(an old certificate and few descriptors have findings until they are renewed and raised) {
  certificate_office office;
  with_cluster(with_certificates(office), [&](cluster& servers, client& user) {
    auto logs = [&](const std::string& words) {
      return eventually([&] { return servers.output_of(0).find(words) != std::string::npos; });
    };
    auto renew = [&](int hours_gone) {
      kommander::test::certificate_request request;
      request.begin = std::chrono::hours{-hours_gone};
      request.end = std::chrono::hours{1000 - hours_gone};
      office.for_node(cluster::name_of(0), request);
      servers.process(0).signal(SIGHUP);
    };
    rlimit usual{};
    auto pid = servers.process(0).pid();
    CAF_REQUIRE_EQUAL(::prlimit(pid, RLIMIT_NOFILE, nullptr, &usual), 0);
    const rlimit few{user.status(0).descriptors + 2, usual.rlim_max};
    renew(900);
    CAF_CHECK(logs("finding certificate_expiring: The certificate of n1 expires in 4 days"));
    renew(1);
    CAF_REQUIRE(eventually([&] { return user.status(0).certificate_seconds_left > 900 * 3600; }));
    CAF_REQUIRE_EQUAL(::prlimit(pid, RLIMIT_NOFILE, &few, nullptr), 0);
    CAF_CHECK(logs("finding certificate_expiring has ended"));
    CAF_CHECK(logs("finding descriptors_near_limit: n1 uses"));
    CAF_REQUIRE_EQUAL(::prlimit(pid, RLIMIT_NOFILE, &usual, nullptr), 0);
    CAF_CHECK(logs("finding descriptors_near_limit has ended"));
  });
}

CAF_TEST(the status names a member with a certificate of another CA) {
  certificate_office office;
  certificate_office other;
  auto options = with_certificates(office);
  auto is_wrong = false;
  options.security = [&, permission = options.security, wrong = with_certificates(other).security](std::size_t node) {
    return is_wrong ? wrong(node) : permission(node);
  };
  with_cluster(options, [&](cluster& servers, client& user) {
    auto restart = [&] {
      CAF_CHECK(servers.terminate(2) == ending{});
      is_wrong = !is_wrong;
      servers.start(2);
    };
    restart();
    CAF_CHECK(eventually([&] {
      auto rejections = user.status(0).rejections;
      return rejections.size() == 1 && rejections[0].starts_with("n3 runs, but has no connection to n1: TLS");
    }));
    restart();
    user.await_ready(2);
    CAF_CHECK(eventually([&] { return user.status(0).rejections.empty(); }));
  });
}
