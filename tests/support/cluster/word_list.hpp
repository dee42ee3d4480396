/// The fixture with state machines that keep a list of words for each key.
#pragma once

#include <string>

#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/map_machine.hpp"

namespace cluster_test {

/// An entry with the type "key" and the payload "word" adds the word to the key. A query names a key.
struct word_list : kommander::test::map_rules {
  kommander::bytes apply(const kommander::entry& next) override {
    if (next.payload.view().starts_with("forbidden"))
      throw kommander::rejection{"the word is " + std::string{next.payload.view()}};
    if (next.payload.view() == "poison")
      throw std::runtime_error{"cannot parse this"};
    values[next.type] += std::string{next.payload.view()} + " ";
    return {};
  }

  kommander::bytes query(const kommander::bytes& key) override {
    if (key.empty())
      throw std::runtime_error{"the key is empty"};
    return map_rules::query(key);
  }
};

/// Returns the proposal that adds words to a key of partition 1.
inline kommander::propose add_word(const std::string& key, kommander::payload_list words) {
  return {.partition = test_cluster::p, .type = key, .payloads = std::move(words), .key = key};
}

/// The same for a batch.
inline kommander::batch_entry word_entry(const std::string& key, std::string word) {
  return {.type = key, .payload = kommander::bytes{std::move(word)}, .key = key};
}

/// Its nodes run, and partition 1 has a leader.
struct word_cluster : test_cluster {
  explicit word_cluster(kommander::testing::cluster_options options = {},
                        kommander::testing::machine_factory maker = make)
    : test_cluster{std::move(maker), std::move(options)} {
    start_all();
    leader_of(p);
  }

  static kommander::machine_handle make(caf::actor_system& system, std::size_t) {
    return kommander::test::spawn_map<word_list>(system, {.directory = {}, .save_every = 1, .detached = false});
  }
};

} // namespace cluster_test
