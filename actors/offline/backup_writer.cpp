#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include <spdlog/fmt/fmt.h>

#include "actors/common/entry_line.hpp"
#include "actors/common/running_digest.hpp"
#include "actors/node/hosted_record.hpp"
#include "actors/offline/backup_directory.hpp"
#include "actors/offline/backup_stream.hpp"
#include "actors/replicated/operation_steps.hpp"

namespace kommander {

namespace {

/// Rejects a file that is obviously of another kind, because the digest of a huge one would take long.
failure_or<done> check_beginning(const std::string& path) {
  if (path.ends_with(".state")) {
    auto state = state_file::open(path);
    return state ? failure_or<done>{done{}} : state.error();
  }
  auto file = open_regular_file(path);
  if (!file)
    return file.error();
  if (file->peek() == '\0')
    return damaged_file(path, "it is not a text file");
  return done{};
}

/// Returns the steps of a decided operation that a partition's log does not have.
std::vector<ownership_change> missed_steps(const operation_info& operation, partition_id id, const ownership& owner,
                                           const partition_map& map) {
  auto is_source = operation.source == id;
  if ((!is_source && operation.target != id) || operation.kind == operation_kind::create
      || can_roll_back(operation.phase) || owner.has_ended(operation.id))
    return {};
  if (operation.phase != operation_phase::committed && operation.phase != operation_phase::done)
    return {change_of(is_source ? ownership_step::unfence : ownership_step::discard, operation, map)};
  // The range in the map may be the result of later operations.
  auto range = owner.owns();
  auto change = change_of(is_source ? ownership_step::release : ownership_step::activate, operation, map);
  if (operation.routed && is_source)
    change.owns = {range.first, operation.moving.first - 1};
  else if (operation.routed)
    change.owns = {std::min(range.first, operation.moving.first), std::max(range.last, operation.moving.last)};
  if (!is_source)
    return {change};
  return {change_of(ownership_step::fence, operation, map), change};
}

} // namespace

class backup_writer::implementation {
public:
  implementation(std::string path, backup_manifest listed, std::ostream* stream)
    : directory{std::move(path)},
      manifest_{std::move(listed)},
      stream_{stream} {
    partitions_.try_emplace(partition_id{});
  }

  failure_or<done> add_state(partition_id id) {
    auto path = state_file_of(directory, id);
    auto verified = verify_state_file(path);
    if (!verified)
      return verified.error();
    if (auto loaded = load_state(id); !loaded)
      return loaded;
    manifest_.add(path, verified->digest);
    new_states_.emplace(path, *verified);
    if (stream_ == nullptr)
      return sync_backup_path(path);
    if (auto sent = write_tar_file(*stream_, path); !sent)
      return sent;
    std::filesystem::resize_file(path, verified->library_bytes);
    return done{};
  }

  failure_or<done> append(partition_id id, std::string_view line) {
    auto found = partitions_.find(id);
    if (found == partitions_.end())
      return invalid_argument(fmt::format("the map in the backup has no partition {}", id.value()));
    auto next = parse_entry_line(line);
    if (!next)
      return next.error();
    if (next->index != next_index(id))
      return invalid_argument(fmt::format("partition {} needs entry {}, but got entry {}", id.value(),
                                          next_index(id).value(), next->index.value()));
    auto& partition = found->second;
    if (open_file_of_ != id) {
      if (auto closed = close_file(); !closed)
        return closed;
      file_.open(log_file_of(directory, id), std::ios::binary | std::ios::app);
      open_file_of_ = id;
    }
    if (!(file_ << line << '\n'))
      return write_error(id);
    partition.digest.add(line);
    partition.digest.add("\n");
    partition.log_bytes += line.size() + 1;
    partition.is_synced = false;
    commit(id, std::move(*next));
    return done{};
  }

  /// Replays the files in the manifest. Partition 0 comes first, because its map creates the others.
  failure_or<done> load(const backup_progress& progress) {
    std::uint64_t total = 0;
    std::uint64_t loaded = 0;
    for (const auto& [name, digest] : manifest_.files)
      total += name.ends_with(".log") ? digest.bytes : 0;
    for (auto& [id, partition] : partitions_) {
      if (progress)
        progress("reading the archive", loaded, total);
      if (auto replayed = load_partition(id, partition); !replayed)
        return replayed;
      loaded += partition.log_bytes;
    }
    for (const auto& file : std::filesystem::directory_iterator{directory})
      if (partition_of_file(file.path().filename().string()) && manifest_.find(file.path().string()) == nullptr)
        std::filesystem::remove(file.path());
    return done{};
  }

  failure_or<done> seal(std::uint64_t milliseconds) {
    if (milliseconds < manifest_.last_ms)
      return invalid_argument("the backup is already sealed up to " + backup_time_text(manifest_.last_ms));
    if (auto synced = sync_logs(); !synced)
      return synced;
    if (manifest_.first_ms == 0)
      if (auto checked = check_first_cut(milliseconds); !checked)
        return checked;
    manifest_.last_ms = milliseconds;
    manifest_.cluster = map().cluster;
    if (auto written = write_manifest(directory, manifest_); !written)
      return written;
    return stream_ != nullptr ? finish_stream() : done{};
  }

  [[nodiscard]] log_index next_index(partition_id id) const {
    auto found = partitions_.find(id);
    return (found != partitions_.end() ? found->second.state.index() : log_index{}) + 1;
  }

  [[nodiscard]] std::uint64_t last_time(partition_id id) const {
    auto found = partitions_.find(id);
    return found != partitions_.end() ? found->second.state.milliseconds() : 0;
  }

  failure_or<done> drop_partition(partition_id id) {
    map_begin_operation removal{
      .kind = operation_kind::remove, .source = id, .target = {}, .allow_unowned_range = true, .force = true};
    if (auto appended = append_control(partition_id{}, encode(map_command{removal})); !appended)
      return appended;
    if (!map().was_removed(id))
      return invalid_argument(fmt::format("partition {} cannot be left out: restore a backup instead", id.value()));
    dropped_.push_back(id);
    return done{};
  }

  /// A common cut needs each partition's state from before the first entry that may be lost.
  failure_or<done> seal_salvage(std::uint64_t milliseconds, const std::map<partition_id, std::uint64_t>& incomplete,
                                bool prefers_latest) {
    std::uint64_t complete_until = dropped_.empty() ? milliseconds : 1;
    backup_doubt doubt{.partitions = dropped_};
    for (const auto& [id, committed_ms] : incomplete) {
      const auto* partition = map().find(id);
      if (partition == nullptr || partition->state == partition_state::removed)
        continue; // this includes partition 0: a lost change of the map shows as a contradiction
      // Further entries may have had the same millisecond.
      complete_until = std::min(complete_until, std::max<std::uint64_t>(committed_ms, 2) - 1);
      doubt.partitions.push_back(id);
    }
    if (doubt.partitions.empty() || (!prefers_latest && dropped_.empty())) {
      if (auto synced = sync_logs(); !synced)
        return synced;
      auto time = consistent_time_until(complete_until);
      if (time)
        return seal(*time);
      if (time.error().code != status::errored)
        return time.error();
    }
    if (auto appended = append_missed_steps(); !appended)
      return appended;
    doubt.since = complete_until;
    manifest_.doubt = std::move(doubt);
    return seal(milliseconds);
  }

  [[nodiscard]] const partition_map& map() const {
    return partitions_.at(partition_id{}).state.map().map();
  }

  [[nodiscard]] std::vector<partition_id> open_partitions() const {
    std::vector<partition_id> open;
    for (const auto& [id, partition] : partitions_)
      if (id && !has_ended(partition))
        open.push_back(id);
    return open;
  }

  const std::string directory;
  backup_report report;

private:
  struct archived_partition {
    replicated_state state;
    running_digest digest = {};
    std::uint64_t log_bytes = 0;
    bool is_synced = false;
    std::optional<operation_info> removal = {}; ///< The operation that has removed it from the map.
    std::uint64_t removed_at_ms = 0;
  };

  [[nodiscard]] bool has_ended(const archived_partition& partition) const {
    const auto& removal = partition.removal;
    if (!removal)
      return false;
    auto precedes_backup = manifest_.first_ms == 0 || partition.removed_at_ms <= manifest_.first_ms;
    auto never_served = removal->kind == operation_kind::split; // the split was rolled back
    return precedes_backup || never_served || partition.state.owner().fence() == moving_state_of(*removal);
  }

  void commit(partition_id id, entry next) {
    auto version = map().version;
    partitions_.at(id).state.commit(std::move(next));
    if (map().version != version)
      follow_map();
  }

  /// Runs for each version, because a later one may have forgotten a partition that existed in between.
  void follow_map() {
    for (const auto& partition : map().partitions) {
      if (partition.state != partition_state::removed) {
        if (!partitions_.contains(partition.id))
          partitions_.emplace(partition.id, archived_partition{replicated_state{{}, initial_info_of(partition)}});
      } else if (auto found = partitions_.find(partition.id); found != partitions_.end() && !found->second.removal) {
        for (const auto& operation : map().operations) // the last one stays
          if (operation.source == partition.id || operation.target == partition.id)
            found->second.removal = operation;
        found->second.removed_at_ms = last_time(partition_id{});
      }
    }
  }

  failure_or<done> load_state(partition_id id) {
    auto state = state_file::open(state_file_of(directory, id));
    if (!state)
      return state.error();
    if (!*state)
      return open_regular_file(state_file_of(directory, id)).error();
    partitions_[id].state = std::move((*state)->library);
    last_state_time_ = std::max(last_state_time_, last_time(id));
    if (!id)
      follow_map();
    return done{};
  }

  failure_or<done> load_partition(partition_id id, archived_partition& partition) {
    if (manifest_.find(state_file_of(directory, id)) != nullptr)
      if (auto loaded = load_state(id); !loaded)
        return loaded;
    auto path = log_file_of(directory, id);
    const auto* listed = manifest_.find(path);
    if (listed == nullptr)
      return done{};
    auto size = read_pieces(path, listed->bytes, [&](std::string_view piece) { partition.digest.add(piece); });
    if (!size)
      return size.error();
    if (file_digest{*size, partition.digest.text()} != *listed)
      return damaged_file(path, "its digest is wrong");
    std::filesystem::resize_file(path, *size);
    partition.log_bytes = *size;
    auto read = read_log_file(path, next_index(id), {}, [&](entry&& next) -> failure_or<done> {
      commit(id, std::move(next));
      return done{};
    });
    return read ? failure_or<done>{done{}} : read.error();
  }

  [[nodiscard]] failure write_error(partition_id id) const {
    return {status::storage_failed,
            fmt::format("cannot write {}: {}", log_file_of(directory, id), std::strerror(errno))};
  }

  failure_or<done> close_file() {
    auto id = std::exchange(open_file_of_, std::nullopt);
    if (!id)
      return done{};
    file_.close();
    if (!file_)
      return write_error(*id);
    return done{};
  }

  failure_or<done> sync_logs() {
    if (auto closed = close_file(); !closed)
      return closed;
    for (auto& [id, partition] : partitions_) {
      // An empty file would pass for an empty partition in a cut from before its removal.
      auto was_never_copied = has_ended(partition) && !partition.state.index();
      if (partition.is_synced || was_never_copied)
        continue;
      auto path = log_file_of(directory, id);
      if (!std::ofstream{path, std::ios::binary | std::ios::app}) // a partition without entries needs its file too
        return write_error(id);
      if (auto synced = sync_backup_path(path); !synced)
        return synced;
      manifest_.add(path, {partition.log_bytes, partition.digest.text()});
      partition.is_synced = true;
    }
    return done{};
  }

  [[nodiscard]] backup_reader reader_of(backup_manifest manifest) const {
    backup_reader reader{directory, std::move(manifest)};
    for (const auto& [path, state] : new_states_)
      reader.trust(path, state).value(); // the manifest has the same digest
    return reader;
  }

  [[nodiscard]] failure_or<std::uint64_t> consistent_time_until(std::uint64_t milliseconds) const {
    constexpr std::uint64_t step_back_max = 10'000; // far more than clocks are skewed
    auto manifest = manifest_;
    manifest.first_ms = std::max(last_state_time_, milliseconds - std::min(milliseconds - 1, step_back_max));
    auto cut = reader_of(std::move(manifest)).cut_until(milliseconds, no_state);
    if (!cut)
      return cut.error();
    return cut->report.milliseconds;
  }

  failure_or<done> append_control(partition_id id, bytes payload) {
    auto line = to_line({next_index(id), raft_term{1}, {}, entry_kind::control, {}, std::move(payload)});
    line.pop_back();
    return append(id, line);
  }

  /// A survivor may predate a split or merge. The map decides who owns a key, so its log gets the steps that it lacks.
  failure_or<done> append_missed_steps() {
    for (const auto& partition : map().partitions)
      for (const auto& operation : map().operations) {
        if (partition.state == partition_state::removed)
          break;
        const auto& state = partitions_.at(partition.id).state;
        for (const auto& change : missed_steps(operation, partition.id, state.owner(), map())) {
          if (auto outcome = ownership{state.owner()}.commit(change); outcome.code != status::success)
            return failure{status::storage_failed,
                           fmt::format("no surviving replica of partition {} has the keys that operation {} has moved "
                                       "there: restore a backup instead",
                                       partition.id.value(), operation.id.value())};
          if (auto appended = append_control(partition.id, encode(change)); !appended)
            return appended;
        }
      }
    return done{};
  }

  /// Reads the files back as a restore will. A restore to a later time can always fall back to this one.
  failure_or<done> check_first_cut(std::uint64_t milliseconds) {
    auto cut = reader_of(manifest_).cut_at(milliseconds, no_state);
    if (!cut)
      return cut.error();
    report = std::move(cut->report);
    report.map = without_disks(std::move(report.map));
    manifest_.first_ms = milliseconds;
    return done{};
  }

  failure_or<done> finish_stream() {
    for (const auto& [id, partition] : partitions_)
      if (auto sent = write_tar_file(*stream_, log_file_of(directory, id)); !sent)
        return sent;
    if (auto sent = write_tar_file(*stream_, manifest_path(directory)); !sent)
      return sent;
    return end_tar(*stream_);
  }

  backup_manifest manifest_;
  std::ostream* stream_;
  std::map<partition_id, archived_partition> partitions_; ///< All that have existed since the backup began.
  std::map<std::string, verified_state> new_states_;      ///< By path.
  std::uint64_t last_state_time_ = 0;
  std::vector<partition_id> dropped_; ///< Left out of a salvage.
  std::ofstream file_;                ///< One at a time, because there may be more partitions than file descriptors.
  std::optional<partition_id> open_file_of_;
};

backup_writer::backup_writer(const std::string& directory, std::string machine_name, std::ostream* stream) {
  backup_manifest manifest;
  manifest.machine_name = std::move(machine_name);
  implementation_ = std::make_unique<implementation>(directory, std::move(manifest), stream);
}

failure_or<backup_writer> backup_writer::reopen(const std::string& directory, const backup_progress& progress) {
  return catch_backup_errors(directory, [&]() -> failure_or<backup_writer> {
    auto manifest = read_manifest(directory);
    if (!manifest)
      return manifest.error();
    backup_writer writer{directory, {}};
    writer.implementation_ = std::make_unique<implementation>(directory, std::move(*manifest), nullptr);
    if (auto loaded = writer.implementation_->load(progress); !loaded)
      return loaded.error();
    return writer;
  });
}

backup_writer::backup_writer(backup_writer&&) noexcept = default;
backup_writer& backup_writer::operator=(backup_writer&&) noexcept = default;
backup_writer::~backup_writer() = default;

failure_or<done> backup_writer::add_state(partition_id id) {
  return catch_backup_errors(implementation_->directory, [&] { return implementation_->add_state(id); });
}

failure_or<done> backup_writer::append(partition_id id, std::string_view line) {
  return catch_backup_errors(implementation_->directory, [&] { return implementation_->append(id, line); });
}

failure_or<done> backup_writer::seal(std::uint64_t milliseconds) {
  return catch_backup_errors(implementation_->directory, [&] { return implementation_->seal(milliseconds); });
}

failure_or<done> backup_writer::seal_salvage(std::uint64_t milliseconds,
                                             const std::map<partition_id, std::uint64_t>& incomplete,
                                             bool prefers_latest) {
  return catch_backup_errors(implementation_->directory,
                             [&] { return implementation_->seal_salvage(milliseconds, incomplete, prefers_latest); });
}

failure_or<done> backup_writer::drop_partition(partition_id id) {
  return catch_backup_errors(implementation_->directory, [&] { return implementation_->drop_partition(id); });
}

std::uint64_t backup_writer::last_time(partition_id id) const {
  return implementation_->last_time(id);
}

log_index backup_writer::next_index(partition_id id) const {
  return implementation_->next_index(id);
}

partition_map backup_writer::map() const {
  return without_disks(implementation_->map());
}

std::vector<partition_id> backup_writer::open_partitions() const {
  return implementation_->open_partitions();
}

const backup_report& backup_writer::report() const noexcept {
  return implementation_->report;
}

failure_or<backup_report> seal_backup(const std::string& directory, std::uint64_t milliseconds,
                                      const std::string& machine_name) {
  return catch_backup_errors(directory, [&]() -> failure_or<backup_report> {
    backup_manifest manifest{milliseconds, milliseconds, 0, machine_name, {}, {}};
    for (const auto& file : std::filesystem::directory_iterator{directory}) {
      auto path = file.path().string();
      if (!partition_of_file(file.path().filename().string()))
        continue;
      if (auto checked = check_beginning(path); !checked)
        return checked.error();
      auto digest = digest_of(path);
      if (!digest)
        return digest.error();
      if (auto synced = sync_backup_path(path); !synced)
        return synced.error();
      manifest.add(path, std::move(*digest));
    }
    backup_reader reader{directory, manifest};
    if (auto verified = reader.verify_all(); !verified)
      return verified.error();
    auto cut = reader.cut_at(milliseconds, no_state);
    if (!cut)
      return cut.error();
    manifest.cluster = cut->report.map.cluster;
    if (auto written = write_manifest(directory, manifest); !written)
      return written.error();
    cut->report.map = without_disks(std::move(cut->report.map));
    return std::move(cut->report);
  });
}

} // namespace kommander
