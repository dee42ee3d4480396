// Logs, progress and configurations after a compaction or a snapshot.
#define CAF_SUITE snapshots
#include <caf/test/unit_test.hpp>

#include <random>

#include "actors/raft/configuration.hpp"
#include "actors/raft/progress.hpp"
#include "actors/raft/raft_log.hpp"

using namespace kommander;

namespace {

entry make_entry(std::uint64_t index, std::uint64_t term) {
  return {log_index{index}, raft_term{term}, {}, entry_kind::command, {}, bytes{"x"}};
}

/// Returns the first difference between a log and its compacted copy above the boundary, or an empty string.
std::string compare(const raft_log& whole, const raft_log& compacted) {
  if (compacted.last() != whole.last() || compacted.last_position() != whole.last_position())
    return "the end";
  for (auto i = compacted.boundary().index; i <= whole.last(); ++i) {
    if (compacted.term_at(i) != whole.term_at(i))
      return "the term at " + to_string(i);
    if (i > compacted.boundary().index
        && compacted.term_start_index_at(i) != std::max(whole.term_start_index_at(i), compacted.first()))
      return "the beginning of the term at " + to_string(i);
    if (i > compacted.boundary().index && (compacted.find(i) == nullptr) != (whole.find(i) == nullptr))
      return "what is in memory at " + to_string(i);
  }
  return {};
}

} // namespace

CAF_TEST(a compacted log keeps the terms of the remaining entries) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    std::mt19937_64 random{seed};
    raft_log whole{{}, SIZE_MAX};
    std::uint64_t term = 1;
    for (std::uint64_t i = 1; i <= 30; ++i)
      whole.append(make_entry(i, term += random() % 2));
    auto compacted = whole;
    for (std::uint64_t to = random() % 5; to <= 30; to += 1 + random() % 10) {
      compacted.compact(log_index{to});
      CAF_REQUIRE_EQUAL(compacted.boundary().index.value(), to);
      auto wrong = compare(whole, compacted);
      if (!wrong.empty())
        CAF_FAIL("seed " << seed << ", compacted to " << to << ": " << wrong);
      CAF_CHECK_EQUAL(compacted.memory_bytes(), (30 - to) * make_entry(1, 1).weight());
    }
    compacted.append(make_entry(31, term));
    whole.append(make_entry(31, term));
    CAF_CHECK_EQUAL(compare(whole, compacted), "");
  }
}

CAF_TEST(compaction outside of the log changes nothing) {
  raft_log log{{}, SIZE_MAX};
  for (std::uint64_t i = 1; i <= 5; ++i)
    log.append(make_entry(i, 1));
  log.compact(log_index{3});
  log.compact(log_index{2});
  log.compact(log_index{6});
  CAF_CHECK(log.boundary() == (log_position{log_index{3}, raft_term{1}}));
  CAF_CHECK_EQUAL(log.last().value(), 5u);
}

CAF_TEST(a reset log is empty and continues after its boundary) {
  raft_log log{{}, SIZE_MAX};
  for (std::uint64_t i = 1; i <= 5; ++i)
    log.append(make_entry(i, 1));
  log.reset({log_index{9}, raft_term{4}});
  CAF_CHECK(log.last_position() == (log_position{log_index{9}, raft_term{4}}));
  CAF_CHECK_EQUAL(log.memory_bytes(), 0u);
  CAF_CHECK(!log.term_at(log_index{5}));
  log.append(make_entry(10, 5));
  CAF_CHECK(log.matches({log_index{10}, raft_term{5}}));
  CAF_CHECK(log.matches({log_index{9}, raft_term{4}}));
}

CAF_TEST(an index within a proposal splits it) {
  raft_log log{{}, SIZE_MAX};
  for (std::uint64_t i = 1; i <= 4; ++i) {
    auto x = make_entry(i, 1);
    x.time = {i <= 2 ? 7u : i, 1};
    log.append(std::move(x));
  }
  CAF_CHECK(log.splits_proposal(log_index{1}));
  CAF_CHECK(!log.splits_proposal(log_index{2}));
  CAF_CHECK(!log.splits_proposal(log_index{4}));
}

CAF_TEST(after a snapshot a peer is probed behind it and its match index stays) {
  progress peer{log_index{10}, {.messages_max = 3, .bytes_max = 1000, .entries_max = 100}};
  peer.accepted(log_index{2});
  peer.needs_snapshot();
  peer.installed(log_index{20});
  CAF_CHECK(peer.mode() == replication_mode::probe);
  CAF_CHECK_EQUAL(peer.match().value(), 2u);
  CAF_CHECK_EQUAL(peer.next().value(), 21u);
  CAF_CHECK(peer.may_send());
  peer.accepted(log_index{25});
  peer.installed(log_index{20}); // late
  CAF_CHECK_EQUAL(peer.next().value(), 26u);
}

CAF_TEST(a snapshot contains the configuration at its end) {
  auto alone = group_configuration::of({raft_id{1}});
  auto both = group_configuration::of({raft_id{1}, raft_id{2}});
  configuration_history x{alone, {{log_index{3}, raft_term{1}, {}, entry_kind::config, {}, encode(both)}}};
  CAF_CHECK_EQUAL(x.index_at(log_index{2}).value(), 0u);
  CAF_CHECK_EQUAL(x.index_at(log_index{7}).value(), 3u);
  auto other = group_configuration::of({raft_id{2}});
  x.reset(log_index{5}, other);
  CAF_CHECK(x.current() == other);
  CAF_CHECK_EQUAL(x.index().value(), 5u);
  x.reset(log_index{}, other);
  CAF_CHECK(x.current() == alone);
  CAF_CHECK_EQUAL(x.index().value(), 0u);
}
