/// The mode `store` of the benchmark, with short runs and without etcd.
#define CAF_SUITE bench_store

#include "tests/bench/run.hpp"

using namespace kommander;

CAF_TEST(each protocol has successful puts that a get confirms) {
  auto run = test::run_bench({"--mode", "store", "--no-etcd", "--row", "get-64", "far-16", "far-snapshot", "overload"});
  CAF_REQUIRE(run.end == test::ending{});
  for (const auto* name : {"get-64", "far-16", "overload"}) {
    CAF_CHECK(run.rows[name].at("successes").get<int>() > 0);
    CAF_CHECK(run.rows[name].at("read_back").get<int>() > 0);
  }
  CAF_CHECK(run.rows["far-16"].at("p50_round_trips").get<double>() >= 1); // the nodes cannot bypass the relay
  CAF_CHECK(run.rows["far-snapshot"].at("megabytes").get<double>() > 3);
}

CAF_TEST(puts over HTTP and HTTPS need no new connection after the start) {
  auto run = test::run_bench({"--mode", "store", "--no-etcd", "--row", "http-put-256", "https-put-64"});
  CAF_REQUIRE(run.end == test::ending{});
  for (const auto* name : {"http-put-256", "https-put-64"}) {
    CAF_CHECK(run.rows[name].at("read_back").get<int>() > 0);
    CAF_CHECK(run.rows[name].at("new_connections").get<int>() == 0);
  }
}

CAF_TEST(the run fails if a server exits) {
  auto run = test::run_bench({"--mode", "store", "--no-etcd", "--row", "put-1", "--server", "/bin/false"});
  CAF_CHECK(run.end == test::ending{.code = 1});
  CAF_CHECK(run.output.find("has ended") != std::string::npos);
  CAF_CHECK(run.rows.empty());
}
