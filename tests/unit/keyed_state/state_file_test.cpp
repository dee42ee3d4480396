/// Files with the data of a partition.
#define CAF_SUITE keyed_state
#include "actors/keyed_state/state_file.hpp"

#include <filesystem>
#include <fstream>

#include <caf/test/unit_test.hpp>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;

CAF_TEST(a file holds what was written last) {
  test::temporary_directory directory;
  auto path = directory / "partition-1";
  auto none = read_state_file(path);
  CAF_REQUIRE(none);
  CAF_CHECK(!*none);
  for (auto index : {log_index{7}, log_index{1'000'000}}) {
    CAF_REQUIRE(write_state_file(path, {index, 5, "content " + to_string(index)}));
    auto found = read_state_file(path);
    CAF_REQUIRE(found && *found);
    CAF_CHECK((*found)->index == index);
    CAF_CHECK_EQUAL((*found)->content, "content " + to_string(index));
  }
}

CAF_TEST(each damage is found and named) {
  test::temporary_directory directory;
  auto path = directory / "partition-1";
  CAF_REQUIRE(write_state_file(path, {log_index{7}, 5, "some content"}));
  auto size = std::filesystem::file_size(path);
  for (std::uintmax_t at = 0; at < size; ++at) {
    CAF_REQUIRE(write_state_file(path, {log_index{7}, 5, "some content"}));
    {
      std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
      file.seekg(static_cast<std::streamoff>(at));
      auto old = static_cast<char>(file.get());
      file.seekp(static_cast<std::streamoff>(at));
      file.put(static_cast<char>(old ^ 1));
    }
    auto found = read_state_file(path);
    CAF_REQUIRE(!found);
    CAF_CHECK_NOT_EQUAL(found.error().message.find(path), std::string::npos);
  }
  std::filesystem::resize_file(path, size - 3);
  CAF_CHECK(!read_state_file(path));
}

CAF_TEST(a file that cannot be written is named) {
  auto written = write_state_file("/no/such/folder/partition-1", {log_index{1}, 5, "x"});
  CAF_REQUIRE(!written);
  CAF_CHECK_NOT_EQUAL(written.error().message.find("/no/such/folder/partition-1"), std::string::npos);
}
