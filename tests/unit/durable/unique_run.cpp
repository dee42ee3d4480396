// Members compete for a few values beside faults. Rejections and lookups are compared with a model of the writes.
#include <list>

#include "tests/support/temporary_directory.hpp"
#include "tests/unit/durable/faulty_cluster.hpp"
#include "tests/unit/durable/unique_actors.hpp"

namespace durable_test::members {

namespace {

using profiles = std::map<std::string, profile>;

/// Emails and handles have no value in common, so one map can hold both.
const std::vector<std::string> all_emails{"a@", "b@", "c@", "d@", "e@", "f@", "g@", "h@", "i@", "j@"};
const std::vector<std::string> all_handles{"k", "l", "m", "n", "o", "p", "q", "r", "s", "t"};

std::set<std::string> values_in(const profile& x) {
  std::set<std::string> values{x.handles.begin(), x.handles.end()};
  values.insert(x.email);
  values.erase("");
  return values;
}

std::map<std::string, std::vector<std::string>> holders_in(const profiles& all) {
  std::map<std::string, std::vector<std::string>> holders;
  for (const auto& [name, each] : all)
    for (const auto& value : values_in(each))
      holders[value].push_back(name);
  return holders;
}

struct interval {
  std::uint64_t started_at = 0;
  std::uint64_t ended_at = UINT64_MAX;
};

struct member_write : interval {
  profiles next;
  status code = status::pending;
};

struct key_lookup : interval {
  std::string value;
  failure_or<std::optional<std::string>> owner = failure{};
};

/// It outlives the cluster, whose end completes the open requests.
struct member_records {
  std::uint64_t moment = 0; ///< Orders the starts and ends of all requests.
  std::size_t open = 0;
  std::list<member_write> writes;
  std::list<key_lookup> lookups;
  std::vector<profiles> snapshots;
  std::function<void(const std::string&)> look_up_at_once; ///< Unset while the cluster ends.

  void close(interval& request) {
    request.ended_at = ++moment;
    --open;
  }
};

class competing_members : member_records, public faulty_cluster {
public:
  competing_members(testing::durable_release code, const testing::cluster_options& options, bank_stats& run_stats)
    : faulty_cluster{std::move(code), options, run_stats} {
    look_up_at_once = [this](const std::string& value) { start_lookup(value); };
  }

  ~competing_members() override {
    look_up_at_once = {};
  }

  static durable_options options() {
    return {.timeout = 3s};
  }

  /// The keys exist from the first write on, so there is never a duplicate.
  void run_with_keys() {
    network->set_faults({0, 0.1, 0.3, 0ms, 30ms});
    load(50, 40ms);
    run_for(2s);
    run_faults(4, false);
    snapshots.push_back(check_at_rest());
    for (const auto& each : snapshots)
      for (const auto& [value, names] : holders_in(each))
        expect(names.size() == 1, "two members have the value " + value);
    for (const auto& each : writes)
      check_write(each);
    for (const auto& each : lookups)
      check_lookup(each);
    count_changes();
  }

  /// Releases add and drop the keys, while some members have the same values.
  void run_with_releases() {
    await_leaders();
    load(20, 10ms);
    for (auto round = 0; round < 3; ++round) {
      auto number = any_of(up());
      crash(number);
      auto choice = draw(6);
      install(number, choice == 0   ? without_keys(options())
                      : choice == 1 ? with_retired_keys(options())
                                    : with_keys(options()));
      start_node(number);
      run_faults(1, false);
    }
    await_partitions();
    install(with_keys(options()));
    for (const auto& [value, names] : holders_in(check_at_rest()))
      for (std::size_t i = 1; i < names.size(); ++i)
        must(call<member>(names[i], leave{}));
    for (const auto& [value, names] : holders_in(check_at_rest()))
      expect(names.size() == 1, "a duplicate remains");
    for (const auto& each : lookups)
      check_lookup(each);
    install(with_retired_keys(options()));
    await_rows(0, 0);
  }

  /// Compares the claims with the states that the members really have, and returns those.
  profiles check_at_rest() {
    await_partitions();
    wait_until([this] { return open == 0; }, "each request ends", 5min);
    items::await_indexes(*this, 2);
    run_for(10s); // no write with an unknown outcome can take effect any longer
    profiles all;
    for (const auto& [name, result] : must(run(client().read_all<member>(names_, get_profile{}))))
      all[name] = must(result);
    auto holders = holders_in(all);
    std::size_t entries = 0;
    std::vector<std::string> duplicates;
    for (const auto* values : {&all_emails, &all_handles}) {
      for (const auto& value : *values) {
        const auto& names = holders[value];
        auto found = run(client().find(key_of(value)(value)));
        expect(must(found).names == names, "the claims to " + value + " are not those of its holders");
        entries += names.size();
        if (names.size() > 1)
          std::ranges::copy(names, std::back_inserter(duplicates));
      }
    }
    auto listed = must(run(client().find(by_email.duplicates()))).names;
    std::ranges::copy(must(run(client().find(by_handle.duplicates()))).names, std::back_inserter(listed));
    expect(listed == duplicates, "the list of duplicates is wrong");
    sum["duplicates"] += duplicates.size();
    await_rows(entries, duplicates.size());
    check_replicas();
    return all;
  }

private:
  static const unique_key<member, std::string>& key_of(const std::string& value) {
    return value.ends_with('@') ? by_email : by_handle;
  }

  durable_id any_actor() override {
    if (draw(2) == 0)
      return durable::claim_bucket("member", detail::ordered(any_of(all_emails)));
    return {"member", any_of(names_)};
  }

  std::string suspended_type() override {
    return "member";
  }

  profile any_profile() {
    profile next{draw(5) != 0 ? any_of(all_emails) : ""};
    for (auto count = draw(5) / 2; count > 0; --count)
      next.handles.push_back(any_of(all_handles));
    return next;
  }

  void send_request() override {
    auto name = any_of(names_);
    auto other = any_of(names_);
    auto next = any_profile();
    auto choice = draw(12);
    if (choice == 0) {
      start_snapshot_read();
    } else if (choice < 3) {
      start_lookup(any_of(draw(2) == 0 ? all_emails : all_handles));
    } else if (choice < 5) {
      start_write(name, leave{}, {{name, {}}});
    } else if (choice == 5) {
      start_repair(name);
    } else if (choice < 8 && other != name) {
      profiles others{{other, any_profile()}};
      start_write(name, set_profiles{next, others}, {{name, next}, *others.begin()});
    } else {
      start_write(name, set_profile{next}, {{name, next}});
      if (choice == 8) // they race for the same values
        start_write(other, set_profile{next}, {{other, next}});
    }
  }

  member_write& add_write(profiles next) {
    ++open;
    return writes.emplace_back(member_write{{++moment}, std::move(next)});
  }

  void start_write(const std::string& name, const auto& message, profiles next) {
    auto on_response = [records = static_cast<member_records*>(this), name,
                        &write = add_write(std::move(next))](const failure_or<bytes>& response) {
      write.code = code_of(response);
      records->close(write);
      if (const auto& email = write.next[name].email; response && !email.empty() && records->look_up_at_once)
        records->look_up_at_once(email); // it races with the decision
    };
    call_packed({"member", name}, detail::pack(message), {.node = any_client()}, on_response);
  }

  /// Its outcome stays unknown.
  void start_repair(const std::string& name) {
    close(add_write({{name, {}}}));
    ask<repair_result>(client().inspector(), repair_actor{{"member", name}, repair_kind::destroy});
  }

  void start_lookup(const std::string& value) {
    ++open;
    auto& asked = lookups.emplace_back(key_lookup{{++moment}, value});
    auto on_result = [records = static_cast<member_records*>(this),
                      &asked](failure_or<std::optional<std::string>> found) {
      asked.owner = std::move(found);
      records->close(asked);
    };
    client().lookup(key_of(value), value).then(on_result);
  }

  void start_snapshot_read() {
    auto on_results =
      [records = static_cast<member_records*>(this)](const failure_or<std::vector<actor_result<profile>>>& found) {
        if (!found)
          return;
        auto& all = records->snapshots.emplace_back();
        for (const auto& [name, result] : *found)
          all[name] = *result;
      };
    client().read_snapshot<member>(names_, get_profile{}).then(on_results);
  }

  void await_rows(std::size_t entries, std::size_t duplicates) {
    auto is_settled = [&] {
      auto stored = rows();
      return stored[row_kind::index_entry] == entries && stored[row_kind::claim] == entries
             && stored[row_kind::duplicate] == duplicates && stored[row_kind::intent] + stored[row_kind::decision] == 0;
    };
    for (auto limit = now() + 1min; !is_settled(); run_for(1s))
      expect(now() < limit, "the store does not have " + std::to_string(entries) + " claims, but " + rows_text());
  }

  /// Returns whether the member may have had the value during a request, and whether it may have lacked it. A write is
  /// overwritten for certain only by one that began after its acknowledgement.
  std::pair<bool, bool> may_have_and_lack(const std::string& name, const std::string& value, interval request) const {
    std::uint64_t overwritten_before = 0;
    for (const auto& each : writes)
      if (each.code == status::success && each.ended_at < request.started_at && each.next.contains(name))
        overwritten_before = std::max(overwritten_before, each.started_at);
    std::pair possible{false, overwritten_before == 0};
    for (const auto& each : writes) {
      auto is_current = each.code == status::success && each.ended_at >= overwritten_before;
      if (each.next.contains(name) && each.started_at < request.ended_at
          && (is_current || outcome(each.code) == proposal_outcome::unknown))
        (values_in(each.next.at(name)).contains(value) ? possible.first : possible.second) = true;
    }
    return possible;
  }

  void check_write(const member_write& write) {
    ++sum[write.code == status::success ? "writes" : write.code == status::rejected ? "violations" : "other errors"];
    if (write.code != status::rejected)
      return;
    auto is_justified = false;
    for (const auto& [value, claimants] : holders_in(write.next)) {
      is_justified = is_justified || claimants.size() > 1;
      for (const auto& name : names_)
        is_justified = is_justified || (!write.next.contains(name) && may_have_and_lack(name, value, write).first);
    }
    expect(is_justified, "a write is rejected without a committed owner");
  }

  void check_lookup(const key_lookup& asked) {
    if (!asked.owner)
      return;
    ++sum["lookups"];
    for (const auto& name : names_) {
      auto [may_have, may_lack] = may_have_and_lack(name, asked.value, asked);
      expect(*asked.owner == name ? may_have : may_lack, "a lookup of " + asked.value + " is wrong about " + name);
    }
  }

  std::vector<std::string> names_{"ann", "bob", "cat", "dan", "eve", "fay", "gus"};
};

} // namespace

} // namespace durable_test::members

void durable_test::run_unique_keys(std::uint64_t seed, bank_stats& sum) {
  using members::competing_members;
  auto options = faulty_cluster::options_of(seed);
  if (seed % 4 >= 2)
    options.partitions = 4;
  if (seed % 3 == 1)
    competing_members{members::without_keys(competing_members::options()), options, sum}.run_with_releases();
  else
    competing_members{members::with_keys(competing_members::options()), options, sum}.run_with_keys();
}

void durable_test::run_unique_key_backup(std::uint64_t seed, bank_stats& sum) {
  using members::competing_members;
  test::temporary_directory directory{true};
  auto code = members::with_keys(competing_members::options());
  {
    auto is_added = seed % 2 == 0; // the backup then meets the backfill
    competing_members old{is_added ? members::without_keys() : code, faulty_cluster::backup_options_of(seed), sum};
    old.await_leaders();
    if (is_added) {
      old.load(20, 10ms);
      old.crash(1);
      old.install(1, code);
      old.start_node(1);
    }
    old.back_up(directory.path());
  }
  competing_members restored{code, restored_options({directory.path()}, 1 + seed % 3, seed), sum};
  restored.check_at_rest(); // it is still paused
  ++sum["restores"];
}
