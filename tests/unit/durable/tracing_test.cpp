/// A trace follows its request, reaches no other, and ends. Its spans tell the truth, and their sink can harm nothing.
#define CAF_SUITE durable_tracing

#include "tests/unit/durable/inspected_cluster.hpp"
#include "tests/unit/durable/manual_partition.hpp"

#include <caf/test/unit_test.hpp>

#include <future>

using namespace durable_test;
using namespace host_app;

namespace {

const std::string trace_id = "5b8aa5a2d2c872e8321cf37308d69df2", caller_span = "051581bf3cb55c13";
const std::string sampled = "00-" + trace_id + "-" + caller_span + "-01", unsampled = sampled.substr(0, 54) + "0";

/// Runs the action of this name, if there is one.
struct hop {
  std::string action;
};
KOMMANDER_FIELDS(hop, action)

struct await_hop {};
KOMMANDER_FIELDS(await_hop)

struct parcel {};
KOMMANDER_FIELDS(parcel)

std::map<std::string, std::function<void(context&)>> actions;

struct walker {
  std::uint64_t hops = 0;

  std::uint64_t on(const hop& x, context& here) {
    if (actions.contains(x.action))
      actions.at(x.action)(here);
    return ++hops;
  }

  [[nodiscard]] std::uint64_t on(const await_hop&) const {
    return hops != 0 ? hops : throw not_yet{};
  }

  void on(const outcome_of<await_hop>& result) {
    result.ignore();
  }

  void on(const outcome_of<parcel>& result) {
    result.ignore();
  }
};
KOMMANDER_FIELDS(walker, hops)
KOMMANDER_DURABLE(walker, hop, await_hop)

struct recorder {
  span_sink sink() {
    return [this](const std::vector<trace_span>& more) { spans.insert(spans.end(), more.begin(), more.end()); };
  }

  /// Returns "actor.message:outcome(children)" for each child, without the outcome "success".
  [[nodiscard]] std::string tree(const std::string& parent = caller_span) const {
    std::string text;
    for (const auto& each : spans)
      if (each.parent_id == parent && each.trace_id == trace_id)
        text += each.actor.name + "." + each.message + (each.outcome == "success" ? "" : ":" + each.outcome) + "("
                + tree(each.span_id) + ")";
    return text;
  }

  std::vector<trace_span> spans;
};

struct traced_cluster : recorder, inspected_cluster {
  explicit traced_cluster(bool has_sink = true)
    : inspected_cluster{
      testing::release_of<walker>(durable_options{.on_spans = has_sink ? sink() : nullptr}.on_effect<parcel>(
        [](const parcel&, const effect_info&) {}, {.backoff = 10ms, .backoff_max = 10ms}))} {
    actions.clear();
    must(call<walker>("ann", hop{}));
  }

  /// Runs the action at ann.
  void walk(std::function<void(context&)> action, const std::string& header = sampled) {
    actions["first"] = std::move(action);
    await(ask<std::uint64_t>(client().with_trace(header).with_wait(1s).actor<walker>("ann"), hop{"first"}));
    run_for(1s);
  }
};

struct traced_partition : recorder, manual_partition {
  traced_partition() {
    code->tracing = std::make_shared<tracer>(sink(), "n1");
  }

  /// Traces only the first request.
  template <class... Messages>
  request_batch traced(const Messages&... messages) {
    auto batch = batch_of(ann, messages...);
    batch.requests[0].trace = trace_context::parse(sampled);
    return batch;
  }
};

bool add_span(tracer& to) {
  auto trace = trace_context::parse(sampled);
  auto span = to.begin(trace, span_kind::request, ann, "add", {});
  return span && (to.finish(std::move(span)), true);
}

} // namespace

CAF_TEST(a malformed traceparent is ignored and a later version is read) {
  auto with = [](std::size_t at, const std::string& part) {
    return std::string{sampled}.replace(at, part.size(), part);
  };
  for (const auto& header : {sampled, with(0, "cc"), with(0, "cc") + "-more", with(53, "f1")})
    CAF_CHECK_EQUAL(trace_context::parse(header).traceparent(), sampled);
  for (const auto& header : {std::string{}, sampled.substr(0, 54), sampled + "-more", sampled + ", " + sampled,
                             with(0, "cc") + "0", with(0, "ff"), with(4, "B"), with(35, "_"), with(54, "x"),
                             with(3, std::string(32, '0')), with(36, std::string(16, '0'))})
    CAF_CHECK_EQUAL(trace_context::parse(header).traceparent(), "");
}

CAF_TEST(an untraced request has the bytes of the last release) {
  actor_request request{detail::pack(add{1}), "key"};
  CAF_CHECK(encode(request) == encode(std::tuple{2U, request.message, request.key}));
  auto size = encode(request).size();
  request.trace = {UINT64_MAX, UINT64_MAX, UINT64_MAX, 3, trace_depth_max};
  CAF_CHECK_EQUAL(encode(request).size(), size + 33);
}

CAF_TEST(a trace follows a message and a timer and an effect across a failover) {
  traced_cluster nodes;
  auto parcels = nodes.script<parcel>().fail("down").complete();
  actions["wait"] = [](context& here) { here.send_after("t", 5s, hop{"parcel"}); };
  actions["parcel"] = [](context& here) { here.emit(parcel{}); };
  nodes.walk([](context& here) { here.send<walker>("bob", hop{"wait"}); });
  nodes.crash(nodes.leader_of<walker>("bob"));
  nodes.wait_until([&] { return nodes.spans.size() >= 6; }, "all spans");
  CAF_CHECK_EQUAL(nodes.tree(), "ann.hop(bob.hop(bob.hop(bob.parcel:errored()bob.parcel()bob.completed<parcel>())))");
  CAF_CHECK_EQUAL(parcels.attempts().at(1).info.traceparent, "00-" + trace_id + "-" + nodes.spans[4].span_id + "-01");
  CAF_CHECK(nodes.spans[2].kind == span_kind::timer && nodes.spans[2].node != nodes.spans[1].node);
}

CAF_TEST(each attempt of a transaction is a span with its participants as children) {
  traced_cluster nodes;
  actions["fail"] = [](context&) { throw rejection{"no"}; };
  actions["enlist"] = [](context& here) { here.transact<walker>("bob", hop{"fail"}); };
  nodes.walk([](context& here) { here.transact<walker>("bob", hop{}); });
  nodes.ask<std::uint64_t>(nodes.client().with_trace(sampled).actor<walker>("ann"), hop{"enlist"});
  nodes.run_for(2s);
  CAF_CHECK_EQUAL(nodes.tree(), "ann.hop(bob.hop())ann.hop:not_applied(bob.hop:rejected())ann.hop:rejected()");
}

CAF_TEST(a waiting ask keeps its own trace and not that of the request that wakes it) {
  traced_cluster nodes;
  auto asks = [](context& here) { here.ask<walker>("bob", await_hop{}); };
  nodes.walk(asks);
  nodes.walk(asks, "");
  nodes.walk([](context& here) { here.send<walker>("bob", hop{}); });
  CAF_CHECK_EQUAL(nodes.tree(), "ann.hop(bob.await_hop:not_yet(ann.completed<await_hop>()))ann.hop(bob.hop())");
}

CAF_TEST(a client can change its trace any number of times and a waiting read has one span) {
  traced_cluster nodes;
  auto client = nodes.client();
  for (auto i = 0; i < 300'000; ++i)
    client = client.with_trace(i % 2 == 0 ? "" : sampled);
  auto waiting = nodes.ask<std::uint64_t>(client.actor<walker>("bob"), await_hop{});
  nodes.run_for(1s);
  nodes.ask<std::uint64_t>(client.with_trace("").actor<walker>("bob"), hop{});
  CAF_CHECK_EQUAL(nodes.await(waiting), 1U);
  CAF_CHECK_EQUAL(nodes.tree(), "bob.await_hop:not_yet()");
}

CAF_TEST(the retry of a dead letter continues its trace) {
  traced_cluster nodes;
  actions["fail"] = [](context&) { throw rejection{"no"}; };
  nodes.walk([](context& here) { here.send<walker>("bob", hop{"fail"}); });
  actions.erase("fail");
  must(nodes.retry(nodes.problems().at(0)));
  nodes.wait_until_idle();
  CAF_CHECK_EQUAL(nodes.tree(), "ann.hop(bob.hop:rejected(bob.hop()))");
}

CAF_TEST(without the sampled flag or a sink a trace is only passed on) {
  for (const auto& [has_sink, header] : {std::pair{true, sampled}, {true, unsampled}, {false, sampled}, {true, ""}}) {
    traced_cluster nodes{has_sink};
    auto parcels = nodes.script<parcel>().complete();
    nodes.walk([](context& here) { here.emit(parcel{}); }, header);
    const auto& call = parcels.attempts().at(0).info;
    CAF_CHECK_EQUAL(nodes.spans.size(), has_sink && header == sampled ? 3U : 0U);
    CAF_CHECK_EQUAL(call.traceparent == header, nodes.spans.empty());
  }
}

CAF_TEST(endless work has a finite trace) {
  auto spans_of = [](const std::function<void(context&)>& action) {
    traced_cluster nodes;
    auto parcels = nodes.script<parcel>().fail("down");
    nodes.walk(action);
    while (parcels.attempts().size() < 20 && must(nodes.call<walker>("ann", await_hop{})) < 70)
      nodes.run_for(1s);
    return nodes.spans;
  };
  CAF_CHECK_EQUAL(spans_of([](context& here) { here.send_every("t", 10ms, hop{}); }).size(), 2U);
  CAF_CHECK_EQUAL(spans_of([](context& here) { here.emit(parcel{}); }).size(), 1 + traced_attempts_max);
  CAF_CHECK_EQUAL(spans_of([](context& here) { here.send_after("t", 10ms, hop{"first"}); }).size(), 64U);
  auto rally = spans_of([left = 150](context& here) mutable {
    if (--left > 0) // virtual time would stand still
      here.send<walker>(here.name() == "ann" ? "bob" : "ann", hop{"first"});
  });
  CAF_REQUIRE_EQUAL(rally.size(), 64U);
  CAF_CHECK(rally[63].is_truncated && !rally[62].is_truncated);
}

CAF_TEST(a trace does not count against the output limit of a handler) {
  traced_cluster nodes;
  std::vector<std::size_t> counts;
  for (const auto& header : {std::string{}, sampled})
    nodes.walk(
      [&](context& here) {
        try {
          for (counts.push_back(0);; ++counts.back())
            here.send_after(std::to_string(counts.size() * 10'000 + counts.back()), 24h, hop{std::string(1000, 'x')});
        } catch (const std::runtime_error&) {
        }
      },
      header);
  CAF_CHECK_EQUAL(counts.at(0), counts.at(1));
}

CAF_TEST(the id of a timer fits into the overhead of its change) {
  auto row_with = [](std::uint64_t id) {
    return encode(durable::timer_row{.message = {"hop", bytes{std::string(durable_message_bytes_max, 'x')}}, .id = id});
  };
  const durable::row_change largest{std::string(1000, 'n'), row_with(UINT64_MAX), true, std::chrono::years{4000}};
  CAF_CHECK_LESS_OR_EQUAL(encode(largest).size(),
                          largest.name.size() + row_with(0).size() + durable::change_overhead_bytes);
}

CAF_TEST(a trace does not leak within a batch and its id is in the history) {
  traced_partition at;
  at.code->history_sizes["tally"] = 8;
  at.run(at.traced(pass{"bob"}, pass{"bob"}, remind{}));
  at.pass_time(1min, 2);
  CAF_CHECK_EQUAL(at.tree(), "ann.pass(bob.add())");
  std::vector<std::string> ids;
  for (const auto& [name, each] : at.rows.all)
    if (kind_of(name) == row_kind::history)
      ids.push_back(must(decode<history_entry>(each.value)).trace_id);
  CAF_CHECK_EQUAL(ids, (std::vector<std::string>{trace_id, "", "", "", trace_id, ""}));
}

CAF_TEST(spans draw no random number and do not tick the log clock) {
  traced_partition with, without;
  with.run(with.traced(pass{"bob"}));
  without.run(without.batch_of(ann, pass{"bob"}));
  CAF_CHECK_EQUAL(with.spans.size(), 2U);
  CAF_CHECK_EQUAL(with.numbers, without.numbers);
}

CAF_TEST(an idempotency key ignores the trace) {
  traced_partition at;
  at.add_once();
  auto again = at.traced(add{1});
  again.requests[0].key = "key";
  CAF_CHECK(at.run(again).responses.at(0).code == status::success);
  CAF_CHECK_EQUAL(at.sum_of(ann), 1);
}

CAF_TEST(only a committed run is a success) {
  traced_partition at;
  auto proposal = at.proposal_for(at.traced(add{1}));
  CAF_CHECK_EQUAL(at.tree(), "");
  proposal.on_done({status::proposal_queue_full, "busy"});
  at.now += proposal_backoff;
  at.take_proposal().on_done({status::disk_full, "full"});
  at.now += disk_full_pause;
  at.proposal_for(at.traced(add{1}));
  at.restart();
  at.run(at.traced(add{1}));
  CAF_CHECK_EQUAL(at.tree(), "ann.add:not_applied()ann.add:not_applied()ann.add:unknown()ann.add()");
}

CAF_TEST(a throwing sink fails no request) {
  traced_partition at;
  at.code->tracing = std::make_shared<tracer>([](const auto&) { throw 1; }, "n1");
  at.run(at.traced(pass{"bob"}));
  CAF_CHECK_EQUAL(at.sum_of(bob), 1);
}

CAF_TEST(a shutdown flushes the spans) {
  auto exported = std::make_shared<std::promise<void>>();
  auto spans = std::make_shared<tracer>([exported](const auto&) { exported->set_value(); }, "n1");
  auto thread = must(spans->start_thread());
  add_span(*spans);
  thread.reset();
  CAF_CHECK(exported->get_future().wait_for(1min) == std::future_status::ready);
}

CAF_TEST(a hanging sink holds up neither spans nor the shutdown and memory is bounded) {
  std::promise<void> release;
  auto entered = std::make_shared<std::promise<void>>();
  auto hang = [entered, until = release.get_future().share()](const auto&) { entered->set_value(), until.wait(); };
  auto spans = std::make_shared<tracer>(hang, "n1");
  auto thread = must(spans->start_thread());
  add_span(*spans);
  entered->get_future().wait();
  std::size_t accepted = 0;
  while (accepted <= live_spans_max && add_span(*spans))
    ++accepted;
  CAF_CHECK_EQUAL(accepted, live_spans_max);
  thread.reset();
  CAF_CHECK(add_span(*spans));
}
