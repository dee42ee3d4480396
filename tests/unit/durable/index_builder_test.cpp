/// How a processor adopts, maintains and backfills an index, in orders that random runs seldom reach.
#define CAF_SUITE durable_index_builder

#include "tests/unit/durable/manual_partition.hpp"

#include "actors/durable/admin/queries.hpp"
#include "actors/durable/wire_status.hpp"
#include "kommander/text_encoding.hpp"

namespace index_builder_test {

using namespace host_app;

struct indexed_partition : manual_partition {
  /// `tally` itself declares no index, like a release that predates one.
  void declare_index() {
    detail::index_declaration declared{"tally", "by_sum", "sum", code->types.front().state_shape};
    auto types = code->types;
    types.front().indexes = {&declared};
    code->release->set_indexes(apply_release({}, define_indexes(types), {}, time()));
  }

  void drop_index() {
    code->release->set_indexes(apply_release(*code->release->indexes(), {}, {"tally.by_sum"}, time()));
  }

  /// As after a split or merge. Names are unique in this store, so the id of the last batch cannot move to another hash.
  void serve(hash_range next) {
    keys = next;
    rows.all.erase(last_batch_row(0).name);
  }

  /// Runs a whole check, and returns its mismatches.
  std::string check() {
    std::string text;
    for (std::optional<index_check_query> next{std::in_place}; next;) {
      auto found = serve_index_check(*code, *next, {}, rows);
      for (const auto& each : found.mismatches)
        text += each.actor.name + ": " + each.reason.substr(0, each.reason.find(',')) + ". ";
      next.reset();
      if (found.next)
        next = decode<index_check_query>(from_hex(*found.next).value()).value();
    }
    return text;
  }

  /// The next processor is on a node that has not heard of any index.
  void fail_over_to_outdated_node() {
    host.reset();
    code->release = std::make_shared<release_gate>();
    restart();
    commit();
  }

  /// Returns the names in the order of their sums, or the error.
  std::string find(hash_range range = {}, std::uint64_t limit = 1000) {
    auto state = read_index_state(rows, {}, range);
    index_query request{.type = "tally",
                        .index = "by_sum",
                        .digest = state.catalog.indexes.empty() ? 0 : state.catalog.indexes.front().digest,
                        .limit = limit,
                        .first_hash = range.first,
                        .last_hash = range.last};
    auto found = serve_index_query(request, {}, rows);
    if (!found) {
      auto reason = reveal_cause(found.error()).message;
      return reason.substr(0, reason.find(':'));
    }
    std::string names;
    for (const auto& position : found->positions)
      names += std::string{actor_at(position)} + ' ';
    return names;
  }

  void fill(std::size_t first, std::size_t end) {
    for (auto i = first; i < end; ++i)
      give(batch_of({"tally", "t" + std::to_string(i)}, add{1}));
    commit();
  }

  static std::size_t index_rows_in(const host_proposal& proposal) {
    auto batch = decode<commit_batch>(proposal.payload).value();
    auto is_entry = [](const row_change& each) { return kind_of(each.name) == row_kind::index_entry; };
    return static_cast<std::size_t>(std::ranges::count_if(batch.changes, is_entry)
                                    + std::ranges::count_if(batch.inserts, is_entry));
  }
};

constexpr auto unfinished = "the index tally.by_sum is still being built";
constexpr hash_range lower_keys{0, key_hash_max / 2}, upper_keys{key_hash_max / 2 + 1, key_hash_max};

CAF_TEST_FIXTURE_SCOPE(index_builder_tests, indexed_partition)

CAF_TEST(entries commit with their actor and only a changed field writes any) {
  declare_index();
  commit();
  auto created = proposal_for(batch_of(ann, add{5}));
  CAF_CHECK_EQUAL(index_rows_in(created), 1U);
  finish(created);
  CAF_CHECK(open.proposals.empty() && find() == "ann ");
  auto unrelated = proposal_for(batch_of(ann, host_app::fill{.rows = 1, .state_bytes = 100}));
  CAF_CHECK_EQUAL(index_rows_in(unrelated), 0U);
  finish(unrelated);
  auto changed = proposal_for(batch_of(ann, add{1}));
  CAF_CHECK_EQUAL(index_rows_in(changed), 2U);
  CAF_CHECK_EQUAL(rows.count(row_kind::index_entry), 1U); // a query sees no uncommitted entry
  finish(changed);
  run(batch_of(ann, vanish{}));
  CAF_CHECK_EQUAL(rows.count(row_kind::index_entry), 0U);
}

CAF_TEST(destroy removes the entries of a corrupt state and no others) {
  declare_index();
  const std::vector<std::pair<durable_id, bytes>> damaged{{ann, bytes{"\x04\xff"}}, {bob, encode(add{9})}};
  fill(0, 1);
  for (const auto& [actor, state] : damaged) { // the second is readable, but has another value
    run(batch_of(actor, add{5}));
    auto& stored = rows.all.at(name_of(row_kind::record, actor));
    auto record = decode<actor_record>(stored.value).value();
    record.state = state;
    stored.value = encode(record);
    restart();
    CAF_CHECK_NOT_EQUAL(check(), "");
    CAF_CHECK(result_of<actor_response>(give(repair_actor{actor, repair_kind::destroy})).code == status::success);
    CAF_CHECK_EQUAL(find(), "t0 ");
    CAF_CHECK_EQUAL(check(), "");
  }
}

CAF_TEST(a page reads as many rows among many actors as among few) {
  declare_index();
  auto rows_for_page = [&] {
    auto before = rows.visited_rows;
    CAF_CHECK_EQUAL(std::ranges::count(find({}, 20), ' '), 20);
    return rows.visited_rows - before;
  };
  fill(0, 30);
  auto among_few = rows_for_page();
  fill(30, 600);
  CAF_CHECK_EQUAL(rows_for_page(), among_few);
}

CAF_TEST(a run that began before the index runs again) {
  commit();
  held_type = "tally";
  auto task = give(batch_of(ann, add{5}));
  declare_index();
  commit();
  CAF_REQUIRE_EQUAL(find(), ""); // the backfill has seen no actor
  release_held();
  CAF_CHECK(result_of(task).code == request_batch_status::handled);
  CAF_CHECK(find() == "ann " && sum_of(ann) == 5);
}

CAF_TEST(a backfill begins after the runs that had finished without the index) {
  commit();
  declare_index();
  auto adoption = take_proposal();
  give(batch_of(ann, add{5}));
  finish(adoption);
  work(); // ann is not in the store yet
  commit();
  CAF_CHECK_EQUAL(find(), "ann ");
}

CAF_TEST(a leader that has not heard of the index maintains it and continues its backfill) {
  fill(0, 600);
  declare_index();
  while (rows.count(row_kind::index_entry) < 512) {
    work();
    for (const auto& each : std::exchange(open.proposals, {}))
      finish(each);
  }
  CAF_CHECK_EQUAL(find(), unfinished);
  CAF_CHECK(read_index_state(rows, {}, {}).backfills.begin()->second != "");
  fail_over_to_outdated_node();
  run(batch_of({"tally", "t0"}, add{1}));
  CAF_CHECK(find().ends_with(" t0 ") && rows.count(row_kind::index_entry) == 600);
}

CAF_TEST(the source of a split keeps the state of the keys behind its fence) {
  declare_index();
  fill(0, 20);
  auto upper = find(upper_keys);
  serve(lower_keys);
  fail_over_to_outdated_node();
  CAF_CHECK_EQUAL(find(upper_keys), upper); // what the target copies
  serve({});
  restart(); // the split is rolled back
  commit();
  CAF_CHECK(find(upper_keys) == upper && rows.count(row_kind::index_state) == 1);
}

CAF_TEST(a merge with keys that lack the index builds it for them) {
  fill(0, 20);
  serve(lower_keys);
  restart();
  declare_index();
  commit();
  CAF_CHECK(rows.count(row_kind::index_entry) < 20 && find(lower_keys) != unfinished);
  CAF_CHECK_EQUAL(find(), unfinished);
  serve({});
  fail_over_to_outdated_node();
  CAF_CHECK(find() != unfinished && rows.count(row_kind::index_entry) == 20);
}

CAF_TEST(a query with a stale map covers each key once) {
  declare_index();
  fill(0, 20);
  auto digest = code->release->indexes()->indexes.front().digest;
  index_merger merger{{.type = "tally", .index = "by_sum", .digest = digest, .only_counts = true}, partition_map{}};
  while (auto next = merger.next_query()) {
    auto served = lower_keys.contains(next->first_hash) ? lower_keys : hash_range{}; // a split, and then a merge
    merger.merge(*next, serve_index_query(*next, served, rows).value());
  }
  CAF_CHECK_EQUAL(merger.result().count, 20U);
}

CAF_TEST(the removal of a dropped index spares a new one of the same name) {
  fill(0, 1500);
  declare_index();
  commit();
  drop_index();
  while (rows.count(row_kind::index_entry) == 1500)
    finish(take_proposal());
  CAF_CHECK_EQUAL(find(), "the cluster has no index tally.by_sum");
  CAF_CHECK_NOT_EQUAL(rules.survives_erasure(rows.counts()), "");
  declare_index();
  commit();
  CAF_CHECK(rows.count(row_kind::index_entry) == 1500 && std::ranges::count(find(), ' ') == 1000);
  CAF_CHECK_EQUAL(rules.survives_erasure(rows.counts()), "");
}

CAF_TEST(a limited query fails rather than skip entries without end) {
  declare_index();
  commit();
  const auto index = code->release->indexes()->indexes.front();
  auto add_entry = [&](const std::string& actor) {
    rows.put({.name = entries_of(index, actor, {{"1"}}).value().front(), .listed = true});
  };
  for (std::size_t i = 0; i < hidden_entries_max; ++i)
    add_entry("other/" + std::to_string(i));
  add_entry("own/1");
  const index_query request{.type = "tally", .index = "by_sum", .digest = index.digest, .actors = {"tally/own/*"}};
  CAF_CHECK(serve_index_query(request, {}, rows).value().count == 1U);
  add_entry("other/last");
  CAF_CHECK(serve_index_query(request, {}, rows).error().code == status::invalid_argument);
}

CAF_TEST(a check finds missing and stale entries) {
  fill(0, 1500);
  declare_index();
  commit();
  CAF_CHECK_EQUAL(check(), "");
  auto entry_of = [&](const std::string& actor) {
    const auto& index = code->release->indexes()->indexes.front();
    return rows.all.at(entries_of(index, actor, {{detail::ordered(std::int64_t{1})}}).value().front());
  };
  auto stale = entry_of("t7");
  run(batch_of({"tally", "t7"}, add{1}));
  rows.put(stale);
  rows.erase(entry_of("t999").name);
  CAF_CHECK_EQUAL(check(), "t7: an entry does not match the state. t999: an entry is missing. ");
}

CAF_TEST_FIXTURE_SCOPE_END()

} // namespace index_builder_test
