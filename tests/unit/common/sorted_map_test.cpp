#define CAF_SUITE sorted_map
#include "actors/common/sorted_map.hpp"

#include <caf/test/unit_test.hpp>

#include <map>
#include <random>

CAF_TEST(a sorted map has the content and order of a standard map after random changes) {
  kommander::sorted_map<unsigned, int> flat;
  std::map<unsigned, int> tree;
  std::minstd_rand random{1};
  for (auto step = 0; step < 2000; ++step) {
    auto key = static_cast<unsigned>(random() % 40);
    auto is_near = [key](const auto& item) { return item.first / 2 == key / 2; };
    CAF_REQUIRE_EQUAL(flat.contains(key) ? flat.at(key) : -1, tree.contains(key) ? tree.at(key) : -1);
    if (step % 3 == 0) {
      CAF_REQUIRE_EQUAL(flat.try_emplace(key, step).second, tree.try_emplace(key, step).second);
    } else if (step % 3 == 1) {
      CAF_REQUIRE_EQUAL(++flat[key], ++tree[key]);
    } else {
      flat.erase_if(is_near);
      std::erase_if(tree, is_near);
    }
    CAF_REQUIRE(std::ranges::equal(flat, std::vector<std::pair<unsigned, int>>(tree.begin(), tree.end())));
  }
}
