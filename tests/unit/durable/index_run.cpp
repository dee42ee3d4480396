// Queries run beside writes, faults and changes of the release. Each result is compared with a model of the writes.
#include <list>

#include "tests/support/temporary_directory.hpp"
#include "tests/unit/durable/faulty_cluster.hpp"
#include "tests/unit/durable/index_actors.hpp"

namespace durable_test::items {

namespace {

/// Unset if the actor does not exist.
using item_state = std::optional<content>;

/// The values of an entry, and its actor. `by_rank` has no tag.
using model_entry = std::tuple<std::string, std::int64_t, std::string>;

const std::vector<std::string> all_tags{"", "a", std::string{"a\0", 2}, "ab", "\xff"};

struct item_write {
  std::string actor;
  item_state next;
  std::uint64_t started_at = 0;
  std::uint64_t ended_at = UINT64_MAX;
  proposal_outcome result = proposal_outcome::unknown;
};

struct item_query {
  enum class form { names, reads, count };

  form wants = form::names;
  bool uses_ranks = false;
  std::optional<std::string> tag = {};
  std::optional<std::int64_t> from = {};
  std::optional<std::int64_t> until = {};
  page_options page = {};
  std::size_t node = 0;
  std::uint64_t started_at = 0;
  std::uint64_t ended_at = 0; ///< 0 while it runs.
  std::optional<failure> error = {};
  std::vector<std::string> names = {};
  std::vector<std::pair<std::string, item_state>> reads = {};
  std::uint64_t count = 0;

  [[nodiscard]] std::set<model_entry> entries_of(const std::string& actor, const item_state& state) const {
    std::set<model_entry> found;
    if (!state)
      return found;
    auto number = uses_ranks ? state->rank : state->score;
    if (number < from.value_or(INT64_MIN) || number >= until.value_or(INT64_MAX))
      return found;
    if (uses_ranks)
      found.emplace("", number, actor);
    else
      for (const auto& each : state->tags)
        if (tag.value_or(each) == each)
          found.emplace(each, number, actor);
    return found;
  }
};

class searched_items : public faulty_cluster {
public:
  searched_items(testing::durable_release code, const testing::cluster_options& options, bank_stats& run_stats)
    : faulty_cluster{std::move(code), options, run_stats} {}

  static durable_options options() {
    return {.timeout = 3s};
  }

  void run() {
    await_leaders();
    fill(draw(6) == 0 ? 600 : 20); // the larger number takes a backfill several pages
    for (auto round = 0; round < 3; ++round) {
      change_releases();
      run_faults(1, false);
    }
    await_partitions();
    install(with_indexes(options()));
    check_at_rest();
    for (const auto& each : queries_)
      check(each);
    if (draw(3) == 0)
      check_drop();
    check_replicas();
    count_changes();
  }

  void back_up_during_backfill(const std::string& directory) {
    await_leaders();
    fill(draw(3) == 0 ? 600 : 20);
    crash(1);
    install(1, with_indexes(options()));
    start_node(1);
    back_up(directory);
    await_requests();
  }

  /// Compares queries and the number of entries with the states that the actors really have.
  void check_at_rest() {
    await_partitions();
    await_indexes(*this, 2);
    await_requests();
    run_for(10s); // no write with an unknown outcome can take effect any longer
    std::map<std::string, std::uint64_t> expected{{"by_rank", 0}, {"by_tag", 0}};
    auto earlier_writes = std::exchange(writes_, {});
    for (const auto& [name, found] :
         must(testing::basic_durable_cluster::run(client().read_all<item>(names, get_item{})))) {
      writes_.push_back({name, must(found), 0, 0, proposal_outcome::applied});
      expected["by_rank"] += item_query{.uses_ranks = true}.entries_of(name, *found).size();
      expected["by_tag"] += item_query{}.entries_of(name, *found).size();
    }
    for (auto i = 0; i < 8; ++i) {
      auto& asked = start_query();
      await_requests();
      expect(!asked.error, "a query fails at rest: " + asked.error.value_or(failure{}).message);
      check(asked);
      queries_.pop_back();
    }
    expect(await_indexes(*this, 2) == expected, "an index has too many or too few entries");
    await_entries(expected["by_rank"] + expected["by_tag"]);
    expect(compared_entries() == expected["by_rank"] + expected["by_tag"], "the check has not compared each entry");
    writes_ = std::move(earlier_writes);
  }

  std::vector<std::string> names;

private:
  durable_id any_actor() override {
    return {"item", names[draw(20)]}; // the others stay as they are, so that only a backfill can index them
  }

  std::string suspended_type() override {
    return "item";
  }

  content any_content(bool has_rank) {
    content next{{}, static_cast<std::int64_t>(draw(7)) - 3, has_rank ? static_cast<std::uint32_t>(draw(4)) : 0};
    for (auto count = draw(4); count > 0; --count)
      next.tags.push_back(any_of(all_tags));
    return next;
  }

  void fill(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
      names.push_back("item" + std::to_string(draw(1000)) + "-" + std::to_string(i));
      if (draw(4) != 0)
        start_write(names.back(), any_content(false));
    }
    await_requests();
  }

  /// The restarts are left to the faults, so that these meet the backfills and the removals.
  void change_releases() {
    auto number = any_of(up());
    crash(number);
    auto choice = draw(6);
    install(number, choice == 0   ? without_indexes(options())
                    : choice == 1 ? without_tag_index(options())
                                  : with_indexes(options()));
    start_node(number);
    ++sum[choice == 0 ? "rollbacks" : choice == 1 ? "drops" : "upgrades"];
  }

  void send_request() override {
    if (draw(3) == 0)
      start_query();
    else
      start_write(any_actor().name, draw(6) == 0 ? item_state{} : any_content(draw(4) == 0));
  }

  void start_write(const std::string& actor, const item_state& next) {
    auto& write = writes_.emplace_back(item_write{actor, next, ++clock_});
    auto on_response = [this, &write](const failure_or<bytes>& response) {
      write.result = outcome(code_of(response));
      write.ended_at = ++clock_;
    };
    call_packed({"item", actor}, next ? detail::pack(put{*next}) : detail::pack(remove_item{}), {.node = any_client()},
                on_response);
  }

  item_query& start_query() {
    auto& asked = queries_.emplace_back(item_query{static_cast<item_query::form>(draw(3)), draw(3) == 0});
    if (!asked.uses_ranks && draw(3) != 0)
      asked.tag = any_of(all_tags);
    auto any_bound = [&] { return static_cast<std::int64_t>(draw(5)) - (asked.uses_ranks ? 0 : 2); };
    if ((asked.uses_ranks || asked.tag) && draw(2) == 0)
      asked.from = any_bound();
    if ((asked.uses_ranks || asked.tag) && draw(2) == 0)
      asked.until = any_bound();
    asked.page = {.limit = (1 + draw(8)) * (names.size() / 20), .reverse = draw(2) == 0};
    asked.node = any_client();
    asked.started_at = ++clock_;
    request_page(asked);
    return asked;
  }

  void request_page(item_query& asked) {
    auto with_bounds = [&](auto condition) {
      if (asked.from)
        condition = condition.from(*asked.from);
      if (asked.until)
        condition = condition.until(*asked.until);
      return condition;
    };
    if (asked.uses_ranks)
      request_page(asked, with_bounds(by_rank()));
    else if (asked.tag)
      request_page(asked, with_bounds(by_tag(*asked.tag)));
    else
      request_page(asked, by_tag());
  }

  void request_page(item_query& asked, const auto& condition) {
    auto through = client(is_up(std::max<std::size_t>(asked.node, 1)) ? asked.node : 0);
    if (asked.wants == item_query::form::count) {
      through.count(condition).then([this, &asked](const failure_or<std::uint64_t>& found) {
        asked.count = found ? *found : 0;
        end_page(asked, found, std::nullopt);
      });
    } else if (asked.wants == item_query::form::names) {
      through.find(condition, asked.page).then([this, &asked](const failure_or<actor_page>& found) {
        if (found)
          std::ranges::copy(found->names, std::back_inserter(asked.names));
        end_page(asked, found, found ? found->next : std::nullopt);
      });
    } else {
      through.find(condition, get_item{}, asked.page)
        .then([this, &asked](const failure_or<result_page<item_state>>& found) {
          for (const auto& [name, result] : found ? found->actors : std::vector<actor_result<item_state>>{}) {
            asked.names.push_back(name);
            if (result)
              asked.reads.emplace_back(name, *result);
            else
              asked.error = result.error(); // it has not been rechecked
          }
          end_page(asked, found, found ? found->next : std::nullopt);
        });
    }
  }

  void end_page(item_query& asked, const auto& found, const std::optional<std::string>& next) {
    if (!found)
      asked.error = found.error();
    if (asked.error || !next) {
      asked.ended_at = ++clock_;
      return;
    }
    asked.page.after = *next;
    run_after(1ms, [this, &asked] { request_page(asked); });
  }

  void await_requests() {
    wait_until(
      [this] {
        return std::ranges::all_of(queries_, [](const item_query& each) { return each.ended_at != 0; })
               && std::ranges::all_of(writes_, [](const item_write& each) { return each.ended_at != UINT64_MAX; });
      },
      "each write and query ends", 5min);
  }

  std::uint64_t compared_entries() {
    std::uint64_t entries = 0;
    for (std::optional<std::string> after{std::in_place}; after;) {
      auto found = await(ask<index_check>(client().inspector(), check_indexes{*after}));
      expect(found.mismatches.empty(), "the check has found a mismatch");
      entries += found.entries;
      after = found.next;
    }
    return entries;
  }

  void await_entries(std::size_t count) {
    for (auto end = now() + 1min; rows()[row_kind::index_entry] != count; run_for(1s))
      expect(now() < end, "the store does not have " + std::to_string(count) + " entries, but " + rows_text());
  }

  /// A write is overwritten for certain only by one that began after its acknowledgement.
  std::map<std::string, std::set<item_state>> possible_states(const item_query& asked) const {
    std::map<std::string, std::uint64_t> overwritten_before;
    for (const auto& each : writes_)
      if (each.result == proposal_outcome::applied && each.ended_at < asked.started_at)
        overwritten_before[each.actor] = std::max(overwritten_before[each.actor], each.started_at);
    std::map<std::string, std::set<item_state>> states;
    for (const auto& name : names)
      if (!overwritten_before.contains(name))
        states[name].insert(std::nullopt);
    for (const auto& each : writes_) {
      auto is_current = each.result == proposal_outcome::applied && each.ended_at >= overwritten_before[each.actor];
      if (each.started_at < asked.ended_at && (is_current || each.result == proposal_outcome::unknown))
        states[each.actor].insert(each.next);
    }
    return states;
  }

  void check(const item_query& asked) {
    ++sum[asked.error ? "failed queries" : "checked queries"];
    auto states = possible_states(asked);
    for (const auto& [name, found] : asked.reads)
      expect(states[name].contains(found) && !asked.entries_of(name, found).empty(),
             "the read of " + name + " does not match its query");
    if (asked.error)
      return;
    std::set<model_entry> certain;
    std::map<std::string, std::size_t> uncertain; // the most entries of each actor that may have changed
    for (const auto& [name, possible] : states) {
      for (const auto& candidate : possible) {
        auto entries = asked.entries_of(name, candidate);
        if (possible.size() == 1)
          certain.merge(entries);
        else
          uncertain[name] = std::max(uncertain[name], entries.size());
      }
    }
    if (asked.wants == item_query::form::count)
      return check_count(asked, certain.size(), uncertain);
    std::vector<std::string> expected, found;
    for (const auto& entry : certain)
      expected.push_back(std::get<2>(entry));
    if (asked.page.reverse)
      std::ranges::reverse(expected);
    for (const auto& name : asked.names) {
      if (uncertain.contains(name))
        expect(uncertain[name] > 0, "a query has found " + name + ", which cannot have matched");
      else
        found.push_back(name);
    }
    expect(found == expected, "a query has found " + std::to_string(found.size()) + " unchanged entries, and the model "
                                + std::to_string(expected.size()) + ", or in another order");
  }

  static void check_count(const item_query& asked, std::size_t certain,
                          const std::map<std::string, std::size_t>& uncertain) {
    auto most = certain;
    for (const auto& [name, entries] : uncertain)
      most += entries;
    expect(asked.count >= certain && asked.count <= most, "a count is " + std::to_string(asked.count)
                                                            + ", and not from " + std::to_string(certain) + " to "
                                                            + std::to_string(most));
  }

  void check_drop() {
    install(without_tag_index(options()));
    await_partitions();
    await_entries(await_indexes(*this, 1).at("by_rank"));
  }

  std::uint64_t clock_ = 0; ///< Orders the starts and ends of all requests.
  std::list<item_write> writes_;
  std::list<item_query> queries_;
};

void check_restore(std::uint64_t seed, bank_stats& sum) {
  test::temporary_directory directory{true};
  std::vector<std::string> names;
  {
    searched_items old{without_indexes(searched_items::options()), {.partitions = 3, .seed = seed}, sum};
    old.back_up_during_backfill(directory.path());
    names = old.names;
  }
  searched_items restored{with_indexes(searched_items::options()),
                          restored_options({directory.path()}, 1 + seed % 3, seed), sum};
  restored.names = names;
  restored.check_at_rest(); // it is still paused
  ++sum["restores"];
}

} // namespace

} // namespace durable_test::items

void durable_test::run_indexes(std::uint64_t seed, bank_stats& sum) {
  using items::searched_items;
  searched_items{items::without_indexes(searched_items::options()), faulty_cluster::options_of(seed), sum}.run();
  if (seed % 4 == 0)
    items::check_restore(seed, sum);
}
