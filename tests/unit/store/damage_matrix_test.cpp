/// Each file of a store or a log, with each fault at each position, under each operation: the result is correct, or an error.
#define CAF_SUITE damage_matrix

#include <caf/test/unit_test.hpp>

#include <rocksdb/file_system.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <fstream>

#include "actors/common/open_rocksdb.hpp"
#include "kommander/detail/checked_iterator.hpp"
#include "tests/unit/store/direct_store.hpp"
#include "wal/rocksdb/rocksdb_wal.hpp"

using namespace store_test;
using namespace std::chrono_literals;
namespace fs = std::filesystem;

namespace {

// -- faults ---------------------------------------------------------------------------------------------------------

enum class harm { flipped_bit, read_error, truncation, removal };

struct fault {
  std::string file;
  harm kind = harm::removal;
  std::uint64_t offset = 0;

  [[nodiscard]] std::string text() const {
    constexpr const char* names[] = {"flipped bit", "read error", "truncation", "removal"};
    return names[static_cast<int>(kind)] + (" at " + std::to_string(offset)) + " of " + file;
  }
};

/// The last 1,000 bytes of a table are its index, its properties and its footer.
std::vector<fault> faults_in(const std::string& directory) {
  std::vector<fault> all;
  for (const auto& file : fs::directory_iterator{directory}) {
    auto name = file.path().filename().string();
    if (name.starts_with("LOG"))
      continue; // only `rewrite_into` writes these
    all.push_back({name});
    if (auto size = file.file_size(); size > 0)
      for (auto kind : {harm::flipped_bit, harm::read_error, harm::truncation})
        for (auto offset :
             {std::min<std::uintmax_t>(size / 8, 100), size / 2, size - 1 - std::min<std::uintmax_t>(size / 8, 300)})
          all.push_back({name, kind, offset});
  }
  return all;
}

/// Fails only one read, including its `retries`, so that a second read finds nothing.
class flaky_disk final : public rocksdb::FileSystemWrapper {
public:
  explicit flaky_disk(fault planned) : FileSystemWrapper{Default()}, fault_{std::move(planned)} {}

  const char* Name() const override {
    return "flaky_disk";
  }

  void strike(const fs::path& directory, int retries = 0) {
    auto path = directory / fault_.file;
    std::error_code gone; // a start replaces some files
    failures_left_ = fault_.kind == harm::read_error ? 1 + retries : 0;
    if (fault_.kind == harm::removal)
      fs::remove(path, gone);
    if (fault_.kind == harm::truncation)
      fs::resize_file(path, fault_.offset, gone);
    if (fault_.kind == harm::flipped_bit) {
      std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
      auto at = static_cast<std::streamoff>(fault_.offset);
      auto byte = file.seekg(at).get();
      file.seekp(at).put(static_cast<char>(byte ^ 4));
    }
  }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    auto outcome = target()->NewRandomAccessFile(path, options, file, debug);
    if (outcome.ok() && path.ends_with(fault_.file))
      *file = std::make_unique<random_file>(std::move(*file), *this);
    return outcome;
  }

  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* debug) override {
    auto outcome = target()->NewSequentialFile(path, options, file, debug);
    if (outcome.ok() && path.ends_with(fault_.file))
      *file = std::make_unique<sequential_file>(std::move(*file), *this);
    return outcome;
  }

private:
  bool fails(std::uint64_t offset, std::size_t size) {
    return offset <= fault_.offset && fault_.offset < offset + size && failures_left_-- > 0;
  }

  struct random_file : rocksdb::FSRandomAccessFileOwnerWrapper {
    random_file(std::unique_ptr<FSRandomAccessFile> file, flaky_disk& on)
      : FSRandomAccessFileOwnerWrapper{std::move(file)},
        disk{on} {}

    rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch, rocksdb::IODebugContext* debug) const override {
      return disk.fails(offset, size) ? rocksdb::IOStatus::IOError("Input/output error")
                                      : target()->Read(offset, size, options, result, scratch, debug);
    }

    flaky_disk& disk;
  };

  struct sequential_file : rocksdb::FSSequentialFileOwnerWrapper {
    sequential_file(std::unique_ptr<FSSequentialFile> file, flaky_disk& on)
      : FSSequentialFileOwnerWrapper{std::move(file)},
        disk{on} {}

    rocksdb::IOStatus Read(std::size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) override {
      return disk.fails(std::exchange(offset, offset + size), size)
               ? rocksdb::IOStatus::IOError("Input/output error")
               : target()->Read(size, options, result, scratch, debug);
    }

    flaky_disk& disk;
    std::uint64_t offset = 0;
  };

  fault fault_;
  std::atomic<int> failures_left_{0};
};

/// A copy of a directory on a flaky disk.
struct damaged_copy final : rocksdb::EnvWrapper {
  damaged_copy(const std::string& original, const fault& planned)
    : EnvWrapper{Default()},
      disk{std::make_shared<flaky_disk>(planned)} {
    file_system_ = disk;
    fs::copy(original, path);
  }

  void SleepForMicroseconds(int) override {} // RocksDB sleeps for a second after a failed compaction

  std::shared_ptr<flaky_disk> disk;
  test::temporary_directory parent{true};
  std::string path = parent / "copy";
};

const fault no_fault{"none"};

/// Unset: the work has failed loudly.
template <class Work>
std::optional<std::string> result_of(Work work) try {
  return work();
} catch (const std::exception&) {
  return std::nullopt;
}

// -- small databases with the shape of large ones -------------------------------------------------------------------

std::unique_ptr<rocksdb::DB> open_database(const std::string& path, rocksdb::Env* env = rocksdb::Env::Default()) {
  rocksdb::Options options;
  options.env = env;
  options.disable_auto_compactions = options.skip_stats_update_on_db_open = true;
  options.compression = rocksdb::kNoCompression;
  options.max_open_files = 20; // most tables then open during a scan
  options.max_file_opening_threads = 1;
  rocksdb::BlockBasedTableOptions tables;
  tables.checksum = rocksdb::kXXH3;
  tables.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  std::unique_ptr<rocksdb::DB> opened;
  if (auto outcome = kommander::open_rocksdb(options, path, opened); !outcome.ok())
    throw std::runtime_error{outcome.ToString()};
  return opened;
}

/// Moves the newest records into several files of a level. RocksDB 7.8 drops errors at the borders between such files.
void rewrite_into(int level, const std::string& path) {
  auto db = open_database(path);
  rocksdb::ColumnFamilyMetaData layout;
  db->GetColumnFamilyMetaData(&layout);
  std::vector<std::string> inputs, outputs;
  for (const auto& file : layout.levels[0].files)
    inputs.push_back(file.name);
  rocksdb::CompactionOptions small;
  small.compression = rocksdb::kNoCompression;
  small.output_file_size_limit = 12'000;
  CAF_REQUIRE_EQUAL(db->CompactFiles(small, inputs, level, -1, &outputs).ToString(), "OK");
  CAF_REQUIRE(outputs.size() > 1);
}

constexpr std::uint32_t row_count = 48, hash_step = 10'000;

/// Has values in tables and blob files, and above them replacements of equal size, deletions and a range deletion.
struct layered_store : direct_store {
  layered_store() {
    auto name = [](std::uint32_t i) { return std::to_string(i) + std::string(400, 'n'); };
    auto write = [&](std::uint32_t i, char letter) {
      apply(i * hash_step, {put(name(i), std::string(i % 16 == 2 ? 5000 : 200, letter), 1s)});
    };
    auto settle_in = [&](int level) {
      close();
      rewrite_into(level, path);
      restart();
    };
    for (std::uint32_t i = 0; i < row_count; ++i)
      write(i, 'a');
    settle_in(6);
    for (std::uint32_t i = 0; i < row_count; ++i)
      i % 5 == 0 ? void(apply(i * hash_step, {erase(name(i))})) : write(i, 'b');
    settle_in(5);
    drop({30 * hash_step, 33 * hash_step});
    write(7, 'c');
    close();
  }

  const std::string path = directory / "store";
};

// -- operations -----------------------------------------------------------------------------------------------------

/// Returns the data that the caller would get or send on. Copies are checked before an import could reject them.
using store_operation = std::function<std::string(row_storage::partition_store&)>;

template <class Request>
store_operation exporting(Request first) {
  return [first](row_storage::partition_store& from) {
    std::string all;
    auto request = first;
    for (state_chunk part; !part.last; request.cursor = part.cursor)
      all += (part = from.handle(request)).data.view();
    return all;
  };
}

std::string list_rows(row_storage::partition_store& from) {
  return std::string{from.handle(machine_query{one, {}}).payload.view()};
}

std::string scan_in_entries(row_storage::partition_store& from) {
  apply_entries scans{one, {}};
  for (std::uint32_t i = 0; i < row_count; ++i)
    scans.entries.push_back(entry_of(1000 + i, i * hash_step, {{verb::scan}}));
  return std::string{encode(from.handle(scans).results).view()};
}

std::string find_due_rows(row_storage::partition_store& from) {
  std::string all;
  auto work = from.handle(row_storage::find_due{one, 1, {}, 2s});
  for (const auto& each : work.proposals)
    all += each.payloads[0].view();
  return all;
}

constexpr hash_range within_buckets{4 * hash_step + 1, 41 * hash_step - 1};

std::string drop_rows(row_storage::partition_store& from) {
  return std::to_string(from.handle(drop_range{moving(within_buckets), one, log_index{1000}}).state_bytes);
}

const std::map<std::string, store_operation> store_operations{
  {"split", exporting(export_range{moving(within_buckets), 1, {}, 20'000})},
  {"merge", exporting(export_range{moving(), 1, {}, 1 << 20})},
  {"snapshot or backup", exporting(export_state{one, 1, {}, {}, 20'000})},
  {"drop", drop_rows},
  {"list", list_rows},
  {"scan", scan_in_entries},
  {"deadlines", find_due_rows},
};

std::optional<std::string> run_on_store(const layered_store& original, const fault& planned, bool is_running,
                                        const store_operation& work) {
  damaged_copy copy{original.path, planned};
  return result_of([&] {
    if (!is_running)
      copy.disk->strike(copy.path, row_storage::read_retries_max);
    row_storage::partition_store rows{
      std::make_shared<row_storage::shared_store>(store_options{copy.path, least_memory, true, &copy}, script_rules()),
      one};
    rows.load();
    if (rows.handle(get_durable_index{one, 7}).index < log_index{original.last.at(one)})
      throw std::runtime_error{"the store asks for its last entries again, as after a power failure"};
    if (is_running)
      copy.disk->strike(copy.path, row_storage::read_retries_max);
    return work(rows);
  });
}

enum class pass { forward, backward, after_compaction };

/// Returns the records that an iterator has shown, and "." if it has ended without an error.
std::string shown_records(const std::string& original, const fault& planned, pass how, bool is_checked = true) {
  damaged_copy copy{original, planned};
  auto env = kommander::detail::checked_env(&copy);
  auto db = open_database(copy.path, env.get());
  copy.disk->strike(copy.path);
  if (how == pass::after_compaction && !db->CompactRange({}, nullptr, nullptr).ok())
    return {};
  auto each =
    is_checked ? kommander::detail::checked_iterator(*db, {}) : std::unique_ptr<rocksdb::Iterator>{db->NewIterator({})};
  std::string all;
  auto is_back = how == pass::backward;
  for (is_back ? each->SeekToLast() : each->SeekToFirst(); each->Valid(); is_back ? each->Prev() : each->Next())
    all += each->key().ToString() + each->value().ToString();
  return each->status().ok() ? all + "." : all;
}

/// Reads what a start, an offline copy or a recovery reads.
std::optional<std::string> read_log(const std::string& original, const fault& planned) {
  damaged_copy copy{original, planned};
  copy.disk->strike(copy.path);
  auto log = rocksdb_log::open(copy.path, {}, copy.disk);
  if (!log || !(*log)->loss().evidence.empty())
    return std::nullopt;
  auto found = (*log)->recover(one);
  if (!found || !found->damage.empty())
    return std::nullopt;
  auto all = to_string(found->last);
  if (auto entries = (*log)->read(one, log_index{1}, found->last, SIZE_MAX))
    for (const auto& each : *entries)
      all += each.payload.view();
  else if (found->last)
    return std::nullopt;
  return all;
}

} // namespace

CAF_TEST(a checked iterator shows no wrong record and a compaction loses none) {
  layered_store original;
  auto unchecked_errors = 0;
  for (auto how : {pass::forward, pass::backward, pass::after_compaction}) {
    auto permission = shown_records(original.path, no_fault, how);
    CAF_REQUIRE(permission.size() > 50'000 && permission.ends_with('.'));
    for (const auto& each : faults_in(original.path)) {
      if (!each.file.ends_with(".sst"))
        continue;
      CAF_CHECK_EQUAL(permission.starts_with(shown_records(original.path, each, how)) ? "" : each.text(), "");
      if (unchecked_errors == 0)
        unchecked_errors += permission.starts_with(shown_records(original.path, each, how, false)) ? 0 : 1;
    }
  }
  CAF_CHECK(unchecked_errors > 0 || ROCKSDB_MAJOR != 7); // the faults do reach RocksDB's bug
}

CAF_TEST(each operation on a damaged store is correct or fails) {
  layered_store original;
  for (const auto& [name, work] : store_operations) {
    auto permission = run_on_store(original, no_fault, false, work);
    CAF_REQUIRE(permission && !permission->empty());
    auto failures = 0;
    for (const auto& each : faults_in(original.path)) {
      // A running store reads only tables and blob files, and a start is the same before each operation.
      auto has_rows = each.file.ends_with(".sst") || each.file.ends_with(".blob");
      for (auto is_running : {false, true})
        if (is_running ? has_rows : name == "merge") {
          auto found = run_on_store(original, each, is_running, work);
          failures += found ? 0 : 1;
          CAF_CHECK_EQUAL(!found || found == permission ? "" : name + ": " + each.text(), "");
        }
    }
    CAF_CHECK(failures > 0);
  }
}

CAF_TEST(a damaged log on RocksDB has the right entries or reports the damage) {
  test::temporary_directory files{true};
  auto path = files / "log";
  for (std::uint64_t term = 1; term <= 3;
       ++term) { // each term replaces uncommitted entries, so no commit index shows a loss
    partition_write next;
    next.partition = one;
    next.state = hard_state{raft_term{term}, raft_id{1}};
    auto first = term == 3 ? 61 : term;
    next.truncate_from = log_index{term == 2 ? first : 0};
    for (auto i = first; i < 59 + term; ++i) {
      next.entries.push_back(entry_of(i, 1, {put(std::to_string(term), std::string(700, 'x'))}));
      next.entries.back().term = raft_term{term};
    }
    CAF_REQUIRE(rocksdb_log::open(path, {}).value()->write({&next, 1}).ok());
    if (term < 3)
      rewrite_into(7 - static_cast<int>(term), path);
  }
  auto permission = read_log(path, no_fault);
  CAF_REQUIRE(permission && permission->starts_with("61"));
  for (const auto& each : faults_in(path))
    CAF_CHECK_EQUAL(read_log(path, each).value_or(*permission) == *permission ? "" : each.text(), "");
}
