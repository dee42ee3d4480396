/// Facts of a healthy cluster, which tests then damage.
#pragma once

#include <algorithm>
#include <initializer_list>
#include <stdexcept>
#include <string>
#include <utility>

#include "actors/diagnosis/diagnose.hpp"

namespace diagnosis_test {

using namespace kommander;
using namespace std::chrono_literals;

/// Members n1, n2 … with partitions 0 to 2. n1 asks, and leads all at entry 1000.
struct healthy : cluster_facts {
  explicit healthy(std::uint64_t nodes = 3) {
    map.roster.version = roster_version{1};
    for (std::uint64_t i = 1; i <= nodes; ++i)
      map.roster.members.push_back({.id = raft_id{i},
                                    .address = {"10.0.0." + std::to_string(i), 4000},
                                    .zone = {},
                                    .role = member_role::voter,
                                    .joined = {},
                                    .name = "n" + std::to_string(i)});
    members.self.id = raft_id{1};
    members.roster = map.roster;
    for (std::uint64_t id : {1, 2})
      map.partitions.emplace_back().id = partition_id{id};
    for (std::uint64_t id : {0, 1, 2})
      host(id, map.roster.in_role(member_role::voter));
  }

  /// Gives a partition to these voters alone. The first one leads.
  void place(std::uint64_t id, const std::vector<raft_id>& voters) {
    map.partitions.at(id - 1).placement.replicas = voters;
    for (auto& [number, status] : statuses)
      std::erase_if(status.partitions, [id](const auto& x) { return x.partition == partition_id{id}; });
    host(id, voters);
  }

  node_status& node(std::uint64_t number) {
    return statuses.at(raft_id{number});
  }

  partition_status& replica(std::uint64_t number, std::uint64_t id = 1) {
    return *std::ranges::find(node(number).partitions, partition_id{id}, &partition_status::partition);
  }

  peer_status& peer(std::uint64_t number, std::uint64_t id = 1) {
    return *std::ranges::find(replica(1, id).peers, raft_id{number}, &peer_status::peer);
  }

  /// The process has just ended. The failure detector does not know it yet.
  void kill(std::uint64_t number) {
    statuses.erase(raft_id{number});
    for (auto& [other, status] : statuses)
      status.disconnected.push_back(raft_id{number});
  }

  /// All replicas are quiescent, as in a brief status.
  void rest() {
    for (auto& [number, status] : statuses)
      for (const auto& x : std::exchange(status.partitions, {}))
        status.quiesced.push_back({x.partition, x.leader.id, x.log_bytes, x.state_bytes});
  }

  /// Throws if a finding still has a template such as "{is|are}", so that every test checks that.
  [[nodiscard]] diagnosis judged() const {
    auto result = diagnose(*this);
    for (const auto& each : result.findings)
      if (auto text = each.text + " " + each.remedy; text.find_first_of("{|}") != std::string::npos)
        throw std::logic_error{"a finding has an unexpanded template: " + text};
    return result;
  }

  /// Returns the codes of all findings, with blanks between them.
  [[nodiscard]] std::string codes() const {
    std::string text;
    for (const auto& each : judged().findings)
      text += (text.empty() ? "" : " ") + std::string{to_string(each.code)};
    return text;
  }

  /// True if the text or the remedy of a finding with this code has these words.
  [[nodiscard]] bool says(finding_code code, std::string_view words) const {
    return std::ranges::any_of(judged().findings, [&](const finding& x) {
      return x.code == code && (x.text + " " + x.remedy).find(words) != std::string::npos;
    });
  }

private:
  void host(std::uint64_t id, const std::vector<raft_id>& voters) {
    for (auto voter : voters) {
      auto& x = statuses[voter].partitions.emplace_back();
      x.partition = partition_id{id};
      x.term = raft_term{2};
      x.leader.id = voters.front();
      x.last = x.commit = x.applied = log_index{1000};
      x.votes = x.restored = true;
      x.voters = voters;
      if (voter != voters.front())
        continue;
      x.role = raft_role::leader;
      for (auto other : voters)
        if (other != voter) {
          auto& known = x.peers.emplace_back();
          known.peer = other;
          known.state = catch_up_state::replicating;
          known.votes = true;
        }
    }
  }
};

} // namespace diagnosis_test
