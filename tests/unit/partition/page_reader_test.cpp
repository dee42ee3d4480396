#include "actors/partition/read/page_reader.hpp"

#define CAF_SUITE page_reader
#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

constexpr partition_id here{1}, there{2};

replicated_state empty_state() {
  partition_info birth;
  birth.id = here;
  birth.routed = true;
  birth.initial_range = {0, 99};
  return replicated_state{{}, birth};
}

/// A replica that owns the key hashes 0 to 99.
struct logged_replica {
  void commit(bytes payload, std::uint32_t key_hash = any_key, entry_kind kind = entry_kind::command) {
    log_index index{log.size() + 1};
    entry next{index, {}, {index.value() << 22, 1}, kind, {}, std::move(payload), {}, key_hash};
    log.push_back(next);
    delivery.push({next});
  }

  /// The state machine rejects the payload "no".
  void write(const char* text, std::uint32_t key_hash = 5) {
    commit(bytes{text}, key_hash);
    apply();
  }

  void apply() {
    while (auto batch = delivery.next()) {
      std::vector<entry_result> results;
      for (const auto& each : batch->entries)
        results.push_back({each.index, {}, each.payload.view() == "no"});
      delivery.on_applied(results);
    }
  }

  void step(ownership_step what, const moving_state& moving, hash_range owns = {}) {
    ownership_change change;
    change.step = what;
    change.what = moving;
    change.owns = owns;
    change.without_data = true;
    commit(encode(change), any_key, entry_kind::control);
  }

  applied_page read(const read_applied& request) {
    feed_view view{here, delivery, log_index{1}, delivery.handled()};
    page_reader reader{request};
    auto page = reader.try_complete(view);
    if (!page)
      page = reader.consume(std::span{log}.first(view.last.value()), view, encoder);
    return page ? *page : reader.progress();
  }

  page_encoder encoder;
  std::vector<entry> log;
  delivery_core delivery{empty_state(), {}};
};

read_applied from(std::uint64_t next, hash_range keys = {0, 99}) {
  return {{cursor_stage::reading, here, log_index{next}, keys}};
}

std::string text_of(const applied_page& page) {
  std::string all = page.reason;
  for (byte_reader in{page.entries}; in.remaining() > 0;)
    all += std::string{in.get_entry().payload.view()} + " ";
  return all;
}

} // namespace

CAF_TEST(the record keeps its exceptions up to the state record) {
  applied_record record{log_index{}};
  for (std::uint64_t index : {63, 64, 70, 71, 200})
    record.set_status(log_index{index}, index == 64 ? apply_status::unknown : apply_status::not_applied);
  applied_record again{log_index{70}, record.encode(log_index{70})};
  CAF_CHECK(!again.forgotten() && again.status_at(log_index{64}) == apply_status::unknown);
  CAF_CHECK(again.status_at(log_index{63}) == apply_status::not_applied
            && again.status_at(log_index{70}) == apply_status::not_applied);
  CAF_CHECK(again.status_at(log_index{71}) == apply_status::applied && again.blocks() == 2);
  again.forget(log_index{69});
  CAF_CHECK(again.blocks() == 1 && again.status_at(log_index{70}) == apply_status::not_applied);
  CAF_CHECK(applied_record{log_index{70}}.forgotten() == log_index{70});
}

CAF_TEST(a full record forgets its oldest entries) {
  applied_record record{log_index{}};
  for (std::uint64_t block = 0; block <= applied_record::blocks_max; ++block)
    record.set_status(log_index{block * 64 + 1}, apply_status::not_applied);
  CAF_CHECK(record.blocks() == applied_record::blocks_max && record.forgotten() == log_index{63});
}

CAF_TEST(a page has the handled entries of its keys within its limits) {
  logged_replica x;
  for (const auto* text : {"a", "no", "b"})
    x.write(text);
  x.write("other", 60);
  x.write("keyless", any_key);
  x.commit(bytes{"waits"});
  CAF_CHECK_EQUAL(text_of(x.read(from(1))), "a b other keyless ");
  CAF_CHECK_EQUAL(text_of(x.read(from(2, {0, 9}))), "b keyless ");
  CAF_CHECK_EQUAL(text_of(x.read(from(1, {10, 99}))), "other ");
  CAF_CHECK_EQUAL(text_of(x.read({from(1).from, log_index{4}})), "a b ");
  auto small = x.read({from(1).from, end_of_log, 1});
  CAF_CHECK(text_of(small) == "a " && small.next.at(0).next == log_index{2});
}

CAF_TEST(reads with the same entries share their memory) {
  logged_replica x;
  x.write("a");
  auto wide = x.read(from(1));
  auto narrow = x.read(from(1, {5, 5}));
  CAF_CHECK(text_of(narrow) == "a " && narrow.entries.data() == wide.entries.data());
  CAF_CHECK_EQUAL(x.encoder.size(), wide.entries.size());
}

CAF_TEST(a skipped entry is not in a page) {
  logged_replica x;
  x.commit(bytes{"poison"});
  x.delivery.set_skipped({{log_index{1}, log_index{1}}}, log_index{1});
  x.write("a");
  CAF_CHECK_EQUAL(text_of(x.read(from(1))), "a ");
}

CAF_TEST(an unknown result is an error after the entries before it) {
  logged_replica x;
  x.write("a");
  x.write("no");
  auto kept = x.delivery.complete(x.delivery.state().encode(), log_index{2});
  x.write("no");
  x.write("b", 60);
  auto restart = [&](std::optional<stored_results> results) {
    x.delivery = delivery_core{replicated_state::decode(kept).value(), log_index{4}};
    x.delivery.skip_until(log_index{4}, std::move(results));
    x.delivery.push({x.log.begin() + 2, x.log.end()});
  };
  restart(stored_results{{}, {{log_index{3}, {}, true}}});
  CAF_CHECK_EQUAL(text_of(x.read(from(1))), "a b ");
  restart(std::nullopt);
  auto known = x.read(from(1));
  CAF_CHECK(text_of(known) == "a " && known.next.at(0).next == log_index{3});
  auto unknown = x.read(from(3));
  CAF_CHECK(unknown.code == status::snapshot_required && unknown.reason.starts_with("the result of entry 3"));
  CAF_CHECK(x.read(from(3, {70, 99})).code == status::success);
}

CAF_TEST(a snapshot has no record and makes the earlier entries unknown) {
  logged_replica x;
  x.write("no");
  x.delivery.installed(replicated_state::decode(x.delivery.state().encode()).value());
  CAF_CHECK(x.read(from(1)).code == status::snapshot_required);
}

CAF_TEST(keys leave with the release and not with a fence that is lifted) {
  logged_replica x;
  moving_state first{operation_id{1}, here, there, true, {50, 99}};
  auto second = first;
  second.operation = operation_id{2};
  x.step(ownership_step::fence, first);
  x.step(ownership_step::unfence, first);
  x.write("a", 60);
  x.step(ownership_step::fence, second);
  x.step(ownership_step::release, second, {0, 49});
  x.write("b");
  auto page = x.read(from(1));
  CAF_REQUIRE(text_of(page) == "a " && page.next.size() == 2);
  CAF_CHECK((page.next[0]
             == log_cursor{cursor_stage::arriving, there, end_of_log, {50, 99}, true, true, second.operation, here}));
  CAF_CHECK((page.next[1] == from(6, {0, 49}).from));
  auto keys_at = [&](std::uint64_t index) {
    return to_string(x.read({{cursor_stage::starting, here, log_index{index}}}).next.at(0).keys);
  };
  CAF_CHECK_EQUAL(keys_at(5) + keys_at(6), "[0, 99][0, 49]");
}

CAF_TEST(a position before the remembered moves is an error) {
  logged_replica x;
  for (std::uint64_t id = 1; id <= key_moves::moves_max + 1; ++id)
    x.step(ownership_step::activate, {operation_id{id}, there, here, true, {}, true}, {0, 99});
  CAF_CHECK(x.read(from(1)).code == status::snapshot_required);
  CAF_CHECK(x.read(from(2)).code == status::success);
  auto arrival = [&](std::uint64_t id) {
    return x.read({{cursor_stage::arriving, here, end_of_log, {}, true, true, operation_id{id}, there}});
  };
  CAF_CHECK(arrival(1).code == status::snapshot_required);
  CAF_CHECK(arrival(2).next.at(0).next == log_index{3});
}
