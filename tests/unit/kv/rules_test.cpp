/// The rules of the store on rows in memory: transactions, leases, revisions, limits, and the pages of a list.
#define CAF_SUITE kv_rules

#include "actors/kv/page_builder.hpp"
#include "actors/kv/rejections.hpp"

#include <caf/test/unit_test.hpp>

#include <random>
#include <set>

using namespace kommander;
using namespace std::chrono_literals;
namespace wire = kv::wire;

namespace {

/// Rows of one key hash, which count their use.
class directory_rows final : public entry_rows {
public:
  std::optional<row> get(std::string_view name) const override {
    ++gets;
    auto found = all.find(std::string{name});
    return found != all.end() ? std::optional{found->second} : std::nullopt;
  }

  void scan(const name_range& names, const row_visitor& visit) const override {
    ++others;
    for (auto at = all.lower_bound(names.prefix); at != all.end() && at->first.starts_with(names.prefix); ++at)
      if (!visit(at->second))
        return;
  }

  void put(row next) override {
    ++puts;
    auto name = next.name;
    all[name] = std::move(next);
  }

  void erase(std::string_view name) override {
    ++others;
    all.erase(std::string{name});
  }

  std::uint32_t version() const noexcept override {
    return 1;
  }

  hlc_timestamp latest_time() const noexcept override {
    return latest;
  }

  [[nodiscard]] std::size_t size() const {
    std::size_t sum = 0;
    for (const auto& [name, each] : all)
      sum += name.size() + each.value.size();
    return sum;
  }

  std::map<std::string, row> all;
  hlc_timestamp latest;
  mutable std::size_t gets = 0, puts = 0, others = 0;
};

/// Applies entries with times of the test's choice. A mirror follows the events, and must always equal the keys.
class machine final : public partition_rows {
public:
  [[nodiscard]] row_counts counts() const override {
    return {};
  }

  failure_or<bytes> apply_entry(const entry& next) {
    auto& rows = prefixes[next.key_hash];
    auto before = rows.all;
    rows.gets = rows.puts = rows.others = 0;
    try {
      auto response = rules_.apply(next, rows);
      rows.latest = std::max(rows.latest, next.time);
      note(kv::events_of(next));
      return response;
    } catch (const rejection& why) {
      rows.all = std::move(before);
      return failure{status::rejected, why.what()};
    }
  }

  entry entry_for(bytes payload, const request_key& key) {
    entry next;
    next.type = wire::entry_type;
    next.payload = std::move(payload);
    next.key_hash = key.hash();
    next.time = {ticket += ticket_step, 1};
    next.steady_time = now;
    return next;
  }

  failure_or<bytes> run(const wire::command& command, const std::string& key = "a/") {
    return apply_entry(entry_for(encode(command), key));
  }

  wire::receipt commit(const kv::transaction& work) {
    auto response = run(work, wire::first_key(work));
    if (!response)
      CAF_FAIL(response.error().message);
    return decode<wire::receipt>(*response).value();
  }

  wire::receipt put(const std::string& key, const std::string& value, std::chrono::milliseconds ttl = {}) {
    return commit(kv::transaction{.ttl = ttl}.put(key, value));
  }

  kv::lease_id grant(std::chrono::milliseconds ttl) {
    return decode<kv::lease_info>(run(wire::grant_lease{"a/", ttl}).value())->id;
  }

  kv::rejection_code rejection_for(const wire::command& command) {
    auto response = run(command);
    return response ? kv::rejection_code::none : kv::rejection_of(response.error());
  }

  /// Returns the proposal of a leader for the due rows of the key group "a".
  payload_list due() {
    std::vector<row> found;
    for (const auto& [name, each] : rows().all)
      if (each.deadline && *each.deadline <= now && found.size() < 256)
        found.push_back(each);
    return found.empty() ? payload_list{} : rules_.on_deadline(found, rows()).payloads;
  }

  /// Applies the payloads with one time, and returns the number of rejected ones.
  std::size_t propose_all(const payload_list& payloads) {
    std::size_t rejections = 0;
    auto next = entry_for({}, "a/");
    for (const auto& each : payloads) {
      next.payload = each;
      rejections += apply_entry(next) ? 0 : 1;
    }
    return rejections;
  }

  void pass_until(time_span time) {
    for (now = time; !due().empty();)
      CAF_REQUIRE_EQUAL(propose_all(due()), 0u);
  }

  template <class Response>
  Response read(const wire::read_query& question, hash_range keys = {}) {
    return decode<Response>(rules_.query({partition_id{1}, encode(question), 1, now, keys}, *this)).value();
  }

  std::optional<kv::item> get(const std::string& key) {
    auto found = read<std::optional<kv::item>>(wire::read_key{key});
    auto mirrored = mirror_.find(key);
    auto is_live = mirrored != mirror_.end() && !mirrored->second.removed;
    CAF_REQUIRE(found ? is_live && encode(*found) == encode(mirrored->second.current) : !is_live);
    return found;
  }

  bool has(const std::string& key) {
    return get(key).has_value();
  }

  directory_rows& rows() {
    return prefixes[route_key("a/")];
  }

  const key_rows& of(const request_key& key) const override {
    return prefixes[key.hash()];
  }

  std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const override {
    std::map<std::string_view, std::pair<std::uint32_t, const row*>> index;
    for (const auto& [hash, own] : prefixes)
      for (const auto& [name, each] : own.all)
        if (each.listed && name.starts_with(names.prefix) && name >= names.first
            && (names.end.empty() || name < names.end))
          index[name] = {hash, &each};
    std::size_t passed = 0;
    for (const auto& [name, each] : index)
      if (!keys.contains(each.first) && ++passed > 5)
        return std::string{name};
      else if (keys.contains(each.first) && !visit(*each.second))
        break;
    return std::nullopt;
  }

  mutable std::map<std::uint32_t, directory_rows> prefixes;
  time_span now = 1s;
  std::uint64_t ticket = 1000, ticket_step = 1;
  std::string story; ///< All events.

private:
  void note(const std::vector<kv::event>& events) {
    for (const auto& each : events) {
      CAF_REQUIRE(each.current.mod_revision > mirror_[each.current.key].current.mod_revision);
      mirror_[each.current.key] = each;
      story += each.current.key + (each.removed ? " removed; " : "=" + each.current.value.substr(0, 10) + "; ");
    }
  }

  store_rules rules_ = kv::rules();
  std::map<std::string, kv::event> mirror_;
};

/// Returns a command or a query as it continues from the client port.
template <class Request>
failure_or<Request> confined(const caller& sender, const Request& wanted) {
  auto is_command = std::is_same_v<Request, wire::command>;
  auto kind = is_command ? confined_request::use::proposal : confined_request::use::query;
  auto allowed = kv::confinement()(sender, {kind, is_command ? wire::entry_type : "", encode(wanted)});
  return allowed ? decode<Request>(*allowed) : allowed.error();
}

/// Returns a page. The ranges of the partitions change before each response, and the responses come in any order.
kv::page page_of(machine& x, const kv::list_request& wanted, std::mt19937_64& random, const caller& sender = {}) {
  auto any_hash = [&](std::uint32_t first) {
    return static_cast<std::uint32_t>(first + random() % (std::uint64_t{key_hash_max} - first + 1));
  };
  partition_map old;
  for (std::uint32_t first = 0; old.partitions.size() < 3 && first < key_hash_max;) {
    auto& added = old.partitions.emplace_back();
    added.routed = true;
    added.range = {first, any_hash(first)};
    first = added.range.last + 1;
  }
  kv::page_builder builder{wanted, old};
  for (std::vector<wire::list_query> open;;) {
    while (auto next = builder.next_query())
      open.push_back(*next);
    if (open.empty())
      return builder.finish();
    std::swap(open.back(), open[random() % open.size()]);
    const auto& asked = open.back();
    hash_range owned{asked.first_hash / 2, random() % 3 == 0 ? key_hash_max : any_hash(asked.first_hash)};
    auto response = x.read<wire::list_response>(confined(sender, wire::read_query{asked}).value(), owned);
    // The position at which a list pauses must not leak a foreign key either.
    auto is_above = [&](const std::string& prefix) { return prefix.starts_with(*response.rest); };
    CAF_REQUIRE(!response.rest || sender.may_use(*response.rest) || std::ranges::any_of(sender.prefixes, is_above)
                || (wanted.shallow && response.rest->ends_with('0')));
    builder.on_response(asked, std::move(response));
    open.pop_back();
  }
}

bool says(const failure_or<bytes>& response, const std::string& words) {
  return !response && response.error().message.find(words) != std::string::npos;
}

} // namespace

// -- transactions -----------------------------------------------------------------------------------------------------

CAF_TEST(a transaction changes all keys or none) {
  machine x;
  auto changed = x.commit(kv::transaction{}.put("a/1", "x").put("a/2", "y")).mod_revision;
  auto second = x.run(kv::transaction{}.expect("a/1", changed).expect("a/2", {}).remove("a/1").put("a/3", "z"));
  CAF_CHECK(says(second, "changed: the key \"a/2\" has revision " + to_string(changed)));
  CAF_CHECK(x.has("a/1") && !x.has("a/3"));
  auto third = x.commit(kv::transaction{}.expect("a/1", changed).expect("a/2", changed).remove("a/1").put("a/3", "z"));
  CAF_CHECK(!x.has("a/1") && third.mod_revision == x.get("a/3")->mod_revision);
  CAF_CHECK(x.rejection_for(kv::transaction{}.expect("a/1", changed)) == kv::rejection_code::missing);
  CAF_CHECK(x.rejection_for(kv::transaction{}.expect("a/1", kv::any_revision)) == kv::rejection_code::missing);
  CAF_CHECK(x.rejection_for(kv::transaction{}.expect("a/3", changed)) == kv::rejection_code::changed);
  CAF_CHECK(x.rejection_for(kv::transaction{}.expect("a/3", kv::any_revision).remove("a/never"))
            == kv::rejection_code::none);
  CAF_CHECK_EQUAL(x.story, "a/1=x; a/2=y; a/1 removed; a/3=z; a/never removed; ");
}

CAF_TEST(an entry without a valid command is rejected and changes nothing) {
  machine x;
  x.put("a/1", "x");
  CAF_CHECK(x.rejection_for(kv::transaction{}.put("a/1", "y").put("b/1", "y")) == kv::rejection_code::invalid);
  CAF_CHECK(x.rejection_for(kv::transaction{}.put("b/1", "y")) == kv::rejection_code::invalid);
  CAF_CHECK(x.rejection_for(kv::transaction{}) == kv::rejection_code::invalid);
  auto valid = encode(wire::command{kv::transaction{}.put("a/1", "y")});
  auto foreign = x.entry_for(valid, "a/");
  foreign.type = "other";
  CAF_CHECK(says(x.apply_entry(foreign), "/v1/kv") && kv::events_of(foreign).empty());
  CAF_CHECK(says(x.apply_entry(x.entry_for(valid, {})), "/v1/kv"));
  for (const auto* garbage : {"", "hello", "\x7f"})
    CAF_CHECK(says(x.apply_entry(x.entry_for(bytes{garbage}, "a/")), "/v1/kv"));
  CAF_CHECK(x.get("a/1").value().value == "x");
}

CAF_TEST(no damage of a command stops the partition) {
  machine x;
  auto lease = x.grant(1h);
  const std::vector<wire::command> commands{
    kv::transaction{.ttl = 5s, .idempotency_key = "i"}.expect("a/0", {}).put("a/1", "x", lease).put("a/2", "y"),
    wire::grant_lease{"a/", 5s},
    wire::renew_lease{lease},
    wire::expire_idempotency_keys{{"a/1", "\1" + lease, "\3a\3i"}},
    wire::delete_lease{lease, {"a/1"}},
    wire::close_lease{lease}};
  std::mt19937_64 random{1};
  std::size_t applied = 0;
  for (const auto& command : commands)
    for (auto i = 0; i < 300; ++i) {
      std::string payload{encode(command).view()};
      payload[random() % payload.size()] = static_cast<char>(random());
      applied += x.apply_entry(x.entry_for(bytes{payload}, "a/")) ? 1 : 0;
    }
  CAF_CHECK(applied > 10);
  x.pass_until(kv::ttl_max + 1h);
  CAF_CHECK(std::ranges::all_of(x.rows().all, [](const auto& each) { return each.second.listed; }));
}

CAF_TEST(the rules accept each limit and reject one more) {
  auto keys = [](std::size_t count, bool expects) {
    kv::transaction work;
    for (std::size_t i = 0; i < count; ++i)
      expects ? work.expect("a/e" + std::to_string(i), {}) : work.put("a/" + std::to_string(i), "x");
    return work;
  };
  for (std::size_t more : {0u, 1u}) {
    machine x;
    const std::string full(kv::value_bytes_max, 'v');
    for (const auto& work :
         {kv::transaction{}.put("a/" + std::string(kv::key_bytes_max - 2 + more, 'k'), "x"),
          kv::transaction{}.put("a/1", full + std::string(more, 'v')),
          kv::transaction{}.put("a/1", full).put("a/2", full.substr(6 - more)),
          keys(kv::transaction_keys_max + more, false), keys(kv::transaction_keys_max + more, true),
          kv::transaction{.ttl = kv::ttl_max + 1ms * more}.put("a/1", "x"),
          kv::transaction{.idempotency_key = std::string(kv::idempotency_key_bytes_max + more, 'i')}.put("a/1", "x")})
      CAF_CHECK(x.rejection_for(work) == (more != 0 ? kv::rejection_code::invalid : kv::rejection_code::none));
  }
  machine x;
  for (auto ttl : {0ms, -1ms, std::chrono::milliseconds::max(), std::chrono::milliseconds::min()})
    CAF_CHECK(x.rejection_for(wire::grant_lease{"a/", ttl}) == kv::rejection_code::invalid);
  CAF_CHECK(x.rejection_for(kv::transaction{.ttl = 1s}.remove("a/1")) == kv::rejection_code::invalid);
}

CAF_TEST(a key is text without control characters) {
  for (const auto* key : {"a", "/", "a/ü € 😀", "\xf4\x8f\xbf\xbf"})
    CAF_CHECK(wire::check_key(key).ok());
  for (const auto* key : {"", "a\n", "\1", "\x7f", "\xff", "\xc2\x85", "\xc0\xaf", "\xe2\x82", "\xed\xa0\x80",
                          "\xf4\x90\x80\x80", "\x80", "\xe2(("})
    CAF_CHECK(!wire::check_key(key).ok());
  CAF_CHECK_EQUAL(wire::quote_bytes("ü\n\xff"), "\"ü\\x0a\\xff\"");
}

CAF_TEST(a revision never falls although an entry has an old time) {
  machine x;
  x.put("a/1", "x");
  auto manual = x.entry_for(encode(wire::command{kv::transaction{}.put("a/1", "late")}), "a/");
  x.commit(kv::transaction{}.remove("a/1"));
  CAF_CHECK(says(x.apply_entry(manual), "old_time: " + std::to_string(x.ticket)));
  CAF_CHECK_EQUAL(x.propose_all({manual.payload, manual.payload}), 1u);
  auto grant = encode(wire::command{wire::grant_lease{"a/", 1s}});
  CAF_CHECK_EQUAL(x.propose_all({grant, grant}), 1u);
  auto lease = x.grant(1s);
  auto put = encode(wire::command{kv::transaction{}.put("a/2", "x", lease)});
  auto end = encode(wire::command{wire::delete_lease{lease, {"a/2"}}});
  CAF_CHECK_EQUAL(x.propose_all({put, encode(wire::command{wire::close_lease{lease}}), end}), 1u);
  CAF_CHECK(x.has("a/2"));
}

CAF_TEST(an idempotency key belongs to the credential that has used it first) {
  const caller ann{.name = "ann", .address = {}, .permission = access_level::write, .key_owner = 1};
  const caller bob{.name = "bob", .address = {}, .permission = access_level::write, .key_owner = 3};
  const caller admin{.name = "admin", .address = {}, .permission = access_level::administer, .key_owner = 5};
  const caller before_finalize{.name = "bob", .address = {}, .permission = access_level::write};
  machine x;
  auto lock_as = [&](const caller& sender, const std::string& key) {
    auto work = kv::transaction{.idempotency_key = key}.put("a/door", "locked");
    return std::get<kv::transaction>(confined(sender, wire::command{work}).value());
  };
  CAF_CHECK_EQUAL(lock_as(before_finalize, "old").idempotency_key, "old");
  x.commit(lock_as(before_finalize, "old"));
  x.commit(lock_as(ann, "new"));
  x.commit(lock_as(admin, "by hand"));
  for (const auto& retry :
       {lock_as(ann, "old"), lock_as(ann, "new"), lock_as(admin, "new"), lock_as(before_finalize, "new")})
    CAF_CHECK(says(x.run(retry), "repeated: "));
  for (const auto& foreign :
       {lock_as(bob, "new"), lock_as(bob, "by hand"), lock_as(bob, lock_as(ann, "new").idempotency_key)})
    CAF_CHECK(x.rejection_for(foreign) == kv::rejection_code::key_reused);
}

CAF_TEST(a retry under an idempotency key is no event and is forgotten after a day) {
  machine x;
  auto work = kv::transaction{.ttl = 48h, .idempotency_key = "order 1"}.expect("a/1", {}).put("a/1", "x");
  auto first = x.commit(work);
  auto other = kv::transaction{.idempotency_key = "order 1"}.put("a/1", "y");
  x.pass_until(x.now + kv::idempotency_key_ttl - 1us);
  CAF_CHECK(x.run(wire::expire_idempotency_keys{{"\3a\3order 1", "a/1"}}).ok());
  CAF_CHECK(says(x.run(work), "repeated: " + to_string(first.mod_revision) + " " + first.lease));
  CAF_CHECK(x.rejection_for(other) == kv::rejection_code::key_reused);
  x.pass_until(x.now + 1us);
  CAF_CHECK(x.rejection_for(other) == kv::rejection_code::none);
  CAF_CHECK_EQUAL(x.story, "a/1=x; a/1=y; ");
}

CAF_TEST(a put costs one read and one write and leaves only its value) {
  machine x;
  for (auto i = 0; i < 3000; ++i)
    x.put("a/1", std::string(60'000, 'x'), 1ms * (i + 1));
  CAF_CHECK(x.rows().size() < 60'300);
  x.put("a/1", std::string(kv::value_bytes_max, 'x'));
  x.now += 1h;
  CAF_CHECK(x.due().empty());
  x.put("a/1", "1");
  CAF_CHECK(x.rows().gets == 1 && x.rows().puts == 1 && x.rows().others == 0);
  CAF_CHECK_EQUAL(x.rows().all.size(), 1u);
}

// -- leases -----------------------------------------------------------------------------------------------------------

CAF_TEST(a lease ends at its deadline with all its keys and no earlier) {
  machine x;
  auto lease = x.grant(100ms);
  x.commit(kv::transaction{}.put("a/1", "x", lease).put("a/2", "x", lease).put("a/name", "x"));
  x.ticket_step = std::uint64_t{3'600'000} << hlc_timestamp::counter_bits;
  x.pass_until(1099ms);
  CAF_CHECK(x.rejection_for(wire::delete_lease{lease, {"a/1", "a/2"}}) == kv::rejection_code::invalid);
  CAF_CHECK(x.rejection_for(wire::renew_lease{lease}) == kv::rejection_code::none);
  x.pass_until(1198ms);
  auto info = x.read<std::optional<kv::lease_info>>(wire::read_lease{lease}).value();
  CAF_CHECK((info.ttl == 100ms && info.remaining == 1ms && info.keys == std::vector<std::string>{"a/1", "a/2"}));
  x.now = 1199ms;
  CAF_CHECK(x.rejection_for(wire::renew_lease{lease}) == kv::rejection_code::no_lease);
  CAF_CHECK(x.rejection_for(kv::transaction{}.put("a/3", "x", lease)) == kv::rejection_code::no_lease);
  CAF_CHECK(x.rejection_for(kv::transaction{}.put("a/1", "y", lease)) == kv::rejection_code::no_lease);
  x.put("b/1", "x");
  CAF_CHECK(x.has("a/1")); // only the entry with its end removes a key
  x.pass_until(1199ms);
  CAF_CHECK(!x.has("a/1") && !x.has("a/2") && x.has("a/name"));
  CAF_CHECK_EQUAL(x.rows().all.size(), 1u);
}

CAF_TEST(only the last write of a key decides on its lease) {
  machine x;
  auto lease = x.grant(1ms);
  x.commit(kv::transaction{}.put("a/1", "x", lease).put("a/1", "y").put("a/2", "x").put("a/2", "y", lease));
  x.put("a/3", "x", 1ms);
  x.put("a/3", "y");
  x.put("a/4", "x", 1ms);
  x.put("a/4", "y", kv::ttl_max);
  x.pass_until(1000h);
  CAF_CHECK(x.has("a/1") && !x.has("a/2") && x.has("a/3") && x.has("a/4"));
}

CAF_TEST(the lease of a lock ends with its key and a granted lease stays) {
  machine x;
  auto own = x.put("a/lock", "ann", 1h).lease;
  x.commit(kv::transaction{}.remove("a/lock").put("a/renamed", "ann", own));
  CAF_CHECK(x.rejection_for(wire::renew_lease{own}) == kv::rejection_code::none);
  auto granted = x.grant(1h);
  x.commit(kv::transaction{}.put("a/renamed", "bob", granted));
  x.commit(kv::transaction{}.remove("a/renamed"));
  CAF_CHECK(x.rejection_for(wire::renew_lease{own}) == kv::rejection_code::no_lease);
  CAF_CHECK(x.rejection_for(wire::renew_lease{granted}) == kv::rejection_code::none);
  CAF_CHECK(says(x.run(kv::transaction{}.put("b/1", "x", granted), "b/"), "another key group"));
}

CAF_TEST(a lease ends after a recovery has set the steady time back) {
  machine x;
  x.put("a/old", "eve", 1ms);
  x.pass_until(2s);
  x.now = 500ms;
  x.put("a/lock", "ann", 100ms);
  x.pass_until(599ms);
  CAF_CHECK(x.has("a/lock"));
  x.pass_until(600ms);
  CAF_CHECK(!x.has("a/lock"));
}

CAF_TEST(a full lease rejects a further key and writers cannot delay its end without bound) {
  machine x;
  auto busy = x.grant(1s);
  for (std::size_t i = 0; i < kv::lease_keys_max; ++i)
    x.commit(kv::transaction{}.put("a/" + std::to_string(i), "x", busy));
  CAF_CHECK(x.rejection_for(kv::transaction{}.put("a/more", "x", busy)) == kv::rejection_code::lease_full);
  x.commit(kv::transaction{}.put("a/more", "x", busy).remove("a/0").put("a/1", "y", busy));
  x.put("a/other", "x", 1s);
  x.now += 1s;
  auto proposal = x.due();
  x.put("a/1", "stays");
  CAF_CHECK_EQUAL(x.propose_all(proposal), 1u);
  CAF_CHECK(!x.has("a/other") && x.has("a/2"));
  CAF_CHECK(x.rejection_for(kv::transaction{}.put("a/1", "again", busy)) == kv::rejection_code::no_lease);
  x.pass_until(x.now);
  CAF_CHECK(x.has("a/1") && !x.has("a/2") && !x.has("a/more"));
}

// -- lists ------------------------------------------------------------------------------------------------------------

CAF_TEST(pages have each key once and in order while the ranges of partitions change) {
  machine x;
  std::mt19937_64 random{1};
  std::set<std::string> keys;
  while (keys.size() < 80)
    x.put(*keys.insert("k" + std::to_string(random() % 40) + "/" + std::to_string(random() % 12)).first, "x", 1h);
  for (const std::string prefix : {"", "k1", "k1/", "none"})
    for (std::size_t limit : {1u, 7u, 80u, 1000u}) {
      std::vector<std::string> wanted, found;
      std::ranges::copy_if(keys, std::back_inserter(wanted), [&](const auto& key) { return key.starts_with(prefix); });
      for (std::optional<std::string> after{""}; after;) {
        auto page = page_of(x, {prefix, *after, limit}, random);
        auto expected = std::min(limit, wanted.size() - found.size());
        CAF_REQUIRE_EQUAL(page.items.size(), expected);
        for (const auto& each : page.items)
          found.push_back(each.key);
        after = page.next;
        CAF_REQUIRE_EQUAL(after.has_value(), found.size() < wanted.size());
      }
      CAF_CHECK(found == wanted);
    }
}

CAF_TEST(a page ends at its number of items or at its size and the next one continues) {
  machine x;
  std::mt19937_64 random{1};
  for (auto i = 10; i < 30; ++i)
    x.put("big" + std::to_string(i / 5) + "/" + std::to_string(i), std::string(900'000, 'x'));
  CAF_CHECK_EQUAL(page_of(x, {.limit = 1}, random).items.size(), 1u);
  auto first = page_of(x, {}, random);
  CAF_REQUIRE_EQUAL(first.items.size(), 3u);
  auto second = page_of(x, {.after = first.next.value()}, random);
  CAF_CHECK_EQUAL(second.items.at(0).key, "big2/13");
  auto part = x.read<wire::list_response>(wire::list_query{.keys_only = true});
  CAF_CHECK(part.items.size() < 20 && part.rest && !part.is_full);
  auto names = page_of(x, {.keys_only = true}, random);
  CAF_CHECK(names.items.size() == 20 && names.items[0].value.empty() && !names.next);
}

CAF_TEST(shallow and limited lists have each own key or key group once and in order) {
  machine x;
  std::mt19937_64 random{2};
  std::set<std::string> keys{"a", "a/", "a0", "a/b/", "a.", "b/a"};
  while (keys.size() < 120) {
    std::string key;
    for (auto parts = 1 + random() % 4; parts > 0; --parts)
      key += std::string(1, "abc"[random() % 3]) + (random() % 2 == 0 ? "" : std::to_string(1 + random() % 3)) + "/";
    keys.insert(key.substr(0, key.size() - 1));
  }
  for (const auto& key : keys)
    x.put(key, "x");
  for (const auto& own : std::vector<std::vector<std::string>>{{}, {"a/"}, {"b/", "a/c/", "a/b/", "a/b/a/", "a1/"}})
    for (const std::string prefix : {"", "a", "a/", "a/b", "a/b/"})
      for (auto [shallow, limit] : {std::pair{true, 1u}, {true, 3u}, {true, 1000u}, {false, 7u}}) {
        caller sender{"shop", {}, access_level::read, own};
        std::set<std::string> wanted;
        for (const auto& key : keys)
          if (auto slash = shallow ? key.find('/', prefix.size()) : key.npos;
              key.starts_with(prefix) && sender.may_use(key))
            wanted.insert(slash == key.npos ? key : key.substr(0, slash + 1) + " (directory)");
        std::vector<std::string> found;
        for (std::optional<std::string> after{""}; after;) {
          auto page = page_of(x, {prefix, *after, limit, false, shallow}, random, sender);
          std::set<std::string> names;
          for (const auto& each : page.items)
            names.insert(each.key);
          for (const auto& each : page.prefixes)
            names.insert(each + " (directory)");
          auto expected = std::min<std::size_t>(limit, wanted.size() - found.size());
          CAF_REQUIRE_EQUAL(page.items.size() + page.prefixes.size(), expected);
          found.insert(found.end(), names.begin(), names.end());
          after = page.next;
        }
        CAF_CHECK(!wanted.empty() && std::ranges::equal(found, wanted));
      }
}

CAF_TEST(a shallow list seeks each key group once and pauses after 32) {
  machine x;
  std::mt19937_64 random{1};
  for (auto directory = 100; directory < 140; ++directory)
    for (auto key = 0; key < 5; ++key)
      x.put(std::to_string(directory) + "/" + std::to_string(key), "x");
  auto part = x.read<wire::list_response>(wire::list_query{.shallow = true});
  CAF_CHECK(part.items.size() == 32 && part.rest == "1310" && !part.is_full);
  auto page = page_of(x, {.shallow = true}, random);
  CAF_CHECK(page.prefixes.size() == 40 && page.items.empty() && !page.next);
}

// -- credentials with prefixes ----------------------------------------------------------------------------------------

namespace {

const caller shop{"shop", {}, access_level::write, {"shop/", "carts/"}};

/// Returns a key group below "shop/" and a foreign key with the same hash, as an attacker finds them.
std::pair<std::string, std::string> colliding_directories() {
  std::map<std::uint32_t, std::string> own;
  for (auto i = 0;; ++i) {
    auto directory = "shop/" + std::to_string(i) + "/", foreign = "users/" + std::to_string(i) + "/secret";
    own.emplace(route_key(directory), directory);
    if (auto found = own.find(route_key(foreign)); found != own.end())
      return {found->second, foreign};
  }
}

failure_or<bytes> run_as_shop(machine& x, const wire::command& command, const std::string& key) {
  auto allowed = confined(shop, command);
  return allowed ? x.run(*allowed, key) : allowed.error();
}

} // namespace

CAF_TEST(a limited credential can access no foreign key and send no unknown request) {
  auto is_rejected = [](const auto& response) { return !response && response.error().code == status::unauthorized; };
  for (std::string key : {"users/ann", "shop", "shops/1", "/shop/1", "", "Shop/1"}) {
    for (const auto& command :
         std::vector<wire::command>{kv::transaction{}.put(key, "x"), kv::transaction{}.put("shop/1", "x").remove(key),
                                    kv::transaction{}.expect("shop/1", {}).expect(key, {}).put("shop/1", "x"),
                                    wire::grant_lease{key, 1s}, wire::delete_lease{"", {"shop/1", key}}})
      CAF_CHECK(is_rejected(confined(shop, command)));
    CAF_CHECK(is_rejected(confined(shop, wire::read_query{wire::read_key{key}})));
  }
  CAF_CHECK(is_rejected(confined(shop, wire::command{wire::expire_idempotency_keys{{"shop/1"}}})));
  CAF_CHECK(is_rejected(confined(shop, wire::read_query{wire::list_query{.prefix = "users/", .within = {"shop/"}}})));
  using use = confined_request::use;
  auto own = encode(wire::command{kv::transaction{}.put("carts/1", "x")});
  for (auto kind : {use::proposal, use::query, use::worker, use::entry}) {
    CAF_CHECK(is_rejected(kv::confinement()(shop, {kind, wire::entry_type, bytes{"\xff garbage"}})));
    CAF_CHECK(kind == use::query || is_rejected(kv::confinement()(shop, {kind, "other", own})));
  }
  CAF_CHECK(kv::confinement()(shop, {use::proposal, wire::entry_type, own}).value() == own); // its digest must stay
}

CAF_TEST(a foreign lease with the same hash looks like one that has ended) {
  for (const auto& [directory, foreign] :
       {colliding_directories(), std::pair<std::string, std::string>{"shop/", "shop"}}) {
    machine x;
    auto lease = x.commit(kv::transaction{.ttl = 1s, .idempotency_key = "k"}.put(foreign, "x")).lease;
    auto& rows = x.prefixes[route_key(foreign)];
    const wire::prefixes forged{foreign.substr(0, 2)};
    for (auto time : {1500ms, 3000ms}) { // running, and overdue
      x.now = time;
      auto before = rows.all;
      for (const auto& command : std::vector<wire::command>{
             wire::renew_lease{lease}, wire::renew_lease{lease, forged}, wire::close_lease{lease, forged},
             wire::delete_lease{lease, {}, forged}, wire::delete_lease{lease, {directory + "1"}},
             kv::transaction{}.put(directory + "1", "x", lease)}) {
        auto response = run_as_shop(x, command, directory);
        CAF_CHECK(!response && response.error().message == wire::encode_rejection(wire::no_such_lease(lease)).message);
      }
      CAF_CHECK(rows.all == before);
      wire::read_query asked{wire::read_lease{lease, forged}};
      CAF_CHECK(x.read<std::optional<kv::lease_info>>(asked).has_value());
      CAF_CHECK(!x.read<std::optional<kv::lease_info>>(confined(shop, asked).value()));
    }
    auto made = run_as_shop(x, kv::transaction{.ttl = 1s, .idempotency_key = "k"}.put(directory + "1", "x"), directory);
    auto own = decode<wire::receipt>(made.value())->lease;
    for (const auto& command : std::vector<wire::command>{wire::renew_lease{own}, wire::close_lease{own},
                                                          wire::delete_lease{own, {directory + "1"}}})
      CAF_CHECK(run_as_shop(x, command, directory).ok());
    CAF_CHECK(x.has(foreign) && !x.has(directory + "1"));
  }
}

CAF_TEST(a feed shows a credential only changes of its keys and no prefix of another credential) {
  const caller reader{"reports", {}, access_level::read, {"shop/"}};
  auto sees = [&](const wire::command& command) {
    return kv::confinement()(reader, {confined_request::use::entry, wire::entry_type, encode(command)}).ok();
  };
  CAF_CHECK(sees(kv::transaction{}.put("shop/a/1", "x")) && !sees(kv::transaction{}.put("carts/1", "x")));
  CAF_CHECK(!sees(wire::grant_lease{"carts/1", 1s}) && !sees(wire::renew_lease{"1"}) && !sees(wire::close_lease{"1"}));
  CAF_CHECK(!sees(wire::delete_lease{"1"}) && !sees(wire::delete_lease{"1", {"shop"}})
            && !sees(wire::expire_idempotency_keys{}));
  auto ended = confined(shop, wire::command{wire::delete_lease{"1", {"shop/1"}}}).value();
  CAF_CHECK(sees(ended) && encode(ended).view().find("carts") == std::string_view::npos);
  machine x;
  CAF_CHECK(says(x.run(kv::transaction{}.put("shop/1", "x").put("shop", "y"), "shop/"), "different key groups"));
}

CAF_TEST(rejections keep the wire encoding of the first release) {
  auto decoded = [](const std::string& text) { return wire::decode_rejection({status::rejected, text}); };
  auto code_of = [](const std::string& text) { return kv::rejection_of({status::rejected, text}); };
  for (std::string lease : {"", "0000002a0000000000000007"}) {
    auto text = "repeated: 18446744073709551614 " + lease;
    auto first = std::get<wire::duplicate>(decoded(text)).first;
    CAF_CHECK(first.mod_revision == kv::revision{UINT64_MAX - 1} && first.lease == lease);
    CAF_CHECK(wire::encode_rejection(wire::duplicate{first}).message == text);
  }
  CAF_CHECK(std::get<wire::stale_time>(decoded("old_time: 17 any text")).latest == 17);
  CAF_CHECK(wire::encode_rejection(wire::stale_time{17}).message.starts_with("old_time: 17 "));
  CAF_CHECK(std::holds_alternative<wire::stale_keys>(decoded("old_list: any text")));
  CAF_CHECK(wire::encode_rejection(wire::stale_keys{}).message.starts_with("old_list: "));
  using enum kv::rejection_code;
  for (auto [code, text] : {std::pair{missing, "missing: x"},
                            {changed, "changed: x"},
                            {no_lease, "no_lease: x"},
                            {lease_full, "lease_full: x"},
                            {key_reused, "key_reused: x"},
                            {invalid, "invalid: x"}}) {
    CAF_CHECK(code_of(text) == code);
    CAF_CHECK(wire::encode_rejection(decoded(text)).message == text);
  }
  // A duplicate counts as a success, so nothing else may decode as one.
  for (const auto* text : {"", "none: x", "missing", "newer_code: 7", "repeated: ", "repeated: twice"})
    CAF_CHECK(std::get<wire::rejected_request>(decoded(text)).code == invalid);
  CAF_CHECK(kv::rejection_of({status::errored, "repeated: 7 "}) == kv::rejection_code::none);
}
