/// Copies of a stopped node's log between backends.
#define CAF_SUITE recovery

#include "actors/common/log_metadata.hpp"
#include "actors/node/hosted_record.hpp"
#include "actors/node/node_log.hpp"
#include "actors/raft/configuration.hpp"
#include "kommander/raft.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/temporary_directory.hpp"
#include "tests/unit/node/wrapped_wal.hpp"

#include <filesystem>
#include <fstream>
#include <regex>
#include <set>

using namespace kommander;
using namespace kommander::test;

namespace {

constexpr raft_id owner{7ULL << 32 | 3};

std::unique_ptr<wal> open(const wal_factory& factory) {
  auto log = factory();
  if (!log)
    CAF_FAIL(log.error().message);
  return std::move(*log);
}

/// Returns the metadata keys that the headers of the library name.
std::set<std::string> keys_in_headers() {
  std::set<std::string> keys;
  std::regex declared{R"re(inline constexpr const char\* \w+_key = "(\w+)")re"};
  for (const auto& file : std::filesystem::recursive_directory_iterator{KOMMANDER_SOURCE_DIR "/actors"}) {
    if (file.path().extension() != ".hpp")
      continue;
    std::ifstream in{file.path()};
    for (std::string line; std::getline(in, line);)
      if (std::smatch found; std::regex_search(line, found, declared))
        keys.insert(found[1]);
  }
  return keys;
}

entry make(std::uint64_t index, std::uint64_t term, entry_kind kind = entry_kind::command, std::size_t size = 40) {
  auto content = kind == entry_kind::config ? encode(group_configuration::of({owner}))
                                            : bytes{std::string(size, static_cast<char>('a' + index % 26))};
  return {log_index{index}, raft_term{term}, {index, 1}, kind, "t", content, {}};
}

/// Writes a log with each kind of content. Partition 1 is compacted behind a configuration, partition 2 is large.
void fill(wal& log) {
  for (const auto& key : keys_in_headers())
    CAF_REQUIRE(log.set_metadata(key, "value of " + key));
  hosted_record hosted;
  for (std::uint64_t id : {1, 2})
    hosted.partitions[partition_id{id}].initial.id = partition_id{id};
  for (const auto& [key, value] : std::map<std::string, std::string>{{"cluster_id", "orders"},
                                                                     {"starts", "binary"},
                                                                     {recoveries_key, "2"},
                                                                     {recovery_report_key(1), "first"},
                                                                     {recovery_report_key(2), "second"},
                                                                     {hosted_record::name, encode(hosted)},
                                                                     {node_id_key, to_string(owner)}})
    CAF_REQUIRE(log.set_metadata(key, value));
  std::vector<partition_write> writes(3);
  for (std::uint64_t p = 0; p < writes.size(); ++p) {
    writes[p].partition = partition_id{p};
    writes[p].state = hard_state{raft_term{5}, owner, p == 2};
    writes[p].entries = {make(1, 1), make(2, 2, entry_kind::config), make(3, 2), make(4, 3, entry_kind::config)};
    writes[p].commit = log_index{3};
  }
  writes[1].kept = state_snapshot{log_index{3}, bytes{"sessions"}};
  for (std::uint64_t i = 5; i < 15; ++i)
    writes[2].entries.push_back(make(i, 4, entry_kind::command, std::size_t{1} << 20));
  CAF_REQUIRE(log.write(writes));
  CAF_REQUIRE(log.compact(partition_id{1}, {log_index{3}, raft_term{2}}));
}

} // namespace

CAF_TEST(a copy has the content of the original and the identity of the node) {
  temporary_directory where{true};
  const std::vector<std::string> kinds{"rocksdb", "sqlite", "segment", "rocksdb"};
  fill(*open(wal_by_name(kinds[0], where / "0")));
  for (std::size_t i = 1; i < kinds.size(); ++i) { // each copy is the next original
    CAF_MESSAGE(kinds[i - 1] << " to " << kinds[i]);
    auto from = wal_by_name(kinds[i - 1], where / std::to_string(i - 1));
    auto to = wal_by_name(kinds[i], where / std::to_string(i));
    auto report = copy_offline(from, to);
    if (!report)
      CAF_FAIL(report.error().message);
    CAF_CHECK_EQUAL(report->partitions, 3u);
    CAF_CHECK_EQUAL(report->entries, 4u + 1 + 14);
  }
  auto first = open(wal_by_name(kinds.front(), where / "0"));
  auto last = open(wal_by_name(kinds.back(), where / "3"));
  auto keys = keys_in_headers();
  CAF_CHECK(keys.contains("node_id") && keys.contains("cluster") && keys.size() > 4);
  for (const auto* key : {"cluster_id", "starts", "recovery_1", "recovery_2", hosted_record::name})
    keys.insert(key);
  for (const auto& key : keys) {
    CAF_MESSAGE(key);
    auto original = first->get_metadata(key);
    auto copied = last->get_metadata(key);
    CAF_REQUIRE(original && copied);
    CAF_CHECK(!original->empty() && *original == *copied);
  }
  for (std::uint64_t p : {0, 1, 2}) {
    auto x = first->recover(partition_id{p});
    auto y = last->recover(partition_id{p});
    CAF_REQUIRE(x && y);
    CAF_CHECK(x->state == y->state);
    CAF_CHECK(x->boundary == y->boundary);
    CAF_CHECK(x->terms == y->terms);
    CAF_CHECK(x->kept == y->kept);
    CAF_CHECK_EQUAL(x->commit.value(), y->commit.value());
    CAF_REQUIRE_EQUAL(x->configs.size(), y->configs.size());
    for (std::size_t i = 0; i < x->configs.size(); ++i)
      CAF_CHECK(x->configs[i].index == y->configs[i].index && x->configs[i].payload == y->configs[i].payload);
    CAF_CHECK(*first->read(partition_id{p}, x->boundary.index + 1, x->last, SIZE_MAX)
              == *last->read(partition_id{p}, x->boundary.index + 1, x->last, SIZE_MAX));
  }
}

CAF_TEST(a log without a node is not copied and no other log is overwritten) {
  auto empty = copy_offline(memory_wal(), memory_wal());
  CAF_REQUIRE(!empty);
  CAF_CHECK(empty.error().message.find("never been used") != std::string::npos);
  auto from = memory_wal();
  auto other = memory_wal();
  fill(*open(from));
  CAF_REQUIRE(open(other)->set_metadata(node_id_key, "9"));
  auto rejected = copy_offline(from, other);
  CAF_REQUIRE(!rejected);
  CAF_CHECK(rejected.error().message.find("node 9") != std::string::npos);
  CAF_CHECK_EQUAL(open(other)->recover(partition_id{1})->last.value(), 0u);
}

CAF_TEST(no node starts with an incomplete copy) {
  auto from = memory_wal();
  fill(*open(from));
  for (int changes = 1; changes < 20; ++changes) {
    auto to = memory_wal();
    auto breaking = [&]() -> failure_or<std::unique_ptr<wal>> {
      auto log = std::make_unique<wrapped_wal>(open(to));
      log->before_change = [left = changes]() mutable -> failure_or<done> {
        return left-- > 0 ? failure_or<done>{done{}} : failure{status::storage_failed, "broken"};
      };
      return std::unique_ptr<wal>{std::move(log)};
    };
    CAF_REQUIRE(!copy_offline(from, breaking));
    auto bound = bind_node(*open(to), without_disk(owner), std::nullopt);
    CAF_REQUIRE(!bound);
    CAF_CHECK(bound.error().message.find("incomplete copy") != std::string::npos);
    auto again = copy_offline(from, to);
    CAF_CHECK(!again && again.error().message.find("delete it") != std::string::npos);
  }
}
