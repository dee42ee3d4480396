/// Manual partitions with disjoint keys. The test is their network, and moves their rows as the store would.
#pragma once

#include <list>

#include "tests/unit/durable/manual_probes.hpp"

namespace host_app {

struct manual_member : manual_probes {
  /// Rows with their deadline queues.
  using exported_rows = std::vector<std::pair<row, std::uint8_t>>;

  bool is_stalled = false; ///< If set, `manual_cluster` leaves its proposals open.

  /// Starts a processor for other keys, as after a fence, a rollback or a merge.
  void serve(hash_range next) {
    rows.all.erase(last_batch_row(keys.last).name); // it would share its name with the row at the new last hash
    keys = next;
    restart();
  }

  /// Includes copies of the staging rows below the range.
  exported_rows export_rows(hash_range moved) const {
    exported_rows found;
    for (const auto& [name, stored] : rows.all) {
      auto copy = stored;
      if (is_staging_row(name) && stored.key_hash < moved.first) {
        copy.name += "copy";
        copy.key_hash = moved.first;
      }
      if (moved.contains(copy.key_hash) && kind_of(name) != row_kind::last_batch)
        found.emplace_back(copy, rows.queues.at(name));
    }
    return found;
  }

  void import_rows(const exported_rows& arriving) {
    for (const auto& [each, index] : arriving) {
      rows.all[each.name] = each;
      rows.queues[each.name] = index;
    }
  }

  void drop_rows(hash_range moved) {
    std::erase_if(rows.all, [&](const auto& each) { return moved.contains(each.second.key_hash); });
    for (auto& [name, each] : rows.all)
      if (is_staging_row(name))
        each.deadline = std::min(each.deadline.value(), row_storage::shared_row_limit(moved.first - 1));
  }

  bytes query_store(const store_query& request) const {
    return rules.query({partition, encode(request), rules_version, {}, keys}, rows);
  }
};

struct manual_cluster {
  std::list<manual_member> members;
  bool routes_pushes = true; ///< If not, they stay among their sender's open calls.
  bool routes_checks = true;

  /// The first member has the scripts of all.
  manual_member& add_member(hash_range keys, const manual_member::exported_rows& rows = {}) {
    auto& added = members.emplace_back();
    durable_test::outside::present = &members.front();
    added.partition = partition_id{static_cast<std::uint32_t>(members.size())};
    added.now = members.front().now;
    added.routes_calls = false;
    added.import_rows(rows);
    synchronize_clocks();
    added.serve(keys);
    added.commit();
    synchronize_clocks();
    return added;
  }

  /// Stands in for `host_context::advance`. The clocks differ only in their counters.
  void synchronize_clocks() {
    auto latest = std::ranges::max_element(members, {}, &manual_member::numbers)->numbers;
    for (auto& each : members)
      each.numbers = latest;
  }

  /// Null for keys behind a fence.
  manual_member* find_owner(std::uint32_t key_hash) {
    auto found = std::ranges::find_if(members, [&](const auto& each) { return each.keys.contains(key_hash); });
    return found != members.end() ? &*found : nullptr;
  }

  /// Returns false if no call could be routed.
  bool route_calls(manual_member& from) {
    auto has_routed = false;
    for (const auto& call : std::exchange(from.open.calls, {})) {
      auto* owner = find_owner(call.key_hash);
      if (owner == nullptr || !(call.is_query ? routes_checks : routes_pushes)) {
        from.open.calls.push_back(call);
        continue;
      }
      synchronize_clocks();
      owner->route(call);
      has_routed = true;
    }
    return has_routed;
  }

  /// Completes everything that needs no time to pass.
  void deliver() {
    for (auto quiet_rounds = 0; quiet_rounds < 3; ++quiet_rounds) { // a call, its response, and what follows from that
      for (auto& each : members) {
        synchronize_clocks();
        if (each.is_stalled)
          each.work();
        else
          each.commit();
        if (each.complete_routed_calls() > 0 || route_calls(each))
          quiet_rounds = 0;
      }
    }
    synchronize_clocks();
  }

  void run_for(millis time, millis step = 100ms) {
    deliver();
    for (; time > 0ms; time -= step) {
      for (auto& each : members) {
        each.now += step;
        each.steady += step;
      }
      deliver();
    }
  }
};

} // namespace host_app
