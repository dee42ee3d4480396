// Commands for the key-value store.
#include "store.hpp"

#include "commands.hpp"
#include "output.hpp"
#include <nlohmann/json.hpp>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <thread>

namespace ctl {

using namespace kommander;

// -- the connection -----------------------------------------------------------------------------------------------------

store_connection::store_connection(const options& opts) : cluster_{opts.connection} {
  try {
    cluster_.members(); // discovers all client ports for the client
  } catch (const command_exit& error) {
    if (error.is_access_denied)
      throw;
    // Exit status 1 would tell a script that the key is absent.
    throw command_exit{error.status == exit_status::rejected ? exit_status::unreachable : error.status, error.message};
  }
  if (auto machine_name = cluster_.read(get_status{}).machine_name; machine_name != kv::machine_name)
    throw wrong_usage("this cluster has no key-value store: it serves the state machine \"" + machine_name
                      + "\". Use the commands of \"log\", or name a kommander-server");
  client_ = cluster_.start_client();
}

store_connection::~store_connection() {
  caf::anon_send_exit(client_, caf::exit_reason::user_shutdown);
}

kv::store store_connection::keys(std::chrono::milliseconds timeout) {
  return {cluster_.actors(), client_, timeout};
}

blocking_watch::blocking_watch(const kv::store& keys, kv::watch_request request) {
  watch_ =
    keys.watch(std::move(request), [box = inbox_](failure_or<kv::watch_update> received, std::function<void()> more) {
      std::lock_guard lock{box->mutex};
      box->update.emplace(std::move(received)); // an error may overwrite an unread update, along with its position
      box->more = std::move(more);
      box->filled.notify_one();
    });
}

std::optional<failure_or<kv::watch_update>> blocking_watch::next(std::optional<time_point> deadline) {
  std::unique_lock lock{inbox_->mutex};
  auto has_update = [this] { return inbox_->update.has_value(); };
  if (deadline)
    inbox_->filled.wait_until(lock, *deadline, has_update);
  else
    inbox_->filled.wait(lock, has_update);
  auto received = std::exchange(inbox_->update, std::nullopt);
  auto more = std::exchange(inbox_->more, nullptr);
  lock.unlock();
  if (more && received->ok())
    more();
  return received;
}

command_exit store_error(const std::string& what, const failure& cause, bool writes) {
  auto reason = reason_of(cause);
  switch (cause.code) {
    case status::unauthorized: return access_denied(what + " was rejected: " + reason);
    case status::invalid_argument: return {exit_status::wrong_usage, what + " is not possible: " + reason};
    case status::rejected:
    case status::payload_too_large:
    case status::snapshot_required:
    case status::disk_full: return {exit_status::rejected, what + " was rejected: " + reason};
    default: break;
  }
  if (writes && outcome(cause.code) == proposal_outcome::unknown)
    return {exit_status::outcome_unknown, what + " has an unknown outcome: " + reason};
  return {exit_status::unreachable,
          what + " had no effect, because the store is not available: " + reason + ". See: kommanderctl status"};
}

std::string read_input(const std::string& path, std::size_t bytes_max) {
  auto name = path == "-" ? "standard input" : "the file \"" + path + "\"";
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> opened{path == "-" ? nullptr : std::fopen(path.c_str(), "rb"),
                                                         std::fclose};
  auto* file = path == "-" ? stdin : opened.get();
  auto error = errno;
  std::string content(bytes_max + 1, '\0');
  if (file != nullptr) {
    content.resize(std::fread(content.data(), 1, content.size(), file));
    error = errno;
  }
  if (file == nullptr || std::ferror(file) != 0)
    throw wrong_usage(name + " cannot be read: " + std::strerror(error));
  if (content.size() > bytes_max)
    throw rejection(name + " has more than " + std::to_string(bytes_max) + " bytes, which is the limit. Split it");
  return content;
}

namespace {

// -- input and output ---------------------------------------------------------------------------------------------------

void require_written(bool is_written) {
  if (!is_written)
    throw command_exit{exit_status::outcome_unknown,
                       errno == EPIPE ? "" : std::string{"the output is incomplete: "} + std::strerror(errno)};
}

/// Writes and flushes, even to a pipe.
void print_now(const std::string& text) {
  require_written((std::cout << text << std::flush).good());
}

/// Escapes a key or value to fit on one line. `printf %b` restores the bytes.
std::string escape_line(const std::string& content) {
  std::string line;
  for (auto c : content)
    line += c == '\\' ? "\\\\" : c == '\n' ? "\\n" : c == '\t' ? "\\t" : std::string{c};
  return escaped(line);
}

std::string item_line(const kv::item& found, bool with_value) {
  return escape_line(found.key) + (with_value ? '\t' + escape_line(found.value) : "") + '\n';
}

std::string json_line(const std::string& content) {
  return escaped_json(content) + '\n';
}

// -- writes -------------------------------------------------------------------------------------------------------------

/// `done` prefixes the human-readable output.
void commit_and_print(const options& opts, kv::transaction txn, const std::string& what, const std::string& done) {
  txn.idempotency_key = opts.store.idempotency_key;
  store_connection cluster{opts};
  auto written = cluster.keys(opts.timeout).commit(std::move(txn));
  if (!written)
    throw store_error(what, written.error(), /*writes=*/true);
  if (opts.json)
    return print_now(json_line(kv::json_text(*written)));
  print_now(done + " at revision " + std::to_string(written->mod_revision.value())
            + (written->lease.empty() ? "" : ", with the lease " + written->lease)
            + (written->duplicate ? ", by an earlier request.\n" : ".\n"));
}

/// Removes the keys, with one transaction per run of keys in the same key group.
void remove_keys(const kv::store& keys, const std::vector<kv::item>& items, std::uint64_t& removed) {
  auto key_group_of = [](const kv::item& x) { return x.key.substr(0, x.key.rfind('/') + 1); };
  kv::transaction txn;
  for (auto each = items.begin(); each != items.end(); ++each) {
    txn.remove(each->key);
    auto count = txn.changes.size();
    if (each + 1 != items.end() && count < kv::transaction_keys_max && key_group_of(each[1]) == key_group_of(*each))
      continue;
    if (auto written = keys.commit(std::exchange(txn, {})); !written)
      throw store_error("del of " + each->key, written.error(), /*writes=*/true);
    removed += count;
  }
}

void delete_prefix(const options& opts) {
  if (opts.key.empty())
    throw wrong_usage("the prefix is empty, and would remove all keys. Name a prefix such as users/");
  confirm(opts, "Remove all keys that begin with \"" + opts.key + "\"?");
  store_connection cluster{opts};
  auto keys = cluster.keys(opts.timeout);
  std::uint64_t removed = 0;
  try {
    for (kv::list_request request{.prefix = opts.key, .keys_only = true};;) {
      auto found = keys.list(request);
      if (!found)
        throw store_error("the list", found.error(), /*writes=*/false);
      remove_keys(keys, found->items, removed);
      if (!found->next)
        break;
      request.after = *found->next;
    }
  } catch (const command_exit& error) {
    if (removed == 0)
      throw;
    throw command_exit{exit_status::outcome_unknown, error.message + "\nRemoved " + pluralize(removed, "key")
                                                       + " before. It is safe to retry the command"};
  }
  print_now(opts.json ? json_line(nlohmann::ordered_json{{"removed", removed}}.dump())
                      : "Removed " + pluralize(removed, "key") + ".\n");
}

// -- watches ------------------------------------------------------------------------------------------------------------

/// Prints at most `count` events, and returns their number.
std::uint64_t print_events(const options& opts, const kv::watch_update& next, std::uint64_t count) {
  count = std::min<std::uint64_t>(count, next.events.size());
  std::string text;
  for (std::size_t i = 0; i < count; ++i) {
    const auto& [now, removed] = next.events[i];
    const std::string name = removed ? "delete" : "put";
    if (!opts.json) {
      text += name + '\t' + item_line(now, !removed);
      continue;
    }
    nlohmann::ordered_json content{{"event", name}};
    content.update(nlohmann::ordered_json::parse(kv::json_text(now, !removed)));
    if (i + 1 == next.events.size())
      content["position"] = next.position;
    text += json_line(content.dump());
  }
  print_now(text);
  return count;
}

void announce_watch(const options& opts, const kv::watch_update& first) {
  if (opts.json)
    print_now(json_line(nlohmann::ordered_json{{"event", "ready"}, {"position", first.position}}.dump()));
  else
    std::cerr << "Watching " << (opts.key.empty() ? "all keys" : opts.key) << std::endl;
}

} // namespace

void put_value(const options& opts) {
  const auto& args = opts.store;
  if (args.value.has_value() == !args.file.empty())
    throw wrong_usage("put needs either a VALUE or --file\nSee: kommanderctl put --help");
  auto is_literal = args.value && *args.value != "-";
  kv::transaction txn{.ttl = args.ttl};
  txn.put(opts.key, is_literal ? *args.value : read_input(args.value.value_or(args.file), kv::value_bytes_max));
  if (args.expected)
    txn.expect(opts.key, kv::revision{*args.expected});
  commit_and_print(opts, std::move(txn), "put of " + opts.key, "Stored " + opts.key);
}

void delete_value(const options& opts) {
  if (opts.store.is_prefix)
    return delete_prefix(opts);
  kv::transaction txn;
  txn.expect(opts.key, opts.store.expected ? kv::revision{*opts.store.expected} : kv::any_revision).remove(opts.key);
  commit_and_print(opts, std::move(txn), "del of " + opts.key, "Removed " + opts.key);
}

void run_transaction(const options& opts) {
  auto is_literal = !opts.text.empty() && opts.text != "-";
  auto text = is_literal ? opts.text : read_input("-", kv::json_bytes_max);
  auto txn = kv::parse_transaction(text);
  if (!txn)
    throw store_error("the transaction", txn.error(), /*writes=*/false);
  commit_and_print(opts, std::move(txn).value(), "the transaction", "Committed");
}

void get_value(const options& opts) {
  store_connection cluster{opts};
  auto found = cluster.keys(opts.timeout).get(opts.key);
  if (!found && kv::rejection_of(found.error()) == kv::rejection_code::missing)
    throw rejection("the key \"" + opts.key + "\" does not exist");
  if (!found)
    throw store_error("get of " + opts.key, found.error(), /*writes=*/false);
  if (opts.json)
    return print_now(json_line(kv::json_text(*found)));
  require_written(write_data(found->value));
}

void list_values(const options& opts) {
  store_connection cluster{opts};
  auto keys = cluster.keys(opts.timeout);
  kv::list_request request{.prefix = opts.key, .keys_only = opts.store.keys_only};
  for (auto remaining = opts.lines > 0 ? opts.lines : UINT64_MAX; remaining > 0;) {
    request.limit = std::min<std::uint64_t>(remaining, kv::page_items_max);
    auto found = keys.list(request);
    if (!found)
      throw store_error("the list", found.error(), /*writes=*/false);
    std::string text;
    for (const auto& each : found->items)
      text += opts.json ? json_line(kv::json_text(each, !request.keys_only)) : item_line(each, !request.keys_only);
    print_now(text);
    if (!found->next)
      return;
    remaining -= found->items.size();
    request.after = *found->next;
  }
}

void watch_values(const options& opts) {
  using clock = std::chrono::steady_clock;
  store_connection cluster{opts};
  auto keys = cluster.keys(opts.timeout);
  kv::watch_request request{opts.key, opts.store.exact, opts.store.position};
  auto remaining = opts.lines > 0 ? opts.lines : UINT64_MAX;
  for (auto deadline = clock::now();;) { // only retry a watch that was once established
    blocking_watch watch{keys, request};
    auto next = *watch.next();
    auto was_established = next.ok();
    if (was_established)
      announce_watch(opts, *next);
    for (; next.ok(); next = *watch.next()) {
      request.position = next->position;
      if ((remaining -= print_events(opts, *next, remaining)) == 0)
        return;
    }
    if (was_established)
      deadline = clock::now() + opts.timeout;
    auto error = store_error("the watch", next.error(), /*writes=*/false);
    if (error.status == exit_status::unreachable && !request.position.empty())
      error.message += "\nTo continue it, add: --position=" + request.position;
    if (error.status != exit_status::unreachable || clock::now() >= deadline)
      throw error;
    if (was_established)
      std::cerr << "The watch is interrupted, and will continue without a gap: " << next.error().message << std::endl;
    std::this_thread::sleep_for(std::chrono::milliseconds{200});
  }
}

} // namespace ctl
