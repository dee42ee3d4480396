/// The part of a processor that adopts new definitions, backfills them, and removes the entries of dropped indexes
/// (docs/internals/durable-indexes.md). It takes one step at a time, so each step sees the definitions that were active when it began.
#pragma once

#include "actors/durable/index/index_query.hpp"
#include "actors/durable/storage/cleanup.hpp"

namespace kommander::durable {

class index_builder {
public:
  /// Queues the backfill of an index at an actor, which must end in `on_backfilled`.
  using enqueue_function = std::function<void(const durable_id& actor, std::uint64_t index)>;

  /// Returns the payload of a `host_call` with this query.
  using encode_function = std::function<bytes(const index_query&)>;

  index_builder(host_io& io, cleanup_queue& cleanup, enqueue_function enqueue, encode_function encode_query)
    : io_{io},
      cleanup_{cleanup},
      enqueue_{std::move(enqueue)},
      encode_{std::move(encode_query)} {}

  /// Takes a row that an earlier processor has left.
  void inherit(const row& stored);

  /// Replaces the inherited rows by a single one. Returns true if that needs a commit, which must precede the first run.
  bool start();

  /// Returns the indexes that runs must maintain. A run that began with other ones must not commit.
  [[nodiscard]] const index_catalog_ptr& active() const noexcept {
    return active_;
  }

  /// Returns the active unique keys whose backfill may still run in some partition.
  [[nodiscard]] std::vector<std::uint64_t> incomplete_keys() const;

  /// Reports the key until it is complete.
  void on_refused_claim(std::uint64_t key);

  /// Starts the next step, if one is due. `has_older_intent` says whether an open intent predates a catalog version.
  void poll(const std::function<bool(std::uint64_t version)>& has_older_intent);

  void on_backfilled(const durable_id& actor, const actor_response& result);

private:
  /// The actors whose backfill is under way.
  struct backfill_page {
    std::uint64_t index = 0;
    std::optional<std::string> next = {}; ///< Name of the first record after them. Unset if there is none.
    std::size_t pending = 0;
    bool has_lasting_error = false; ///< False if all errors are conflicts, or unavailable partitions.
    std::optional<row_error> error = {};
  };

  struct failed_page {
    millis since = {};
    millis retry_at = {};
  };

  /// Asks one partition after another whether it has backfilled a unique key.
  struct completion_check {
    std::uint32_t next_hash = 0;
    millis query_at = {}; ///< The maximum while a query is in flight.
    std::uint64_t failures = 0;
  };

  void write_state(millis delay);
  void adopt(index_catalog_ptr latest);
  [[nodiscard]] std::optional<std::uint64_t> choose_backfill();
  void start_page(std::uint64_t index);
  void finish_page();
  void poll_completion_checks();
  void check_completion(const index_definition& key, completion_check& check);
  void remove_garbage();

  host_io& io_;
  cleanup_queue& cleanup_;
  enqueue_function enqueue_;
  encode_function encode_;
  std::vector<stored_index_state> inherited_;
  shared_row_id row_; ///< Has no name until there is a state to write.
  index_state state_; ///< Including the changes that wait for their commit.
  index_catalog_ptr active_ = std::make_shared<index_catalog>();
  bool is_busy_ = false;
  backfill_page page_;
  std::map<std::uint64_t, failed_page> failed_pages_; ///< By index.
  std::map<std::uint64_t, completion_check> completion_checks_;
  std::optional<std::string> garbage_cursor_; ///< A row name. Unset if all rows belong to active indexes.
  millis garbage_retry_at_ = {};
};

} // namespace kommander::durable
