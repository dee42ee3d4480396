/// Whether a node's release may run, which client schemas it may serve, and which indexes the cluster has.
/// The release watcher sets it. Thread-safe.
#pragma once

#include <atomic>
#include <mutex>
#include <unordered_set>

#include "actors/durable/index/definitions.hpp"

namespace kommander::durable {

struct catalog;

/// Starts open and without a catalog, for hosts outside a cluster.
class release_gate {
public:
  /// `outdated`: the `outdated_roots` of the node's release.
  void open(std::shared_ptr<const catalog> current, std::vector<std::string> outdated = {});

  [[nodiscard]] std::vector<std::string> outdated() const;

  /// `reason` has `schema_conflict` if the node stops, and `no_worker` if it waits. Without a `remedy`, there is no finding.
  void close(failure reason, std::string remedy, std::vector<std::uint64_t> causes = {});

  [[nodiscard]] bool is_open() const noexcept {
    return is_open_;
  }

  /// Returns why the gate is closed, with the remedy.
  [[nodiscard]] std::optional<failure> blocker() const;

  [[nodiscard]] std::optional<reported_problem> problem() const;

  /// Fails with `schema_conflict`, or with `not_found` if the client must send the schema behind its digest.
  [[nodiscard]] std::optional<failure> check(const request_batch& batch);

  /// Records that the cluster metadata has no space for this release's indexes. The node keeps serving its actors.
  void reject_indexes(std::string reason);

  void set_format(std::uint8_t format) noexcept {
    format_ = format;
  }

  /// Returns the cluster's format, or a lower one while the node starts. Rows get a newer field only once it allows them.
  [[nodiscard]] std::uint8_t format() const noexcept {
    return format_;
  }

  /// Ignores a catalog that is not newer.
  void set_indexes(index_catalog latest);

  /// Returns the newest catalog that this node has seen; never null. A partition may have a newer one.
  [[nodiscard]] index_catalog_ptr indexes() const;

  [[nodiscard]] std::uint64_t index_version() const noexcept {
    return index_version_;
  }

  /// Records the version of a catalog that has all indexes of this release.
  void set_declared_version(std::uint64_t version) noexcept {
    declared_version_ = version;
  }

  /// False if this catalog lacks an index of the release only because it is too old. A later one has dropped it.
  [[nodiscard]] bool follows_declaration(const index_catalog& indexes) const noexcept {
    return indexes.version >= declared_version_;
  }

  /// Calls `on_change` after each change of the catalog, for as long as the result lives.
  [[nodiscard]] std::shared_ptr<void> watch_indexes(std::function<void()> on_change);

private:
  std::atomic<bool> is_open_ = true;
  std::atomic<std::uint8_t> format_ = 0;
  mutable std::mutex mutex_;
  failure reason_;
  std::string remedy_;
  std::vector<std::uint64_t> causes_; ///< See `reported_problem::causes`.
  std::shared_ptr<const catalog> catalog_;
  std::unordered_set<std::uint64_t> compatible_; ///< Digests of client schemas that agree with `catalog_`.
  std::vector<std::string> outdated_;
  std::string index_error_;
  index_catalog_ptr indexes_ = std::make_shared<index_catalog>();
  std::atomic<std::uint64_t> index_version_ = 0;
  std::atomic<std::uint64_t> declared_version_ = UINT64_MAX;
  std::vector<std::weak_ptr<std::function<void()>>> index_watchers_;
};

} // namespace kommander::durable
