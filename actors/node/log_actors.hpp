/// A node's WAL, and the writer and reader actors that serve each partition.
#pragma once

#include "actors/node/node_context.hpp"
#include "actors/wal_scheduler/disk_gauge.hpp"
#include "actors/wal_scheduler/wal_collector_actor.hpp"

namespace kommander {

class log_actors {
public:
  log_actors(const node_context& node, node_parts& parts)
    : node_{node},
      log_{std::move(parts.log)},
      gauge_{std::move(parts.gauge)} {}

  void start() {
    const auto& config = node_.config;
    wal_writer_options options{config};
    options.counters = counters_;
    options.gauge = gauge_;
    for (std::uint32_t i = 0; i < config.wal_writers; ++i)
      writers_.push_back(
        node_.monitored(spawn_wal_collector(node_.system(), spawn_wal_writer(node_.system(), log_, options))));
    for (std::uint32_t i = 0; i < config.wal_readers; ++i)
      readers_.push_back(node_.monitored(spawn_wal_reader(node_.system(), log_, node_.disk, config)));
  }

  /// Returns an invalid handle if the actor has exited, as does `reader_of`.
  [[nodiscard]] const wal_writer& writer_of(partition_id id) const noexcept {
    return writers_[id.value() % writers_.size()];
  }

  [[nodiscard]] const wal_reader& reader_of(partition_id id) const noexcept {
    return readers_[id.value() % readers_.size()];
  }

  /// The raft actor receives `wal_metadata_set` on completion.
  void store(std::string key, std::string value) const {
    node_.send(writer_of(system_partition), wal_set_metadata{std::move(key), std::move(value), node_.actor});
  }

  void measure_disks() const {
    if (readers_.back() && gauge_->claim_measurement(node_.now()))
      node_.send(readers_.back(), wal_measure{gauge_});
  }

  /// Runs long work on its own thread, and keeps the log open until it has ended. One job at a time; it must not throw.
  void start_job(std::function<void(wal&)> work) {
    auto held = std::make_shared<std::function<void()>>([work = std::move(work), log = log_] { work(*log); });
    auto run = [held] { std::exchange(*held, nullptr)(); }; // releases the log before the down message
    job_ = node_.monitored(node_.config.detached_wal_actors ? node_.system().spawn<caf::detached>(run)
                                                            : node_.system().spawn(run));
  }

  [[nodiscard]] bool has_job() const noexcept {
    return static_cast<bool>(job_);
  }

  /// Returns null after the log is closed.
  [[nodiscard]] const wal* log() const noexcept {
    return log_.get();
  }

  [[nodiscard]] const wal_writer_counters& counters() const noexcept {
    return *counters_;
  }

  /// Returns true if the terminated actor was a WAL actor.
  bool on_down(const caf::actor_addr& source) {
    auto forget = [&](auto& actor) { return actor.address() == source && std::exchange(actor, nullptr); };
    forget(job_);
    return std::ranges::any_of(writers_, forget) || std::ranges::any_of(readers_, forget);
  }

  void shutdown() {
    for (const auto& writer : writers_)
      shut_down(writer);
    for (const auto& reader : readers_)
      shut_down(reader);
  }

  [[nodiscard]] bool all_stopped() const {
    auto runs = [](const auto& actor) { return static_cast<bool>(actor); };
    return std::ranges::none_of(writers_, runs) && std::ranges::none_of(readers_, runs) && !job_;
  }

  /// The log closes when its actors have released it, too.
  void close() {
    log_.reset();
    gauge_.reset();
  }

private:
  const node_context& node_;
  std::shared_ptr<wal> log_;
  std::shared_ptr<disk_gauge> gauge_;
  std::shared_ptr<wal_writer_counters> counters_ = std::make_shared<wal_writer_counters>();
  std::vector<wal_writer> writers_;
  std::vector<wal_reader> readers_;
  caf::actor job_;
};

} // namespace kommander
