/// The fixture with the key-value store as its state machine, and clients of it.
#pragma once

#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kommander/kv.hpp"
#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/temporary_directory.hpp"

namespace kv_test {

using namespace kommander;

/// Receives the result of an operation of `kv::store`.
template <class T>
struct awaited {
  std::shared_ptr<std::optional<failure_or<T>>> slot = std::make_shared<std::optional<failure_or<T>>>();

  void operator()(failure_or<T> response) const {
    slot->emplace(std::move(response));
  }

  [[nodiscard]] bool done() const {
    return slot->has_value();
  }
};

/// Returns a key group, with its '/', that has a key hash in `keys`.
inline std::string directory_in(hash_range keys, const std::string& name = "f") {
  for (auto i = 0;; ++i)
    if (auto directory = name + std::to_string(i) + "/"; keys.contains(route_key(directory)))
      return directory;
}

/// The blocking functions of `kv::store` do not work in virtual time. The functions here replace them.
class store_cluster : public cluster_test::test_cluster {
public:
  explicit store_cluster(testing::cluster_options options = {})
    : test_cluster{[this](caf::actor_system& in, std::size_t number) { return open(in, number); },
                   with_deadlines(std::move(options), this)} {
    start_all();
    client = client_of(up());
    store_.emplace(*system, client);
  }

  ~store_cluster() override {
    store_.reset();
    client = client_actor{};
    for (const auto& each : std::exchange(clients_, {}))
      caf::anon_send_exit(each.actor, caf::exit_reason::user_shutdown);
    scheduler.settle();
    end(); // the state machines use `disk_`
  }

  // -- nodes --------------------------------------------------------------------------------------------------------

  /// Ends a node like a power failure: its state machine loses all that is not in its files.
  void cut_power(std::size_t number) {
    auto saved = directory(number) + "-saved";
    // RocksDB may delete a file meanwhile, on a thread of its own.
    for (std::error_code failed = std::make_error_code(std::errc::interrupted); failed;) {
      std::filesystem::remove_all(saved);
      require(std::filesystem::exists(directory(number)), "the node has a store");
      std::filesystem::copy(directory(number), saved, std::filesystem::copy_options::recursive, failed);
      require(!failed || failed == std::errc::no_such_file_or_directory, failed.message());
    }
    crash(number);
    scheduler.settle();
    std::filesystem::remove_all(directory(number));
    std::filesystem::rename(saved, directory(number));
  }

  /// Starts a node, and gives its handle to `client` and to the other clients that use this node.
  void start_for_client(std::size_t number) {
    auto started = start(number);
    require(started.ok(), started ? "" : started.error().message);
    for (const auto& each : clients_)
      if (each.actor == client || std::ranges::count(each.nodes, number) != 0)
        caf::anon_send(each.actor, client_node{.id = raft_id{number}, .name = {}, .local = *started});
  }

  [[nodiscard]] std::string directory(std::size_t number) const {
    return disk_ / std::to_string(number);
  }

  // -- clients ------------------------------------------------------------------------------------------------------

  /// Returns another client, which knows only these nodes. It ends with the fixture.
  client_actor client_of(const std::vector<std::size_t>& nodes) {
    client_config reach;
    reach.seed = 7 + clients_.size();
    for (auto number : nodes)
      reach.nodes.push_back({.id = raft_id{number}, .local = node(number)});
    clients_.push_back({spawn_client(*system, reach).value(), nodes});
    return clients_.back().actor;
  }

  /// Returns the store that the functions below use. At first it has `client`; a test may assign another one.
  kv::store& store() {
    return *store_;
  }

  /// Runs until an operation has ended.
  template <class T>
  failure_or<T> wait(const awaited<T>& response) {
    require(scheduler.run_until([&] { return response.done(); }, std::chrono::minutes{10}), "the store answers");
    return **response.slot;
  }

  /// Calls `begin(then<T>)`, and runs until the operation has ended.
  template <class T, class Begin>
  failure_or<T> run(Begin begin) {
    awaited<T> response;
    begin(response);
    return wait(response);
  }

  failure_or<kv::committed> commit(const kv::transaction& work) {
    return run<kv::committed>([&](auto to) { store().commit(work, to); });
  }

  failure_or<kv::committed> put(const std::string& key, const std::string& value, std::chrono::milliseconds ttl = {}) {
    return commit(kv::transaction{.ttl = ttl}.put(key, value));
  }

  failure_or<kv::committed> remove(const std::string& key) {
    return commit(kv::transaction{}.expect(key, kv::any_revision).remove(key));
  }

  failure_or<kv::item> get(const std::string& key) {
    return run<kv::item>([&](auto to) { store().get(key, to); });
  }

  /// Throws if the read fails.
  bool has(const std::string& key) {
    auto found = get(key);
    require(found || kv::rejection_of(found.error()) == kv::rejection_code::missing,
            found ? "" : found.error().message);
    return found.ok();
  }

  failure_or<kv::page> list(const kv::list_request& what) {
    return run<kv::page>([&](auto to) { store().list(what, to); });
  }

  failure_or<kv::lease_info> grant(const std::string& key, std::chrono::milliseconds ttl) {
    return run<kv::lease_info>([&](auto to) { store().grant(key, ttl, to); });
  }

  failure_or<kv::lease_info> renew(const kv::lease_id& lease) {
    return run<kv::lease_info>([&](auto to) { store().renew(lease, to); });
  }

  failure_or<done> revoke(const kv::lease_id& lease) {
    return run<done>([&](auto to) { store().revoke(lease, to); });
  }

  failure_or<kv::lease_info> inspect(const kv::lease_id& lease) {
    return run<kv::lease_info>([&](auto to) { store().inspect(lease, to); });
  }

  client_actor client; ///< Knows all nodes.

private:
  struct own_client {
    client_actor actor;
    std::vector<std::size_t> nodes;
  };

  machine_handle open(caf::actor_system& in, std::size_t number) {
    auto opened = open_store(in, {directory(number), std::size_t{8} << 20, false}, kv::rules());
    require(opened.ok(), opened ? "" : opened.error().message);
    opened_.emplace(*opened);
    return *opened;
  }

  /// The fixture keeps no handle of a store, so that the store closes with its node.
  static testing::cluster_options with_deadlines(testing::cluster_options options, store_cluster* self) {
    options.started = [self, own = std::move(options.started)](const raft_actor& started, std::size_t number) {
      require(self->opened_->serve_deadlines(started).ok(), "the node serves deadlines");
      self->opened_.reset();
      if (own)
        own(started, number);
    };
    return options;
  }

  test::temporary_directory disk_{true};
  std::optional<row_store> opened_; ///< Store of the node that starts.
  std::vector<own_client> clients_;
  std::optional<kv::store> store_;
};

/// Returns the value. Throws the error.
template <class T>
T must(failure_or<T> x) {
  testing::cluster::require(x.ok(), x ? "" : std::string{to_string(x.error().code)} + ": " + x.error().message);
  return std::move(x).value();
}

/// Returns the cause of a rejection; `none` after a success.
template <class T>
kv::rejection_code rejection_in(const failure_or<T>& x) {
  return x ? kv::rejection_code::none : kv::rejection_of(x.error());
}

} // namespace kv_test
