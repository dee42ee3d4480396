#include "net/http/copying.hpp"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <limits>
#include <memory>
#include <thread>

#include "actors/common/byte_order.hpp"
#include "actors/common/entry_line.hpp"
#include "actors/common/running_digest.hpp"
#include "actors/common/times.hpp"
#include "net/http/routes.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

constexpr std::size_t piece_bytes = std::size_t{256} << 10;

/// Time for a part of the log, and until a partition has reached a wanted entry.
constexpr auto part_time_max = 30s;

/// Duration after which a stream without an end of its own ends. The visitor continues after its last entry. Other streams
/// fail after this time without an entry.
constexpr auto stream_time_max = 1h;

/// Time without an entry after which an empty line shows the visitor, and the port, that the connection is alive.
constexpr auto silence_time_max = 10s;

/// Pause between two questions whether the leader's clock has passed a time.
constexpr auto clock_pause = 100ms;

/// Timeout of one attempt to confirm a leader.
constexpr auto confirmation_timeout = 2s;

/// Interval of the empty lines of a hold and of a digest.
constexpr auto sign_of_life_interval = 250ms;

/// Owner of retained entries. Ends with the node, or with `end_copy`.
caf::behavior hold_entries(caf::event_based_actor* self, const raft_actor& node) {
  cafx::use_library_handlers(self);
  self->monitor(node);
  self->set_down_handler([self](const caf::down_msg&) { self->quit(); });
  return {[self](const end_copy&) { self->quit(); }};
}

caf::actor spawn_holder(const raft_actor& node) {
  return caf::actor_cast<caf::strong_actor_ptr>(node)->home_system->spawn(hold_entries, node);
}

copy_number next_copy() {
  static std::atomic<copy_number> last{0};
  return ++last;
}

std::uint64_t number_in(const http_question& question, const char* name, std::uint64_t fallback, std::uint64_t max) {
  if (!question.query.contains(name))
    return fallback;
  const auto& text = question.query.at(name);
  std::uint64_t value = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || end != text.data() + text.size() || value > max)
    throw bad_input(std::string{name} + " is \"" + text + "\", but must be a number up to " + std::to_string(max));
  return value;
}

constexpr auto number_max = std::numeric_limits<std::uint64_t>::max();

/// A log without an end belongs to no backup, so it never uses the reserve.
consumer copying_client(const http_question& question, bool has_end = true) {
  return consumer_of(question.sender, has_end ? access_right::administer : access_right::read);
}

void take_place(admission_control::claim& place) {
  if (auto taken = place.try_resize(1); !taken)
    throw problem_of(taken.error());
}

} // namespace

// -- one copy ---------------------------------------------------------------------------------------------------------

partition_copy::partition_copy(const node_access& node, port_copies& all, partition_id partition, consumer client)
  : node_{node},
    client_{std::move(client)},
    place_{all.admission, client_resource::copies, client_},
    partition_{partition},
    number_{next_copy()} {
  auto handle = node_.handle();
  take_place(place_);
  holder_ = spawn_holder(handle);
}

partition_copy::~partition_copy() {
  caf::anon_send(holder_, end_copy{});
  try {
    caf::anon_send(caf::actor_cast<copy_source>(node_.handle()), end_copy{partition_, number_});
  } catch (const problem&) { // the node has ended, and the copy with it
  }
}

void partition_copy::hold(log_index index) {
  auto held = call(caf::actor_cast<copy_source>(node_.handle()), retain_for_client{partition_, index, holder_, client_},
                   answer_time);
  if (held)
    return;
  auto why = problem_of(held.error());
  if (why.code == status::snapshot_required) {
    why.http = 410;
    why.first_index = node_.ask(get_partition_status{partition_}).first.value();
  }
  throw problem{std::move(why)};
}

state_part partition_copy::read_state(std::uint64_t offset, std::chrono::milliseconds patience, log_index at) {
  return node_.copy(copy_state{partition_, number_, offset, piece_bytes, at}, patience);
}

std::vector<entry> partition_copy::read_log(log_index first, std::chrono::milliseconds patience) {
  try {
    auto waits = patience > 0ms;
    return node_.copy(copy_log{partition_, number_, first, piece_bytes, waits}, waits ? patience : part_time_max)
      .entries;
  } catch (const problem& why) {
    if (why.code != status::proposal_timeout)
      throw;
    return {};
  }
}

std::optional<log_index> partition_copy::last_until(std::uint64_t milliseconds) {
  get_status what;
  what.partitions = {partition_};
  what.node = node_.ask(get_leader{partition_}).leader.id;
  auto leader = node_.ask(std::move(what));
  if (leader.clock.milliseconds() <= milliseconds || leader.partitions.empty()
      || leader.partitions.front().role != raft_role::leader || !is_confirmed(leader.partitions.front()))
    return std::nullopt;
  return leader.partitions.front().last; // read after the clock
}

/// A deposed leader does not know the entries that its successor has acknowledged (Raft paper, section 8).
bool partition_copy::is_confirmed(const partition_status& leader) const {
  auto barrier = call(node_.handle(),
                      read_barrier{.partition = partition_,
                                   .policy = read_policy::follower,
                                   .timeout = confirmation_timeout,
                                   .expected_term = leader.term},
                      answer_time);
  if (barrier || barrier.error().code != status::errored)
    return barrier.ok();
  // A stopped state machine rejects barriers, but its log must still get into a backup. The terms of the voters prove the same.
  auto agree = [&](const std::vector<raft_id>& voters) {
    auto has_term = [&](const auto& x) {
      return !x.second.partitions.empty() && x.second.partitions.front().term == leader.term;
    };
    return 2 * std::ranges::count_if(node_.ask_all(voters, get_status{{partition_}}, confirmation_timeout), has_term)
           > std::ssize(voters);
  };
  return agree(leader.voters) && (leader.former_voters.empty() || agree(leader.former_voters));
}

namespace {

// -- holds ------------------------------------------------------------------------------------------------------------

/// Retains entries of any partitions between the copies of one visitor, as long as the visitor stays connected.
class visitor_hold {
public:
  visitor_hold(const node_access& node, port_copies& all, const consumer& client)
    : all_{all},
      place_{all.admission, client_resource::copies, client} {
    take_place(place_);
    auto handle = node.handle();
    std::lock_guard guard{all_.mutex};
    while (all_.holds.contains(number_))
      ++number_;
    all_.holds.emplace(number_, spawn_holder(handle));
  }

  ~visitor_hold() {
    std::lock_guard guard{all_.mutex};
    caf::anon_send(all_.holds.extract(number_).mapped(), end_copy{});
  }

  visitor_hold(const visitor_hold&) = delete;
  visitor_hold& operator=(const visitor_hold&) = delete;

  [[nodiscard]] std::uint64_t number() const noexcept {
    return number_;
  }

private:
  port_copies& all_;
  admission_control::claim place_;
  std::uint64_t number_ = wall_microseconds(); ///< Differs from those before a restart.
};

http_answer open_hold(const http_services& services, const http_question& question) {
  auto hold = std::make_shared<visitor_hold>(services.node, services.copies, copying_client(question));
  http_answer answer{200, {}, "text/plain"};
  answer.next = [hold, is_first = true]() mutable -> std::optional<std::string> {
    if (std::exchange(is_first, false))
      return std::to_string(hold->number()) + "\n";
    std::this_thread::sleep_for(sign_of_life_interval);
    return "\n";
  };
  return answer;
}

/// Returns the owner of the hold that the request names; null if it names none. Throws `problem` if the hold has ended.
caf::actor holder_in(const http_services& services, const http_question& question) {
  if (!question.query.contains("hold"))
    return {};
  if (auto reason = missing_right(question.sender, access_right::administer, false); !reason.empty())
    throw bad_input("the parameter hold belongs to backups: " + reason, 403);
  auto number = number_in(question, "hold", 0, number_max);
  std::lock_guard guard{services.copies.mutex};
  auto found = services.copies.holds.find(number);
  if (found == services.copies.holds.end())
    throw bad_input("there is no hold " + std::to_string(number)
                      + " on this node: a hold ends with the connection of its request to /v1/hold",
                    404);
  return found->second;
}

// -- the state --------------------------------------------------------------------------------------------------------

http_answer send_state(const http_services& services, const http_question& question) {
  auto partition = question.partition();
  auto holder = holder_in(services, question);
  auto patience = services.config.snapshot_step_timeout;
  auto copy = std::make_shared<partition_copy>(services.node, services.copies, partition, copying_client(question));
  copy->hold({});
  services.node.ask(read_barrier{partition, read_policy::follower}); // the copy has all acknowledged entries
  auto first = copy->read_state(0, patience);
  copy->hold(first.index + 1);
  if (holder)
    services.node.copy(retain_for_client{partition, first.index + 1, holder, copying_client(question)}, answer_time);
  http_answer answer{200, {}, "application/octet-stream"};
  answer.headers = {{"Kommander-Index", to_string(first.index)},
                    {"Kommander-Time", std::to_string(first.milliseconds)}};
  std::uint64_t offset = 0;
  answer.next = [copy, offset, patience,
                 part = std::optional{std::move(first)}]() mutable -> std::optional<std::string> {
    if (!part)
      return std::nullopt;
    auto data = std::string{part->data.view()};
    offset += data.size();
    part = part->last ? std::nullopt : std::optional{copy->read_state(offset, patience)};
    return data;
  };
  return answer;
}

/// Digest of the state after a given entry, to compare replicas. Empty lines precede it while a large state is read.
class digest_stream {
public:
  digest_stream(const http_services& services, const http_question& question)
    : copy_{services.node, services.copies, question.partition(), copying_client(question)},
      patience_{services.config.snapshot_step_timeout},
      part_{copy_.read_state(0, part_time_max, log_index{number_in(question, "at", 0, number_max)})},
      data_begin_{head_bytes + read_little_endian(part_.data.view().substr(0, head_bytes))} {}

  std::optional<std::string> read() {
    if (ended_)
      return std::nullopt;
    for (auto end = std::chrono::steady_clock::now() + sign_of_life_interval; !part_.last;) {
      if (std::chrono::steady_clock::now() >= end)
        return "\n";
      add_part();
      part_ = copy_.read_state(offset_, patience_);
    }
    add_part();
    ended_ = true;
    return text_of({{"index", part_.index.value()},
                    {"library", std::to_string(part_.library)},
                    {"bytes", digest_.text()},
                    {"records", std::to_string(part_.records)},
                    {"size", offset_ - data_begin_}});
  }

private:
  /// Size of the length of the library's state, which begins a snapshot.
  static constexpr std::size_t head_bytes = 4;

  /// Leaves the library's state out, because its results may differ between healthy replicas.
  void add_part() {
    auto skipped = std::min<std::uint64_t>(data_begin_ - std::min(data_begin_, offset_), part_.data.size());
    digest_.add(part_.data.view().substr(skipped));
    offset_ += part_.data.size();
  }

  partition_copy copy_;
  const std::chrono::milliseconds patience_;
  state_part part_;                ///< Next part for the digest.
  const std::uint64_t data_begin_; ///< Position of the state machine's data.
  running_digest digest_;
  std::uint64_t offset_ = 0;
  bool ended_ = false;
};

http_answer show_digest(const http_services& services, const http_question& question) {
  http_answer answer{200, {}};
  answer.next = [stream = std::make_shared<digest_stream>(services, question)] { return stream->read(); };
  return answer;
}

// -- the log ----------------------------------------------------------------------------------------------------------

/// Stream of committed entries.
class log_stream {
public:
  log_stream(std::shared_ptr<partition_copy> copy, log_index first, std::optional<std::uint64_t> until, bool follows)
    : copy_{std::move(copy)},
      next_{first},
      until_{until},
      follows_{follows} {
    copy_->hold(first);
  }

  /// Returns the next lines. Unset: the stream ends.
  std::optional<std::string> read() {
    auto is_endless = follows_ && !until_;
    auto is_late = std::chrono::steady_clock::now() >= end_;
    if (ended_ || (is_endless && is_late))
      return std::nullopt;
    if (is_late) // the answer stays incomplete, which the visitor notices
      throw problem{504, status::proposal_timeout, "the partition has had no further entry for an hour"};
    auto patience = until_ ? clock_pause : follows_ ? std::chrono::milliseconds{silence_time_max} : 0ms;
    auto entries = copy_->read_log(next_, patience);
    if (entries.empty())
      return read_nothing();
    std::string lines;
    for (const auto& found : entries) {
      ended_ = until_ && found.time.milliseconds() > *until_;
      if (ended_)
        return lines;
      lines += to_line(found);
      next_ = found.index + 1;
    }
    copy_->hold(next_);
    if (!is_endless)
      end_ = std::chrono::steady_clock::now() + stream_time_max;
    return lines;
  }

private:
  std::optional<std::string> read_nothing() {
    if (until_) {
      auto last = copy_->last_until(*until_);
      return last && next_ > *last ? std::nullopt : std::optional{std::string{"\n"}};
    }
    return follows_ ? std::optional{std::string{"\n"}} : std::nullopt;
  }

  const std::shared_ptr<partition_copy> copy_;
  log_index next_;
  const std::optional<std::uint64_t> until_; ///< Last time of an entry, in milliseconds since 1970.
  const bool follows_;
  bool ended_ = false;
  std::chrono::steady_clock::time_point end_ = std::chrono::steady_clock::now() + stream_time_max;
};

http_answer send_log(const http_services& services, const http_question& question) {
  log_index from{number_in(question, "from", 1, number_max)};
  std::optional<std::uint64_t> until;
  if (question.query.contains("until"))
    until = number_in(question, "until", 0, hlc_timestamp::milliseconds_max);
  auto follows = number_in(question, "follow", 1, 1) == 1;
  auto holder = holder_in(services, question);
  auto copy = std::make_shared<partition_copy>(services.node, services.copies, question.partition(),
                                               copying_client(question, until || !follows));
  auto stream = std::make_shared<log_stream>(std::move(copy), std::max(from, log_index{1}), until, follows);
  if (holder)
    services.node.ask(release{question.partition(), holder}); // the stream now retains what it still needs
  http_answer answer{200, {}, "application/x-ndjson"};
  answer.next = [stream] { return stream->read(); };
  return answer;
}

constexpr own_route copy_route(std::string_view path, decltype(own_route::answer) answer, std::string_view fields,
                               std::string_view result, std::string_view summary) {
  return {"GET", path, access_right::administer, http_work::copy, answer, fields, result, summary};
}

constexpr own_route copy_table[] = {
  copy_route("/v1/hold", open_hold, "", "text/plain", "Opens a hold, which retains entries until the connection ends"),
  {"GET", "/v1/partitions/{id}/log", access_right::read, http_work::copy, send_log,
   "from:number until:number follow:number hold:number", "application/x-ndjson",
   "The committed entries, one in each line"},
  copy_route("/v1/partitions/{id}/state", send_state, "hold:number", "application/octet-stream",
             "The state of a partition"),
  copy_route("/v1/partitions/{id}/digest", show_digest, "at:number", "Digest", "Digests of the state after an entry"),
};

} // namespace

std::span<const own_route> copying_routes() {
  return copy_table;
}

} // namespace kommander::net
