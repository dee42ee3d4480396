/// A cluster with nodes that keep a list of words for each key, in a `keyed_map`.
#pragma once

#include <string>

#include "kommander/keyed_state.hpp"
#include "kommander/testing/cluster.hpp"

namespace cluster_test {

/// An entry with the type "key" and the payload "word" adds the word to the key. A query names a key.
struct word_list : kommander::keyed_map {
  void apply(const kommander::entry& next) override {
    if (next.payload.view().starts_with("forbidden"))
      throw kommander::refused{"the word is " + std::string{next.payload.view()}};
    if (next.payload.view() == "poison")
      throw std::runtime_error{"cannot parse this"};
    values[next.type] += std::string{next.payload.view()} + " ";
  }

  kommander::bytes query(const kommander::bytes& key) override {
    if (key.empty())
      throw std::runtime_error{"the key is empty"};
    return keyed_map::query(key);
  }
};

struct word_cluster : kommander::testing::cluster {
  static constexpr kommander::partition_id p{1};

  explicit word_cluster(kommander::testing::cluster_options options = {}) : cluster{make, std::move(options)} {
    start_all();
    leader_of(p);
  }

  /// Returns a running node that does not lead partition 1.
  std::size_t follower() {
    auto leads = leader_of(p);
    for (auto number : up())
      if (number != leads)
        return number;
    throw kommander::testing::cluster_failure{"all nodes lead"};
  }

  template <class Answer, class Request>
  Answer get(std::size_t number, Request request) {
    return await(ask<Answer>(node(number), std::move(request)));
  }

  static kommander::machine_handle make(caf::actor_system& system, std::size_t) {
    return kommander::spawn_keyed_state<word_list>(system, {.folder = {}, .save_every = 1, .detached = false});
  }
};

} // namespace cluster_test
