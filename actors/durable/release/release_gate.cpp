#include "actors/durable/release/release_gate.hpp"

#include "actors/durable/schema/schema.hpp"

namespace kommander::durable {

namespace {

/// A full cache starts over, which costs each client one round trip.
constexpr std::size_t compatible_clients_max = 4096;

constexpr std::size_t client_schema_bytes_max = std::size_t{256} << 10;

} // namespace

void release_gate::open(std::shared_ptr<const catalog> current, std::vector<std::string> outdated) {
  std::lock_guard guard{mutex_};
  catalog_ = std::move(current);
  outdated_ = std::move(outdated);
  compatible_.clear();
  is_open_ = true;
}

std::vector<std::string> release_gate::outdated() const {
  std::lock_guard guard{mutex_};
  return outdated_;
}

void release_gate::close(failure reason, std::string remedy, std::vector<std::uint64_t> causes) {
  std::lock_guard guard{mutex_};
  reason_ = std::move(reason);
  remedy_ = std::move(remedy);
  causes_ = std::move(causes);
  is_open_ = false;
}

std::optional<failure> release_gate::blocker() const {
  std::lock_guard guard{mutex_};
  if (is_open_)
    return std::nullopt;
  return failure{reason_.code, reason_.message + (remedy_.empty() ? "" : ". " + remedy_)};
}

std::optional<reported_problem> release_gate::problem() const {
  std::lock_guard guard{mutex_};
  if (is_open_ && !index_error_.empty())
    return reported_problem{
      .subject = "The indexes of the application release",
      .text =
        "The cluster cannot store them, so their queries fail, and so do changes of unique keys: " + index_error_ + ".",
      .remedy = "Start a release that retires unused indexes, or whose indexed fields have "
                "shorter defaults.",
      .code = finding_code::index_blocked};
  if (is_open_ || remedy_.empty())
    return std::nullopt;
  return reported_problem{.subject = "The application release",
                          .text = "It serves no actors, because " + reason_.message + ".",
                          .remedy = remedy_ + ".",
                          .code = finding_code::handlers_stopped,
                          .causes = causes_};
}

void release_gate::reject_indexes(std::string reason) {
  std::lock_guard guard{mutex_};
  index_error_ = std::move(reason);
}

void release_gate::set_indexes(index_catalog latest) {
  std::unique_lock lock{mutex_};
  if (latest.version <= indexes_->version)
    return;
  indexes_ = std::make_shared<index_catalog>(std::move(latest));
  index_version_ = indexes_->version;
  auto watchers = index_watchers_;
  lock.unlock();
  for (const auto& weak : watchers)
    if (auto on_change = weak.lock())
      (*on_change)();
}

index_catalog_ptr release_gate::indexes() const {
  std::lock_guard guard{mutex_};
  return indexes_;
}

std::shared_ptr<void> release_gate::watch_indexes(std::function<void()> on_change) {
  auto watcher = std::make_shared<std::function<void()>>(std::move(on_change));
  std::lock_guard guard{mutex_};
  std::erase_if(index_watchers_, [](const auto& each) { return each.expired(); });
  index_watchers_.push_back(watcher);
  return watcher;
}

std::optional<failure> release_gate::check(const request_batch& batch) {
  std::unique_lock lock{mutex_};
  if (!catalog_ || batch.schema_digest == 0 || compatible_.contains(batch.schema_digest))
    return std::nullopt;
  auto current = catalog_;
  lock.unlock();
  if (batch.schema.empty())
    return failure{status::not_found, "the leader has not seen this client's schema yet"};
  if (auto error = check_size("the client's schema", batch.schema.size(), client_schema_bytes_max))
    return failure{status::schema_conflict, error->message};
  auto client = decode<schema>(batch.schema);
  if (auto agrees = client ? check_client(*current, *client) : client.error(); !agrees)
    return failure{status::schema_conflict, agrees.error().message};
  lock.lock();
  if (compatible_.size() >= compatible_clients_max)
    compatible_.clear();
  if (current == catalog_)
    compatible_.insert(hash64(batch.schema.view())); // not the digest that the client claims
  return std::nullopt;
}

} // namespace kommander::durable
