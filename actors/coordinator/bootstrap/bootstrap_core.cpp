#include "actors/coordinator/bootstrap/bootstrap_core.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/log_metadata.hpp"
#include "kommander/config.hpp"

namespace kommander {

namespace {

/// A ticket's lower half is its attempt number. The upper half is random.
constexpr std::uint64_t attempt_of_ticket(std::uint64_t ticket) noexcept {
  return ticket & 0xffffffff;
}

/// Numeric addresses are not compared, because they may differ behind NAT.
bool host_names_differ(const std::string& one, const std::string& other) {
  auto x = parse_endpoint(one);
  auto y = parse_endpoint(other);
  return x && y && x->host != y->host && !is_numeric_address(x->host) && !is_numeric_address(y->host);
}

std::string describe_restore(const std::string& backup) {
  return backup.empty() ? "has restored no backup" : "has restored " + backup;
}

} // namespace

bootstrap_core::bootstrap_core(bootstrap_options options)
  : options_{std::move(options)},
    random_{options_.random},
    attempt_number_{attempt_of_ticket(next_random())} {
  for (auto name : options_.initial_members)
    if (!is_same_node(name, options_.self))
      peers_.emplace(name, peer{});
}

/// Never 0.
std::uint64_t bootstrap_core::next_random() {
  return random_.next() | 1;
}

void bootstrap_core::tick(time_point now) {
  now_ = std::max(now_, now);
  started_at_ = started_at_.value_or(now_);
  try_bootstrap();
}

void bootstrap_core::on_peer_connected(raft_id id) {
  peers_.try_emplace(without_disk(id));
}

void bootstrap_core::on_response(raft_id name, const bootstrap_reply& reply, time_point sent_at) {
  auto found = peers_.find(without_disk(name));
  if (found == peers_.end() || now_ - sent_at > options_.response_ttl)
    return;
  if (reply.found.cluster != 0 && may_adopt(reply.found))
    return adopt(reply.found);
  if (reply.found.cluster != 0) {
    found->second.response.reset();
    rejections_[found->first] = "it already belongs to cluster " + format_cluster_id(reply.found.cluster)
                                + ". To join that cluster, start with an empty data directory instead of a restored "
                                  "one. To replace it, stop all its nodes, and restore the backup on each";
  } else if (reply.code == status::success && attempt_of_ticket(reply.ticket) == attempt_number_) {
    found->second.response = reply;
    found->second.sent_at = sent_at;
    rejections_.erase(found->first);
  } else if (reply.code == status::invalid_argument) {
    rejections_[found->first] = reply.reason + ". Start all initial members with the same list";
  } else if (reply.code == status::version_conflict) {
    rejections_[found->first] = reply.reason + ". Run the same restore command on all initial members";
  }
  try_bootstrap();
}

/// A restored log must not become a replica of a cluster that has begun without it.
bool bootstrap_core::may_adopt(const cluster_record& record) const {
  return options_.restored_backup.empty() || std::ranges::binary_search(record.members, options_.self);
}

bootstrap_request bootstrap_core::request_with(const cluster_record& record, std::uint64_t ticket) const {
  return {options_.initial_members, record, ticket, options_.addresses, options_.restored_backup};
}

void bootstrap_core::adopt(const cluster_record& record) {
  if (decision_)
    return;
  auto is_member = std::ranges::binary_search(record.members, options_.self);
  decision_ = is_member ? record : cluster_record{record.cluster, {}};
}

bool bootstrap_core::has_same_initial_members(raft_id other, const bootstrap_request& request) const {
  if (request.initial_members != options_.initial_members)
    return false;
  auto count = std::min(request.addresses.size(), options_.addresses.size());
  for (std::size_t i = 0; i < count; ++i)
    if (auto member = options_.initial_members[i]; !is_same_node(member, other) && !is_same_node(member, options_.self)
                                                   && host_names_differ(request.addresses[i], options_.addresses[i]))
      return false;
  return true;
}

bootstrap_reply bootstrap_core::on_request(raft_id from, const bootstrap_request& request) {
  bootstrap_reply reply{status::success, options_.self, {}, {}, 0};
  auto& ticket = tickets_[without_disk(from)];
  auto has_record = request.found.cluster != 0;
  if (has_record && ticket != 0 && request.ticket == ticket && may_adopt(request.found))
    adopt(request.found);
  else if (!has_record && attempt_of_ticket(request.ticket) != attempt_of_ticket(ticket))
    ticket = next_random() << 32 | attempt_of_ticket(request.ticket);
  reply.ticket = ticket;
  if (decision_) {
    reply.found = *decision_;
  } else if (!has_same_initial_members(from, request)) {
    reply.code = status::invalid_argument;
    reply.reason = "it was started with other initial members: "
                   + (options_.initial_member_names.empty() ? format_node_list(options_.initial_members)
                                                            : options_.initial_member_names);
  } else if (request.restored_backup != options_.restored_backup) {
    reply.code = status::version_conflict;
    reply.reason = "it " + describe_restore(options_.restored_backup) + ", but this node "
                   + describe_restore(request.restored_backup);
  }
  return reply;
}

std::vector<bootstrap_core::outgoing_request> bootstrap_core::take_requests() {
  auto result = std::exchange(record_requests_, {});
  if (decision_)
    return {};
  for (auto& [name, other] : peers_)
    if (other.next_poll <= now_) {
      other.next_poll = now_ + options_.poll_interval;
      result.push_back({name, request_with({}, attempt_number_)});
    }
  return result;
}

std::vector<raft_id> bootstrap_core::missing_members() const {
  auto has_responded = [this](const peer& other) {
    return other.response && now_ - other.sent_at <= options_.response_ttl;
  };
  std::vector<raft_id> result;
  for (auto name : options_.initial_members)
    if (auto found = peers_.find(name); found != peers_.end() && !has_responded(found->second))
      result.push_back(name);
  return result;
}

/// Sends the record to all initial members and starts the next attempt. That attempt needs fresh responses, which show
/// whether a member has adopted the record.
void bootstrap_core::try_bootstrap() {
  auto is_bootstrap_node = without_disk(options_.self) == options_.initial_members.front();
  if (decision_ || !is_bootstrap_node || !started_at_ || now_ - *started_at_ < options_.initial_delay
      || !missing_members().empty())
    return;
  cluster_record record{0, {options_.self}};
  for (auto name : options_.initial_members)
    if (auto found = peers_.find(name); found != peers_.end())
      record.members.push_back(found->second.response->leader);
  std::ranges::sort(record.members);
  auto is_retry = last_record_ && last_record_->members == record.members;
  record.cluster = is_retry ? last_record_->cluster : next_random();
  last_record_ = record;
  for (auto name : options_.initial_members)
    if (auto found = peers_.find(name); found != peers_.end()) {
      auto ticket = std::exchange(found->second.response, std::nullopt)->ticket;
      found->second.next_poll = now_ + options_.poll_interval;
      record_requests_.push_back({name, request_with(record, ticket)});
    }
  attempt_number_ = attempt_of_ticket(next_random());
}

} // namespace kommander
