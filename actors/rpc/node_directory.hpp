/// Links to other nodes, their addresses, and the partition map. The transport and all of the node's actors read them.
/// Only the raft actor writes, by replacing whole tables.
#pragma once

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actors/common/node_name_cache.hpp"
#include "actors/common/shared_value.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/transport.hpp"

namespace kommander {

/// A node has sent messages although there is no link to it, or has changed its address.
struct node_introduced {
  node_info peer; ///< Without its disk number. Port 0: the address is unknown.
};

/// Time of the last message from a node. `time_point::min()`: none.
using contact_time = std::atomic<time_point>;

struct linked_node {
  peer_link link;
  endpoint address;    ///< Last known address.
  bool member = false; ///< True for roster members and initial members.
  std::shared_ptr<contact_time> last_contact = std::make_shared<contact_time>(time_point::min());
  /// Id that sent the last message, including its disk number.
  std::shared_ptr<std::atomic<raft_id>> last_sender = std::make_shared<std::atomic<raft_id>>();
};

using introduction_receiver = cafx::typed<void(node_introduced)>;

/// Keyed by id without disk number: a node has one link, whichever disk it uses.
using link_table = std::map<raft_id, linked_node>;

/// Keyed by id without disk number.
using node_names = std::map<raft_id, std::string>;

/// All functions except `set_self` and `set_stored_members` are thread-safe. Call these before other threads use the object.
class node_directory {
public:
  node_directory() : names_{std::make_shared<const node_names>()}, table_{std::make_shared<const link_table>()} {}

  void set_self(node_info self) {
    self_ = std::move(self);
  }

  /// Sets the members of partition 0 according to its log. Empty: unknown.
  void set_stored_members(std::vector<raft_id> ids) {
    stored_members_ = std::move(ids);
  }

  /// Sets the names from the start options. Names in the roster take precedence.
  void set_names(node_names names) {
    names_.store(std::make_shared<const node_names>(std::move(names)));
  }

  void add_name(raft_id id, std::string name) {
    auto names = *names_.load();
    names.insert_or_assign(without_disk(id), std::move(name));
    set_names(std::move(names));
  }

  void set(link_table table) {
    table_.store(std::make_shared<const link_table>(std::move(table)));
  }

  [[nodiscard]] std::shared_ptr<const link_table> get() const {
    return table_.load();
  }

  /// Returns the link to a node, or an invalid handle.
  [[nodiscard]] peer_link find(raft_id id) const {
    auto table = get();
    auto found = table->find(without_disk(id));
    return found != table->end() ? found->second.link : peer_link{};
  }

  /// Records the arrival of a message. Returns false if the node has no link.
  [[nodiscard]] bool record_contact(raft_id id, time_point now) const {
    auto table = get();
    auto found = table->find(without_disk(id));
    if (found == table->end())
      return false;
    found->second.last_contact->store(now, std::memory_order_relaxed);
    found->second.last_sender->store(id, std::memory_order_relaxed);
    return true;
  }

  /// True for roster members or, before there is a roster, initial members still in the log. Others may only ask to
  /// join.
  [[nodiscard]] bool is_member(raft_id id) const {
    if (auto known = map(); known && known->roster.version)
      return known->roster.find(id) != nullptr;
    auto table = get();
    auto found = table->find(without_disk(id));
    auto matches = [id](raft_id stored) { return is_same_node(stored, id); };
    return found != table->end() && found->second.member
           && (stored_members_.empty() || std::ranges::any_of(stored_members_, matches));
  }

  /// Adds the node's disk number from the roster. Ids that already have one, and unknown ids, are returned unchanged.
  [[nodiscard]] raft_id with_disk(raft_id id) const {
    auto known = map();
    auto result = id;
    roster_version joined;
    if (known && id == without_disk(id))
      for (const auto& member : known->roster.members)
        if (is_same_node(member.id, id) && member.joined >= joined) {
          result = member.id;
          joined = member.joined;
        }
    return result;
  }

  void set_map(std::shared_ptr<const partition_map> latest) {
    map_.store(std::move(latest));
  }

  /// Returns the latest map that this node knows, or null.
  [[nodiscard]] std::shared_ptr<const partition_map> map() const {
    return map_.load();
  }

  /// Sets the `introduction_receiver`.
  void set_introduction_receiver(caf::weak_actor_ptr receiver) {
    introduction_receiver_.store(std::make_shared<const caf::weak_actor_ptr>(std::move(receiver)));
  }

  /// Announces a node to the raft actor, if there is one.
  void introduce(const node_info& node) const {
    auto receiver = introduction_receiver_.load();
    if (auto target = receiver ? caf::actor_cast<caf::strong_actor_ptr>(*receiver) : nullptr)
      caf::anon_send(caf::actor_cast<introduction_receiver>(target), node_introduced{node});
  }

  /// Returns a node's address and name as applications see them, without the disk number. Id 0: unknown node.
  [[nodiscard]] node_info describe(raft_id id) const {
    if (is_same_node(id, self_.id))
      return {without_disk(id), self_.address, self_.name};
    auto table = get();
    auto found = table->find(without_disk(id));
    return found != table->end() ? node_info{found->first, found->second.address, known_name(id)} : node_info{};
  }

  /// Returns the name of a node from the roster, or else from the start options. Empty: not known.
  [[nodiscard]] std::string known_name(raft_id id) const {
    if (auto known = map())
      for (const auto& member : known->roster.members)
        if (is_same_node(member.id, id) && !member.name.empty())
          return member.name;
    auto names = names_.load();
    auto found = names->find(without_disk(id));
    return found != names->end() ? found->second : std::string{};
  }

  /// A node's display name: "n3", or "node 7" if the name is unknown.
  [[nodiscard]] std::string short_name(raft_id id) const {
    auto name = known_name(id);
    if (name.empty())
      name = cached_node_name(id);
    return name.empty() ? "node " + to_string(without_disk(id)) : name;
  }

  /// A list of display names: "n1, n3".
  [[nodiscard]] std::string short_names(const std::vector<raft_id>& ids) const {
    std::string result;
    for (auto id : ids)
      result += (result.empty() ? "" : ", ") + short_name(id);
    return result;
  }

  /// Sets the members that the failure detector considers unresponsive.
  void set_unresponsive(std::vector<raft_id> ids) {
    unresponsive_.store(std::make_shared<const std::vector<raft_id>>(std::move(ids)));
  }

  /// Returns an error suffix such as "; n2, n3 do not respond". Empty if all members respond.
  [[nodiscard]] std::string unresponsive_suffix() const {
    auto ids = unresponsive_.load();
    return ids == nullptr || ids->empty()
             ? std::string{}
             : "; " + short_names(*ids) + (ids->size() == 1 ? " does" : " do") + " not respond";
  }

  /// Returns the name of a node with its address: "n3 at 10.0.0.3:4000".
  [[nodiscard]] std::string name_of(raft_id id) const {
    return short_name(id) + " at " + to_string(describe(id).address);
  }

private:
  node_info self_;
  std::vector<raft_id> stored_members_;
  shared_value<node_names> names_;
  shared_value<link_table> table_;
  shared_value<caf::weak_actor_ptr> introduction_receiver_;
  shared_value<partition_map> map_;
  shared_value<std::vector<raft_id>> unresponsive_;
};

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'400, kommander::node_introduced)
