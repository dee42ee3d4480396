/// A partition's request receipts. Those of one commit batch share a row. Memory holds an index of the committed ones,
/// without their responses.
///
/// Clients control how many there are, so beyond a limit they *overflow* into rows of their actors. Until those have
/// expired, an *overflow marker* makes every request look there too.
#pragma once

#include <unordered_map>

#include "actors/durable/host_context.hpp"

namespace kommander::durable {

/// Returns the slot that stands for an actor. It differs from every slot of a client.
std::uint64_t actor_slot(const durable_id& actor);

/// A receipt with this slot and no client is the overflow marker.
inline constexpr std::uint64_t overflow_slot = 0;

/// What a partition knows about a request batch.
struct receipt_lookup {
  std::uint64_t number = 0;  ///< The highest one in the batch's slot or at its actor, or 0.
  shared_row_id row = {};    ///< Where the responses are, if that is the batch's own number.
  bool has_overflow = false; ///< True if the actor may have a receipt row.
  bool is_full = false;      ///< True if the next receipt belongs there.
};

/// Blocks. Unset if the receipt has been replaced or has expired since the lookup.
std::optional<std::vector<actor_response>> read_responses(const host_context& context, const shared_row_id& row,
                                                          const request_batch& batch);

class receipt_table {
public:
  /// Limit of the index, which the runs in flight may exceed.
  static constexpr std::size_t receipts_max = 32'768;

  struct stored_row {
    shared_row_id id;
    receipt_row content; ///< Without the responses.
  };

  /// The table's part of a commit batch.
  struct update {
    std::optional<stored_row> written;
    std::vector<shared_row_id> removed;
  };

  explicit receipt_table(host_io& io) : io_{io}, index_{0, slot_hash{io.context->random()}} {}

  /// Shared rows have one index, so `load` finds these too.
  struct inherited_staging_row {
    shared_row_id id;
    std::uint64_t sequence = 0;
    std::size_t size = 0;
  };

  struct page {
    std::vector<stored_row> rows; ///< An obsolete one has no receipts.
    std::optional<row_storage::deadline_cursor> next;
    std::vector<inherited_staging_row> staging_rows = {};
    std::vector<row> index_states = {};
  };

  /// Reads a part of what earlier processors have left. Blocks.
  static page load(const host_context& context, const row_storage::deadline_cursor& first);
  void inherit(const std::vector<stored_row>& rows);

  [[nodiscard]] receipt_lookup find(const request_batch& batch) const;

  /// Forgets expired receipts. Returns true if unused rows have waited long enough for a commit batch.
  bool poll();

  /// Adds a row with these receipts, and any due removals. Either of the two functions below must follow.
  update write(std::vector<receipt> added, commit_batch& to);
  void on_committed(const update& applied);
  void on_discarded(update failed);

private:
  /// Client and slot.
  using slot_id = std::pair<std::uint64_t, std::uint64_t>;

  /// Salted, because clients choose the keys.
  struct slot_hash {
    std::uint64_t salt = 0;

    std::size_t operator()(const slot_id& id) const noexcept;
  };

  struct live_row {
    shared_row_id id;
    bool is_inherited = false;
    std::size_t receipts = 0;
  };

  struct entry {
    std::uint64_t number = 0;
    millis keep_until = {};
    millis steady_until = {}; ///< So that a jump of the log clock costs no caller its response.
    std::shared_ptr<live_row> row;

    [[nodiscard]] bool replaces(const entry& other) const noexcept;
  };

  void add(const stored_row& stored, bool is_inherited);
  void insert(const slot_id& slot, entry added);
  void release(live_row& row);
  void retire(shared_row_id row, bool is_reusable);
  void expire();

  host_io& io_;
  /// A slot has several entries while the latest cannot replace the others.
  std::unordered_multimap<slot_id, entry, slot_hash> index_;
  std::vector<shared_row_id> reusable_; ///< Overwriting a row takes one record, whereas replacing it takes four.
  std::vector<shared_row_id> obsolete_;
  millis expire_at_ = millis::max();
  millis expired_at_ = {}; ///< Time of the last pass.
  millis remove_at_ = millis::max();
};

} // namespace kommander::durable
