#include "wal/segment/segment_store.hpp"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <thread>

#include "actors/common/disk_space.hpp"
#include "actors/common/log.hpp"
#include "wal/directory.hpp"

namespace kommander {

namespace {

using segment_format::header_bytes;

/// Limit on files kept for recycling. Any others are deleted.
constexpr std::size_t spare_files_max = 4;

/// A new file is zero-filled ahead of the data, so that the next syncs change no file system metadata. The amount
/// varies between half and all of this, so that replicas do not all hit their slow write in the same round.
constexpr std::uint64_t zero_ahead_bytes = std::uint64_t{768} << 10;

/// Larger batches skip the zero fill: writing every byte twice would cost more than the metadata updates.
constexpr std::uint64_t small_batch_bytes = std::uint64_t{64} << 10;

/// Cleaning starts when the files exceed twice the live data by this many segments.
constexpr std::uint64_t unclean_segments_max = 4;

/// Minimum copy and read budgets of a cleaning step. Larger batches get more.
constexpr std::uint64_t copied_bytes_min = std::uint64_t{64} << 10;
constexpr std::uint64_t read_bytes_min = std::uint64_t{1} << 20;

/// Size of a new file for the first segment after startup. It is no more than the startup batches clean out of the
/// oldest segment, so repeated restarts do not fill the disk.
constexpr std::uint64_t initial_segment_bytes = std::uint64_t{256} << 10;

/// A new file, and all spare files together, take at most the free space divided by this. Other users of the disk, such
/// as the state machine, then see it fill in small steps.
constexpr std::uint64_t free_space_divisor = 8;

/// Bytes moved per `reclaim` batch, and the limit on such batches, which block other writes.
constexpr std::uint64_t reclaimed_bytes_min = std::uint64_t{4} << 20;
constexpr int reclaiming_batches_max = 64;

/// Capacity that a cleared batch may retain.
constexpr std::size_t retained_capacity_max = std::size_t{16} << 20;

iovec to_iovec(std::string& text) {
  return {text.data(), text.size()};
}

} // namespace

void segment_batch::add(const segment_batch& later) {
  directory += later.directory;
  records += later.records;
  sizes.insert(sizes.end(), later.sizes.begin(), later.sizes.end());
}

void segment_batch::clear() {
  sizes.clear();
  if (records.capacity() > retained_capacity_max)
    sizes.shrink_to_fit();
  for (auto* part : {&directory, &records}) {
    part->clear();
    if (part->capacity() > retained_capacity_max)
      part->shrink_to_fit();
  }
}

segment_store::segment_store(std::string path, std::uint64_t log, const segment_wal_options& options,
                             std::shared_ptr<segment_disk> disk)
  : path_{std::move(path)},
    log_id_{log},
    options_{options},
    disk_{std::move(disk)} {}

failure_or<done> segment_store::open_directory() {
  auto descriptor = ::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0)
    return disk_failure(path_, "opened", errno);
  directory_ = std::make_shared<open_file>(path_, descriptor);
  return done{};
}

failure_or<done> segment_store::create() {
  auto opened = open_directory();
  return opened ? start_segment(0) : opened;
}

failure_or<done> segment_store::load() {
  if (auto opened = open_directory(); !opened)
    return opened;
  auto loaded = load_segments(*disk_, path_, log_id_);
  if (!loaded)
    return loaded.error();
  segments_ = std::move(loaded->segments);
  spare_segments_ = std::move(loaded->unused);
  index_ = std::move(loaded->index);
  next_sequence_ = loaded->next_sequence;
  next_file_number_ = loaded->next_file_number;
  has_started_segment_ = false;
  return done{};
}

/// A crash may persist a new file's header block but not its size. The first batch is written after both are synced.
std::string segment_store::describe_truncation() const {
  constexpr std::uint64_t block_bytes = 4096;
  const auto& newest = *segments_.back();
  if (newest.size >= newest.header.size || (newest.size <= block_bytes && newest.end == header_bytes))
    return {};
  const auto& name = newest.file->path();
  return "its file '" + name.substr(name.rfind('/') + 1) + "' has " + std::to_string(newest.size) + " of "
         + std::to_string(newest.header.size) + " bytes";
}

// -- writing --------------------------------------------------------------------------------------------------------

failure_or<done> segment_store::commit(segment_batch& batch) {
  relocate_live_records(batch);
  auto content = std::uint64_t{batch.directory.size()} + batch.records.size();
  if (content > segment_format::batch_bytes_max)
    return failure{status::payload_too_large, "the log in '" + path_ + "' rejected a write of "
                                                + std::to_string(content) + " bytes; at most "
                                                + std::to_string(segment_format::batch_bytes_max) + " fit"};
  segment_format::batch_head head{next_sequence_, static_cast<std::uint32_t>(batch.directory.size()),
                                  static_cast<std::uint32_t>(batch.records.size()), 0};
  if (!active_segment_ || active_segment_->end + head.size() > active_segment_->size)
    if (auto started = start_segment(head.size()); !started)
      return started;
  auto records_at = active_segment_->end + segment_format::head_bytes + batch.directory.size();
  segment_format::xor_checksum_seeds(batch.sizes, batch.records, active_segment_->salt + records_at);
  auto seed = active_segment_->salt + active_segment_->end;
  head.directory_checksum = segment_format::directory_checksum(batch.directory, seed);
  if (auto written = write(batch, encode(head, seed), head.size()); !written)
    return written;
  {
    std::lock_guard guard{mutex_};
    index_.apply(batch.directory, static_cast<std::uint32_t>(active_segment_->header.generation), records_at);
    active_segment_->end += head.size();
    ++next_sequence_;
    release_segments();
  }
  free_bytes_in_files_ = active_segment_->size - active_segment_->end + unused_bytes();
  if (!std::exchange(has_copied_damaged_record_, false))
    return done{};
  // Recovery would mistake a last batch with a damaged record for a torn write. An empty batch after it prevents that.
  segment_batch proof;
  auto proven = commit(proof);
  has_failed_ = has_failed_ || !proven;
  return proven;
}

/// Writes a batch of `size` bytes, and zero-fills ahead if that part of the file was never written.
failure_or<done> segment_store::write(segment_batch& batch, std::string head, std::uint64_t size) {
  static std::array<char, zero_ahead_bytes + segment_format::alignment> zeros; // never changed, so it takes no memory
  auto end = active_segment_->end + size;
  auto ahead = size <= small_batch_bytes ? zero_ahead_bytes - active_segment_->salt % (zero_ahead_bytes / 2) : 0;
  auto written =
    end <= active_segment_->written ? active_segment_->written : std::min(active_segment_->size, end + ahead);
  auto unused = size - head.size() - batch.directory.size() - batch.records.size();
  auto extra = written > active_segment_->written ? written - end : 0;
  if (end > options_.cached_bytes_max && std::exchange(may_open_direct_, false))
    direct_appender_.open(*active_segment_);
  iovec rest{zeros.data(), unused + (direct_appender_.is_open() ? 0 : extra)};
  std::array<iovec, 4> parts{to_iovec(head), to_iovec(batch.directory), to_iovec(batch.records), rest};
  auto started_at = std::chrono::steady_clock::now();
  if (auto error = direct_appender_.is_open() ? direct_appender_.append(parts, extra)
                                              : disk_->write(*active_segment_->file, parts, active_segment_->end);
      error != 0)
    return failed(*active_segment_->file, "written", error);
  if (!direct_appender_.is_open()) // a direct write waits for the disk, so it counts as sync time
    started_at = std::chrono::steady_clock::now();
  if (auto error = options_.sync_writes ? disk_->sync(*active_segment_->file) : 0; error != 0)
    return failed(*active_segment_->file, "synced", error);
  sync_time_ = sync_time() + std::chrono::ceil<time_span>(std::chrono::steady_clock::now() - started_at);
  active_segment_->written = written;
  return done{};
}

failure segment_store::failed(const open_file& file, const std::string& action, int error) {
  has_failed_ = true;
  return disk_failure(file.path(), action, error);
}

// -- segments -------------------------------------------------------------------------------------------------------

/// The new segment's header is durable before its first batch, so a recycled file is never overwritten while the
/// on-disk log still refers to it.
failure_or<done> segment_store::start_segment(std::uint64_t batch_size) {
  auto file = acquire_file(header_bytes + batch_size);
  if (!file)
    return file.error();
  auto& next = **file;
  auto number = segments_.empty() ? 1 : segments_.back()->header.generation + 1;
  auto oldest = segments_.empty() ? number : segments_.front()->header.generation;
  next.header = {log_id_, number, next_sequence_, oldest, next.size};
  next.salt = segment_format::segment_salt(log_id_, number);
  next.end = header_bytes;
  auto text = encode(next.header);
  auto part = to_iovec(text);
  if (auto error = disk_->write(*next.file, {&part, 1}, 0); error != 0)
    return failed(*next.file, "written", error);
  if (auto error = options_.sync_writes ? disk_->sync(*next.file) : 0; error != 0)
    return failed(*next.file, "synced", error);
  active_segment_ = *file;
  direct_appender_.close();
  may_open_direct_ = options_.sync_writes;
  {
    std::lock_guard guard{mutex_};
    active_segment_->prefetched_until.clear();
    segments_.push_back(active_segment_);
  }
  remove_spare_files();
  return done{};
}

/// Recycles an unused file that has no readers, or creates a new one.
failure_or<segment_ptr> segment_store::acquire_file(std::uint64_t size) {
  auto file_bytes = std::max<std::uint64_t>(size, options_.segment_bytes);
  auto fits = [&](const segment_ptr& x) {
    return x.use_count() == 1 && x->size == file_bytes && x->header.generation >= first_reusable_generation_;
  };
  auto is_first = !std::exchange(has_started_segment_, true);
  auto unused = std::ranges::find_if(spare_segments_, fits);
  auto disk = disk_->space(path_);
  auto share = disk.disk_bytes == 0
                 ? UINT64_MAX
                 : disk.free_bytes / free_space_divisor / initial_segment_bytes * initial_segment_bytes;
  auto new_bytes = std::min<std::uint64_t>(is_first ? initial_segment_bytes : std::max(share, initial_segment_bytes),
                                           options_.segment_bytes);
  new_bytes = std::max(new_bytes, size);
  // `reclaim` must free large files rather than recycle them, unless a full disk leaves no other place for the header.
  if (unused == spare_segments_.end() || (is_reclaiming_ && disk.free_bytes >= 2 * new_bytes))
    return create_file(new_bytes);
  auto found = std::move(*unused);
  spare_segments_.erase(unused);
  return found;
}

failure_or<segment_ptr> segment_store::create_file(std::uint64_t size) {
  auto name = segment_file_name(path_, next_file_number_);
  auto created = std::make_shared<segment>();
  created->size = size;
  auto error = open_new_file(name, created->file);
  if (error == 0)
    error = disk_->allocate(*created->file, size);
  if (error == 0)
    error = disk_->sync(*directory_);
  if (error == 0) {
    ++next_file_number_;
    return created;
  }
  if (created->file)
    disk_->remove(name);
  if (!is_disk_full_errno(error)) // on a full disk, nothing of the batch was written
    has_failed_ = true;
  return disk_failure(name, "created", error);
}

/// Waits for a file descriptor if the process has none, because a failed write would stop partitions.
int segment_store::open_new_file(const std::string& name, file_ptr& file) {
  constexpr std::chrono::milliseconds delay{20};
  auto error = disk_->open(name, /*is_new=*/true, file);
  if (error == EMFILE || error == ENFILE)
    component_logger("wal")->error(
      "the log in '{}' waits: the process has no free file descriptor. Start it with a higher "
      "limit (ulimit -n, LimitNOFILE)",
      path_);
  for (; error == EMFILE || error == ENFILE; error = disk_->open(name, /*is_new=*/true, file))
    std::this_thread::sleep_for(delay);
  return error;
}

void segment_store::release_segments() {
  while (segments_.size() > 1 && index_.live_bytes(segments_.front()->header.generation) == 0) {
    spare_segments_.push_back(std::move(segments_.front()));
    segments_.pop_front();
  }
}

/// Deletes files that the newest segment's header no longer refers to.
void segment_store::remove_spare_files() {
  std::size_t kept = 0;
  auto disk = disk_->space(path_);
  auto kept_max =
    is_low_on_space(disk) ? disk.free_bytes / free_space_divisor / options_.segment_bytes : spare_files_max;
  std::erase_if(spare_segments_, [&](const segment_ptr& x) {
    if (x->header.generation >= active_segment_->header.oldest)
      return false;
    if (x->size == options_.segment_bytes && x->header.generation >= first_reusable_generation_
        && ++kept <= std::min<std::uint64_t>(kept_max, spare_files_max))
      return false;
    return disk_->remove(x->file->path()) == 0;
  });
}

// -- cleaning -------------------------------------------------------------------------------------------------------

wal_space segment_store::space() const {
  auto found = disk_->space(path_);
  found.available_bytes += free_bytes_in_files_;
  return found;
}

std::uint64_t segment_store::unused_bytes() const noexcept {
  std::uint64_t sum = 0;
  for (const auto& file : spare_segments_)
    sum += file->size;
  return sum;
}

/// Otherwise the files would shrink only with later writes, which a node with a full disk rejects.
failure_or<done> segment_store::reclaim() {
  auto disk = disk_->space(path_);
  if (!is_low_on_space(disk))
    return done{};
  std::uint64_t used = 0;
  for (const auto& next : segments_)
    used += next == active_segment_ ? next->end : next->size;
  auto live = index_.live_bytes();
  auto moves = used >= live + std::max(reclaim_threshold(disk), live / 4);
  is_reclaiming_ = true;
  auto outcome = moves ? start_small_segment() : done{};
  auto first_new = segments_.back()->header.generation;
  for (auto i = 0; moves && outcome && i < reclaiming_batches_max; ++i) {
    auto oldest = segments_.front()->header.generation;
    if (oldest >= first_new || index_.live_bytes(oldest) > disk_->space(path_).free_bytes / 2)
      break;
    segment_batch cleaning_batch;
    outcome = commit(cleaning_batch);
  }
  if (outcome && unused_bytes() >= reclaim_threshold(disk))
    outcome = start_small_segment(); // its header no longer refers to the unused files
  is_reclaiming_ = false;
  return has_failed_ ? outcome : done{};
}

failure_or<done> segment_store::rewrite(const std::function<failure_or<done>()>& pause) {
  auto first_new = first_reusable_generation_ = segments_.back()->header.generation + 1;
  auto is_old = [first_new](const segment_ptr& x) { return x->header.generation < first_new; };
  auto outcome = start_small_segment();
  while (outcome && is_old(segments_.front())) {
    auto oldest = segments_.front();
    auto position = [&] { return std::pair{cleaned_up_to_, index_.live_bytes(oldest->header.generation)}; };
    auto before = position();
    segment_batch cleaning_batch;
    is_reclaiming_ = true;
    outcome = commit(cleaning_batch);
    is_reclaiming_ = false;
    if (outcome)
      outcome = oldest == segments_.front() && position() == before ? disk_failure(oldest->file->path(), "copied", EIO)
                                                                    : pause();
  }
  if (outcome)
    outcome = start_small_segment(); // its header no longer refers to the old files
  first_reusable_generation_ = 0;
  if (auto left = std::ranges::find_if(spare_segments_, is_old); outcome && left != spare_segments_.end())
    return disk_failure((*left)->file->path(), "removed", EIO);
  auto error = outcome ? disk_->sync(*directory_) : 0;
  return error == 0 ? outcome : failed(*directory_, "synced", error);
}

failure_or<done> segment_store::start_small_segment() {
  has_started_segment_ = false;
  auto started = start_segment(0);
  if (started)
    free_bytes_in_files_ = active_segment_->size - active_segment_->end + unused_bytes();
  return started;
}

bool segment_store::needs_cleaning() const {
  if (segments_.size() < 2 || segments_.front() == active_segment_)
    return false;
  auto threshold = std::min<std::uint64_t>(copied_bytes_min, options_.segment_bytes / 16);
  if (is_reclaiming_ || index_.live_bytes(segments_.front()->header.generation) <= threshold)
    return true;
  std::uint64_t used = 0;
  for (const auto& next : segments_)
    used += next->size;
  return used > 2 * index_.live_bytes() + unclean_segments_max * options_.segment_bytes;
}

/// Rewrites some live records of the oldest segment. They precede the batch's own changes, which may supersede them.
void segment_store::relocate_live_records(segment_batch& batch) {
  if (!needs_cleaning())
    return;
  auto& oldest = *segments_.front();
  // The second condition is true if a batch with copies was rejected, for example because the disk was full.
  if (cleaned_generation_ != oldest.header.generation || cleaned_up_to_ >= oldest.end) {
    cleaned_generation_ = oldest.header.generation;
    cleaned_up_to_ = header_bytes;
  }
  auto copied_max = is_reclaiming_ ? reclaimed_bytes_min : copied_bytes_min + 2 * batch.records.size();
  auto read_max = is_reclaiming_ ? 4 * reclaimed_bytes_min : read_bytes_min + 4 * batch.records.size();
  segment_batch copies;
  std::optional<buffered_file_reader> window;
  for (std::uint64_t scanned = 0; scanned < read_max && copies.records.size() < copied_max;) {
    auto next = std::min(oldest.end, index_.next_live_batch(cleaned_generation_, cleaned_up_to_));
    if (std::exchange(cleaned_up_to_, next) != next || !window)
      window.emplace(*disk_, oldest.file); // begins with small reads
    if (next == oldest.end || !copy_batch(*window, oldest, copies))
      break;
    scanned += cleaned_up_to_ - next;
  }
  auto size = copies.directory.size() + copies.records.size() + batch.directory.size() + batch.records.size();
  if (copies.directory.empty() || size > segment_format::batch_bytes_max)
    return;
  copies.add(batch);
  std::swap(batch, copies);
}

/// Copies the next batch's live records; a damaged record stays damaged. Returns false if the batch is unreadable. The
/// segment is then kept, and the next startup reports the damage.
bool segment_store::copy_batch(buffered_file_reader& from, const segment& oldest, segment_batch& into) {
  auto seed = oldest.salt + cleaned_up_to_;
  auto text = from.view(cleaned_up_to_, segment_format::head_bytes);
  auto head = text ? segment_format::decode_head(*text, seed) : std::nullopt;
  if (!head)
    return false;
  auto offset = cleaned_up_to_ + segment_format::head_bytes;
  text = from.view(offset, head->directory_size);
  if (!text || segment_format::directory_checksum(*text, seed) != head->directory_checksum)
    return false;
  std::string directory{*text}; // the window moves on
  offset += head->directory_size;
  segment_format::directory_reader reader{directory};
  auto number = static_cast<std::uint32_t>(oldest.header.generation);
  segment_batch copies;
  for (segment_format::change next; reader.next(next); offset += next.size) {
    record_location here{number, static_cast<std::uint32_t>(offset), next.size};
    if (next.size == 0 || index_.find(next) != here)
      continue;
    auto record = from.view(offset, next.size);
    if (!record || record->size() != next.size)
      return false;
    has_copied_damaged_record_ =
      has_copied_damaged_record_ || !segment_format::is_intact(*record, oldest.salt + offset);
    auto at = copies.records.size();
    copies.put(next, [&](std::string& out) { out += *record; });
    segment_format::xor_checksum_seed(copies.records.data() + at, next.size, oldest.salt + offset);
  }
  into.add(copies);
  cleaned_up_to_ += head->size();
  return true;
}

} // namespace kommander
