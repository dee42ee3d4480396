#include "ledger.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <spdlog/spdlog.h>
#include <xxhash.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <stdexcept>
#include <utility>

namespace test_ledger {

using kommander::applied;
using kommander::entry;
using kommander::partition_id;

namespace {

/// Hash over a sequence of entries.
class running_hash {
public:
  running_hash() {
    XXH3_64bits_reset(state_.get());
  }

  void add(const entry& next) {
    add_number(next.index.value());
    add_bytes(next.type);
    add_bytes(next.payload.view());
  }

  [[nodiscard]] std::uint64_t value() const {
    return XXH3_64bits_digest(state_.get());
  }

private:
  void add_number(std::uint64_t number) {
    char little_endian[8];
    for (auto& c : little_endian) {
      c = static_cast<char>(number & 0xff);
      number >>= 8;
    }
    XXH3_64bits_update(state_.get(), little_endian, sizeof little_endian);
  }

  /// Adds the length as well, so that different sequences have different hashes.
  void add_bytes(std::string_view text) {
    add_number(text.size());
    XXH3_64bits_update(state_.get(), text.data(), text.size());
  }

  struct deleter {
    void operator()(XXH3_state_t* state) const noexcept {
      XXH3_freeState(state);
    }
  };

  std::unique_ptr<XXH3_state_t, deleter> state_{XXH3_createState()};
};

constexpr std::chrono::milliseconds write_retry_delay{200};

/// Digest of one partition, and its unwritten lines.
struct partition_ledger {
  running_hash hash;
  kommander::log_index last;
  std::uint64_t entries = 0;
  bool has_file = false; ///< True if this process has created the file.
  std::string lines;     ///< Unwritten lines.
  caf::typed_response_promise<applied> response;
};

/// Appends all of `lines` or nothing. `truncates`: discard the old content first. Returns 0 or `errno`.
int append(const std::string& path, bool truncates, std::string_view lines) {
  auto file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | (truncates ? O_TRUNC : 0), 0644);
  if (file < 0)
    return errno;
  auto end = ::lseek(file, 0, SEEK_END);
  auto error = 0;
  while (!lines.empty() && error == 0) {
    auto written = ::write(file, lines.data(), lines.size());
    if (written >= 0)
      lines.remove_prefix(static_cast<std::size_t>(written));
    else if (errno != EINTR)
      error = errno;
  }
  if (error != 0 && ::ftruncate(file, end) != 0)
    error = errno;
  ::close(file);
  return error;
}

class ledger_state {
public:
  ledger_actor::pointer self = nullptr;
  std::string apply_log;

  caf::typed_response_promise<applied> on_entries(partition_id partition, const std::vector<entry>& entries) {
    auto& to = partitions_[partition];
    for (const auto& next : entries) {
      to.hash.add(next);
      to.last = next.index;
      ++to.entries;
      if (!apply_log.empty())
        to.lines.append(to_string(next.index)).append(" ").append(kommander::escaped(next.payload.view())).append("\n");
    }
    auto response = self->make_response_promise<applied>();
    to.response = response;
    if (!write(partition, to))
      schedule_retry();
    return response;
  }

  void write_all() {
    retry_scheduled_ = false;
    for (auto& [partition, from] : partitions_)
      if (!from.lines.empty() && !write(partition, from))
        schedule_retry();
  }

  [[nodiscard]] digests describe() const {
    digests result;
    for (const auto& [partition, from] : partitions_)
      result.push_back({partition, from.last, from.entries, from.hash.value()});
    return result;
  }

  [[nodiscard]] kommander::machine_response on_query(const kommander::machine_query& request) const {
    if (request.payload.view() != "digest")
      throw std::invalid_argument{"the ledger only serves the query \"digest\""};
    auto found = partitions_.find(request.partition);
    if (found == partitions_.end())
      return {kommander::bytes{std::string{"no entries"}}};
    const auto& from = found->second;
    std::ostringstream text;
    text << "last " << to_string(from.last) << ", entries " << from.entries << ", hash " << std::hex
         << from.hash.value();
    return {kommander::bytes{text.str()}};
  }

private:
  void schedule_retry() {
    if (!std::exchange(retry_scheduled_, true))
      self->delayed_send(self, write_retry_delay, retry_writes{});
  }

  /// Writes the buffered lines and responds to the apply request. Returns false if the write must be retried.
  bool write(partition_id partition, partition_ledger& from) {
    auto path = std::filesystem::path{apply_log} / ("partition-" + to_string(partition) + ".log");
    if (auto error = from.lines.empty() ? 0 : append(path, !from.has_file, from.lines); error != 0) {
      if (stalled_.insert(partition).second && stalled_.size() == 1)
        spdlog::error("{} cannot be written: {}. Entries wait until the files can be written", path.string(),
                      std::strerror(error));
      return false;
    }
    if (stalled_.erase(partition) > 0 && stalled_.empty())
      spdlog::info("{} can be written again", path.string());
    from.has_file = from.has_file || !from.lines.empty();
    from.lines.clear();
    from.response.deliver(applied{});
    return true;
  }

  std::map<partition_id, partition_ledger> partitions_;
  std::set<partition_id> stalled_; ///< Partitions with a failed write. Only the first and the last are logged.
  bool retry_scheduled_ = false;   ///< True while a `retry_writes` is in flight.
};

ledger_actor::behavior_type ledger(ledger_actor::stateful_pointer<ledger_state> self, std::string apply_log) {
  kommander::cafx::state(self).self = self;
  kommander::cafx::state(self).apply_log = std::move(apply_log);
  return {
    [self](const kommander::apply_entries& next) {
      return kommander::cafx::state(self).on_entries(next.partition, next.entries);
    },
    [self](const kommander::machine_query& request) { return kommander::cafx::state(self).on_query(request); },
    [self](const get_digests&) { return kommander::cafx::state(self).describe(); },
    [self](const retry_writes&) { kommander::cafx::state(self).write_all(); },
  };
}

} // namespace

ledger_actor spawn_ledger(caf::actor_system& system, const std::string& apply_log) {
  return system.spawn(ledger, apply_log);
}

} // namespace test_ledger
