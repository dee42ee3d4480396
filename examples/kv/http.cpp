// The store at the HTTP port (http.md). No handler waits: each one begins an operation, and its result sends the answer.
#include "json.hpp"
#include "openapi.hpp"

#include <algorithm>
#include <charconv>

namespace kv::web {

namespace {

using kommander::failure;
using kommander::failure_or;
using kommander::http_request;
using kommander::http_response;
using kommander::status;

using visitor = std::shared_ptr<kommander::http_reply>;
using store_handle = std::shared_ptr<const store>;

constexpr std::size_t tags_max = 8; ///< Revisions in If-Match of a write. Each may cost an entry.
constexpr std::size_t piece_bytes = std::size_t{256} << 10; ///< A piece of a watch ends after this size.

// -- answers ----------------------------------------------------------------------------------------------------------

/// Statuses of the refusals with a meaning that depends on the route.
struct refusal_statuses {
  int missing = 409;
  int changed = 409;
  int no_lease = 409;
};

constexpr refusal_statuses about_key{.missing = 404};
constexpr refusal_statuses about_condition{.missing = 412, .changed = 412};
constexpr refusal_statuses about_lease{.no_lease = 404};

std::pair<int, const char*> status_and_name(refusal cause, refusal_statuses route) {
  switch (cause) {
    case refusal::missing: return {route.missing, "missing"};
    case refusal::changed: return {route.changed, "changed"};
    case refusal::no_lease: return {route.no_lease, "no_lease"};
    case refusal::lease_full: return {409, "lease_full"};
    case refusal::key_reused: return {409, "key_reused"};
    case refusal::none:
    case refusal::invalid: break;
  }
  return {400, "invalid"};
}

/// Only 504 stands for an unknown outcome, so the status alone decides on a retry.
int status_without_refusal(status code) {
  switch (code) {
    case status::invalid_argument: return 400;
    case status::unauthorized: return 403;
    case status::payload_too_large: return 413;
    case status::disk_full: return 507;
    default: return kommander::outcome(code) == kommander::proposal_outcome::unknown ? 504 : 503;
  }
}

http_response refusal_answer(refusal cause, const std::string& reason, refusal_statuses route) {
  auto [code, name] = status_and_name(cause, route);
  auto answer = kommander::http_error({status::refused, reason}, code);
  auto body = json::parse(answer.body);
  body["refusal"] = name;
  answer.body = line_of(body) + '\n';
  return answer;
}

http_response error_answer(const failure& why, refusal_statuses route = {}) {
  if (why.code == status::refused)
    return refusal_answer(refusal_of(why), why.message, route);
  auto answer = kommander::http_error(why, status_without_refusal(why.code));
  if (answer.status > 500 && std::ranges::none_of(answer.headers, [](auto& x) { return x.first == "Retry-After"; }))
    answer.headers.emplace_back("Retry-After", "1");
  return answer;
}

http_response json_answer(const json& content) {
  return {.body = line_of(content) + '\n'};
}

http_response tagged(http_response answer, revision changed) {
  answer.headers.emplace_back("ETag", '"' + std::to_string(changed.value()) + '"');
  return answer;
}

http_response write_answer(const failure_or<committed>& written, refusal_statuses route) {
  return written ? tagged(json_answer(json_of(*written)), written->changed) : error_answer(written.error(), route);
}

// -- requests ---------------------------------------------------------------------------------------------------------

[[noreturn]] void refuse_request(std::string reason) {
  throw kommander::invalid_argument(std::move(reason));
}

std::optional<std::string> value_in(const std::map<std::string, std::string>& all, const char* name) {
  auto found = all.find(name);
  return found != all.end() ? std::optional{found->second} : std::nullopt;
}

bool has_flag(const http_request& request, const char* name) {
  auto text = value_in(request.query, name).value_or("false");
  if (!text.empty() && text != "true" && text != "false")
    refuse_request("the parameter " + cited(name) + " is " + cited(text) + ". Use true, false or no value");
  return text != "false";
}

/// Returns a parameter that is a number from 1 to `most`.
std::optional<std::size_t> number_in(const http_request& request, const char* name, std::size_t most,
                                     const char* remedy) {
  auto text = value_in(request.query, name);
  if (!text)
    return std::nullopt;
  std::size_t number = 0;
  const auto* end = text->data() + text->size();
  if (std::from_chars(text->data(), end, number).ptr != end || number == 0 || number > most)
    refuse_request(std::string{"the "} + name + " " + cited(*text) + " must be a number from 1 to "
                   + std::to_string(most) + ". " + remedy);
  return number;
}

/// A condition that the route ignored would let a write take effect against the will of its sender.
void refuse_header(const http_request& request, const char* name, const char* remedy) {
  if (request.headers.contains(name))
    refuse_request("this request cannot have the header " + cited(name) + ". " + remedy);
}

/// Content of If-Match or If-None-Match (RFC 9110, 13.1).
struct entity_tags {
  bool any = false;                ///< True for "*".
  std::vector<revision> revisions; ///< Ascending. Tags that are no revisions match nothing, and are left out.

  [[nodiscard]] bool match(revision changed) const {
    return any || std::ranges::binary_search(revisions, changed);
  }
};

std::optional<entity_tags> tags_in(const http_request& request, const char* header, bool weak_ones_count) {
  auto text = value_in(request.headers, header);
  if (!text)
    return std::nullopt;
  entity_tags tags{*text == "*", {}};
  for (auto at = text->find_first_not_of(", \t"); !tags.any;) {
    auto is_weak = at != std::string::npos && text->compare(at, 2, "W/") == 0;
    at += is_weak ? 2 : 0;
    auto end = at < text->size() && (*text)[at] == '"' ? text->find('"', at + 1) : std::string::npos;
    if (end == std::string::npos)
      refuse_request("the header " + cited(header) + " is " + cited(*text)
                     + ". Send * or ETags with their quotes, such as \"17\"");
    if (auto found = revision_of(text->substr(at + 1, end - at - 1)); found && (weak_ones_count || !is_weak))
      tags.revisions.push_back(*found);
    if ((at = text->find_first_not_of(", \t", end + 1)) == std::string::npos)
      break;
  }
  std::ranges::sort(tags.revisions);
  return tags;
}

std::string idempotency_key_in(const http_request& request) {
  auto key = value_in(request.headers, "idempotency-key");
  if (key && key->size() >= 2 && key->starts_with('"') && key->ends_with('"'))
    key = key->substr(1, key->size() - 2);
  if (key && key->empty())
    refuse_request("the header Idempotency-Key is empty. Send a text that no other request has, such as a UUID");
  return key.value_or("");
}

// -- keys -------------------------------------------------------------------------------------------------------------

/// Returns the key with the beginning of its value. The cut does not divide a character.
json preview_of(item found, std::size_t bytes_max) {
  auto size = found.value.size(), end = std::min(size, bytes_max);
  while (end > 0 && end < size && bytes_max - end < 3 && (found.value[end] & 0xc0) == 0x80)
    --end;
  found.value.resize(end);
  auto content = json_of(found);
  content["size"] = size;
  content["cut"] = end < size;
  return content;
}

void get_key(const store_handle& keys, http_request request, const visitor& reply) {
  auto raw = has_flag(request, "raw") || request.headers["accept"].starts_with("application/octet-stream");
  auto preview = number_in(request, "preview", value_bytes_max, "For the whole value, leave it out");
  if (raw && preview)
    refuse_request("a preview is JSON, and excludes the plain value. Ask for one of them");
  auto needed = tags_in(request, "if-match", false);
  auto known = tags_in(request, "if-none-match", true);
  keys->get(request.path.at(0), [=](failure_or<item> found) {
    if (!found)
      return reply->send(error_answer(found.error(), about_key));
    if (needed && !needed->match(found->changed))
      return reply->send(refusal_answer(
        refusal::changed, "the key " + cited(found->key) + " has no revision of If-Match", about_condition));
    http_response answer;
    if (known && known->match(found->changed))
      answer.status = 304;
    else if (raw) // a browser must not run a stored page or script with the rights of this port
      answer = {200, std::move(found->value), "application/octet-stream", {{"Content-Disposition", "attachment"}}};
    else
      answer = json_answer(preview ? preview_of(*found, *preview) : json_of(*found));
    answer.headers.emplace_back("Vary", "Accept");
    reply->send(tagged(std::move(answer), found->changed));
  });
}

/// Write with the revisions of If-Match. A transaction expects one revision, so it is tried with each. They ascend, like those
/// of the key: if all attempts fail, the key has had none of them at some moment.
struct conditional_write : std::enable_shared_from_this<conditional_write> {
  store_handle keys;
  visitor reply;
  transaction work;
  std::vector<revision> revisions;

  void attempt(std::size_t number) {
    work.expected = {{work.changes.front().key, revisions[number]}};
    keys->commit(work, [self = shared_from_this(), number](failure_or<committed> written) {
      auto cause = written ? refusal::none : refusal_of(written.error());
      if ((cause == refusal::changed || cause == refusal::missing || cause == refusal::key_reused)
          && number + 1 < self->revisions.size())
        return self->attempt(number + 1);
      self->reply->send(write_answer(written, about_condition));
    });
  }
};

/// Commits the only change of `work` under the conditions of the request.
void write_key(const store_handle& keys, const http_request& request, transaction work, const visitor& reply) {
  work.idempotency_key = idempotency_key_in(request);
  const auto& key = work.changes.front().key;
  auto must_be_absent = request.headers.contains("if-none-match");
  auto needed = tags_in(request, "if-match", false);
  if (!needed) {
    auto removes = !work.changes.front().value;
    if (removes || must_be_absent)
      work.expect(key, removes ? any_revision : revision{});
    return keys->commit(std::move(work), [reply, removes](failure_or<committed> written) {
      reply->send(write_answer(written, removes ? about_key : about_condition));
    });
  }
  if (needed->revisions.size() > tags_max)
    refuse_request("If-Match has " + std::to_string(needed->revisions.size()) + " revisions. Send at most "
                   + std::to_string(tags_max));
  if (must_be_absent || (!needed->any && needed->revisions.empty()))
    return reply->send(
      refusal_answer(refusal::changed,
                     "no key can meet this condition. Send If-Match alone, with the strong ETag of an earlier answer",
                     about_condition));
  auto write = std::make_shared<conditional_write>();
  write->keys = keys;
  write->reply = reply;
  write->work = std::move(work);
  write->revisions = needed->any ? std::vector{any_revision} : needed->revisions;
  write->attempt(0);
}

void put_key(const store_handle& keys, http_request request, const visitor& reply) {
  refuse_header(request, "content-range", "Send the whole value");
  if (value_in(request.headers, "if-none-match").value_or("*") != "*")
    refuse_request("If-None-Match of a write must be *. To replace a known revision, send If-Match");
  auto lease = value_in(request.query, "lease");
  auto ttl = value_in(request.query, "ttl");
  if (lease && (lease->empty() || ttl))
    refuse_request("the parameter \"lease\" must name a lease, and excludes \"ttl\". Send one of them");
  transaction work;
  work.put(request.path.at(0), std::move(request.body), lease.value_or(""));
  if (ttl)
    work.ttl = read_ttl(*ttl);
  write_key(keys, request, std::move(work), reply);
}

void delete_key(const store_handle& keys, http_request request, const visitor& reply) {
  refuse_header(request, "if-none-match", "To remove a known revision, send If-Match");
  write_key(keys, request, transaction{}.remove(request.path.at(0)), reply);
}

void list_keys(const store_handle& keys, http_request request, const visitor& reply) {
  list_request what{.prefix = request.query["prefix"], .after = request.query["after"]};
  what.keys_only = has_flag(request, "keys_only");
  what.shallow = has_flag(request, "shallow");
  what.limit =
    number_in(request, "limit", page_items_max, "For more keys, ask again with after=<next>").value_or(what.limit);
  keys->list(what, [reply, with_values = !what.keys_only, with_folders = what.shallow](failure_or<page> found) {
    if (!found)
      return reply->send(error_answer(found.error()));
    json content{{"items", json::array()}};
    for (const auto& each : found->items)
      content["items"].push_back(json_of(each, with_values));
    if (with_folders)
      content["folders"] = found->folders;
    if (found->next)
      content["next"] = *found->next;
    reply->send(json_answer(content));
  });
}

void commit_transaction(const store_handle& keys, http_request request, const visitor& reply) {
  for (const auto* header : {"if-match", "if-none-match"})
    refuse_header(request, header, "Put the condition into the list \"expect\"");
  auto work = read_transaction(request.body);
  work.idempotency_key = idempotency_key_in(request);
  keys->commit(std::move(work), [reply](failure_or<committed> written) { reply->send(write_answer(written, {})); });
}

// -- leases -----------------------------------------------------------------------------------------------------------

then<lease_info> send_lease(const visitor& reply, bool with_keys = false) {
  return [reply, with_keys](failure_or<lease_info> lease) {
    reply->send(lease ? json_answer(json_of(*lease, with_keys)) : error_answer(lease.error(), about_lease));
  };
}

void grant_lease(const store_handle& keys, http_request request, const visitor& reply) {
  auto [key, ttl] = read_grant(request.body);
  keys->grant(std::move(key), ttl, send_lease(reply));
}

void get_lease(const store_handle& keys, http_request request, const visitor& reply) {
  keys->inspect(request.path.at(0), send_lease(reply, true));
}

void renew_lease(const store_handle& keys, http_request request, const visitor& reply) {
  if (!request.body.empty() && request.body != "{}")
    refuse_request(
      "a renewal has no fields, and keeps the length of the lease. For another length, begin another lease");
  keys->renew(request.path.at(0), send_lease(reply));
}

void revoke_lease(const store_handle& keys, http_request request, const visitor& reply) {
  keys->revoke(request.path.at(0), [reply](failure_or<kommander::done> ended) {
    reply->send(ended ? json_answer(json::object()) : error_answer(ended.error(), about_lease));
  });
}

// -- watches ----------------------------------------------------------------------------------------------------------

/// Sends the events from number `first` on, a piece at a time, and then asks for more. So a slow visitor slows only its watch.
void send_events(const visitor& reply, std::shared_ptr<const news> all, std::size_t first, std::function<void()> more) {
  std::string piece;
  auto next = first;
  for (; next < all->events.size() && piece.size() < piece_bytes; ++next) {
    const auto& each = all->events[next];
    piece += next > first ? "\n" : "";
    piece += each.removed ? "event: delete\ndata: " : "event: put\ndata: ";
    piece += line_of(json_of(each.now, !each.removed)) + '\n';
  }
  if (next == all->events.size()) // the position is valid only after the last event
    return reply->write(std::move(piece) + "id: " + all->position + "\n\n", std::move(more));
  reply->write(std::move(piece) + '\n', [=] { send_events(reply, all, next, more); });
}

http_response watch_error(const failure& why) {
  return why.code == status::snapshot_required ? kommander::http_error(why, 410) : error_answer(why);
}

void watch_keys(const store_handle& keys, http_request request, const visitor& reply) {
  auto key = value_in(request.query, "key");
  if (key && request.query.contains("prefix"))
    refuse_request("a watch has a \"key\" or a \"prefix\". Send one of them");
  watch_request what{key.value_or(request.query["prefix"]), key.has_value(), request.headers["last-event-id"]};
  if (what.position.empty()) // a browser that connects again repeats its first URL, and adds the header
    what.position = request.query["position"];
  auto begun = std::make_shared<bool>(false);
  auto running = keys->watch(std::move(what), [reply, begun](failure_or<news> next, std::function<void()> more) {
    auto is_first = !std::exchange(*begun, true);
    if (!next && is_first)
      return reply->send(watch_error(next.error()));
    if (!next) {
      reply->write("event: error\ndata: " + line_of(json::parse(watch_error(next.error()).body)) + "\n\n");
      return reply->end_stream();
    }
    if (!is_first)
      return send_events(reply, std::make_shared<const news>(std::move(*next)), 0, std::move(more));
    reply->begin_stream({.type = "text/event-stream"});
    reply->write("event: ready\ndata: {}\nid: " + next->position + "\n\n", std::move(more));
  });
  reply->on_close([running]() mutable { running.reset(); });
}

} // namespace

} // namespace kv::web

namespace kv {

std::vector<kommander::http_route> http_routes(std::function<std::shared_ptr<const store>()> client) {
  std::vector<kommander::http_route> routes;
  auto add = [&](const char* method, const char* path, const char* id, auto* handle) -> kommander::http_route& {
    auto guarded = [client, handle](kommander::http_request request, std::shared_ptr<kommander::http_reply> reply) {
      try {
        auto keys = client();
        if (!keys)
          throw kommander::failure{kommander::status::restore_in_progress,
                                   "the node has not started yet. Repeat the request, or ask another node"};
        if (request.sender.is_limited())
          keys = std::make_shared<const store>(keys->limited_to(request.sender));
        handle(keys, std::move(request), reply);
      } catch (const kommander::failure& why) {
        reply->send(web::error_answer(why));
      }
    };
    auto right = method == std::string_view{"GET"} ? kommander::access_right::read : kommander::access_right::write;
    routes.push_back({method, path, right, web::operation_named(id), guarded});
    routes.back().checks_keys = true;
    return routes.back();
  };
  add("GET", "/v1/kv", "listKeys", web::list_keys);
  add("GET", "/v1/kv/{key...}", "getKey", web::get_key);
  add("PUT", "/v1/kv/{key...}", "putKey", web::put_key).body_bytes_max = value_bytes_max;
  add("DELETE", "/v1/kv/{key...}", "deleteKey", web::delete_key);
  add("POST", "/v1/txn", "commitTransaction", web::commit_transaction).body_bytes_max = web::json_bytes_max;
  add("POST", "/v1/leases", "grantLease", web::grant_lease);
  add("GET", "/v1/leases/{lease}", "getLease", web::get_lease);
  add("PUT", "/v1/leases/{lease}", "renewLease", web::renew_lease);
  add("DELETE", "/v1/leases/{lease}", "revokeLease", web::revoke_lease);
  add("GET", "/v1/watch", "watchKeys", web::watch_keys);
  return routes;
}

} // namespace kv
