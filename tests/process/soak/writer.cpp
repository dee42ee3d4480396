#include "tests/process/soak/writer.hpp"

#include "actors/kv/messages.hpp"

namespace soak {

using namespace std::chrono_literals;
using kommander::proposal_outcome;
using std::chrono::milliseconds;
using std::chrono::steady_clock;

// -- write patterns ---------------------------------------------------------------------------------------------------

namespace {

class small_habit final : public habit {
public:
  explicit small_habit(milliseconds pause) : pause_{pause} {}

  std::map<std::string, std::string> next(const account&) override {
    ++writes_;
    return {{std::to_string(writes_ % 1000), "value of write " + std::to_string(writes_)}};
  }

  milliseconds responded(proposal_outcome) override {
    return pause_;
  }

private:
  milliseconds pause_;
  std::uint64_t writes_ = 0;
};

class file_habit final : public habit {
public:
  file_habit(const plan& run, std::atomic<bool>& wants_large)
    : source_{run},
      bytes_per_second_{run.bytes_per_second},
      goal_{std::clamp(bytes_per_second_ * static_cast<std::uint64_t>(run.duration.count()) / 2, 4 * mebibyte,
                       640 * mebibyte)},
      wants_large_{wants_large} {}

  std::map<std::string, std::string> next(const account& directory) override {
    grows_ = directory.bytes() < goal_;
    is_large_ = wants_large_;
    std::map<std::string, std::string> values;
    auto wanted = is_large_ ? 2 * large_bytes : std::min(bytes_per_second_ / 5, large_bytes);
    for (files_ = 0, bytes_ = 0; files_ < files_max && bytes_ < wanted; ++files_) {
      auto value = source_.next();
      while (is_large_ && value.size() < large_bytes)
        value += source_.next();
      if (is_large_)
        value.resize(large_bytes);
      bytes_ += value.size();
      auto number = grows_ ? added_ + files_ : (replaced_ + files_) % std::max<std::uint64_t>(added_, 1);
      values[std::to_string(number)] = std::move(value);
    }
    return values;
  }

  /// After a stall, the writer doubles its pace until it has sent the bytes of the whole time.
  milliseconds responded(proposal_outcome response) override {
    if (is_large_ && response != proposal_outcome::not_applied)
      wants_large_ = false;
    if (response != proposal_outcome::applied)
      return 500ms;
    (grows_ ? added_ : replaced_) += files_;
    sent_ += bytes_;
    auto is_late = time_for(sent_) < steady_clock::now() - begun_;
    return std::max(time_for(bytes_) / (is_late ? 2 : 1), milliseconds{20});
  }

private:
  static constexpr std::uint64_t files_max = 32;
  static constexpr std::uint64_t large_bytes = 640 * kibibyte;

  [[nodiscard]] milliseconds time_for(std::uint64_t bytes) const {
    return milliseconds{bytes * 1000 / bytes_per_second_};
  }

  value_source source_;
  std::uint64_t bytes_per_second_;
  std::uint64_t goal_;
  std::atomic<bool>& wants_large_;
  steady_clock::time_point begun_ = steady_clock::now();
  std::uint64_t added_ = 0, replaced_ = 0, sent_ = 0; ///< Files and bytes of all acknowledged writes.
  std::uint64_t files_ = 0, bytes_ = 0;               ///< Files and bytes of the last write.
  bool grows_ = true, is_large_ = false;              ///< Kind of the last write.
};

} // namespace

std::unique_ptr<habit> small_values(milliseconds pause) {
  return std::make_unique<small_habit>(pause);
}

std::unique_ptr<habit> growing_files(const plan& run, std::atomic<bool>& wants_large) {
  return std::make_unique<file_habit>(run, wants_large);
}

// -- short-lived clients ----------------------------------------------------------------------------------------------

namespace {

using write_result = kommander::failure_or<kv::committed>;

write_result write_and_close(caf::actor_system& system, const kommander::client_config& reach,
                             const kv::transaction& work) {
  auto client = kommander::spawn_client(system, reach).value();
  auto response = kv::store{system, client}.commit(work);
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  return response;
}

/// Sends the write in a session of its own to two nodes, as if the first response was lost.
write_result repeat_and_vanish(caf::actor_system& system, const kommander::client_config& reach,
                               const kv::transaction& work, std::mt19937_64& random) {
  auto microseconds = std::chrono::system_clock::now().time_since_epoch() / 1us;
  kommander::propose request{.type = kv::wire::entry_type,
                             .payloads = kommander::encode(kv::wire::command{work}),
                             .key = kv::wire::first_key(work),
                             .client = kommander::client_id{random()},
                             .sequence = static_cast<std::uint64_t>(microseconds)};
  write_result known = kommander::failure{kommander::status::errored, "no node accepts a connection"};
  auto first = random() % reach.nodes.size();
  for (auto node : {first, (first + 1) % reach.nodes.size()})
    if (auto handle = kommander::connect(system, reach.nodes[node].address, reach.connect_timeout)) {
      if (auto response = kommander::call(*handle, request, 12s))
        known = kv::committed{};
      else if (!known && kommander::outcome(known.error().code) == proposal_outcome::not_applied)
        known = response.error();
    }
  return known;
}

} // namespace

writer::sender short_lived_clients(caf::actor_system& system, const kommander::client_config& reach) {
  return [&system, reach, random = std::mt19937_64{}](const kv::transaction& work) mutable {
    return random() % 4 == 0 ? write_and_close(system, reach, work) : repeat_and_vanish(system, reach, work, random);
  };
}

// -- watch ------------------------------------------------------------------------------------------------------------

void directory_watch::begin() {
  auto listener = [to = inbox_](kommander::failure_or<kv::watch_update> next, const std::function<void()>& more) {
    std::unique_lock guard{to->mutex};
    to->changed.notify_all();
    if (!next) {
      to->ended = next.error();
      return;
    }
    to->position = next->position;
    for (const auto& each : next->events)
      to->latest = to->items.emplace_back(each.current).mod_revision;
    guard.unlock();
    more();
  };
  running_ = store_.watch({prefix_, false, inbox_->position}, listener);
}

kommander::failure_or<std::vector<kv::item>> directory_watch::changes_up_to(kv::revision wanted,
                                                                            const std::stop_token& stop) {
  if (!running_)
    begin();
  std::unique_lock guard{inbox_->mutex};
  auto has_all = [&] { return !inbox_->position.empty() && inbox_->latest >= wanted; };
  inbox_->changed.wait_for(guard, stop, 10s, [&] { return has_all() || inbox_->ended; });
  if (auto why = std::exchange(inbox_->ended, std::nullopt)) {
    guard.unlock();
    running_.reset();
    return *why;
  }
  if (!has_all())
    return kommander::failure{kommander::status::proposal_timeout,
                              "the watch has not reported revision " + to_string(wanted)};
  return std::exchange(inbox_->items, {});
}

// -- writer -----------------------------------------------------------------------------------------------------------

writer::writer(std::string prefix, kommander::partition_id partition, std::unique_ptr<habit> how, kv::store reader,
               sender send)
  : partition_{partition},
    habit_{std::move(how)},
    reader_{std::move(reader)},
    watch_{reader_, prefix},
    send_{std::move(send)},
    account_{std::move(prefix)},
    thread_{[this](const std::stop_token& stop) { run(stop); }} {}

tally writer::count() const {
  std::lock_guard guard{mutex_};
  if (!violation_.empty())
    throw std::runtime_error{violation_};
  auto result = tally_;
  result.stored_bytes = account_.bytes();
  result.latest = account_.latest();
  return result;
}

void writer::compare(kv::revision begun, const imprints& found) const {
  std::lock_guard guard{mutex_};
  account_.compare(begun, found);
}

void writer::run(const std::stop_token& stop) {
  try {
    // The next write waits for the changes, so the account also knows the order of the acknowledged writes.
    for (auto is_checked = false; !stop.stop_requested();) {
      auto begun = steady_clock::now();
      auto writes = is_writing_.load();
      auto pause = writes && is_checked ? write() : 200ms;
      is_checked = read_changes(stop);
      std::unique_lock guard{mutex_};
      tally_.rests = !writes && is_checked;
      stopped_.wait_until(guard, stop, begun + pause, [] { return false; });
    }
  } catch (const std::exception& x) {
    std::lock_guard guard{mutex_};
    violation_ = x.what();
  }
}

milliseconds writer::write() {
  auto values = habit_->next(account_);
  std::unique_lock guard{mutex_};
  auto work = account_.begin(values);
  guard.unlock();
  auto response = send_(work);
  auto code = response ? kommander::status::success : response.error().code;
  auto fate = kommander::outcome(code);
  guard.lock();
  account_.end(fate);
  tally_.acknowledged += fate == proposal_outcome::applied ? 1 : 0;
  tally_.rejected += fate == proposal_outcome::not_applied ? 1 : 0;
  tally_.rejected_for_space += code == kommander::status::disk_full ? 1 : 0;
  tally_.unknown += fate == proposal_outcome::unknown ? 1 : 0;
  tally_.last_error = response ? "" : std::string{to_string(code)} + ": " + response.error().message;
  for (const auto& [name, value] : values)
    tally_.sent_bytes += response ? value.size() : 0;
  return habit_->responded(fate);
}

/// Each write changes the key with its number, so the revision of that key tells how far the watch must come.
bool writer::read_changes(const std::stop_token& stop) {
  auto last = reader_.get(account_.number_key());
  auto is_known = last || kv::rejection_of(last.error()) == kv::rejection_code::missing;
  auto news = is_known ? watch_.changes_up_to(last ? last->mod_revision : kv::revision{}, stop) : last.error();
  std::lock_guard guard{mutex_};
  if (!news && news.error().code == kommander::status::snapshot_required)
    throw std::runtime_error{news.error().message};
  if (!news) {
    tally_.last_error = "reading: " + news.error().message;
    return false;
  }
  account_.take(*news);
  account_.take({});
  return true;
}

} // namespace soak
