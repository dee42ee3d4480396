#include "actors/routing/feed_core.hpp"

#include "actors/routing/cursor_order.hpp"
#include "kommander/detail/encoding.hpp"

#define CAF_SUITE feed_core
#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

log_cursor at(std::uint64_t partition, std::uint64_t next, hash_range keys = {}) {
  return {cursor_stage::reading, partition_id{partition}, log_index{next}, keys};
}

log_cursor unrouted(log_cursor cursor) {
  cursor.routed = false;
  return cursor;
}

applied_page page_to(std::vector<log_cursor> next, bool has_entry = true) {
  std::string content;
  if (has_entry)
    byte_writer{content}.put(entry{});
  return {status::success, {}, {}, std::move(next), bytes{std::move(content)}};
}

struct staged_feed {
  explicit staged_feed(const std::vector<log_cursor>& position) : core{position, 60s} {
    core.take_batch();
  }

  std::vector<feed_read> reads() {
    now = std::max(now, core.next_read().value_or(now));
    return core.take_reads(now);
  }

  feed_read read() {
    auto all = reads();
    CAF_REQUIRE_EQUAL(all.size(), 1u);
    return all.front();
  }

  void respond(const feed_read& which, applied_page page) {
    core.on_response(which, std::move(page), now);
  }

  feed_core core;
  time_point now{1s};
};

} // namespace

CAF_TEST(the next read waits until the listener takes the page) {
  staged_feed x{{at(1, 5)}};
  x.respond(x.read(), page_to({at(1, 6, {0, 9}), at(2, 1, {10, key_hash_max})}));
  CAF_CHECK(x.reads().empty());
  auto batch = x.core.take_batch().value();
  CAF_CHECK(batch.partition == partition_id{1} && batch.entries.size() == 1);
  CAF_CHECK((decode_position(batch.position) == std::vector{at(1, 6, {0, 9}), at(2, 1, {10, key_hash_max})}));
  CAF_CHECK(x.reads().size() == 2 && !x.core.take_batch());
}

CAF_TEST(a position has no page that still waits) {
  staged_feed x{{at(1, 5, {0, 9}), at(2, 5, {10, 19})}};
  auto both = x.reads();
  x.respond(both.at(0), page_to({at(1, 6, {0, 9})}));
  x.respond(both.at(1), page_to({at(2, 6, {10, 19})}));
  CAF_CHECK((decode_position(x.core.take_batch()->position) == std::vector{at(1, 6, {0, 9}), at(2, 5, {10, 19})}));
}

CAF_TEST(the first message waits until all keys have a position) {
  staged_feed x{{log_cursor{}}};
  log_cursor rest{.keys = {10, key_hash_max}};
  x.respond(x.read(), page_to({at(1, 5, {0, 9}), rest}, false));
  CAF_CHECK(!x.core.take_batch());
  x.respond(x.read(), page_to({at(2, 7, rest.keys)}, false));
  CAF_CHECK(x.core.take_batch() && x.reads().size() == 2);
}

CAF_TEST(neighbours in one partition become one cursor) {
  staged_feed x{{at(1, 9, {0, 9}), at(1, 5, {10, 19})}};
  auto behind = x.read();
  CAF_CHECK(behind.request.from.next == log_index{5} && behind.request.until == log_index{9});
  x.respond(behind, page_to({at(1, 9, {10, 19})}, false));
  CAF_CHECK((x.core.cursors() == 1 && x.read().request.from == at(1, 9, {0, 19})));
}

CAF_TEST(an idle cursor asks another replica and takes only the first page) {
  staged_feed x{{at(1, 5)}};
  x.respond(x.read(), page_to({at(1, 5)}, false));
  CAF_CHECK(x.core.take_reads(x.now).empty()); // an early response causes a backoff
  auto long_timeout = x.read();
  x.now += feed_poll_timeout;
  x.respond(long_timeout, page_to({at(1, 5)}, false));
  CAF_CHECK(!x.core.take_batch());
  auto both = x.reads();
  CAF_REQUIRE(both.size() == 2 && both[0].request.waits && !both[1].request.waits);
  x.respond(both[1], page_to({at(1, 6)}));
  CAF_CHECK(x.core.take_batch());
  x.respond(both[0], page_to({at(1, 6)}));
  CAF_CHECK(!x.core.take_batch() && x.read().request.turn == 1);
}

CAF_TEST(a resumed feed waits only once it has caught up or after the length of a poll) {
  staged_feed x{{at(1, 5)}};
  auto resumed_at = x.now;
  x.core.on_resumed(x.now);
  for (auto i = 0; i < 2; ++i) {
    auto read = x.read();
    CAF_CHECK(!read.request.waits);
    x.respond(read, page_to({at(1, 6)}, false));
  }
  auto poll = x.read();
  CAF_CHECK(poll.request.waits && x.now == resumed_at);
  x.now += feed_poll_timeout;
  x.respond(poll, page_to({at(1, 7)}, false));
  CAF_CHECK(x.read().request.waits);
}

CAF_TEST(a resumed feed delivers no entry while a part of its position may have expired) {
  for (auto code : {status::success, status::not_hosted, status::snapshot_required}) {
    staged_feed x{{at(1, 5, {0, 9}), at(1, 9, {10, 19}), at(2, 5, {20, 29})}};
    x.core.on_resumed(x.now);
    auto both = x.reads();
    x.respond(both.at(0), page_to({at(1, 6, {0, 9})}));
    CAF_CHECK(!x.core.take_batch());
    x.respond(both.at(1), {.code = code, .next = {at(2, 5, {20, 29})}});
    if (code == status::snapshot_required) {
      x.respond(x.read(), {code});
      x.respond(x.read(), {status::not_hosted});
      CAF_CHECK(!x.core.take_batch());
      x.respond(x.read(), page_to({at(2, 6, {20, 29})}));
    }
    CAF_CHECK(x.core.take_batch());
  }
}

CAF_TEST(one partition holds up the others of a resumed feed only briefly) {
  for (auto is_silent : {true, false}) {
    staged_feed x{{at(1, 5, {0, 9}), at(2, 5, {10, 19})}};
    x.core.on_resumed(x.now);
    auto both = x.reads();
    x.respond(both.at(0), page_to({at(1, 6, {0, 9})}));
    if (!is_silent) {
      x.respond(both.at(1), {status::snapshot_required});
      x.read();
    }
    time_point due = x.now + (is_silent ? 500ms : feed_poll_timeout);
    x.core.tick(due - 1ms);
    CAF_CHECK(x.core.next_read() == due && !x.core.take_batch());
    x.core.tick(due);
    CAF_CHECK(x.core.take_batch());
  }
}

CAF_TEST(entries are lost only if no other replica has them) {
  staged_feed x{{at(1, 5)}};
  for (unsigned attempt = 0; attempt < feed_core::attempts_max; ++attempt)
    x.respond(x.read(), {status::snapshot_required, {}, "gone"});
  x.respond(x.read(), page_to({at(1, 6)}, false));
  std::set<std::uint64_t> turns;
  while (!x.core.error()) {
    auto next = x.read();
    turns.insert(next.request.turn);
    x.respond(next,
              {turns.size() == 1 ? status::snapshot_required : status::not_hosted, {}, std::to_string(turns.size())});
  }
  CAF_CHECK(turns.size() == feed_core::attempts_max && x.core.error()->code == status::snapshot_required);
}

CAF_TEST(the survivor of a merge without keys waits for the end of the source) {
  staged_feed x{{unrouted(at(1, 5)), unrouted(at(2, 3))}};
  auto both = x.reads();
  auto merged = page_to({unrouted(at(1, 8))});
  merged.merged = partition_id{2};
  x.respond(both.at(0), merged);
  CAF_CHECK(!x.core.take_batch());
  x.respond(both.at(1), page_to({unrouted(at(1, 8))}));
  CAF_CHECK(x.core.take_batch()->partition == partition_id{2} && x.core.cursors() == 1);
  x.respond(x.read(), merged);
  CAF_CHECK(x.core.take_batch()->partition == partition_id{1});
}

CAF_TEST(a position with a key in two cursors is invalid) {
  auto encoded = encode_position;
  CAF_CHECK((decode_position(encoded({at(1, 5, {0, 9}), at(2, 5, {10, 19})}))));
  CAF_CHECK((!decode_position(encoded({at(1, 5, {0, 10}), at(2, 5, {10, 19})}))));
  CAF_CHECK((!decode_position(encoded({})) && !decode_position(encoded({log_cursor{}}))));
}

CAF_TEST(a position of a thousand partitions is small) {
  std::vector<log_cursor> all;
  for (std::uint32_t i = 0; i < 1000; ++i) {
    all.push_back(at(i + 1, 100'000'000, {i * 2'147'483, i * 2'147'483 + 2'147'482}));
    all.back().era = operation_id{10'000};
    all.back().cluster = ~std::uint64_t{0};
  }
  CAF_CHECK(encode_position(all).size() <= 13'000);
  CAF_CHECK(decode_position(encode_position(all)) == all);
}

CAF_TEST(the positions of a key stay ordered even if it returns to a partition) {
  auto in_era = [](std::uint64_t era, log_cursor cursor) {
    cursor.era = operation_id{era};
    return cursor;
  };
  auto leaving = [](log_cursor cursor, std::uint64_t operation, std::uint64_t target, log_index next = end_of_log) {
    cursor.stage = cursor_stage::arriving;
    cursor.source = std::exchange(cursor.partition, partition_id{target});
    cursor.operation = operation_id{operation};
    cursor.next = next;
    return cursor;
  };
  auto away = in_era(7, at(2, 3));
  std::vector way{
    at(1, 50),           in_era(6, at(1, 60)), leaving(at(1, 61), 7, 2), away, leaving(away, 9, 1, log_index{4}),
    in_era(8, at(2, 5)), leaving(away, 9, 1),  in_era(9, at(1, 70))};
  for (std::size_t i = 0; i < way.size(); ++i)
    for (std::size_t j = 0; j < way.size(); ++j)
      CAF_CHECK_EQUAL(precedes(way[i], way[j]), i < j);
  std::vector before{at(1, 50, {0, 19})}, after{at(1, 40, {0, 9}), in_era(7, at(2, 3, {10, 29}))};
  CAF_CHECK((combined(before, after, true) == std::vector{at(1, 50, {0, 9}), after[1]}));
  CAF_CHECK(
    (combined(before, after, false) == std::vector{after[0], at(1, 50, {10, 19}), in_era(7, at(2, 3, {20, 29}))}));
}

CAF_TEST(a lost feed reports the first entry that any replica has) {
  staged_feed x{{at(1, 5)}};
  for (std::uint64_t attempt = 0; !x.core.error(); ++attempt)
    x.respond(x.read(), {status::snapshot_required, {}, {}, {at(1, attempt == 2 ? 30 : 80)}});
  CAF_CHECK((decode_position(x.core.needed()) == std::vector{at(1, 30)}));
}

CAF_TEST(entries are not lost while a replica is briefly silent) {
  staged_feed x{{at(1, 5)}};
  auto began = x.now;
  while (!x.core.error()) {
    auto read = x.read();
    x.respond(read, {read.request.turn % 3 == 0 ? status::proposal_timeout : status::snapshot_required});
  }
  CAF_CHECK(x.core.error()->code == status::snapshot_required && x.now - began >= 10s && x.now - began < 11s);
}
