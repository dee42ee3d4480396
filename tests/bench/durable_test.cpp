/// The mode `durable` of the benchmark, with few actors and short runs.
#define CAF_SUITE bench_durable

#include "tests/bench/run.hpp"

using namespace kommander;

// If PostgreSQL is installed, it runs beside the first row.
CAF_TEST(each kind of row prints its results and passes its audit) {
  auto run = test::run_bench({"--mode", "durable", "--actors", "50", "--trials", "1", "--row", "single-transfer", "hop",
                              "http", "overload", "idle", "many", "waits", "effects"});
  auto& rows = run.rows;
  CAF_REQUIRE(run.end == test::ending{});
  for (const auto* name : {"single-transfer", "hop", "http", "overload", "overload-interval"})
    for (const auto* field : {"per_second", "timer_late_p99_milliseconds", "backlog", "cpu_microseconds_each"})
      CAF_CHECK(rows[name].contains(field));
  CAF_CHECK(rows["hop"].at("round_trips").get<double>() >= 1); // the nodes cannot bypass the relay
  CAF_CHECK(rows["http"].at("per_second").get<double>() > 0);
  CAF_CHECK(rows["overload"].at("partitions").get<int>() >= 2);
  CAF_CHECK(rows["idle"].at("timers").get<int>() == 50);
  CAF_CHECK(rows["waits"].at("woken").get<int>() == 50);
  CAF_CHECK(rows["effects"].at("peak_in_flight").get<int>() > 0);
  CAF_CHECK(rows["many"].at("peak_resident_mebibytes").get<double>() > 0);
}

CAF_TEST(the rows on indexes pass their check of all entries) {
  auto run = test::run_bench(
    {"--mode", "durable", "--actors", "600", "--postgres", "skip", "--row", "inserts", "pages", "backfill"});
  CAF_REQUIRE(run.end == test::ending{});
  CAF_CHECK(run.rows["inserts"].at("stored_actors").get<int>() > 600);
  CAF_CHECK(run.rows["pages"].at("per_second").get<double>() > 0);
  CAF_CHECK(run.rows["backfill"].at("stored_actors").get<int>() == 600);
}

CAF_TEST(contended transactions across partitions keep the total) {
  auto run =
    test::run_bench({"--mode", "durable", "--actors", "600", "--postgres", "skip", "--row", "smallbank-hot-3"});
  CAF_REQUIRE(run.end == test::ending{});
  CAF_CHECK(run.rows["smallbank-hot-3"].at("per_second").get<double>() > 0);
}

CAF_TEST(every account is exact after kills and pauses and splits and merges at full rate) {
  auto run = test::run_bench({"--mode", "durable", "--actors", "500", "--row", "split", "faults"});
  CAF_REQUIRE(run.end == test::ending{});
  CAF_CHECK(run.output.find("internal error") == std::string::npos); // a new host would hide it
  CAF_CHECK(run.rows["split"].at("partitions").get<int>() >= 2);
  for (const auto* field : {"kills", "pauses", "splits", "merges", "accepted"})
    CAF_CHECK(run.rows["faults"].at(field).get<double>() > 0);
}
