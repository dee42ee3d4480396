#include "actors/common/audit.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "actors/common/times.hpp"

#include "actors/common/node_local.hpp"

namespace kommander {

namespace {

/// Double quotes delimit the fields, so they are replaced to keep a caller from injecting fields.
std::string audit_field(std::string_view text) {
  auto is_long = text.size() > audit_trail::text_bytes_max;
  auto safe = escaped(text.substr(0, audit_trail::text_bytes_max)) + (is_long ? "..." : "");
  std::ranges::replace(safe, '"', '\'');
  return safe;
}

audit_line audit_line_of(const caller& sender, std::string_view request, std::string_view result, bool is_rejection) {
  return {wall_microseconds() / 1000, audit_field(sender.name), audit_field(sender.address),
          audit_field(request),       audit_field(result),      is_rejection};
}

} // namespace

void audit_trail::record(const caller& sender, std::string_view request, std::string_view result) {
  append(change_lines_, audit_line_of(sender, request, result, /*is_rejection=*/false), 0);
}

void audit_trail::reject(access_port port, const caller& sender, bool is_authenticated, std::string_view request,
                         std::string_view reason, clock::time_point now) {
  constexpr std::chrono::seconds interval{1};
  std::unique_lock guard{mutex_};
  ++(is_authenticated ? rejection_counts_[port].forbidden : rejection_counts_[port].unknown);
  auto& next_allowed = next_log_allowed_at_.try_emplace(is_authenticated, now).first->second;
  if (next_allowed > now + (rejection_burst - 1) * interval) {
    ++suppressed_lines_;
    return;
  }
  next_allowed = std::max(next_allowed, now) + interval;
  auto skipped = std::exchange(suppressed_lines_, 0);
  guard.unlock();
  append(rejection_lines_, audit_line_of(sender, request, "rejected: " + std::string{reason}, /*is_rejection=*/true),
         skipped);
}

void audit_trail::append(std::deque<audit_line>& lines, audit_line line, std::uint64_t skipped) {
  log_->log(line.is_rejection ? spdlog::level::warn : spdlog::level::info,
            R"(audit: credential="{}" address="{}" request="{}" result="{}"{})", line.credential, line.address,
            line.request, line.result, skipped > 0 ? " rejections_without_a_line=" + std::to_string(skipped) : "");
  std::scoped_lock guard{mutex_};
  if (lines.size() == history_max)
    lines.pop_front();
  lines.push_back(std::move(line));
}

std::vector<audit_line> audit_trail::recent() const {
  std::unique_lock guard{mutex_};
  std::vector<audit_line> all{change_lines_.begin(), change_lines_.end()};
  all.insert(all.end(), rejection_lines_.begin(), rejection_lines_.end());
  guard.unlock();
  std::ranges::stable_sort(all, {}, &audit_line::time);
  return all;
}

access_rejections audit_trail::rejections(access_port port) const {
  std::scoped_lock guard{mutex_};
  auto found = rejection_counts_.find(port);
  return found != rejection_counts_.end() ? found->second : access_rejections{};
}

std::string audit_trail::credentials_problem() const {
  std::scoped_lock guard{mutex_};
  return credential_problems_.empty() ? std::string{} : credential_problems_.begin()->second;
}

void audit_trail::set_credentials_problem(const std::string& file, std::string text) {
  std::unique_lock guard{mutex_};
  auto changed = std::exchange(credential_problems_[file], text) != text;
  guard.unlock();
  if (changed)
    log_->error("the previous credentials stay in use: {}", text);
}

std::string audit_trail::credentials_digest() const {
  std::scoped_lock guard{mutex_};
  return credential_digests_.empty() ? std::string{}
                                     : credential_digests_.rbegin()->second; // prefer a real file to "none"
}

void audit_trail::set_credentials_digest(const std::string& file, std::string digest, std::size_t credentials) {
  std::unique_lock guard{mutex_};
  credential_problems_.erase(file);
  auto previous = std::exchange(credential_digests_[file], digest);
  guard.unlock();
  if (!previous.empty() && previous != digest)
    record({"*this node", {}}, "read the changed credentials file",
           std::to_string(credentials) + " credentials, digest " + digest);
}

std::shared_ptr<audit_trail> audit_trail_of(const void* system, std::uint64_t raft_actor_id) {
  return node_local<audit_trail>(system, raft_actor_id);
}

} // namespace kommander
