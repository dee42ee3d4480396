/// Rules for the tests of the store: an entry is a list of steps on rows.
#pragma once

#include <string>
#include <vector>

#include "kommander/kommander.hpp"

namespace store_test {

using namespace kommander;

enum class verb : std::uint8_t { put, erase, get, scan, reject, fail, expire };
KOMMANDER_ENUM(verb, put, erase, get, scan, reject, fail, expire)

struct step {
  verb what = verb::put;
  std::string name = {};
  std::string value = {};
  bool listed = false;
  std::optional<time_span> lasts = {};
};
KOMMANDER_FIELDS(step, what, name, value, listed, lasts)

using script = std::vector<step>;

inline step put(std::string name, std::string value, std::optional<time_span> lasts = {}) {
  return {verb::put, std::move(name), std::move(value), true, lasts};
}

inline step erase(std::string name) {
  return {verb::erase, std::move(name)};
}

inline std::string text_of(const row& found) {
  return found.name + "=" + std::string{found.value.view()} + " ";
}

/// `expire` leaves a row with the value "stubborn", and rejects one with "rejecting".
inline bytes run_script(const entry& next, entry_rows& rows) {
  std::string said;
  auto tell = [&](const row& found) {
    said += text_of(found);
    return true;
  };
  auto steps = decode<script>(next.payload);
  for (const auto& each : steps.value()) {
    auto deadline = each.lasts ? std::optional{next.steady_time + *each.lasts} : std::nullopt;
    switch (each.what) {
      case verb::put: rows.put({each.name, bytes{each.value}, each.listed, deadline}); break;
      case verb::erase: rows.erase(each.name); break;
      case verb::get: tell(rows.get(each.name).value_or(row{each.name, bytes{"none"}})); break;
      case verb::scan: rows.scan({each.name}, tell); break;
      case verb::reject: throw rejection{"no"};
      case verb::fail: throw std::runtime_error{"broken rule"};
      case verb::expire:
        auto old = rows.get(each.name);
        if (old && old->value.view() == "rejecting")
          throw rejection{"it stays"};
        if (old && old->deadline && *old->deadline < next.steady_time && old->value.view() != "stubborn")
          rows.erase(each.name);
    }
  }
  return bytes{std::move(said)};
}

/// The group of a row is its name up to a slash, with "!" if it is listed.
inline std::string group_by_slash(std::string_view name, bool listed) {
  auto slash = name.find('/');
  if (name.starts_with("throwing/"))
    throw std::runtime_error{"broken rule"};
  return slash == std::string_view::npos ? std::string{} : std::string{name.substr(0, slash)} + (listed ? "!" : "");
}

/// A query has a prefix, and gets the listed rows.
inline store_rules script_rules() {
  store_rules rules{"scripts"};
  rules.apply = run_script;
  rules.group_of = group_by_slash;
  rules.groups_version = UINT32_MAX; // like durable actors
  rules.query = [](const machine_query& asked, const partition_rows& rows) {
    std::string said;
    auto tell = [&](const row& found) {
      said += text_of(found);
      return true;
    };
    for (std::optional<std::string> first{""}; first;)
      first = rows.list({std::string{asked.payload.view()}, *first}, {}, tell);
    return bytes{std::move(said)};
  };
  rules.on_deadline = [](const std::vector<row>& due, const key_rows&) {
    script steps;
    for (const auto& each : due) {
      if (each.value.view() == "throwing")
        throw std::runtime_error{"broken rule"};
      steps.push_back({verb::expire, each.name});
    }
    return propose{.type = "expire", .payloads = encode(steps)};
  };
  return rules;
}

inline entry entry_of(std::uint64_t index, std::uint32_t key_hash, const script& steps, time_span now = {}) {
  entry made;
  made.index = log_index{index};
  made.time = {index << hlc_timestamp::counter_bits, 1};
  made.payload = encode(steps);
  made.key_hash = key_hash;
  made.steady_time = now;
  return made;
}

inline constexpr partition_id one{1}, two{2};
inline constexpr std::size_t least_memory = std::size_t{8} << 20;

inline moving_state moving(hash_range keys = {}) {
  return {operation_id{5}, one, two, true, keys, false};
}

/// Returns the text of the exception; empty if there is none.
template <class Work>
std::string thrown_by(Work work) {
  try {
    work();
  } catch (const std::exception& why) {
    return why.what();
  }
  return {};
}

} // namespace store_test
