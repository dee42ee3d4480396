// Streams a partition's state and log to clients. Each copy retains the entries that its client still needs.
#include <algorithm>
#include <atomic>
#include <limits>
#include <memory>
#include <sstream>
#include <thread>

#include "actors/caf/monitor.hpp"
#include "actors/common/byte_order.hpp"
#include "actors/common/entry_line.hpp"
#include "actors/common/node_counters.hpp"
#include "actors/common/node_local.hpp"
#include "actors/common/running_digest.hpp"
#include "actors/common/strings.hpp"
#include "actors/common/times.hpp"
#include "net/http/api/archive_lease.hpp"
#include "net/http/api/routes.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

constexpr std::size_t copy_chunk_bytes = std::size_t{256} << 10;

/// Timeout for reading part of the log, and for a partition to reach a requested index.
constexpr auto copy_read_timeout = 30s;

/// An unbounded stream ends after this time, and the client resumes after its last entry. A bounded stream fails after
/// this long without an entry.
constexpr auto stream_duration_max = 1h;

/// An idle log stream sends an empty line this often, so both ends know that the connection is alive.
constexpr auto idle_stream_interval = 10s;

/// How often to check whether the leader's clock has passed a given time.
constexpr auto clock_poll_interval = 100ms;

/// Timeout of one attempt to confirm a leader.
constexpr auto confirmation_timeout = 2s;

/// Interval between empty lines in hold and digest responses.
constexpr auto empty_line_interval = 250ms;

/// Owns retained entries. Exits with the node, or on `end_copy`.
caf::behavior hold_entries(caf::event_based_actor* self, const raft_actor& node) {
  cafx::use_library_handlers(self);
  cafx::monitor_until_exit(self, node);
  self->set_down_handler([self](const caf::down_msg&) { self->quit(); });
  return {[self](const end_copy&) { self->quit(); }};
}

caf::actor spawn_holder(const raft_actor& node) {
  return caf::actor_cast<caf::strong_actor_ptr>(node)->home_system->spawn(hold_entries, node);
}

copy_number next_copy_number() {
  static std::atomic<copy_number> last{0};
  return ++last;
}

std::uint64_t numeric_parameter(const api_request& request, const char* name, std::uint64_t fallback,
                                std::uint64_t max) {
  if (!request.query.contains(name))
    return fallback;
  const auto& text = request.query.at(name);
  auto value = parse_number(text);
  if (!value || *value > max)
    throw bad_input(std::string{name} + " is \"" + text + "\", but must be a number up to " + std::to_string(max));
  return *value;
}

constexpr auto number_max = std::numeric_limits<std::uint64_t>::max();

/// An unbounded log stream is not part of a backup, so it never uses the reserve.
consumer copy_consumer(const api_request& request, bool is_bounded = true) {
  auto sender = request.sender;
  if (sender.backs_up)
    sender.permission = access_level::administer;
  return consumer_of(sender, is_bounded ? access_level::administer : access_level::read);
}

void require_backup_permission(const api_request& request, const std::string& parameter) {
  if (!request.sender.may_back_up())
    throw bad_input("the parameter " + parameter + " belongs to backups: "
                      + missing_permission(request.sender, access_level::administer, /*checks_keys=*/false),
                    403);
}

/// True if the client takes what this replica has, although a majority has not confirmed it.
bool is_salvage(const api_request& request) {
  if (numeric_parameter(request, "salvage", 0, 1) == 0)
    return false;
  require_backup_permission(request, "salvage");
  return true;
}

void acquire_slot(admission_control::claim& slot) {
  if (auto taken = slot.try_resize(1); !taken)
    throw problem_of(taken.error());
}

// -- one copy ---------------------------------------------------------------------------------------------------------

/// One copy in progress. Destroying it releases the retained entries and the state machine's export. All other
/// functions throw `problem` on failure.
class partition_copy {
public:
  partition_copy(const node_access& node, copy_registry& registry, partition_id partition, consumer client)
    : node_{node},
      client_{std::move(client)},
      slot_{registry.admission, client_resource::copies, client_},
      partition_{partition},
      number_{next_copy_number()} {
    auto handle = node_.handle();
    acquire_slot(slot_);
    holder_ = spawn_holder(handle);
  }

  ~partition_copy() {
    caf::anon_send(holder_, end_copy{});
    try {
      caf::anon_send(caf::actor_cast<copy_source>(node_.handle()), end_copy{partition_, number_});
    } catch (const http_failure&) { // the node has stopped, which also ended the copy
    }
  }

  partition_copy(const partition_copy&) = delete;
  partition_copy& operator=(const partition_copy&) = delete;

  /// Retains the entries from `index` on, or all if it is 0. Fails if some are already compacted.
  void hold(log_index index) {
    auto held = call(caf::actor_cast<copy_source>(node_.handle()),
                     retain_for_client{partition_, index, holder_, client_}, node_call_timeout);
    if (held)
      return;
    auto cause = problem_of(held.error());
    if (cause.code == status::snapshot_required) {
      cause.http = 410;
      cause.first_index = node_.ask(get_partition_status{partition_}).first.value();
    }
    throw http_failure{std::move(cause)};
  }

  state_part read_state(std::uint64_t offset, std::chrono::milliseconds timeout, log_index at = {}) {
    return node_.copy(copy_state{partition_, number_, offset, copy_chunk_bytes, at}, timeout);
  }

  /// Returns the entries from `first` on. Empty if there is none within `timeout`.
  std::vector<entry> read_log(log_index first, std::chrono::milliseconds timeout, bool includes_uncommitted) {
    try {
      auto waits = timeout > 0ms;
      return node_
        .copy(copy_log{partition_, number_, first, copy_chunk_bytes, waits, includes_uncommitted},
              waits ? timeout : copy_read_timeout)
        .entries;
    } catch (const http_failure& cause) {
      if (cause.code != status::proposal_timeout)
        throw;
      return {};
    }
  }

  /// Returns the last index whose timestamp can be at most `milliseconds`, or nothing while that is uncertain: the
  /// leader's clock must have passed that time, and a majority must have confirmed the leader since.
  std::optional<log_index> last_index_at_time(std::uint64_t milliseconds) {
    auto leader = node_.ask(get_status{{partition_}, node_.ask(get_leader{partition_}).leader.id});
    if (leader.clock.milliseconds() <= milliseconds || leader.partitions.empty()
        || leader.partitions.front().role != raft_role::leader || !is_leadership_confirmed(leader.partitions.front()))
      return std::nullopt;
    return leader.partitions.front().last; // read after the clock
  }

private:
  /// A deposed leader does not know the entries that its successor has acknowledged (Raft paper, section 8).
  bool is_leadership_confirmed(const partition_status& leader) const {
    auto barrier = call(node_.handle(),
                        read_barrier{.partition = partition_,
                                     .policy = read_policy::follower,
                                     .timeout = confirmation_timeout,
                                     .expected_term = leader.term},
                        node_call_timeout);
    if (barrier || barrier.error().code != status::errored)
      return barrier.ok();
    // A stopped state machine rejects barriers, but its log must still be backed up. The voters' terms prove the same.
    auto agree = [&](const std::vector<raft_id>& voters) {
      auto has_term = [&](const auto& x) {
        return !x.second.partitions.empty() && x.second.partitions.front().term == leader.term;
      };
      return 2 * std::ranges::count_if(node_.ask_all(voters, get_status{{partition_}}, confirmation_timeout), has_term)
             > std::ssize(voters);
    };
    return agree(leader.voters) && (leader.former_voters.empty() || agree(leader.former_voters));
  }

  const node_access& node_;
  const consumer client_;
  admission_control::claim slot_;
  const partition_id partition_;
  const copy_number number_;
  caf::actor holder_; ///< Owner of the retained entries.
};

// -- holds ------------------------------------------------------------------------------------------------------------

/// Retains entries of any partition between one client's copies, for as long as the client stays connected.
class retention_hold {
public:
  retention_hold(const node_access& node, copy_registry& registry, const consumer& client)
    : registry_{registry},
      slot_{registry.admission, client_resource::copies, client} {
    acquire_slot(slot_);
    auto handle = node.handle();
    std::lock_guard guard{registry_.mutex};
    while (registry_.holds.contains(number_))
      ++number_;
    registry_.holds.emplace(number_, spawn_holder(handle));
  }

  ~retention_hold() {
    std::lock_guard guard{registry_.mutex};
    caf::anon_send(registry_.holds.extract(number_).mapped(), end_copy{});
  }

  retention_hold(const retention_hold&) = delete;
  retention_hold& operator=(const retention_hold&) = delete;

  [[nodiscard]] std::uint64_t number() const noexcept {
    return number_;
  }

private:
  copy_registry& registry_;
  admission_control::claim slot_;
  std::uint64_t number_ = wall_microseconds(); ///< Unique across restarts.
};

api_response open_hold(const http_services& services, const api_request& request) {
  auto hold = std::make_shared<retention_hold>(services.node, services.copies, copy_consumer(request));
  api_response response{200, {}, "text/plain"};
  response.next = [hold, is_first = true]() mutable -> std::optional<std::string> {
    if (std::exchange(is_first, false))
      return std::to_string(hold->number()) + "\n";
    std::this_thread::sleep_for(empty_line_interval);
    return "\n";
  };
  return response;
}

/// Returns the owner of the request's hold, or null if it names none. Throws `problem` if the hold has ended.
caf::actor find_holder(const http_services& services, const api_request& request) {
  if (!request.query.contains("hold"))
    return {};
  require_backup_permission(request, "hold");
  auto number = numeric_parameter(request, "hold", 0, number_max);
  std::lock_guard guard{services.copies.mutex};
  auto found = services.copies.holds.find(number);
  if (found == services.copies.holds.end())
    throw bad_input("there is no hold " + std::to_string(number)
                      + " on this node: a hold ends with the connection of its request to /v1/hold",
                    404);
  return found->second;
}

// -- the state --------------------------------------------------------------------------------------------------------

api_response send_state(const http_services& services, const api_request& request) {
  auto partition = request.partition();
  auto holder = find_holder(services, request);
  auto timeout = services.config.snapshot_step_timeout;
  auto copy = std::make_shared<partition_copy>(services.node, services.copies, partition, copy_consumer(request));
  copy->hold({});
  if (!is_salvage(request))
    services.node.ask(read_barrier{partition, read_policy::follower}); // include all acknowledged entries
  auto first = copy->read_state(0, timeout);
  copy->hold(first.index + 1);
  if (holder)
    services.node.copy(retain_for_client{partition, first.index + 1, holder, copy_consumer(request)},
                       node_call_timeout);
  api_response response{200, {}, "application/octet-stream"};
  response.headers = {{"Kommander-Index", to_string(first.index)},
                      {"Kommander-Time", std::to_string(first.milliseconds)}};
  std::uint64_t offset = 0;
  response.next = [copy, offset, timeout,
                   part = std::optional{std::move(first)}]() mutable -> std::optional<std::string> {
    if (!part)
      return std::nullopt;
    auto data = std::string{part->data.view()};
    offset += data.size();
    part = part->last ? std::nullopt : std::optional{copy->read_state(offset, timeout)};
    return data;
  };
  return response;
}

/// State digest at a given index, for comparing replicas. Sends empty lines while it reads a large state.
class digest_stream {
public:
  digest_stream(const http_services& services, const api_request& request)
    : copy_{services.node, services.copies, request.partition(), copy_consumer(request)},
      timeout_{services.config.snapshot_step_timeout},
      part_{copy_.read_state(0, copy_read_timeout, log_index{numeric_parameter(request, "at", 0, number_max)})},
      data_begin_{state_length_prefix_bytes
                  + read_little_endian(part_.data.view().substr(0, state_length_prefix_bytes))} {}

  std::optional<std::string> read() {
    if (ended_)
      return std::nullopt;
    for (auto end = std::chrono::steady_clock::now() + empty_line_interval; !part_.last;) {
      if (std::chrono::steady_clock::now() >= end)
        return "\n";
      add_part();
      part_ = copy_.read_state(offset_, timeout_);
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
  /// Size of the length prefix of the replicated state, at the start of a snapshot.
  static constexpr std::size_t state_length_prefix_bytes = 4;

  /// Skips the replicated state, because its stored results may differ between healthy replicas.
  void add_part() {
    auto skipped = std::min<std::uint64_t>(data_begin_ - std::min(data_begin_, offset_), part_.data.size());
    digest_.add(part_.data.view().substr(skipped));
    offset_ += part_.data.size();
  }

  partition_copy copy_;
  const std::chrono::milliseconds timeout_;
  state_part part_;                ///< Next part for the digest.
  const std::uint64_t data_begin_; ///< Offset of the state machine's data.
  running_digest digest_;
  std::uint64_t offset_ = 0;
  bool ended_ = false;
};

api_response show_digest(const http_services& services, const api_request& request) {
  api_response response{200, {}};
  response.next = [stream = std::make_shared<digest_stream>(services, request)] { return stream->read(); };
  return response;
}

// -- the log ----------------------------------------------------------------------------------------------------------

/// Stream of committed entries.
class log_stream {
public:
  log_stream(std::shared_ptr<partition_copy> copy, log_index first, std::optional<std::uint64_t> until, bool follows,
             bool includes_uncommitted)
    : copy_{std::move(copy)},
      next_index_{first},
      end_time_ms_{until},
      follows_tail_{follows},
      includes_uncommitted_{includes_uncommitted} {
    copy_->hold(first);
  }

  /// Returns the next lines, or nothing at the end of the stream.
  std::optional<std::string> read() {
    auto is_endless = follows_tail_ && !end_time_ms_;
    auto timed_out = std::chrono::steady_clock::now() >= deadline_;
    if (ended_ || (is_endless && timed_out))
      return std::nullopt;
    if (timed_out) // the client notices the truncated response
      throw http_failure{504, status::proposal_timeout, "the partition has had no further entry for an hour"};
    auto entries = copy_->read_log(next_index_, wait_time(), includes_uncommitted_);
    is_caught_up_ = entries.empty();
    if (entries.empty())
      return on_no_entries();
    std::string lines;
    for (const auto& found : entries) {
      ended_ = end_time_ms_ && found.time.milliseconds() > *end_time_ms_;
      if (ended_)
        return lines;
      lines += to_line(found);
      next_index_ = found.index + 1;
    }
    copy_->hold(next_index_);
    if (!is_endless)
      deadline_ = std::chrono::steady_clock::now() + stream_duration_max;
    return lines;
  }

private:
  /// A bounded stream usually ends when it has caught up, so it waits only after that has failed once.
  [[nodiscard]] std::chrono::milliseconds wait_time() const {
    if (end_time_ms_)
      return is_caught_up_ ? clock_poll_interval : 0ms;
    return follows_tail_ ? idle_stream_interval : 0ms;
  }

  std::optional<std::string> on_no_entries() {
    if (end_time_ms_) {
      auto last = copy_->last_index_at_time(*end_time_ms_);
      return last && next_index_ > *last ? std::nullopt : std::optional{std::string{"\n"}};
    }
    return follows_tail_ ? std::optional{std::string{"\n"}} : std::nullopt;
  }

  const std::shared_ptr<partition_copy> copy_;
  log_index next_index_;
  const std::optional<std::uint64_t> end_time_ms_; ///< Latest entry timestamp to send, in milliseconds since 1970.
  const bool follows_tail_;
  const bool includes_uncommitted_;
  bool is_caught_up_ = false; ///< True if the last read has found no entry.
  bool ended_ = false;
  std::chrono::steady_clock::time_point deadline_ = std::chrono::steady_clock::now() + stream_duration_max;
};

api_response send_log(const http_services& services, const api_request& request) {
  log_index from{numeric_parameter(request, "from", 1, number_max)};
  std::optional<std::uint64_t> until;
  if (request.query.contains("until"))
    until = numeric_parameter(request, "until", 0, hlc_timestamp::milliseconds_max);
  auto follows = numeric_parameter(request, "follow", 1, 1) == 1;
  auto includes_uncommitted = is_salvage(request);
  if (includes_uncommitted && (until || follows))
    throw bad_input("salvage returns entries that may still be replaced, so it needs follow=0 and no until");
  auto holder = find_holder(services, request);
  auto copy = std::make_shared<partition_copy>(services.node, services.copies, request.partition(),
                                               copy_consumer(request, until || !follows));
  auto stream =
    std::make_shared<log_stream>(std::move(copy), std::max(from, log_index{1}), until, follows, includes_uncommitted);
  if (holder)
    services.node.ask(release{request.partition(), holder}); // the stream now retains what it still needs
  api_response response{200, {}, "application/x-ndjson"};
  response.next = [stream] { return stream->read(); };
  return response;
}

// -- archives ---------------------------------------------------------------------------------------------------------

constexpr std::size_t archives_max = 8;
constexpr std::size_t archive_name_bytes_max = 64;

void record_backup_time(const http_services& services, const api_request& request) {
  auto node = services.node.handle();
  auto counters = node_local<http_counters>(caf::actor_cast<caf::strong_actor_ptr>(node)->home_system, node.id());
  // A time in the future would silence the alert.
  std::uint64_t now = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
  if (auto time = request.body.number("time_ms", hlc_timestamp::milliseconds_max); time != 0)
    counters->last_backup_ms = std::min(time, now);
}

api_response report_backup(const http_services& services, const api_request& request) {
  record_backup_time(services, request);
  return {200, "\n", "text/plain"};
}

api_response open_archive(const http_services& services, const api_request& request) {
  auto name = request.body.text("name");
  if (name.empty() || name.size() > archive_name_bytes_max)
    throw bad_input("the name of an archive must have 1 to " + std::to_string(archive_name_bytes_max) + " bytes");
  auto node = services.node.handle();
  std::lock_guard guard{services.copies.mutex};
  auto& archives = services.copies.archives;
  std::erase_if(archives, [](const auto& each) { return each.second.expired(); });
  if (!archives.contains({request.sender.name, name})) {
    if (archives.size() == archives_max)
      throw bad_input("this node already retains entries for " + std::to_string(archives_max)
                        + " archives, the maximum: stop one, and wait ten minutes for its lease to end",
                      409);
    archives[{request.sender.name, name}] = archive_lease::open(node, copy_consumer(request));
  }
  return {200, "\n", "text/plain"};
}

/// Opening an archive is audited, so its later requests need not be. Throws `problem`.
std::shared_ptr<archive_lease> find_archive(const http_services& services, const api_request& request,
                                            const std::string& name) {
  std::lock_guard guard{services.copies.mutex};
  auto found = services.copies.archives.find({request.sender.name, name});
  auto lease = found != services.copies.archives.end() ? found->second.lock() : nullptr;
  if (!lease)
    throw bad_input("this credential has no such archive on this node: open it with POST /v1/archives", 409);
  return lease;
}

archive_positions parse_positions(const std::string& text) {
  archive_positions positions;
  std::istringstream list{text};
  for (std::string item; std::getline(list, item, ',');) {
    auto equals = item.find('=');
    auto partition = parse_number(item.substr(0, equals));
    auto index = equals != std::string::npos ? parse_number(item.substr(equals + 1)) : std::nullopt;
    if (!partition || !index)
      throw bad_input("positions must be a list of partitions with their next entry, such as 0=17,1=250");
    positions[partition_id{*partition}] = log_index{*index};
  }
  return positions;
}

api_response renew_archive(const http_services& services, const api_request& request) {
  find_archive(services, request, request.path.at(0))->renew(parse_positions(request.body.text("positions")));
  return report_backup(services, request);
}

api_response send_archive_log(const http_services& services, const api_request& request) {
  find_archive(services, request, request.path.at(1));
  return send_log(services, request);
}

// -- the table --------------------------------------------------------------------------------------------------------

constexpr builtin_route backup_route(std::string_view id, std::string_view method, std::string_view path,
                                     decltype(builtin_route::handler) handler, std::string_view fields,
                                     std::string_view result, std::string_view summary) {
  return {id, method, path, access_level::administer, handler_kind::copy, handler, fields, result, summary, true};
}

constexpr builtin_route periodic(builtin_route route) {
  route.is_periodic = true;
  return route;
}

constexpr builtin_route backup_table[] = {
  backup_route("openHold", "GET", "/v1/hold", open_hold, "", "text/plain",
               "Opens a hold, which retains entries until the connection ends"),
  {.id = "downloadLog",
   .method = "GET",
   .path = "/v1/partitions/{id}/log",
   .permission = access_level::read,
   .kind = handler_kind::copy,
   .handler = send_log,
   .fields = "from:number until:number follow:number hold:number salvage:number",
   .result = "application/x-ndjson",
   .summary = "The committed entries, one in each line",
   .allows_backup = true},
  backup_route("downloadState", "GET", "/v1/partitions/{id}/state", send_state, "hold:number salvage:number",
               "application/octet-stream", "The state of a partition"),
  backup_route("showDigest", "GET", "/v1/partitions/{id}/digest", show_digest, "at:number", "Digest",
               "Digests of the state after an entry"),
  backup_route("reportBackup", "POST", "/v1/backups", report_backup, "time_ms:number", "text/plain",
               "Records the time of a complete backup for the metrics"),
  backup_route("openArchive", "POST", "/v1/archives", open_archive, "name:text", "text/plain",
               "Opens an archive, which retains entries for ten minutes"),
  periodic(backup_route("renewArchive", "POST", "/v1/archives/{name}", renew_archive, "positions:text time_ms:number",
                        "text/plain", "Renews an archive, and releases the entries before its positions")),
  periodic(backup_route("downloadArchiveLog", "GET", "/v1/partitions/{id}/archives/{name}", send_archive_log,
                        "from:number until:number follow:number", "application/x-ndjson",
                        "The committed entries, for an open archive")),
};

} // namespace

std::span<const builtin_route> backup_routes() {
  return backup_table;
}

} // namespace kommander::net
