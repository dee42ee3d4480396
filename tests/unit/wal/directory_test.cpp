// Opening a log: its directory, other users of it, and foreign databases. Each error must name the directory.
#define CAF_SUITE wal_directory
#include <caf/test/unit_test.hpp>

#include <fcntl.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <sstream>

#include "tests/support/skip.hpp"
#include "tests/unit/wal/support.hpp"
#include "wal/rocksdb/rocksdb_wal.hpp"

using namespace wal_test;

namespace {

unsigned mode_of(const std::string& path) {
  struct stat info {};
  CAF_REQUIRE_EQUAL(::stat(path.c_str(), &info), 0);
  return info.st_mode & 0777;
}

/// Returns the error for `path`, which must name it.
std::string rejection_to_open(const std::string& path) {
  auto opened = rocksdb_wal(path)();
  if (opened)
    CAF_FAIL("a log was opened in " << path);
  CAF_CHECK(opened.error().code == status::storage_failed);
  CAF_CHECK(contains(opened.error().message, "'" + path + "'"));
  return opened.error().message;
}

/// Holds the lock of the database in `path` in another process.
class other_process {
public:
  explicit other_process(const std::string& path) {
    int ready[2];
    CAF_REQUIRE_EQUAL(::pipe(ready), 0);
    CAF_REQUIRE_EQUAL(::pipe(release_), 0);
    auto lock_file = path + "/LOCK";
    pid_ = ::fork();
    if (pid_ == 0) {
      ::close(release_[1]);
      struct flock lock {};
      lock.l_type = F_WRLCK;
      auto file = ::open(lock_file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
      char locked = ::fcntl(file, F_SETLK, &lock) == 0 ? 'y' : 'n';
      auto written = ::write(ready[1], &locked, 1);
      ::_exit(::read(release_[0], &locked, 1) + written == 1 ? 0 : 1);
    }
    ::close(release_[0]);
    char locked = 'n';
    CAF_REQUIRE_EQUAL(::read(ready[0], &locked, 1), 1);
    CAF_REQUIRE_EQUAL(locked, 'y');
    ::close(ready[0]);
    ::close(ready[1]);
  }

  ~other_process() {
    ::close(release_[1]);
    ::waitpid(pid_, nullptr, 0);
  }

private:
  int release_[2] = {-1, -1};
  pid_t pid_ = -1;
};

} // namespace

// -- the directory -------------------------------------------------------------------------------------------------

CAF_TEST(a new directory is for its owner only) {
  temporary_directory parent;
  auto before = ::umask(0);
  auto log = open(rocksdb_wal(parent / "a/b/log"));
  ::umask(before);
  CAF_CHECK_EQUAL(mode_of(parent / "a/b/log"), 0700u);
  write(*log, append(1, 1, 1, 1));
}

CAF_TEST(an existing directory keeps its mode) {
  temporary_directory parent;
  std::filesystem::create_directory(parent / "log");
  CAF_REQUIRE_EQUAL(::chmod((parent / "log").c_str(), 0750), 0);
  auto log = open(rocksdb_wal(parent / "log"));
  CAF_CHECK_EQUAL(mode_of(parent / "log"), 0750u);
}

CAF_TEST(a path that cannot be a directory is rejected by name) {
  temporary_directory parent;
  std::ofstream{parent / "file"} << "content";
  CAF_CHECK(contains(rejection_to_open(parent / "file"), "not a directory"));
  CAF_CHECK(contains(rejection_to_open(parent / "file/log"), "Not a directory"));
  CAF_CHECK(contains(rejection_to_open(""), "the path is empty"));
  rejection_to_open("/proc/kommander/log"); // not even root can create this directory
}

CAF_TEST(a directory without permission is rejected by name) {
  temporary_directory parent;
  std::filesystem::create_directory(parent / "log");
  CAF_REQUIRE_EQUAL(::chmod((parent / "log").c_str(), 0500), 0);
  // Permissions do not restrict root, so its thread uses files as another user.
  constexpr uid_t other_user = 65534;
  auto own_user = ::geteuid();
  if (own_user == 0) {
    if (::chown(parent.path().c_str(), other_user, 0) != 0 || ::chown((parent / "log").c_str(), other_user, 0) != 0)
      return kommander::test::skip("root cannot act as another user on this machine");
    ::setfsuid(other_user);
  }
  auto rejection = rejection_to_open(parent / "log");
  ::setfsuid(own_user);
  CAF_CHECK(contains(rejection, "Permission denied"));
  if (own_user == 0)
    CAF_CHECK(rocksdb_wal(parent / "log")().ok());
}

// -- other users -------------------------------------------------------------------------------------------------

CAF_TEST(an open log cannot be opened again in the same process) {
  temporary_directory parent;
  auto log = open(rocksdb_wal(parent / "log"));
  write(*log, append(1, 1, 3, 1));
  CAF_CHECK(contains(rejection_to_open(parent / "log"), "locked"));
  write(*log, append(1, 4, 4, 1)); // the first log still works
  log.reset();
  CAF_CHECK(holds(*open(rocksdb_wal(parent / "log")), 1, make_entries(1, 4, 1)));
}

CAF_TEST(a log cannot be opened until the process that uses it has ended) {
  temporary_directory parent;
  write(*open(rocksdb_wal(parent / "log")), append(1, 1, 3, 1));
  {
    other_process other{parent / "log"};
    CAF_CHECK(contains(rejection_to_open(parent / "log"), "another process"));
  }
  CAF_CHECK(holds(*open(rocksdb_wal(parent / "log")), 1, make_entries(1, 3, 1)));
}

// -- foreign databases --------------------------------------------------------------------------------------------

CAF_TEST(a database of another program is rejected and not changed) {
  temporary_directory parent;
  CAF_REQUIRE(open_plainly(parent / "log")->Put({}, "theirs", "value").ok());
  CAF_CHECK(contains(rejection_to_open(parent / "log"), "not a log of this library"));
  auto database = open_plainly(parent / "log");
  std::unique_ptr<rocksdb::Iterator> it{database->NewIterator({})};
  it->SeekToFirst();
  CAF_REQUIRE(it->Valid());
  CAF_CHECK_EQUAL(it->key().ToString(), "theirs");
  it->Next();
  CAF_CHECK(!it->Valid());
}

CAF_TEST(another format version is rejected and both versions are named) {
  temporary_directory parent;
  write(*open(rocksdb_wal(parent / "log")), append(1, 1, 3, 1));
  CAF_REQUIRE(open_plainly(parent / "log")->Put({}, wal_keys::key_for_metadata("kommander.format"), "2").ok());
  auto message = rejection_to_open(parent / "log");
  CAF_CHECK(contains(message, "format version '2'"));
  CAF_CHECK(contains(message, "reads version '1'"));
  CAF_REQUIRE(open_plainly(parent / "log")->Put({}, wal_keys::key_for_metadata("kommander.format"), "1").ok());
  CAF_CHECK(holds(*open(rocksdb_wal(parent / "log")), 1, make_entries(1, 3, 1)));
}

CAF_TEST(a new database without a key after a crash is accepted) {
  temporary_directory parent;
  open_plainly(parent / "log");
  write(*open(rocksdb_wal(parent / "log")), append(1, 1, 3, 1));
  CAF_CHECK(holds(*open(rocksdb_wal(parent / "log")), 1, make_entries(1, 3, 1)));
}

// -- without durability --------------------------------------------------------------------------------------------

CAF_TEST(a log without syncs logs a warning when it is opened) {
  temporary_directory parent;
  std::ostringstream lines;
  auto before = spdlog::default_logger();
  auto sink = std::make_shared<spdlog::sinks::ostream_sink_mt>(lines);
  spdlog::set_default_logger(std::make_shared<spdlog::logger>("test", sink));
  spdlog::drop("kommander.wal");
  auto log = open(rocksdb_wal(parent / "log", {false}));
  spdlog::drop("kommander.wal");
  spdlog::set_default_logger(before);
  CAF_CHECK(contains(lines.str(), "sync_writes = false"));
  CAF_CHECK(contains(lines.str(), parent / "log"));
  write(*log, append(1, 1, 3, 1));
  CAF_CHECK_EQUAL(log->sync_count(), 0u);
  log.reset();
  CAF_CHECK(holds(*open(rocksdb_wal(parent / "log")), 1, make_entries(1, 3, 1)));
}

CAF_TEST(the remains of a log count as a log but other files do not ) {
  temporary_directory directory{true};
  CAF_CHECK(!may_hold_log(directory / "missing"));
  restore(directory / "other", {{"server.log", "text"}});
  CAF_CHECK(!may_hold_log(directory / "other"));
  CAF_CHECK(may_hold_log(directory / "other/server.log")); // the backend explains that mistake
  for (const auto* name :
       {"segment-log", "segment-7.log", "shard-2.sqlite-wal", "CURRENT", "000012.sst", "000004.log"}) {
    restore(directory / name, {{name, "content"}});
    CAF_CHECK(may_hold_log(directory / name));
  }
}

CAF_TEST(a log with a lost or emptied metadata file is rejected without a change) {
  quiet silent;
  const std::pair<const char*, const char*> cases[] = {
    {"rocksdb", "CURRENT"}, {"rocksdb", "MANIFEST"}, {"segment", "segment-log"}, {"sqlite", "shard-0.sqlite"}};
  for (const auto& [adapter, prefix] : cases)
    for (auto is_removed : {true, false}) {
      CAF_MESSAGE(prefix << (is_removed ? " is removed" : " is empty"));
      temporary_directory directory{true};
      auto log = open(wal_by_name(adapter, directory / "log"));
      write(*log, append(1, 1, 3, 1));
      auto damaged = image_of(directory / "log");
      auto file = damaged.lower_bound(prefix);
      is_removed ? void(damaged.erase(file)) : file->second.clear();
      restore(directory / "copy", damaged);
      CAF_CHECK(!wal_by_name(adapter, directory / "copy")() && !wal_by_name("auto", directory / "copy")());
      CAF_CHECK(image_of(directory / "copy") == damaged);
    }
}

CAF_TEST(a RocksDB that is opened for reading deletes no file of a writer) {
  temporary_directory directory;
  auto path = directory / "rocks";
  auto writer = open_plainly(path);
  {
    kommander::read_only_rocksdb reader{{}, path};
    CAF_REQUIRE(reader.outcome().ok());
    CAF_REQUIRE(writer->Put({}, "key", "value").ok() && writer->Flush({}).ok());
    for (const auto& [name, content] : image_of(path)) { // what some releases of RocksDB do on closing
      CAF_CHECK(!reader.get()->GetEnv()->DeleteFile(path + "/" + name).ok());
      CAF_CHECK(!reader.get()->GetFileSystem()->DeleteFile(path + "/" + name, {}, nullptr).ok());
    }
  }
  writer.reset();
  std::string found;
  CAF_CHECK(open_plainly(path)->Get({}, "key", &found).ok() && found == "value");
}
