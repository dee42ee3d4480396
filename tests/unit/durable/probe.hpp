/// The fixture for the promises of durable actors: an actor that runs the test's own functions as its handlers.
#pragma once

#include <deque>
#include <set>
#include <stdexcept>

#include "tests/unit/durable/inspected_cluster.hpp"

namespace durable_test {

struct probe;

/// Runs a function of `outside::scripts`.
struct script {
  std::uint64_t number = 0;
};
KOMMANDER_FIELDS(script, number)

/// The same as a read.
struct glance {
  std::uint64_t number = 0;
};
KOMMANDER_FIELDS(glance, number)

/// Adds its text to the notes, and responds with their number. A rejected one becomes a dead letter.
struct note {
  std::string text;
  std::string ballast = {};
};
KOMMANDER_FIELDS(note, text, ballast)

/// The same, but its sender has a handler for a rejected one.
struct parcel {
  std::string text;
};
KOMMANDER_FIELDS(parcel, text)

struct notes_of {};
KOMMANDER_FIELDS(notes_of)

struct mail {
  std::string text;
};
KOMMANDER_FIELDS(mail, text)

/// All that handlers and effects share with their test.
struct outside {
  struct mail_run {
    std::string text;
    effect_info about;
    std::chrono::milliseconds time;
  };

  static inline outside* present = nullptr;

  std::function<std::chrono::milliseconds()> clock = {}; ///< Virtual time.
  std::deque<std::function<void(probe&, context&)>> scripts = {};
  std::deque<std::function<std::string(const probe&)>> glances = {};
  std::set<std::string> failing = {};                              ///< Texts for which handlers and effects throw.
  std::multimap<std::string, std::chrono::milliseconds> runs = {}; ///< Virtual time of each run of a note, by its text.
  std::vector<mail_run> mails = {};                                ///< Each run of an effect.
  std::set<std::string> buggy = {}; ///< Texts for which handlers throw something other than a rejection.
  std::set<std::string> returned_as_bug = {};
};

struct probe {
  std::vector<std::string> notes;
  table<std::int64_t, std::string> rows;

  void on(const script& order, context& here) {
    outside::present->scripts.at(order.number)(*this, here);
  }

  [[nodiscard]] std::string on(const glance& order) const {
    return outside::present->glances.at(order.number)(*this);
  }

  std::uint64_t on(const note& order) {
    outside::present->runs.emplace(order.text, outside::present->clock());
    return add(order.text);
  }

  void on(const parcel& order) {
    add(order.text);
  }

  void on(const outcome_of<parcel>& back, context& here) {
    if (back.is_bug())
      outside::present->returned_as_bug.insert(back.message.text);
    if (back.is_rejected())
      add("back from " + here.sender().value().name + ": " + back.reason());
  }

  [[nodiscard]] std::string on(const notes_of&) const {
    std::string text;
    for (const auto& each : notes)
      text += (text.empty() ? "" : " ") + each;
    return text;
  }

  /// Throws after its change, so that a missing rollback shows.
  std::uint64_t add(const std::string& text) {
    notes.push_back(text);
    if (outside::present->failing.contains(text))
      throw rejection{"no " + text};
    if (outside::present->buggy.contains(text))
      throw std::out_of_range{text};
    return notes.size();
  }
};
KOMMANDER_FIELDS(probe, notes, rows)
KOMMANDER_DURABLE(probe, script, glance, note, parcel, notes_of)

/// Has two partitions at first. `ann` is in the first one, and `bob` in the second one.
class probe_cluster : public outside, public inspected_cluster {
public:
  static constexpr partition_id first{1}, second{2};

  explicit probe_cluster(testing::cluster_options options = {}, durable_options application = {})
    : inspected_cluster{release(std::move(application)), two(std::move(options))},
      ann{name_in(first, "ann")},
      bob{name_in(second, "bob")} {
    present = this;
    clock = [this] { return now(); };
  }

  /// Returns a name that begins with `stem`, of a probe in this partition.
  std::string name_in(partition_id partition, const std::string& stem) {
    auto keys = map().find(partition)->range;
    for (auto name = stem;; name += '+')
      if (keys.contains(key_hash_of(testing::id_of_actor<probe>(name))))
        return name;
  }

  /// Returns a message that runs `handler`.
  durable_test::script script_of(std::function<void(probe&, context&)> handler) {
    scripts.push_back(std::move(handler));
    return {scripts.size() - 1};
  }

  call_result<done> run(const std::string& name, std::function<void(probe&, context&)> handler,
                        testing::call_options how = {}) {
    return call<probe>(name, script_of(std::move(handler)), std::move(how));
  }

  std::string look(const std::string& name, std::function<std::string(const probe&)> handler) {
    glances.push_back(std::move(handler));
    return must(call<probe>(name, glance{glances.size() - 1}));
  }

  /// Returns the notes of an actor, with spaces between them.
  std::string notes(const std::string& name) {
    return must(call<probe>(name, notes_of{}));
  }

  /// Runs until the actor's processor has committed its opening batch.
  void await_opening(const std::string& name) {
    notes(name);
  }

  /// Returns the last index of a partition's log.
  std::uint64_t entries(partition_id partition) {
    return status_of(leader_of(partition), partition).last.value();
  }

  bool is_quiescent(partition_id partition) {
    return std::ranges::all_of(up(), [&](std::size_t number) { return status_of(number, partition).quiesced; });
  }

  /// Ends the leader of an actor like a power failure, and starts it again when another node leads.
  void fail_over(const std::string& name) {
    cut_power(leader_of<probe>(name));
    leader_of<probe>(name);
    start_all();
  }

  const std::string ann, bob;

private:
  static testing::durable_release release(durable_options application) {
    application.on_effect<mail>([](const mail& order, const effect_info& about) {
      present->mails.push_back({order.text, about, present->clock()});
      if (present->failing.contains(order.text))
        throw std::runtime_error{"no " + order.text};
    });
    return testing::release_of<probe>(std::move(application));
  }

  static testing::cluster_options two(testing::cluster_options options) {
    options.partitions = 2;
    return options;
  }
};

/// Returns "first … last", with spaces between the numbers.
inline std::string numbers(int first, int last) {
  std::string text;
  for (auto i = first; i <= last; ++i)
    text += (i == first ? "" : " ") + std::to_string(i);
  return text;
}

} // namespace durable_test
