#include "tests/process/harness/load.hpp"

#include <optional>
#include <unordered_map>

#include "tests/process/harness/handle_message.hpp"

namespace process_test {

using namespace kommander;
using std::chrono::milliseconds;

namespace {

constexpr milliseconds connect_timeout{1000};
constexpr milliseconds connect_pause{50};
constexpr milliseconds pulse_interval{50};

using connector_actor = cafx::typed<void(connect_now)>;

/// Connects on request, and retries the attempt until it succeeds.
connector_actor::behavior_type connector(connector_actor::pointer self, std::size_t node, client_security security,
                                         load_actor owner) {
  return {[=](const connect_now& x) {
    if (auto handle = connect(self->system(), x.where, connect_timeout, security); handle.ok())
      self->send(owner, connected{node, *handle});
    else
      self->delayed_send(self, connect_pause, x);
  }};
}

struct node_state {
  raft_id id;
  endpoint where; ///< Client port.
  connector_actor dialer;
  raft_actor handle;  ///< Empty: no connection.
  bool asked = false; ///< True while a request for its status is open.
  std::map<std::uint64_t, caf::typed_response_promise<raft_actor>> waiting;
};

enum class mark : std::uint8_t { none, wanted, sent, done };

/// Load of one partition.
struct stream_state {
  std::uint64_t partition = 0;
  std::vector<proposal> all;
  counts count;
  std::uint64_t highest = 0; ///< Highest acknowledged index.
  std::optional<std::size_t> leader;
  raft_term term;
  bool held = false;                            ///< True until the next pulse after a rejection of the leader.
  std::map<std::size_t, std::size_t> in_flight; ///< Number of proposals in flight, by node.
  mark marking = mark::none;
  std::uint64_t mark_index = 0;
};

/// Proposal in flight.
struct attempt {
  std::size_t stream_state;
  std::size_t node;
  std::size_t number; ///< Index in `lane::all`.
  bool is_mark;
};

/// Caller that waits until each partition has acknowledged a number of proposals.
struct goal {
  std::vector<std::size_t> acknowledged;
  caf::typed_response_promise<totals> caller;
};

class load_impl : public load_actor::base {
public:
  load_impl(caf::actor_config& cfg, const std::vector<target>& nodes, std::uint32_t partitions,
            const client_security& security)
    : load_actor::base(cfg) {
    set_down_handler([this](const caf::down_msg& x) { on_down(x.source); });
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      auto& node = nodes_.emplace_back();
      node.id = nodes[i].id;
      node.where = nodes[i].where;
      node.dialer = spawn<caf::detached + caf::linked>(connector, i, security, caf::actor_cast<load_actor>(this));
      send(node.dialer, connect_now{node.where});
    }
    for (std::uint32_t i = 1; i <= partitions; ++i)
      streams_.emplace_back().partition = i;
    plan_.running = false;
    delayed_send(this, pulse_interval, pulse{});
  }

  const char* name() const override {
    return "load";
  }

  /// Open promises would keep this actor alive, and the threads of its connectors as well.
  void on_exit() override {
    goals_.clear();
    drains_.clear();
    marks_ = {};
    nodes_.clear();
  }

  behavior_type make_behavior() override {
    return {
      [this](const load_plan& x) {
        plan_ = x;
        send_all();
      },
      [this](const await_progress& x) { return on_await(x.proposals); },
      [this](drain) { return on_drain(); },
      [this](set_marks) { return on_set_marks(); },
      [this](const send_to& x) { return on_send_to(x); },
      [this](get_totals) { return sums(); },
      [this](get_ledger) { return collect(); },
      [this](get_handle x) { return on_get_handle(x.node); },
      [this](const client_port_moved& x) {
        auto& node = nodes_[x.node];
        node.where = x.where;
        if (node.handle)
          on_down(node.handle.address());
        else
          send(node.dialer, connect_now{node.where});
      },
      [this](connected& x) { on_connected(x); },
      [this](pulse) { on_pulse(); },
    };
  }

private:
  // -- requests of the test -----------------------------------------------------------------------------------------

  caf::typed_response_promise<totals> on_await(std::size_t proposals) {
    goal x;
    for (const auto& y : streams_)
      x.acknowledged.push_back(y.count.acknowledged + proposals);
    x.caller = make_response_promise<totals>();
    goals_.push_back(x);
    return x.caller;
  }

  caf::typed_response_promise<totals> on_drain() {
    plan_.running = false;
    drains_.push_back(make_response_promise<totals>());
    auto result = drains_.back();
    report_progress();
    return result;
  }

  caf::typed_response_promise<marks> on_set_marks() {
    for (auto& x : streams_)
      x.marking = mark::wanted;
    marks_ = make_response_promise<marks>();
    auto result = marks_;
    send_all();
    return result;
  }

  caf::typed_response_promise<raft_actor> on_get_handle(std::size_t node) {
    auto result = make_response_promise<raft_actor>();
    auto id = ++last_waiting_;
    nodes_[node].waiting[id] = result;
    confirm(node, id);
    return result;
  }

  /// Delivers the handle after a response of the node. The handle of a killed process looks valid.
  void confirm(std::size_t i, std::uint64_t waiting) {
    auto handle = nodes_[i].handle;
    if (!handle)
      return;
    request(handle, caf::infinite, get_status{})
      .then(
        [this, i, waiting, handle](const node_status&) {
          if (auto found = nodes_[i].waiting.extract(waiting))
            found.mapped().deliver(handle);
        },
        [](const caf::error&) {});
  }

  caf::result<std::uint64_t> on_send_to(const send_to& x) {
    if (!nodes_[x.node].handle)
      return caf::make_error(caf::sec::cannot_connect_to_node);
    auto i = static_cast<std::size_t>(x.partition - 1);
    auto first = streams_[i].all.size();
    for (std::size_t n = 0; n < x.proposals; ++n)
      send_one(i, x.node, false);
    return first;
  }

  totals sums() const {
    totals result;
    for (const auto& x : streams_)
      result[x.partition] = x.count;
    return result;
  }

  ledger collect() const {
    ledger result;
    for (const auto& x : streams_)
      result[x.partition] = x.all;
    return result;
  }

  /// Responds to the callers whose condition holds.
  void report_progress() {
    std::erase_if(goals_, [this](goal& x) {
      for (std::size_t i = 0; i < streams_.size(); ++i)
        if (streams_[i].count.acknowledged < x.acknowledged[i])
          return false;
      x.caller.deliver(sums());
      return true;
    });
    if (!attempts_.empty())
      return;
    for (auto& x : drains_)
      x.deliver(sums());
    drains_.clear();
  }

  void report_marks() {
    marks result;
    for (const auto& x : streams_) {
      if (x.marking != mark::done)
        return;
      result[x.partition] = x.mark_index;
    }
    for (auto& x : streams_)
      x.marking = mark::none;
    marks_.deliver(result);
  }

  // -- nodes that come and go ---------------------------------------------------------------------------------------

  void on_connected(const connected& x) {
    auto& node = nodes_[x.node];
    node.handle = x.handle;
    monitor(x.handle);
    for (const auto& [id, promise] : node.waiting)
      confirm(x.node, id);
    ask(x.node);
  }

  /// Proposals in flight to a lost node may or may not have been appended.
  void on_down(const caf::actor_addr& address) {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      auto& node = nodes_[i];
      if (!node.handle || node.handle.address() != address)
        continue;
      node.handle = raft_actor{};
      node.asked = false;
      send(node.dialer, connect_now{node.where});
      std::vector<std::uint64_t> lost;
      for (const auto& [id, x] : attempts_)
        if (x.node == i)
          lost.push_back(id);
      for (auto id : lost)
        settle(id, write_outcome::unknown, 0);
    }
    report_progress();
  }

  // -- leaders ------------------------------------------------------------------------------------------------------

  /// Asks a node for its leaders. Only one request per node is open, so that a stopped node is not flooded.
  void ask(std::size_t i) {
    auto& node = nodes_[i];
    if (!node.handle || node.asked)
      return;
    node.asked = true;
    request(node.handle, caf::infinite, get_status{})
      .then(
        [this, i](const node_status& x) {
          nodes_[i].asked = false;
          for (const auto& y : x.partitions)
            learn(y);
        },
        [this, i](const caf::error&) { nodes_[i].asked = false; });
  }

  std::optional<std::size_t> find_node(raft_id id) const {
    for (std::size_t i = 0; i < nodes_.size(); ++i)
      if (nodes_[i].id == id)
        return i;
    return std::nullopt;
  }

  /// Records the leader with the highest term, no matter which node reports it.
  void learn(const partition_status& x) {
    for (std::size_t i = 0; i < streams_.size(); ++i) {
      auto& y = streams_[i];
      auto leader = find_node(x.leader.id);
      if (y.partition != x.partition.value() || !leader || x.term < y.term)
        continue;
      y.term = x.term;
      y.leader = leader;
      send_waiting(i);
    }
  }

  void on_pulse() {
    for (std::size_t i = 0; i < nodes_.size(); ++i)
      ask(i);
    for (auto& x : streams_)
      x.held = false;
    send_all();
    delayed_send(this, pulse_interval, pulse{});
  }

  // -- proposals ----------------------------------------------------------------------------------------------------

  void send_all() {
    for (std::size_t i = 0; i < streams_.size(); ++i)
      send_waiting(i);
  }

  void send_waiting(std::size_t i) {
    auto& x = streams_[i];
    while (x.leader && nodes_[*x.leader].handle && !x.held) {
      auto marks_it = x.marking == mark::wanted;
      if (!marks_it && (!plan_.running || x.in_flight[*x.leader] >= plan_.in_flight_max))
        return;
      if (marks_it)
        x.marking = mark::sent;
      send_one(i, *x.leader, marks_it);
    }
  }

  void send_one(std::size_t i, std::size_t node, bool is_mark) {
    auto& x = streams_[i];
    proposal next;
    next.id = "p" + std::to_string(x.partition) + "-" + std::to_string(x.all.size());
    next.entries = x.all.size() % 8 == 7 && !is_mark ? 3 : 1;
    next.padding = is_mark ? 0 : plan_.padding;
    next.floor = x.highest;
    propose message;
    message.forward = false;
    message.partition = partition_id{x.partition};
    message.type = "load";
    for (std::size_t n = 0; n < next.entries; ++n)
      message.payloads.emplace_back(payload_of(next, n));
    auto id = ++last_attempt_;
    attempts_[id] = {i, node, x.all.size(), is_mark};
    x.all.push_back(std::move(next));
    ++x.in_flight[node];
    ++x.count.in_flight;
    request(nodes_[node].handle, caf::infinite, std::move(message))
      .then([this, id](const propose_result& y) { on_response(id, y); },
            [this, id](const caf::error&) { on_response(id, status::operation_cancelled); });
  }

  void on_response(std::uint64_t id, const propose_result& x) {
    auto found = attempts_.find(id);
    if (found == attempts_.end())
      return;
    auto [i, node, number, is_mark] = found->second;
    auto& stream_state = streams_[i];
    switch (outcome(x.code)) {
      case proposal_outcome::applied: settle(id, write_outcome::acknowledged, x.index.value()); break;
      case proposal_outcome::not_applied: settle(id, write_outcome::rejected, 0); break;
      case proposal_outcome::rejected: // the ledger rejects no entry, but the log has it
      case proposal_outcome::unknown: settle(id, write_outcome::unknown, 0); break;
    }
    // A node that has rejected will reject again. The next attempt is after the next pulse, possibly to another node.
    if (x.code != status::success && stream_state.leader == node) {
      stream_state.held = true;
      if (auto other = find_node(x.leader.id))
        stream_state.leader = other;
    }
    report_progress();
    send_waiting(i);
  }

  void on_response(std::uint64_t id, status code) {
    propose_result x;
    x.code = code;
    on_response(id, x);
  }

  /// Records the result of a proposal.
  void settle(std::uint64_t id, write_outcome known, std::uint64_t index) {
    auto [i, node, number, is_mark] = attempts_.at(id);
    attempts_.erase(id);
    auto& x = streams_[i];
    x.all[number].known = known;
    x.all[number].index = index;
    x.highest = std::max(x.highest, index);
    --x.in_flight[node];
    --x.count.in_flight;
    auto& count = known == write_outcome::acknowledged ? x.count.acknowledged
                  : known == write_outcome::rejected   ? x.count.rejected
                                                       : x.count.unknown;
    ++count;
    if (!is_mark)
      return;
    x.marking = known == write_outcome::acknowledged ? mark::done : mark::wanted;
    x.mark_index = index;
    if (x.marking == mark::done)
      report_marks();
  }

  load_plan plan_;
  std::vector<node_state> nodes_;
  std::vector<stream_state> streams_;
  std::unordered_map<std::uint64_t, attempt> attempts_;
  std::uint64_t last_attempt_ = 0;
  std::uint64_t last_waiting_ = 0;
  std::vector<goal> goals_;
  std::vector<caf::typed_response_promise<totals>> drains_;
  caf::typed_response_promise<marks> marks_;
};

} // namespace

load_actor spawn_load(caf::actor_system& system, const std::vector<target>& nodes, std::uint32_t partitions,
                      const client_security& security) {
  return system.spawn<load_impl>(nodes, partitions, security);
}

} // namespace process_test
