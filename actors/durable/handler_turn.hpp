/// Runs the handlers of one actor. Each run changes the rows and the record in full, or leaves them as they were.
#pragma once

#include <random>
#include <set>

#include "actors/durable/actor_rows.hpp"
#include "actors/durable/runtime.hpp"

namespace kommander::durable {

/// Time from a step until its first repeated hint.
inline constexpr millis hint_pause = std::chrono::seconds{1};

/// Time from a step until its effects are due, in case their host has ended.
inline constexpr millis effect_pause = std::chrono::seconds{2};

/// What a host needs from its node and its partition.
struct surroundings {
  partition_id partition;
  std::shared_ptr<const application> code;
  std::shared_ptr<activity> counters;
  /// As `row_store::read`.
  std::function<void(std::uint32_t key_hash, const std::function<void(const key_rows&)>& reader)> read;
  std::function<hlc_timestamp()> now;                            ///< As in `hybrid_clock`.
  std::function<failure_or<done>(const hlc_timestamp&)> advance; ///< As in `hybrid_clock`.
  std::mt19937_64 random = {};
  millis logged = {}; ///< The partition has a committed entry that is not earlier.
  /// A handler that takes longer has failed. Its step would miss its deadline, and its message would never pass.
  millis handler_time_max = std::chrono::seconds{20};
  std::function<partition_time()> time = {}; ///< Never ahead of the partition's stopwatch.
  std::function<millis()> uncertainty = {};  ///< How far `now` may be behind the real time.

  /// Returns a row value with a guard that ends after `length` of steady time, or at `date`. Before `guard_version`, it
  /// returns the bare content.
  [[nodiscard]] bytes guarded(bytes content, millis length, std::optional<millis> date = {}) const;
};

/// What a host begins when the step of a round is committed. A deadline repeats each of them.
struct follow_ups {
  std::set<durable_id> hints = {};                ///< Receivers that have messages.
  std::set<durable_id> checks = {};               ///< Senders with a receipt that is due.
  std::map<std::string, effect_row> effects = {}; ///< By the name of the row.
};

/// Returns at most 1,024 bytes of a reason.
std::string shortened(std::string reason);

class handler_turn final : private detail::turn {
public:
  handler_turn(surroundings& around, actor_rows& rows, actor_record& record, follow_ups& later)
    : around_{around},
      rows_{rows},
      record_{record},
      later_{later} {}

  /// Runs the handler of a message. `rejection`: as in `letter`. `unknown_fields`: this release does not know the type,
  /// the message or a part of the data. Throws after an error of the disk.
  answer run(const packed& message, std::optional<durable_id> from = {},
             const std::optional<std::string>& rejection = {});

  /// True if the handler of the last run has thrown something else than `refused`.
  [[nodiscard]] bool has_thrown() const noexcept {
    return has_thrown_;
  }

  /// Puts a message into the outbox.
  void post(const durable_id& to, packed message, std::optional<std::string> rejection = {});

private:
  [[nodiscard]] const durable_id& self() const noexcept override {
    return rows_.actor();
  }

  [[nodiscard]] const std::optional<durable_id>& sender() const noexcept override {
    return sender_;
  }

  millis now() override;
  void send(durable_id to, packed message) override;
  void reply(packed message) override;
  void set_timer(std::string_view name, millis delay, packed message) override;
  void cancel_timer(std::string_view name) override;
  void emit(packed effect) override;
  void destroy() override;
  std::uint64_t new_table() override;
  void drop_table(std::uint64_t table) override;
  std::optional<bytes> get_row(std::uint64_t table, std::string_view key) override;
  detail::table_rows list_rows(std::uint64_t table, std::string_view first, std::size_t limit) override;
  void set_row(std::uint64_t table, std::string_view key, std::optional<bytes> value) override;
  void note_unreadable(const failure& why) override;

  answer attempt(const detail::durable_type& type, const detail::durable_handler& handler, const bytes& payload,
                 const std::string& reason);
  void load_object(const detail::durable_type& type);
  void keep_object();
  void abandon(const std::string& first, const std::string& end);
  void require_room(std::size_t more) const;
  [[nodiscard]] std::string table_name(std::uint64_t table, std::string_view key = {}) const;
  [[nodiscard]] std::string timer_name(std::string_view name) const;

  surroundings& around_;
  actor_rows& rows_;
  actor_record& record_;
  follow_ups& later_;
  std::unique_ptr<detail::durable_object> object_; ///< Null: not loaded, or changed by a run that has failed.
  std::string layout_;                             ///< Of `object_`; see `actor_record`.
  // Of the present run:
  std::optional<durable_id> sender_;
  std::optional<failure> unreadable_;
  follow_ups begun_;
  bool is_destroyed_ = false;
  bool has_thrown_ = false;
};

} // namespace kommander::durable
