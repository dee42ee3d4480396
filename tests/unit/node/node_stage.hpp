/// An actor in virtual time that runs single parts of a node, and substitutes for the actors around them.
#pragma once

#include "actors/node/helper_actors.hpp"
#include "actors/node/leader_locator.hpp"
#include "kommander/call.hpp"
#include "kommander/testing/virtual_scheduler.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/text.hpp"

namespace node_test {

using namespace kommander;
using namespace std::chrono_literals;
using test::contains;

constexpr raft_id n1{1}, n2{2}, n3{3};
constexpr partition_id p{1}, q{2};

using texts = std::vector<std::string>;

inline endpoint address_of(raft_id id) {
  return {"host", static_cast<std::uint16_t>(7000 + id.value())};
}

inline cluster_roster roster_of(std::uint64_t version, const std::vector<raft_id>& ids) {
  cluster_roster roster{roster_version{version}, {}};
  for (auto id : ids)
    roster.members.push_back({id, address_of(id), {}, member_role::voter, {}});
  return roster;
}

/// Partition `p` is on all nodes, and `q` on n2 and n3.
inline std::shared_ptr<partition_map> two_partitions() {
  auto map = std::make_shared<partition_map>();
  map->version = map_version{1};
  map->roster = roster_of(1, {n1, n2, n3});
  map->partitions.resize(2);
  map->partitions[0].id = p;
  map->partitions[0].initial_voters = {n1};
  map->partitions[1].id = q;
  map->partitions[1].placement.replicas = {n2, n3};
  return map;
}

inline liveness_view_ptr view_of(liveness second, liveness third) {
  return std::make_shared<const liveness_view>(liveness_view{1, {{n2, second}, {n3, third}}});
}

inline leadership led_by(raft_id leader) {
  return {.leader = leader, .term = raft_term{1}, .settled = true, .ready = leader == n1, .restored = true};
}

/// Has the interface of a node, and only the handlers that a test gives it.
class host_actor : public node_actor::base {
public:
  using node_actor::base::base;

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg& x) { on_down(x); });
    serve();
    return behavior_type::make_empty_behavior();
  }

  template <class... Handlers>
  void serve(Handlers... handlers) {
    do_become(caf::behavior{[this](bool) { std::exchange(job, nullptr)(); }, handlers...}, true);
  }

  std::function<void()> job;
  std::function<void(const caf::down_msg&)> on_down = [](const caf::down_msg&) {};
};

/// Node n1, which has n2 and n3 in its settings.
class stage {
  struct virtual_config : test::plain_config {
    virtual_config() {
      testing::use_virtual_time(*this);
    }
  };

  struct noting_transport : transport {
    explicit noting_transport(stage& owner) : x{owner} {}

    failure_or<endpoint> start(caf::actor_system&, transport_context) override {
      return endpoint{};
    }

    /// Only the link to n2 has a connection.
    peer_link open_link(const node_info& peer, bool) override {
      auto name = to_string(peer.id);
      x.note("open " + name);
      return x.fake<peer_link>(
        [&to = x, name](const link_retarget& moved) { to.note("move " + name + " to " + to_string(moved.address)); },
        [](const link_send&) {},
        [id = peer.id](const get_link_status&) {
          return link_status{{}, id == n2};
        });
    }

    void stop() override {
      x.note("transport stops");
    }

    stage& x;
  };

  virtual_config config_;
  caf::actor_system system_{config_};
  testing::virtual_scheduler scheduler_{system_, 1};
  node_actor handle_ = system_.spawn<host_actor>();
  std::vector<caf::actor> fakes_;
  texts notes_;

  static node_parts first_parts() {
    node_parts made;
    made.config.detached_wal_actors = false;
    made.self = {n1, address_of(n1)};
    made.initial_members = {made.self};
    made.contacts = {{n2, address_of(n2)}, {n3, address_of(n3)}};
    made.identity = std::make_shared<node_identity>(peer_identity{n1, 0, 1, {5}, {0}});
    made.links->set_self(made.self);
    made.links->set_names({{n1, "n1"}, {n2, "n2"}, {n3, "n3"}});
    made.log = memory_wal()().value();
    made.recovered[system_partition] = *made.log->recover(system_partition);
    return made;
  }

public:
  stage() {
    system_.await_actors_before_shutdown(false); // after a failed test
    run([&] { logs.start(); });
  }

  /// The host ends first, because its handlers refer to parts that are gone.
  ~stage() {
    caf::anon_send_exit(handle_, caf::exit_reason::kill);
    scheduler_.settle();
    logs.shutdown();
    for (const auto& each : fakes_)
      shut_down(each);
    scheduler_.settle();
  }

  /// Runs `job` as a handler of the host, and then all actors.
  void run(std::function<void()> job) {
    host.job = std::move(job);
    caf::anon_send(caf::actor_cast<caf::actor>(handle_), true);
    scheduler_.settle();
  }

  template <class... Handlers>
  void serve(Handlers... handlers) {
    run([&] { host.serve(handlers...); });
  }

  void pass(caf::timespan time) {
    scheduler_.run_for(time);
  }

  template <class Handle, class... Handlers>
  Handle fake(Handlers... handlers) {
    return caf::actor_cast<Handle>(spawn_fake([=](caf::event_based_actor*) { return caf::behavior{handlers...}; }));
  }

  /// Sends a request to the host. The result is unset until the response has come.
  template <class Request, class Response = response_of<Request>>
  std::shared_ptr<std::optional<failure_or<Response>>> ask(Request request) {
    auto response = std::make_shared<std::optional<failure_or<Response>>>();
    spawn_fake([=, to = caf::actor_cast<caf::strong_actor_ptr>(handle_)](caf::event_based_actor* self) {
      detail::send_request(*self, to, caf::make_message(request), [=](auto* content, const caf::error& why) {
        *response = content != nullptr ? failure_or<Response>{*cafx::take<Response>(*content)} : failure_of(why);
      });
      return caf::behavior{[](bool) {}};
    });
    scheduler_.settle();
    return response;
  }

  /// Throws if the response does not come at once.
  template <class Request>
  response_of<Request> respond(Request request) {
    return ask(std::move(request))->value().value();
  }

  void note(std::string text) {
    notes_.push_back(std::move(text));
  }

  /// Returns the notes since the last call, sorted, because the scheduler chooses the order of actors.
  texts take_notes() {
    std::ranges::sort(notes_);
    return std::exchange(notes_, {});
  }

  void set_leader(partition_id id, raft_id leader) {
    leaders.add(id);
    leaders.update(id, led_by(leader), node.now());
  }

  host_actor& host = *caf::actor_cast<host_actor*>(handle_);
  node_parts parts = first_parts();
  std::shared_ptr<wal> log = parts.log;
  node_context node{parts, &host};
  leadership_core leaders{n1};
  replica_resources shares{node.config, n1};
  log_actors logs{node, parts};
  member_links members{node, std::make_shared<noting_transport>(*this)};
  leader_locator locator{node, leaders, members};
  replica_table running;
  helper_handles helpers;

private:
  caf::actor spawn_fake(const std::function<caf::behavior(caf::event_based_actor*)>& make) {
    return fakes_.emplace_back(system_.spawn([make](caf::event_based_actor* self) {
      cafx::use_library_handlers(self);
      return make(self);
    }));
  }
};

/// Real replicas on the log of a stage. Their failures become notes.
struct staged_replicas {
  explicit staged_replicas(stage& on) : x{on} {
    x.serve(
      [this](const wal_metadata_set& stored) {
        replicas.core().on_recorded(stored.failure.empty());
        replicas.reconcile();
      },
      [this](wal_recovered& found) { replicas.on_recovered(found); }, [](const leader_update&) {},
      [](const restore_started&) {}, [](const restore_finished&) {}, [](const batch_tick&) {});
    x.host.on_down = [this](const caf::down_msg& down) { on_down(down); };
    x.leaders.add(system_partition);
    x.run([&] { replicas.start_recovered({}, {}); });
  }

  ~staged_replicas() {
    replicas.release_all();
  }

  void on_down(const caf::down_msg& down) {
    if (x.logs.on_down(down.source))
      replicas.on_log_down(down.reason);
    else if (!replicas.on_down(down))
      x.members.on_down(down);
  }

  node_parts& with_factory() {
    x.parts.factory = [this](partition_id) -> machine_handle {
      if (factory_throws)
        throw std::runtime_error{"no room"};
      return x.fake<state_machine>([](const apply_entries&) { return applied{}; }, no_queries);
    };
    return x.parts;
  }

  stage& x;
  bool factory_throws = false;
  hosted_replicas replicas{x.node,   with_factory(), x.logs,
                           x.shares, x.leaders,      [this](const partition_failed& failed) { x.note(failed.reason); }};
};

} // namespace node_test
