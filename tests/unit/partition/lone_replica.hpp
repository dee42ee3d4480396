/// A replica without its actor, for tests of the parts of a partition. A stand-in takes the actor's messages, records those for
/// the log and the node, and drives the core as far as a part needs it. Virtual time passes only in `tick`.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/partition/apply/machine_driver.hpp"
#include "kommander/testing/virtual_scheduler.hpp"
#include "tests/support/system_config.hpp"

namespace kommander::test {

/// A state machine that records each message as a line, and responds as the test says. It throws at the payload "poison".
struct machine_script {
  std::vector<std::string> heard;
  bool holds = false; ///< True if responses to entries are held back.
  bool imports = true;
  bool throws_at_import = false;
  applied response;
  durable_state durable;
  state_chunk range{bytes{"keys"}, {}, true}; ///< Response to `export_range`.
  std::optional<hash_range> keys;             ///< As in the last query.
  std::vector<caf::typed_response_promise<applied>> held;
  bool holds_queries = false; ///< True if responses to queries are held back, and `heard` lists the queries.
  std::vector<caf::typed_response_promise<machine_response>> held_queries;
};

inline divisible_state_machine::behavior_type play(divisible_state_machine::pointer self,
                                                   std::shared_ptr<machine_script> x) {
  auto note = [x](std::string line) { x->heard.push_back(std::move(line)); };
  return {
    [=](const apply_entries& committed) -> caf::result<applied> {
      for (const auto& next : committed.entries)
        note("apply " + std::string{next.payload.view()});
      if (committed.entries.back().payload.view() == "poison")
        throw std::runtime_error{"cannot parse this"};
      if (!x->holds)
        return x->response;
      return x->held.emplace_back(self->make_response_promise<caf::typed_response_promise<applied>>());
    },
    [=](const drop_partition&) {
      for (auto& promise : std::exchange(x->held, {}))
        promise.deliver(x->response);
      for (auto& promise : std::exchange(x->held_queries, {}))
        promise.deliver(machine_response{});
    },
    [=](const get_durable_index&) { return x->durable; },
    [=](const export_state& part) {
      return note("export at " + to_string(part.index)), state_chunk{bytes{"state"}, {}, true};
    },
    [=](const end_export&) { note("end export"); },
    [=](const import_state& part) {
      if (x->throws_at_import)
        throw std::runtime_error{"out of memory"};
      return note("import " + std::string{part.data.view()}), import_result{x->imports, "no room"};
    },
    [=](const abort_import&) { note("abort import"); },
    [=](const export_range& asked) { return note(asked.fenced ? "export range" : "export unfenced"), x->range; },
    [=](const import_range&) {
      return note("import range"), import_result{x->imports, "no room"};
    },
    [=](const drop_range&) { return note("drop range"), applied{}; },
    [=](const machine_query& question) -> caf::result<machine_response> {
      x->keys = question.keys;
      if (!x->holds_queries)
        return machine_response{question.payload};
      note("query " + std::string{question.payload.view()});
      return x->held_queries.emplace_back(self->make_response_promise<caf::typed_response_promise<machine_response>>());
    },
  };
}

using script_lines = std::vector<std::string>;

/// Takes the response to a request.
template <class Result>
struct response_slot : std::optional<Result> {
  responder<Result> to() {
    return [this](Result result) {
      if (this->has_value())
        throw std::logic_error{"a request has two responses"};
      this->emplace(std::move(result));
    };
  }

  [[nodiscard]] bool is(status code) const {
    return this->has_value() && (*this)->code == code;
  }
};

class lone_replica : public replica_owner {
  struct virtual_config : plain_config {
    virtual_config() {
      testing::use_virtual_time(*this);
    }
  };

public:
  static constexpr partition_id p{1};
  static constexpr raft_id n1{1}, n2{2}, n3{3};

  /// The replica is node 1 in a group of `voters`.
  explicit lone_replica(std::vector<raft_id> voters = {n1}, const std::function<void(partition_parts&)>& adjust = {})
    : parts{make_parts(std::move(voters), adjust)} {}

  virtual ~lone_replica() {
    caf::anon_send_exit(stand_in, caf::exit_reason::kill);
    caf::anon_send_exit(parts.machine.plain, caf::exit_reason::kill);
    scheduler.settle();
    script->held.clear();
    script->held_queries.clear();
  }

  /// Runs `action` within the stand-in, and then all messages that follow from it.
  void run(std::function<void()> action) {
    action_ = std::move(action);
    caf::anon_send(stand_in, ticket_timer{});
    scheduler.settle();
  }

  /// Passes a request to a part.
  template <class Part, class Request, class Result>
  void submit(Part& part, Request request, response_slot<Result>& slot) {
    run([&] { part.handle(request, slot.to()); });
  }

  void tick(std::chrono::milliseconds time) {
    scheduler.run_for(time);
    run([&] {
      replica.tick();
      replica.schedule_flush();
    });
  }

  /// Begins the ticks and the delivery. The only voter then becomes the leader.
  void start() {
    run([&] {
      replica.start({});
      replica.step(machine_index_input{});
      machine.begin_delivery();
    });
    for (auto i = 0; i < 100 && parts.options.group.voters.size() == 1 && !core.is_ready(); ++i)
      tick(std::chrono::milliseconds{100});
  }

  /// Proposes an entry, and returns its index.
  log_index write(const std::string& payload, proposal_id id = proposal_id{1'000'000}) {
    run([&] {
      replica.propose({id, {{parts.clock->issue(replica.now()), entry_kind::command, "test", bytes{payload}}}});
    });
    return core.log().last();
  }

  void release_machine() {
    script->holds = false;
    caf::anon_send(parts.machine.full, drop_partition{p});
    scheduler.settle();
  }

  // -- the hooks of the tested part -------------------------------------------------------------------------------

  /// Makes a write durable at once.
  virtual void store(raft_output& out) {
    if (out.acknowledgement)
      sent.push_back(*out.acknowledgement);
    if (out.needs_write())
      replica.step(write_durable_input{out.write});
  }

  virtual void commit(std::vector<entry> committed) {
    machine.delivery.push(std::move(committed));
  }

  virtual void before_flush() {}
  virtual void on_output(raft_output&) {}
  virtual void on_delivery() {}
  virtual void on_step(const entry&) {}

  void on_failure() override {
    ++failures;
  }

  void on_halt() override {
    after_delivery();
  }

  void on_applied(const applied&) override {
    after_delivery();
  }

  void after_delivery() override {
    machine.resume_if_entry_skipped();
    on_delivery();
    if (!awaits_clock && machine.settled() > core.applied_index())
      replica.step(applied_input{machine.settled()});
    if (auto step = machine.deliver_next())
      on_step(*step);
  }

  void continue_stop() override {}

  virtual_config config;
  caf::actor_system system{config};
  testing::virtual_scheduler scheduler{system, 1};
  std::shared_ptr<machine_script> script = std::make_shared<machine_script>();
  std::vector<wal_write> writes;
  std::vector<wal_compact> compactions;
  std::vector<wal_read> reads;
  std::vector<raft_message> sent;
  std::vector<leadership> leaderships;
  std::vector<std::string> errors;
  bool awaits_clock = false; ///< As a new leader does. Meanwhile its core does not learn what is applied.
  std::size_t flushes = 0;
  std::size_t failures = 0;
  caf::actor stand_in = system.spawn([this](caf::event_based_actor*) { return take_messages(); });
  partition_parts parts;
  local_replica replica{*caf::actor_cast<caf::event_based_actor*>(stand_in), *this, parts};
  const raft_core& core = replica.core();
  machine_driver machine{replica, *this, parts};

private:
  partition_parts make_parts(std::vector<raft_id> voters, const std::function<void(partition_parts&)>& adjust) {
    partition_parts result;
    result.options.partition = p;
    result.options.self = n1;
    result.options.group.voters = std::move(voters);
    result.initial_config.routed = true;
    result.slow_commits = std::make_shared<slow_operation_log>("partition", "a commit", std::chrono::hours{1});
    result.counters = std::make_shared<node_counters>();
    result.proposals = std::make_shared<budget_share>(std::make_shared<node_budget>(queue_cost{1000, 1 << 20}));
    result.links = std::make_shared<node_directory>();
    result.clock = std::make_shared<node_clock>(n1);
    result.active = std::make_shared<active_partitions>();
    result.logger = std::make_shared<throttled_logger>(component_logger("partition"));
    result.writer = caf::actor_cast<wal_writer>(stand_in);
    result.reader = caf::actor_cast<wal_reader>(stand_in);
    result.observer = caf::actor_cast<caf::weak_actor_ptr>(stand_in);
    result.machine = system.spawn(play, script);
    if (adjust)
      adjust(result);
    return result;
  }

  caf::behavior take_messages() {
    return {
      [this](const ticket_timer&) { std::exchange(action_, {})(); },
      [this](const flush_output&) { flush(); },
      [this](const wal_write& x) { writes.push_back(x); },
      [this](const wal_compact& x) { compactions.push_back(x); },
      [this](const wal_read& x) { reads.push_back(x); },
      [this](const leader_update& x) { leaderships.push_back(x.what); },
      [this](const replication_error& x) { errors.push_back(x.reason); },
      [](const restore_started&) {},
      [](const restore_finished&) {},
      [](const disk_stalled&) {},
    };
  }

  void flush() {
    ++flushes;
    before_flush();
    replica.clear_flush_pending();
    replica.flush([this](raft_core& own) {
      auto out = own.take_output();
      store(out);
      sent.insert(sent.end(), out.messages.begin(), out.messages.end());
      on_output(out);
      commit(std::move(out.apply));
      after_delivery();
      return false;
    });
  }

  std::function<void()> action_;
};

} // namespace kommander::test
