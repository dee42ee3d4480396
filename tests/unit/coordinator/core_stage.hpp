/// A `split_merge_driver`, the map that it drives, and its requests as text.
#pragma once

#include "tests/unit/replicated/map_story.hpp"

#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "actors/coordinator/split_merge/driver.hpp"

namespace kommander::test {

using std::chrono::milliseconds;
using std::chrono::seconds;

inline std::string describe(const map_command& command) {
  std::ostringstream out;
  if (const auto* first = std::get_if<map_initialize>(&command))
    out << "initialize " << first->partitions << " of " << first->members.size();
  else if (const auto* step = std::get_if<map_advance>(&command))
    out << "advance " << to_string(step->operation) << " " << to_string(step->from) << " > " << to_string(step->to)
        << (step->reason.empty() ? "" : ": ") << step->reason;
  else
    out << "command " << command.index();
  return out.str();
}

inline std::string describe(const ownership_change& change, partition_id where) {
  constexpr const char* names[] = {"fence", "unfence", "import", "activate", "release", "discard", "ready"};
  std::ostringstream out;
  out << names[static_cast<int>(change.step)] << " " << to_string(where);
  if (change.step == ownership_step::import)
    out << " #" << change.number << " +" << change.offset << " \"" << change.data.view() << "\""
        << (change.library.empty() ? "" : " with library") << (change.last ? " last" : "");
  else
    out << " g" << to_string(change.current) << (change.without_data ? " without data" : "");
  return out.str();
}

inline std::string describe(const node_request& request) {
  if (const auto* what = std::get_if<range_export>(&request))
    return "export " + to_string(what->what.source) + " @" + std::string{what->cursor.view()};
  const auto& what = std::get<control_proposal>(request);
  if (!what.partition) {
    auto command = decode_map_command(what.payload);
    return command ? describe(*command) : "nonsense";
  }
  auto change = decode_ownership_change(what.payload);
  return change ? describe(*change, what.partition) : "nonsense";
}

class stage {
public:
  explicit stage(std::uint64_t partitions, const coordinator_options& options = {}) : story{partitions}, core{options} {
    core.tick(now);
  }

  /// Passes the present map to the core.
  void show() {
    core.map(std::make_shared<const partition_map>(story.state.map()));
  }

  void lead(std::uint64_t term = 1) {
    show();
    core.set_leader_term(raft_term{term});
  }

  void pass(time_span time) {
    now += time;
    core.tick(now);
  }

  /// Returns the new requests, separated by commas, and stores them for responses. Targets are ready at once, unless
  /// `targets_elect`.
  std::string asked() {
    std::string result;
    auto requests = core.take_requests();
    for (std::size_t i = 0; i < requests.size(); ++i) {
      auto x = requests[i];
      if (!targets_elect && describe(x.what).starts_with("ready")) {
        core.on_response(x.number, control_result{status::success, {}, {}, {}});
        for (auto& more : core.take_requests())
          requests.push_back(std::move(more));
        continue;
      }
      result += (result.empty() ? "" : ", ") + describe(x.what);
      open.push_back(std::move(x));
    }
    return result;
  }

  /// Returns the oldest pending request whose description starts with `begin`.
  task_request take(const std::string& begin) {
    auto found = std::ranges::find_if(open, [&](const auto& x) { return describe(x.what).starts_with(begin); });
    CAF_REQUIRE(found != open.end());
    auto result = std::move(*found);
    open.erase(found);
    return result;
  }

  void respond(const std::string& begin, status code = status::success, std::uint64_t index = 1,
               std::string reason = {}) {
    core.on_response(take(begin).number, control_result{code, log_index{index}, {}, std::move(reason)});
  }

  /// Responds to an export with a part.
  void give(std::string data, std::string cursor, std::string library = {}) {
    auto last = cursor.empty();
    core.on_response(
      take("export").number,
      range_part{
        status::success, {}, {}, bytes{std::move(library)}, bytes{std::move(data)}, bytes{std::move(cursor)}, last});
  }

  /// Responds to an export with a part after which little remains. Without a cursor, the state machine needs the fence first.
  void give_and_want_fence(std::string data, std::string cursor) {
    core.on_response(
      take("export").number,
      range_part{status::success, {}, {}, {}, bytes{std::move(data)}, bytes{std::move(cursor)}, false, true});
  }

  /// Takes an operation to the phase in which its source is fenced.
  operation_id fencing(operation_id id) {
    story.advance(id, phase::copying, phase::fencing);
    return id;
  }

  void reject_export(status code, std::string reason = {}) {
    core.on_response(take("export").number, range_part{code, {}, std::move(reason), {}, {}, {}, false});
  }

  /// Commits the open change of the phase, responds to it, and shows the new map.
  void advance() {
    auto x = take("advance");
    auto command = decode_map_command(std::get<control_proposal>(x.what).payload);
    auto outcome = story.commit(*command);
    core.on_response(x.number, control_result{outcome.code, log_index{story.index}, {}, outcome.reason});
    show();
  }

  map_story story;
  split_merge_driver core;
  std::vector<task_request> open;
  time_point now{seconds{1000}};
  bool targets_elect = false; ///< True if targets have no leader yet.
};

} // namespace kommander::test
