/// The kit's cluster with durable actors, and access to the rows and logs behind them.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "actors/caf/virtual_time.hpp"
#include "actors/durable/storage/rows.hpp"
#include "actors/store/records.hpp"
#include "kommander/testing/durable.hpp"

namespace durable_test {

using namespace kommander;
using namespace std::chrono_literals;
using durable::row_kind;

/// Returns the value. Throws the error.
template <class T>
T must(failure_or<T> x) {
  testing::cluster::require(x.ok(), x ? "" : std::string{to_string(x.error().code)} + ": " + x.error().message);
  return std::move(x).value();
}

template <class T>
status code_of(const failure_or<T>& x) {
  return x ? status::success : x.error().code;
}

/// True if `x` has failed, and its error has this text.
template <class T>
bool says(const failure_or<T>& x, std::string_view part) {
  return !x && x.error().message.find(part) != std::string::npos;
}

class inspected_cluster : public testing::basic_durable_cluster {
public:
  using basic_durable_cluster::basic_durable_cluster;

  /// Returns the partitions that own keys, in the order of their keys.
  std::vector<partition_info> owners() {
    auto found = map().partitions;
    std::erase_if(found, [](const partition_info& each) {
      return each.state == partition_state::removed || each.state == partition_state::receiving;
    });
    std::ranges::sort(found, {}, &partition_info::range);
    return found;
  }

  partition_status status_of(std::size_t number, partition_id partition) {
    return await(ask<partition_status>(node(number), get_partition_status{partition}));
  }

  /// Returns the number of rows of each kind, from the exports of the leaders.
  /// Leaves out each partition's id of its last batch, which stays forever. Any further ones count.
  std::map<row_kind, std::size_t> rows() {
    std::map<row_kind, std::size_t> found;
    for (const auto& each : owners()) {
      auto all = row_storage::unpack(bytes{export_of(each.id)});
      require(all && all->rest.empty(), "the export is complete");
      auto has_last_batch = false;
      for (const auto& [place, body] : all->rows) {
        auto kind = static_cast<row_kind>(place.at(row_storage::hash_bytes));
        if (kind != row_kind::last_batch || std::exchange(has_last_batch, true))
          ++found[kind];
      }
    }
    return found;
  }

  /// Returns the rows of one kind in a partition, from the export of its leader.
  std::vector<row> rows_of(partition_id partition, row_kind kind) {
    std::vector<row> found;
    auto all = row_storage::unpack(bytes{export_of(partition)}).value();
    for (const auto& [place, body] : all.rows)
      if (static_cast<row_kind>(place.at(row_storage::hash_bytes)) == kind)
        found.push_back(body->at(place));
    return found;
  }

  /// Returns the letter of each kind of rows with their number, for example "a2 t5".
  std::string rows_text() {
    std::string text;
    for (const auto& [kind, number] : rows())
      text += (text.empty() ? "" : " ") + (static_cast<char>(kind) + std::to_string(number));
    return text;
  }

  /// Runs until the rows are `wanted`, or for five minutes. Returns the rows.
  std::string rows_after_retention(const std::string& wanted) {
    for (auto end = now() + 5min; rows_text() != wanted && now() < end;)
      run_for(5s);
    return rows_text();
  }

  /// Kills the next host that gets a message. Its node starts another one in the same term. False: none got one within `limit`.
  bool crash_host(std::chrono::milliseconds limit) {
    auto kill = [this] {
      for (auto* job : testing::virtual_time::jobs(*system))
        if (auto* actor = dynamic_cast<caf::scheduled_actor*>(job);
            actor != nullptr && std::string_view{actor->name()} == "kommander.durable_host")
          return caf::anon_send_exit(actor->address(), caf::exit_reason::kill), true;
      return false;
    };
    return scheduler.run_until(kill, limit);
  }

private:
  std::string export_of(partition_id partition) {
    constexpr std::uint64_t session = std::uint64_t{1} << 60;
    auto leader = leader_of(partition);
    scheduler.settle();
    auto machine = machine_of(leader).full;
    export_state request{partition, session, status_of(leader, partition).applied, {}, std::size_t{1} << 20};
    std::string data;
    for (auto last = false; !last;) {
      auto part = await(ask<state_chunk>(machine, request));
      data += part.data.view();
      request.cursor = part.cursor;
      last = part.last;
    }
    caf::anon_send(machine, end_export{partition, session});
    scheduler.settle();
    return data;
  }
};

} // namespace durable_test
