// The store's HTTP routes. No handler blocks: each starts an operation whose callback sends the response.
#include "actors/kv/http.hpp"
#include "actors/common/strings.hpp"
#include "actors/kv/event_stream.hpp"
#include "actors/kv/json.hpp"

#include <algorithm>
#include <mutex>

namespace kommander::kv::web {

namespace {

using reply_ptr = std::shared_ptr<http_reply>;
using store_handle = std::shared_ptr<const store>;

constexpr std::size_t if_match_etags_max = 8; ///< Revisions in a write's If-Match. Each may cost a log entry.

// -- responses --------------------------------------------------------------------------------------------------------

/// HTTP statuses for the rejections whose meaning depends on the route.
struct rejection_statuses {
  int missing = 409;
  int changed = 409;
  int no_lease = 409;
};

constexpr rejection_statuses key_statuses{.missing = 404};
constexpr rejection_statuses precondition_statuses{.missing = 412, .changed = 412};
constexpr rejection_statuses lease_statuses{.no_lease = 404};

int http_status_for(rejection_code cause, rejection_statuses route) {
  switch (cause) {
    case rejection_code::missing: return route.missing;
    case rejection_code::changed: return route.changed;
    case rejection_code::no_lease: return route.no_lease;
    case rejection_code::lease_full:
    case rejection_code::key_reused: return 409;
    case rejection_code::none:
    case rejection_code::invalid: break;
  }
  return 400;
}

/// Only 504 means an unknown outcome, so a client can tell from the status alone whether to retry.
int http_status_for(status code) {
  switch (code) {
    case status::invalid_argument: return 400;
    case status::unauthorized: return 403;
    case status::payload_too_large: return 413;
    case status::disk_full: return 507;
    default: return outcome(code) == proposal_outcome::unknown ? 504 : 503;
  }
}

http_response rejection_response(rejection_code cause, const std::string& reason, rejection_statuses route) {
  auto response = http_error({status::rejected, reason}, http_status_for(cause, route));
  auto body = json::parse(response.body);
  body["rejection"] = to_string(cause);
  response.body = to_json_line(body) + '\n';
  return response;
}

http_response error_response(const failure& error, rejection_statuses route = {}) {
  if (error.code == status::rejected)
    return rejection_response(rejection_of(error), error.message, route);
  auto response = http_error(error, http_status_for(error.code));
  if (response.status > 500 && std::ranges::none_of(response.headers, [](auto& x) { return x.first == "Retry-After"; }))
    response.headers.emplace_back("Retry-After", "1");
  return response;
}

http_response json_response(const json& content) {
  return {.body = to_json_line(content) + '\n'};
}

http_response with_etag(http_response response, revision changed) {
  response.headers.emplace_back("ETag", '"' + std::to_string(changed.value()) + '"');
  return response;
}

http_response write_response(const failure_or<committed>& result, rejection_statuses route) {
  return result ? with_etag(json_response(json_of(*result)), result->mod_revision)
                : error_response(result.error(), route);
}

// -- requests ---------------------------------------------------------------------------------------------------------

std::optional<std::string> find_value(const std::map<std::string, std::string>& all, const char* name) {
  auto found = all.find(name);
  return found != all.end() ? std::optional{found->second} : std::nullopt;
}

bool has_flag(const http_request& request, const char* name) {
  auto text = find_value(request.query, name).value_or("false");
  if (!text.empty() && text != "true" && text != "false")
    reject("the parameter " + quote_input(name) + " is " + quote_input(text) + ". Use true, false or no value");
  return text != "false";
}

/// Parses a query parameter that must be a number from 1 to `limit`.
std::optional<std::size_t> number_parameter(const http_request& request, const char* name, std::size_t limit,
                                            const char* remedy) {
  auto text = find_value(request.query, name);
  if (!text)
    return std::nullopt;
  auto number = parse_number<std::size_t>(*text).value_or(0);
  if (number == 0 || number > limit)
    reject(std::string{"the "} + name + " " + quote_input(*text) + " must be a number from 1 to "
           + std::to_string(limit) + ". " + remedy);
  return number;
}

/// Content of If-Match or If-None-Match (RFC 9110, 13.1).
struct entity_tags {
  bool any = false;                ///< True for "*".
  std::vector<revision> revisions; ///< Ascending. Tags that are not revisions match nothing, and are omitted.

  [[nodiscard]] bool match(revision changed) const {
    return any || std::ranges::binary_search(revisions, changed);
  }
};

std::optional<entity_tags> parse_entity_tags(const http_request& request, const char* header, bool accepts_weak) {
  auto text = find_value(request.headers, header);
  if (!text)
    return std::nullopt;
  entity_tags tags{*text == "*", {}};
  for (auto at = text->find_first_not_of(", \t"); !tags.any;) {
    auto is_weak = at != std::string::npos && text->compare(at, 2, "W/") == 0;
    at += is_weak ? 2 : 0;
    auto end = at < text->size() && (*text)[at] == '"' ? text->find('"', at + 1) : std::string::npos;
    if (end == std::string::npos)
      reject("the header " + quote_input(header) + " is " + quote_input(*text)
             + ". Send * or ETags with their quotes, such as \"17\"");
    if (auto found = parse_revision(text->substr(at + 1, end - at - 1)); found && (accepts_weak || !is_weak))
      tags.revisions.push_back(*found);
    if ((at = text->find_first_not_of(", \t", end + 1)) == std::string::npos)
      break;
  }
  std::ranges::sort(tags.revisions);
  return tags;
}

std::string parse_idempotency_key(const http_request& request) {
  auto key = find_value(request.headers, "idempotency-key");
  if (key && key->size() >= 2 && key->starts_with('"') && key->ends_with('"'))
    key = key->substr(1, key->size() - 2);
  if (key && (key->empty() || !is_utf8(*key)))
    reject("the header Idempotency-Key is empty, or not UTF-8. Send a unique string, such as a UUID");
  return key.value_or("");
}

// -- keys -------------------------------------------------------------------------------------------------------------

/// Returns the item with its value truncated at a character boundary.
json preview_of(item found, std::size_t bytes_max) {
  auto size = found.value.size(), end = std::min(size, bytes_max);
  while (end > 0 && end < size && bytes_max - end < 3 && (found.value[end] & 0xc0) == 0x80)
    --end;
  found.value.resize(end);
  auto content = json_of(found);
  content["size"] = size;
  content["truncated"] = end < size;
  return content;
}

void get_key(const store_handle& keys, http_request request, const reply_ptr& reply) {
  auto raw = has_flag(request, "raw") || request.headers["accept"].starts_with("application/octet-stream");
  auto preview = number_parameter(request, "preview", value_bytes_max, "For the whole value, leave it out");
  if (raw && preview)
    reject("a preview is JSON, and excludes the plain value. Ask for one of them");
  auto if_match = parse_entity_tags(request, "if-match", /*accepts_weak=*/false);
  auto if_none_match = parse_entity_tags(request, "if-none-match", /*accepts_weak=*/true);
  keys->get(request.path.at(0), [=](failure_or<item> found) {
    if (!found)
      return reply->send(error_response(found.error(), key_statuses));
    if (if_match && !if_match->match(found->mod_revision))
      return reply->send(rejection_response(rejection_code::changed,
                                            "the key " + quote_input(found->key) + " does not match If-Match",
                                            precondition_statuses));
    http_response response;
    if (if_none_match && if_none_match->match(found->mod_revision))
      response.status = 304;
    else if (raw) // a browser must not run a stored page or script with the permissions of this port
      response = {200, std::move(found->value), "application/octet-stream", {{"Content-Disposition", "attachment"}}};
    else
      response = json_response(preview ? preview_of(*found, *preview) : json_of(*found));
    response.headers.emplace_back("Vary", "Accept");
    reply->send(with_etag(std::move(response), found->mod_revision));
  });
}

/// A write with If-Match. A transaction can expect only one revision, so we try each in ascending order. The key's
/// revisions ascend too, so if all attempts fail, there was a moment when it had none of them.
void write_if_match(const store_handle& keys, const std::shared_ptr<transaction>& txn, std::vector<revision> revisions,
                    const reply_ptr& reply) {
  txn->expected = {{txn->changes.front().key, revisions.front()}};
  keys->commit(*txn, [=](failure_or<committed> result) {
    auto cause = result ? rejection_code::none : rejection_of(result.error());
    if ((cause == rejection_code::changed || cause == rejection_code::missing || cause == rejection_code::key_reused)
        && revisions.size() > 1)
      return write_if_match(keys, txn, std::vector(revisions.begin() + 1, revisions.end()), reply);
    reply->send(write_response(result, precondition_statuses));
  });
}

/// Commits the single change in `txn` under the request's preconditions.
void write_key(const store_handle& keys, const http_request& request, transaction txn, const reply_ptr& reply) {
  txn.idempotency_key = parse_idempotency_key(request);
  const auto& key = txn.changes.front().key;
  auto must_be_absent = request.headers.contains("if-none-match");
  auto if_match = parse_entity_tags(request, "if-match", /*accepts_weak=*/false);
  if (!if_match) {
    auto removes = !txn.changes.front().value;
    if (removes || must_be_absent)
      txn.expect(key, removes ? any_revision : revision{});
    return keys->commit(std::move(txn), [reply, removes](failure_or<committed> result) {
      reply->send(write_response(result, removes ? key_statuses : precondition_statuses));
    });
  }
  if (if_match->revisions.size() > if_match_etags_max)
    reject("If-Match has " + std::to_string(if_match->revisions.size()) + " revisions. Send at most "
           + std::to_string(if_match_etags_max));
  if (must_be_absent || (!if_match->any && if_match->revisions.empty()))
    return reply->send(rejection_response(
      rejection_code::changed,
      "no key can meet this condition. Send If-Match alone, with the strong ETag of an earlier response",
      precondition_statuses));
  write_if_match(keys, std::make_shared<transaction>(std::move(txn)),
                 if_match->any ? std::vector{any_revision} : if_match->revisions, reply);
}

void put_key(const store_handle& keys, http_request request, const reply_ptr& reply) {
  if (request.headers.contains("content-range"))
    reject("this request cannot have the header \"content-range\". Send the whole value");
  if (find_value(request.headers, "if-none-match").value_or("*") != "*")
    reject("If-None-Match of a write must be *. To replace a known revision, send If-Match");
  auto lease = find_value(request.query, "lease");
  auto ttl = find_value(request.query, "ttl");
  if (lease && (lease->empty() || ttl))
    reject("the parameter \"lease\" must name a lease, and excludes \"ttl\". Send one of them");
  transaction txn;
  txn.put(request.path.at(0), std::move(request.body), lease.value_or(""));
  if (ttl)
    txn.ttl = read_ttl(*ttl);
  write_key(keys, request, std::move(txn), reply);
}

void delete_key(const store_handle& keys, http_request request, const reply_ptr& reply) {
  write_key(keys, request, transaction{}.remove(request.path.at(0)), reply);
}

void list_keys(const store_handle& keys, http_request request, const reply_ptr& reply) {
  list_request selection{.prefix = request.query["prefix"], .after = request.query["after"]};
  selection.keys_only = has_flag(request, "keys_only");
  selection.shallow = has_flag(request, "shallow");
  selection.limit = number_parameter(request, "limit", page_items_max, "For more keys, ask again with after=<next>")
                      .value_or(selection.limit);
  keys->list(selection,
             [reply, with_values = !selection.keys_only, with_prefixes = selection.shallow](failure_or<page> found) {
               if (!found)
                 return reply->send(error_response(found.error()));
               json content{{"items", json::array()}};
               for (const auto& each : found->items)
                 content["items"].push_back(json_of(each, with_values));
               if (with_prefixes)
                 content["prefixes"] = found->prefixes;
               if (found->next)
                 content["next"] = *found->next;
               reply->send(json_response(content));
             });
}

void commit_transaction(const store_handle& keys, http_request request, const reply_ptr& reply) {
  auto txn = read_transaction(request.body);
  txn.idempotency_key = parse_idempotency_key(request);
  keys->commit(std::move(txn), [reply](failure_or<committed> result) { reply->send(write_response(result, {})); });
}

// -- leases -----------------------------------------------------------------------------------------------------------

callback<lease_info> send_lease(const reply_ptr& reply, bool with_keys = false) {
  return [reply, with_keys](failure_or<lease_info> lease) {
    reply->send(lease ? json_response(json_of(*lease, with_keys)) : error_response(lease.error(), lease_statuses));
  };
}

void grant_lease(const store_handle& keys, http_request request, const reply_ptr& reply) {
  auto [key, ttl] = read_grant(request.body);
  keys->grant(std::move(key), ttl, send_lease(reply));
}

void get_lease(const store_handle& keys, http_request request, const reply_ptr& reply) {
  keys->inspect(request.path.at(0), send_lease(reply, /*with_keys=*/true));
}

void renew_lease(const store_handle& keys, http_request request, const reply_ptr& reply) {
  if (!request.body.empty() && request.body != "{}")
    reject("a renewal has no fields, and keeps the lease's ttl. For a different ttl, create a new lease");
  keys->renew(request.path.at(0), send_lease(reply));
}

void revoke_lease(const store_handle& keys, http_request request, const reply_ptr& reply) {
  keys->revoke(request.path.at(0), [reply](failure_or<done> result) {
    reply->send(result ? json_response(json::object()) : error_response(result.error(), lease_statuses));
  });
}

// -- watches ----------------------------------------------------------------------------------------------------------

http_response watch_error(const failure& error) {
  return error.code == status::snapshot_required ? http_error(error, 410) : error_response(error);
}

/// Sends an update one chunk at a time, then asks for more. A slow client thus slows only its own watch.
class watch_stream : public std::enable_shared_from_this<watch_stream> {
public:
  explicit watch_stream(reply_ptr reply) : reply_{std::move(reply)} {}

  void on_update(watch_update update, std::function<void()> more) {
    std::lock_guard lock{mutex_};
    if (!std::exchange(has_started_, true)) {
      reply_->begin_stream({.type = "text/event-stream"});
      return reply_->write("event: ready\ndata: {}\nid: " + update.position + "\n\n", std::move(more));
    }
    unsent_.emplace(std::move(update));
    send_chunk(std::move(more));
  }

  void on_error(const failure& error) {
    std::lock_guard lock{mutex_};
    auto is_within_event = unsent_ && unsent_->is_within_event();
    unsent_.reset();
    if (!has_started_ || is_within_event) // aborts a stream, so that the client discards the partial event
      return reply_->send(watch_error(error));
    reply_->write("event: error\ndata: " + to_json_line(json::parse(watch_error(error).body)) + "\n\n");
    reply_->end_stream();
  }

private:
  void send_chunk(std::function<void()> more) {
    auto chunk = unsent_->next_chunk();
    if (unsent_->is_done()) {
      unsent_.reset();
      return reply_->write(std::move(chunk), std::move(more));
    }
    reply_->write(std::move(chunk), [self = shared_from_this(), more] {
      std::lock_guard lock{self->mutex_};
      if (self->unsent_)
        self->send_chunk(more);
    });
  }

  std::mutex mutex_; ///< The watch and the server call from different threads.
  reply_ptr reply_;
  bool has_started_ = false;
  std::optional<event_encoder> unsent_;
};

void watch_keys(const store_handle& keys, http_request request, const reply_ptr& reply) {
  auto key = find_value(request.query, "key");
  if (key && request.query.contains("prefix"))
    reject("a watch has a \"key\" or a \"prefix\". Send one of them");
  watch_request selection{key.value_or(request.query["prefix"]), key.has_value(), request.headers["last-event-id"]};
  if (selection.position.empty()) // a reconnecting browser reuses its original URL and adds the header
    selection.position = request.query["position"];
  auto stream = std::make_shared<watch_stream>(reply);
  auto running = keys->watch(std::move(selection), [stream](failure_or<watch_update> next, std::function<void()> more) {
    if (next)
      stream->on_update(std::move(*next), std::move(more));
    else
      stream->on_error(next.error());
  });
  reply->on_close([running]() mutable { running.reset(); });
}

} // namespace

} // namespace kommander::kv::web

namespace kommander::kv {

std::vector<http_route> http_routes(std::function<std::shared_ptr<const store>()> client) {
  std::vector<http_route> routes;
  auto add = [&](const char* method, const char* path, const char* id, auto* handle) -> http_route& {
    auto guarded = [client, handle](http_request request, std::shared_ptr<http_reply> reply) {
      try {
        auto keys = client();
        if (!keys)
          throw failure{status::restore_in_progress, "the node has not started yet. Retry, or ask another node"};
        if (request.sender.is_limited() || request.headers.contains("idempotency-key"))
          keys = std::make_shared<const store>(keys->limited_to(request.sender));
        handle(keys, std::move(request), reply);
      } catch (const failure& error) {
        reply->send(web::error_response(error));
      }
    };
    auto permission = method == std::string_view{"GET"} ? access_level::read : access_level::write;
    routes.push_back({method, path, permission, web::openapi_operation_json(id), guarded});
    routes.back().checks_keys = routes.back().lists_headers = true;
    return routes.back();
  };
  add("GET", "/v1/kv", "listKeys", web::list_keys);
  add("GET", "/v1/kv/{key...}", "getKey", web::get_key);
  add("PUT", "/v1/kv/{key...}", "putKey", web::put_key).body_bytes_max = value_bytes_max;
  add("DELETE", "/v1/kv/{key...}", "deleteKey", web::delete_key);
  add("POST", "/v1/txn", "commitTransaction", web::commit_transaction).body_bytes_max = json_bytes_max;
  add("POST", "/v1/leases", "grantLease", web::grant_lease);
  add("GET", "/v1/leases/{lease}", "getLease", web::get_lease);
  add("PUT", "/v1/leases/{lease}", "renewLease", web::renew_lease);
  add("DELETE", "/v1/leases/{lease}", "revokeLease", web::revoke_lease);
  add("GET", "/v1/watch", "watchKeys", web::watch_keys);
  return routes;
}

} // namespace kommander::kv
