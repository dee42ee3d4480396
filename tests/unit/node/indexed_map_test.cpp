#define CAF_SUITE indexed_map
#include "actors/node/indexed_map.hpp"

#include <caf/test/unit_test.hpp>

#include <random>

using namespace kommander;

CAF_TEST(an indexed map has the content of a map after any operations) {
  std::mt19937_64 random{1};
  indexed_map<int> indexed;
  std::map<partition_id, int> plain;
  for (auto step = 0; step < 20'000; ++step) {
    partition_id id{random() % 40 + (random() % 3 << 32)}; // three ids have the same low bits
    auto choice = random() % 1000;
    if (choice < 300)
      CAF_REQUIRE(indexed.try_emplace(id, step).second == plain.try_emplace(id, step).second);
    else if (choice < 500)
      CAF_REQUIRE(indexed.extract(id).empty() == plain.extract(id).empty());
    else if (choice == 500)
      indexed.clear(), plain.clear();
    else if (choice == 501)
      indexed = indexed_map<int>{indexed};
    CAF_REQUIRE(indexed.contains(id) == plain.contains(id));
    CAF_REQUIRE(!plain.contains(id) || indexed.at(id) == plain.at(id));
  }
  CAF_CHECK(std::equal(indexed.begin(), indexed.end(), plain.begin(), plain.end()));
}

CAF_TEST(a copy of an indexed map does not refer to the original) {
  indexed_map<int> original;
  original.try_emplace(partition_id{1}, 1);
  original.at(partition_id{1}) = 2;
  auto copy = original;
  copy.at(partition_id{1}) = 3;
  CAF_CHECK_EQUAL(original.at(partition_id{1}), 2);
}
