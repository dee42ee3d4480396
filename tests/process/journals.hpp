/// Accounts that record the id of each transaction that changes them, so that their states give the history.
#pragma once

#include <cstdlib>
#include <thread>

#include "kommander/durable.hpp"

namespace process_test::journals {

constexpr std::int64_t opening_cents = 100;

struct posting {
  std::uint64_t id = 0;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(posting, id, cents)

/// A condition. If its transaction commits, the caller knows which version it has read.
struct has_version {
  std::uint64_t version = 0;
};
KOMMANDER_FIELDS(has_version, version)

struct move_cents {
  posting own;
  std::map<std::string, posting> others = {};
  std::map<std::string, has_version> conditions = {};
  std::string alias = {}; ///< Replaces the coordinator's, unless it is empty.
};
KOMMANDER_FIELDS(move_cents, own, others, conditions, alias)

struct get_standing {};
KOMMANDER_FIELDS(get_standing)

struct standing {
  std::uint64_t version = 0;
  std::int64_t cents = 0;
  std::string alias;
};
KOMMANDER_FIELDS(standing, version, cents, alias)

struct get_writers {};
KOMMANDER_FIELDS(get_writers)

/// The journals "crash" and "hang" do so as participants.
struct journal {
  std::int64_t cents = opening_cents;
  std::string alias;
  std::vector<std::uint64_t> writers;

  void on(const move_cents& order, kommander::context& here) {
    for (const auto& [name, each] : order.others)
      here.transact<journal>(name, each);
    for (const auto& [name, each] : order.conditions)
      here.transact<journal>(name, each);
    if (!order.alias.empty())
      alias = order.alias;
    on(order.own, here);
  }

  void on(const posting& order, kommander::context& here) {
    if (here.name() == "crash")
      std::abort();
    if (here.name() == "hang")
      std::this_thread::sleep_for(std::chrono::hours{1});
    if (cents + order.cents < 0)
      throw kommander::rejection{"not enough money"};
    cents += order.cents;
    writers.push_back(order.id);
  }

  void on(const has_version& expected) const {
    if (writers.size() != expected.version)
      throw kommander::rejection{"the journal has changed"};
  }

  standing on(const get_standing&) const {
    return {writers.size(), cents, alias};
  }

  std::vector<std::uint64_t> on(const get_writers&) const {
    return writers;
  }
};
KOMMANDER_FIELDS(journal, cents, alias, writers)
KOMMANDER_DURABLE(journal, move_cents, posting, has_version, get_standing, get_writers)
KOMMANDER_UNIQUE(journal, by_alias, alias)

} // namespace process_test::journals
