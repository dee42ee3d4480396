/// Requests, receipts and commit batches, with the test in the role of the log.
#define CAF_SUITE durable_processor

#include "tests/unit/durable/manual_partition.hpp"

#include <random>

#include "tests/support/text.hpp"

using namespace host_app;

CAF_TEST_FIXTURE_SCOPE(host_tests, manual_partition)

CAF_TEST(a commit batch with an unknown outcome never counts as failed while it may still apply) {
  auto asked = batch_of(ann, add{5});
  auto first = proposal_for(asked), last = first;
  std::set<std::string> openings;
  for (auto cause : {status::proposal_timeout, status::disk_full, status::term_changed}) {
    last.on_done({cause, "no response"});
    work();
    CAF_CHECK(responses.empty() && open.proposals.empty());
    now += 2 * proposal_backoff;
    last = take_proposal();
    openings.emplace(last.payload.view());
  }
  CAF_CHECK_EQUAL(openings.size(), 1U);
  CAF_CHECK(apply(first).code == status::success);
  now += 2min;
  auto retry = give(asked);
  finish(last);
  pass_time(1s);
  CAF_CHECK(result_of(retry).code == request_batch_status::handled);
  CAF_CHECK_EQUAL(sum_of(ann), 5);
}

CAF_TEST(a commit batch that the log rejects at its first attempt fails with the cause) {
  auto task = give(batch_of(ann, add{5}));
  take_proposal().on_done({status::disk_full, "full"});
  auto ended = result_of(task);
  CAF_CHECK(ended.code == request_batch_status::failed && ended.error.code == status::disk_full);
  pass_time(proposal_backoff);
  CAF_CHECK_EQUAL(sum_of(ann), 0);
}

CAF_TEST(messages that wait for a commit batch share the next one) {
  for (auto i = 0; i < 11; ++i)
    give(batch_of(ann, add{1}));
  CAF_CHECK(open.proposals.size() == 1 && responses.empty());
  commit();
  CAF_CHECK(responses.size() == 11 && entries == 2);
  CAF_CHECK_EQUAL(sum_of(ann), 11);
}

CAF_TEST(a commit batch of a crashed host and its retry by the next one count once) {
  auto asked = batch_of(ann, add{5});
  auto left = proposal_for(asked);
  restart_unopened();
  auto again = give(asked);
  auto other = batch_of(ann, add{1});
  other.client_id = 9;
  CAF_CHECK(apply(left).code == status::success);
  pass_time(proposal_backoff, 2);
  CAF_CHECK(result_of(again).code == request_batch_status::handled);
  CAF_CHECK(run(other).code == request_batch_status::handled);
  CAF_CHECK(apply(left).code == status::rejected);
  CAF_CHECK_EQUAL(sum_of(ann), 6);
}

CAF_TEST(the timers and messages of a crashed host are found although they commit late) {
  use_channels(ann);
  auto left = proposal_for(batch_of(ann, remind{}, pass{"bob"}));
  restart_unopened();
  auto opening = take_proposal();
  pass_time(1s, 5);
  apply(left);
  finish(opening);
  pass_time(1s, 56);
  CAF_CHECK(sum_of(ann) == 1 && sum_of(bob) == 1);
}

CAF_TEST(a read sees a commit batch of a crashed host that precedes the opening) {
  auto left = proposal_for(batch_of(ann, add{5}));
  restart_unopened();
  auto reading = give(batch_of(ann, look{}));
  CAF_CHECK(responses.empty() && open.readers.empty());
  apply(left);
  pass_time(proposal_backoff, 2);
  CAF_CHECK_EQUAL(sum_in(result_of(reading)), 5);
}

CAF_TEST(a batch with an unknown outcome takes no effect after a later read) {
  work(); // a later opening would already take the log past the deadline
  auto lost = batch_of(ann, add{5}), later = batch_of(ann, look{});
  later.unknown_until = lost.deadline;
  later.deadline += 20s;
  now += 15s; // the clock of this leader is ahead
  CAF_CHECK_EQUAL(sum_in(run(later)), 0);
  later.number = ++numbers;
  give(later);
  CAF_CHECK(open.proposals.empty()); // the log has passed that deadline
  now -= 15s;
  restart();
  CAF_CHECK(run(lost).code == request_batch_status::failed);
  CAF_CHECK_EQUAL(sum_of(ann), 0);
}

CAF_TEST(a late copy of a batch does not reach the requests that its first response has left out) {
  auto asked = batch_of(ann, look{300'000}, add{5});
  CAF_CHECK_EQUAL(run(asked).responses.size(), 1U);
  run(batch_of(ann, add{5}));
  CAF_CHECK(run(asked).code == request_batch_status::failed);
  CAF_CHECK_EQUAL(sum_of(ann), 5);
}

CAF_TEST(a receipt outlives each copy of its batches) {
  run(batch_of(ann, add{1}));
  auto asked = batch_of(ann, add{5});
  asked.deadline = now + 1h;
  run(asked);
  pass_time(30min);
  CAF_CHECK(run(asked).code == request_batch_status::handled);
  pass_time(31min);
  flush();
  CAF_CHECK_EQUAL(rows.size(), 1U);
  CAF_CHECK(run(asked).code == request_batch_status::bad_deadline);
  CAF_CHECK_EQUAL(sum_of(ann), 6);
}

CAF_TEST(no jump of the log clock expires a key or a receipt) {
  add_once();
  auto asked = batch_of(bob, add{5});
  run(asked);
  for (auto i = 0; i < 3; ++i)
    jump(48h), flush();
  CAF_CHECK(run(asked).code == request_batch_status::handled);
  CAF_CHECK_EQUAL(sum_of(bob), 5);
  pass_time(24h - 1s);
  jump(48h), flush();
  CAF_CHECK_EQUAL(add_once(), 1);
  pass_time(2s), flush();
  CAF_CHECK_EQUAL(add_once(), 2);
}

CAF_TEST(the stopwatch of another partition does not expire a key) {
  add_once();
  partition = partition_id{2};
  steady += 1000h;
  restart();
  jump(48h), flush();
  pass_time(23h), flush();
  CAF_CHECK_EQUAL(add_once(), 1);
  pass_time(2h), flush();
  CAF_CHECK_EQUAL(add_once(), 2);
}

CAF_TEST(the retention of a moved key counts from the start of its new host) {
  add_once();
  pass_time(12h);
  partition = partition_id{2};
  restart();
  pass_time(24h - 1s);
  jump(48h), flush();
  CAF_CHECK_EQUAL(add_once(), 1);
  pass_time(2s), flush();
  CAF_CHECK_EQUAL(add_once(), 2);
}

CAF_TEST(a late cleanup does not remove a receipt that has been renewed) {
  run(batch_of(ann, add{1}));
  pass_time(11s);
  now += expiry_delay;
  auto removal = take_proposal();
  auto asked = batch_of(ann, add{5});
  give(asked);
  finish(removal);
  commit();
  CAF_CHECK(apply(removal).code == status::rejected);
  restart();
  run(asked);
  CAF_CHECK_EQUAL(sum_of(ann), 6);
}

CAF_TEST(a host writes nothing during an upgrade and guards the old keys afterwards) {
  add_once();
  run(batch_of(bob, vanish{}));
  std::erase_if(rows.all, [](const auto& each) { return rows_in_memory::is_shared(each.first); });
  for (const auto& actor : {ann, bob})
    rows.put(
      {name_of(row_kind::receipt, actor, encode_number(7)), encode(request_receipt{1, now + 10s}), false, now + 10s});
  for (auto [name, each] : decltype(rows.all){rows.all})
    rows.put({name, unpack_guarded(each.value).content, each.listed, name[0] == 'a' ? std::nullopt : each.deadline});
  auto before = rows.all;
  rows.applied_version = 1;
  restart();
  jump(48h), flush();
  CAF_CHECK(test::contains(std::string{run(batch_of(bob, remind{})).error.payload.view()}, "upgrade all members"));
  CAF_CHECK(rows.all == before);
  host->set_rules_version(rows.applied_version = rules_version);
  jump(48h), flush();
  jump(48h), flush();
  CAF_CHECK_EQUAL(add_once(), 1);
  pass_time(25h), flush();
  CAF_CHECK_EQUAL(rows.size(), 1U);
  CAF_CHECK_EQUAL(add_once(), 2);
}

CAF_TEST(the correction of a slow log clock fires no timer early) {
  uncertainty = 1h;
  run(batch_of(ann, remind{}));
  jump(1h);
  pass_time(59s);
  CAF_CHECK_EQUAL(sum_of(ann), 0);
  pass_time(2s);
  CAF_CHECK_EQUAL(sum_of(ann), 1);
  run(batch_of(ann, remind{})); // the clock was right after all, and the timer is on time
  pass_time(61s);
  CAF_CHECK_EQUAL(sum_of(ann), 2);
  run(batch_of(ann, remind{})); // downtime beyond the uncertainty counts
  jump(1h + 61s);
  CAF_CHECK_EQUAL(sum_of(ann), 3);
}

CAF_TEST(the guard of a moved timer counts from the start of its new host) {
  uncertainty = 1h;
  run(batch_of(ann, remind{}));
  partition = partition_id{2};
  steady += 1000h;
  restart();
  pass_time(30s);
  jump(30min);
  pass_time(29s);
  CAF_CHECK_EQUAL(sum_of(ann), 0);
  pass_time(2s);
  CAF_CHECK_EQUAL(sum_of(ann), 1);
}

CAF_TEST(a late commit batch does not find the missing record that it expects) {
  auto asked = batch_of(ann, add{5});
  asked.deadline = now + 1h;
  auto left = proposal_for(asked);
  restart();
  auto gone = batch_of(ann, vanish{});
  gone.client_id = 9;
  gone.deadline = now;
  run(gone);
  for (auto i = 0; i < 100 && rows.size() != 0; ++i) {
    CAF_CHECK(apply(left).code == status::rejected);
    pass_time(2s);
  }
  CAF_CHECK(rows.size() == 0);
  CAF_CHECK(apply(left).code == status::rejected);
}

CAF_TEST(an error of the disk rejects nothing even if the handler catches it) {
  run(batch_of(ann, fill{1}));
  rows.broken_kind = static_cast<char>(row_kind::table);
  auto asked = batch_of(ann, guess{});
  auto ended = run(asked);
  CAF_CHECK(ended.code == request_batch_status::failed);
  CAF_CHECK(test::contains(std::string{ended.error.payload.view()}, "input/output error"));
  rows.broken_kind = 0;
  CAF_CHECK(run(asked).code == request_batch_status::handled);
  CAF_CHECK_EQUAL(sum_of(ann), 1);
}

CAF_TEST(the largest commit batch fits into a payload and its receipt into a row) {
  constexpr auto most = durable_message_bytes_max - 100;
  auto asked = batch_of(ann, fill{1, 255'000}, fill{3, most - 1000, durable_state_bytes_max - 100, most});
  asked.requests[1].key = "once";
  auto task = give(asked);
  CAF_CHECK_GREATER(open.proposals.at(0).payload.size(), 3'900'000U);
  CAF_CHECK_LESS(open.proposals.at(0).payload.size(), raft_config{}.payload_bytes_max);
  CAF_CHECK(result_of(task).responses.at(1).code == status::success);
  for (const auto& each : rows.all)
    CAF_CHECK_LESS(each.second.value.size(), row_value_bytes_max);
  CAF_CHECK(run(batch_of(ann, fill{100'000})).responses.at(0).code == status::payload_too_large);
}

CAF_TEST(a table behaves like a map through rejections and shared commit batches) {
  std::mt19937_64 random{5};
  const std::vector<std::string> texts{"", std::string(1, '\0'), "a", std::string{"a\0b", 3}, "a\xff", "b"};
  auto any_cell = [&] { return cell{texts[random() % texts.size()], static_cast<std::int64_t>(random() % 7) - 3}; };
  std::map<cell, std::int64_t> model;
  for (auto i = 0; i < 300; ++i) {
    auto asked = batch_of(ann);
    std::vector<bytes> expected;
    for (auto count = 1 + random() % 3; count > 0; --count) {
      edit next{
        {}, random() % 40 == 0, random() % 4 == 0, random() % 2 == 0 ? std::optional{any_cell()} : std::nullopt};
      auto after = next.clears ? decltype(model){} : model;
      for (auto changes = random() % 8; changes > 0; --changes) {
        const auto& [key, value] =
          next.changes.emplace_back(any_cell(), random() % 100 < i % 100U ? std::nullopt : std::optional{i});
        value ? void(after[key] = *value) : void(after.erase(key));
      }
      model = next.fails ? model : after;
      std::vector<std::pair<cell, std::int64_t>> seen{next.from ? model.lower_bound(*next.from) : model.begin(),
                                                      model.end()};
      expected.push_back(next.fails ? bytes{"no"} : encode(seen));
      asked.requests.push_back({detail::pack(next)});
    }
    CAF_REQUIRE(std::ranges::equal(run(asked).responses, expected, {}, &actor_response::payload));
  }
  pass_time(1min), flush();
  CAF_CHECK_EQUAL(rows.size(), 1 + model.size());
}

CAF_TEST(a batch that would change another actor commits nothing) {
  run(batch_of(bob, add{1}, fill{1}));
  auto target = rows.all.lower_bound(name_of(row_kind::table, bob))->first;
  auto collect_as = [&](const durable_id& owner) {
    rows.put_in_queue({name_of(row_kind::garbage, owner), encode(garbage_row{target, target + '\1'}), false, now},
                      static_cast<std::uint8_t>(due_queue::effects));
    restart();
    pass_time(1s);
  };
  collect_as(ann);
  CAF_CHECK(rows.count(row_kind::garbage) == 1U && rows.all.contains(target) && sum_of(bob) == 1);
  collect_as(bob); // the same row passes the check at the table's owner
  CAF_CHECK_EQUAL(rows.count(row_kind::garbage), 1U);
  target = name_of(row_kind::record, bob); // not even its owner may remove this behind the cache
  collect_as(bob);
  CAF_CHECK(rows.all.contains(name_of(row_kind::garbage, bob)) && sum_of(bob) == 1);
}

CAF_TEST(tasks and entries of any other sender are rejected) {
  keys = {hash_of(ann), hash_of(ann)};
  restart();
  auto is_rejected = [&](task_id task) { return work(), open.proposals.empty() && !responses.at(task); };
  host->on_task(1, bytes{"hello"});
  CAF_CHECK(is_rejected(1));
  CAF_CHECK(is_rejected(give(batch_of(bob, add{1}))));
  CAF_CHECK(is_rejected(give(batch_of({"tally", ""}, add{1}))));
  CAF_CHECK(is_rejected(give(push{{"tally", std::string(1, '\0')}, ann, {}, {}, {envelope{}}})));
  CAF_CHECK(is_rejected(give(push{bob, ann})));
  CAF_CHECK(is_rejected(give(bundle{})));
  CAF_CHECK(is_rejected(give(host_task{std::in_place_index<1>})));
  CAF_CHECK(is_rejected(give(resolve_request{"x"})));
  for (const auto* type : {batch_type, removal_batch_type, write_set_type, cleanup_type})
    CAF_CHECK(apply({type, bytes{"hello"}, {}}).code == status::rejected);
  CAF_CHECK(rows.size() == 0);
}

CAF_TEST_FIXTURE_SCOPE_END()
