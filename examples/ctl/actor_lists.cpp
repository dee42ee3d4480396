// Lists durable actors by name or through an index, and lists the indexes. See docs/operations/kommanderctl-actors.md#finding-actors.
#include "actor_api.hpp"
#include "commands.hpp"
#include "output.hpp"

#include <kommander/text_encoding.hpp>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

// -- printing actors --------------------------------------------------------------------------------------------------

/// Prints one page after another, because a type may have more actors than fit in memory.
class actor_printer {
public:
  actor_printer(const options& opts, actor_api_client& api) : opts_{opts}, api_{api} {
    // nop
  }

  /// A list that breaks off ends with a line that no reader takes for an actor, because a pipe hides the exit status.
  ~actor_printer() {
    if (printed_ > 0 && std::uncaught_exceptions() > 0)
      std::cout << R"({"error":"the list is incomplete"})" << '\n';
  }

  /// Returns how many actors to request next.
  [[nodiscard]] std::uint64_t page_limit() const {
    constexpr std::uint64_t page_max = 1000;
    return opts_.lines == 0 ? page_max : std::min(page_max, opts_.lines - printed_);
  }

  [[nodiscard]] bool wants_more() const {
    return page_limit() > 0 && std::cout.good();
  }

  void print(const std::vector<actor_json>& names) {
    if (opts_.actors.shows_states)
      print_with_states(names);
    else
      print_names(names);
    printed_ += names.size();
  }

private:
  /// True if `send-all` reads the printed line as this name.
  static bool is_plain_name(const actor_json& name) {
    auto line = one_line(name);
    auto first = line.find_first_not_of(' ');
    return name == line && first != std::string::npos && line[first] != '{' && !line.starts_with("\xef\xbb\xbf");
  }

  void print_names(const std::vector<actor_json>& names) const {
    for (const auto& name : names) {
      if (!opts_.json && is_plain_name(name))
        std::cout << one_line(name) << '\n';
      else
        std::cout << escaped_json(actor_json{{"name", name}}.dump()) << '\n';
    }
  }

  /// Not a `table`, which needs all rows at once, and would truncate the states on a terminal.
  void print_with_states(const std::vector<actor_json>& names) {
    constexpr std::size_t name_width_max = 40;
    if (names.empty())
      return;
    for (const auto& name : names)
      name_width_ = std::clamp(one_line(name).size(), name_width_, name_width_max);
    auto summaries = read_summaries(names);
    if (printed_ == 0 && !opts_.json)
      print_row("NAME", "LAST CHANGE", "STATE");
    for (const auto& actor : summaries) {
      if (opts_.json)
        std::cout << escaped_json(actor.dump()) << '\n';
      else
        print_row(one_line(actor.at("name")), last_change_of(actor), state_text(actor));
    }
  }

  /// Returns one for each name. The node omits an actor that has been destroyed since it was listed.
  std::vector<actor_json> read_summaries(const std::vector<actor_json>& names) {
    auto response =
      api_.query("reading the states", "/v1/actor-states/" + url_encode(opts_.actors.type), {{"names", names}});
    std::map<std::string, actor_json> by_name;
    for (const auto& actor : response.at("actors"))
      by_name[actor.at("name").dump()] = actor;
    std::vector<actor_json> summaries;
    for (const auto& name : names) {
      if (auto found = by_name.find(name.dump()); found != by_name.end())
        summaries.push_back(found->second);
      else
        summaries.push_back({{"name", name}, {"state", nullptr}, {"state_error", ""}, {"changed_at_ms", 0}});
    }
    return summaries;
  }

  static std::string state_text(const actor_json& actor) {
    if (actor.at("state_error") != "")
      return "(" + one_line(actor.at("state_error")) + ")";
    return actor.at("state").is_null() ? "(no state)" : one_line(actor.at("state"));
  }

  void print_row(const std::string& name, const std::string& time, const std::string& state) const {
    constexpr auto time_width = std::string_view{"2030-01-31 12:00:00 UTC"}.size();
    std::cout << fmt::format("{:<{}}  {:<{}}  {}\n", name, name_width_, time, time_width, state);
  }

  const options& opts_;
  actor_api_client& api_;
  std::uint64_t printed_ = 0;
  std::size_t name_width_ = std::string_view{"NAME"}.size();
};

// -- indexes ----------------------------------------------------------------------------------------------------------

struct listed_index {
  std::string type;
  std::string name;
  std::vector<std::string> fields; ///< Empty if no leader's release declares the index.
  std::uint64_t entries = 0;
  std::uint64_t partitions = 0;
  std::uint64_t ready_partitions = 0;
  bool is_unique = false;
  std::uint64_t duplicates = 0;

  [[nodiscard]] bool is_ready() const {
    return ready_partitions == partitions;
  }

  [[nodiscard]] std::string backfill_progress() const {
    return fmt::format("{} of {} done", ready_partitions, pluralize(partitions, "partition"));
  }
};

/// Returns the indexes of a type, or of all types if `type` is empty.
std::vector<listed_index> read_indexes(actor_api_client& api, const std::string& type) {
  const auto counts = actor_json::parse(api.request("listing the indexes", "GET", "/v1/actors"));
  std::vector<std::string> types;
  std::vector<listed_index> indexes;
  for (const auto& each : counts.at("types")) {
    types.push_back(each.at("type").get<std::string>());
    if (!type.empty() && types.back() != type)
      continue;
    for (const auto& index : each.at("indexes"))
      indexes.push_back({.type = types.back(),
                         .name = index.at("name").get<std::string>(),
                         .fields = index.at("fields").get<std::vector<std::string>>(),
                         .entries = index.at("entries").get<std::uint64_t>(),
                         .partitions = index.at("partitions").get<std::uint64_t>(),
                         .ready_partitions = index.at("ready_partitions").get<std::uint64_t>(),
                         .is_unique = index.value("unique", false),
                         .duplicates = index.value("duplicates", std::uint64_t{0})});
  }
  if (!type.empty() && !std::ranges::contains(types, type))
    throw rejection(fmt::format("there is no actor type \"{}\": use one of {}", type, join(types, ", ")));
  return indexes;
}

/// Fails at once for an unfinished index. A query would first wait for it at each node in turn.
listed_index read_usable_index(actor_api_client& api, const std::string& type, const std::string& name) {
  std::vector<std::string> others;
  for (const auto& index : read_indexes(api, type)) {
    others.push_back(index.name);
    if (index.name != name)
      continue;
    if (index.fields.empty())
      throw rejection(fmt::format("no leader's release declares the index {}.{}: deploy one that does", type, name));
    if (!index.is_ready())
      throw rejection(fmt::format("the index {}.{} is still being built ({}): retry later. If it makes no progress, "
                                  "see: kommanderctl health",
                                  type, name, index.backfill_progress()));
    return index;
  }
  throw rejection(fmt::format("the type {} has no index \"{}\": {}", type, name,
                              others.empty() ? "declare one with KOMMANDER_INDEX, and check that no release retires it"
                                             : "use one of " + join(others, ", ")));
}

/// Each value goes as a string, which the node converts to the type of its field.
actor_json index_value_of(const std::string& text) {
  if (is_utf8(text))
    return text;
  return {{"base64", to_base64(text)}};
}

actor_json condition_of(const find_options& args, const listed_index& index) {
  auto has_range = !args.from.empty() || !args.until.empty();
  if (args.values.size() > index.fields.size())
    throw wrong_usage(fmt::format("there are {} values, but the index {} has only {}: give at most one for each field",
                                  args.values.size(), index.name, join_names(index.fields)));
  if (has_range && args.values.size() == index.fields.size())
    throw wrong_usage(fmt::format("--from and --until limit the first field without a value, but each field of {} has "
                                  "one: omit the value for {}",
                                  index.name, index.fields.back()));
  auto condition = actor_json::object();
  for (std::size_t i = 0; i < args.values.size(); ++i)
    condition["where"][index.fields[i]] = index_value_of(args.values[i]);
  if (!args.from.empty())
    condition["from"] = index_value_of(args.from);
  if (!args.until.empty())
    condition["until"] = index_value_of(args.until);
  if (args.only_duplicates)
    condition["duplicates"] = true;
  return condition;
}

} // namespace

void list_actor_names(const options& opts) {
  actor_api_client api{opts};
  actor_printer printer{opts, api};
  actor_json path = fmt::format("/v1/actors/{}?limit={}&after={}", url_encode(opts.actors.type), printer.page_limit(),
                                url_encode(opts.actors.name));
  while (path.is_string() && printer.wants_more()) {
    auto page = actor_json::parse(api.request("listing the actors", "GET", path.get<std::string>()));
    auto names = page.at("names").get<std::vector<actor_json>>();
    names.resize(std::min<std::size_t>(names.size(), printer.page_limit())); // `next` repeats the first limit
    printer.print(names);
    path = page.at("next");
  }
}

void find_actors(const options& opts) {
  actor_api_client api{opts};
  auto index = read_usable_index(api, opts.actors.type, opts.find.index);
  auto path = "/v1/actor-queries/" + url_encode(index.type) + "/" + url_encode(index.name);
  auto arguments = condition_of(opts.find, index);
  if (opts.find.prints_total) {
    arguments["count"] = true;
    auto total = api.query("the query", path, arguments).at("count").get<std::uint64_t>();
    if (opts.json)
      screen{}.write_json({{"total", total}});
    else
      std::cout << total << '\n';
    return;
  }
  arguments["reverse"] = opts.find.reverse;
  actor_printer printer{opts, api};
  do {
    arguments["limit"] = printer.page_limit();
    auto page = api.query("the query", path, arguments);
    std::vector<actor_json> names;
    for (const auto& actor : page.at("actors"))
      names.push_back(actor.at("name"));
    printer.print(names);
    arguments["after"] = page.at("next");
  } while (arguments["after"].is_string() && printer.wants_more());
}

void show_actor_indexes(const options& opts) {
  actor_api_client api{opts};
  table all{{{"TYPE", "type"},
             {"INDEX", "name"},
             {"FIELDS", "fields"},
             {"ENTRIES", "entries", true},
             {"BACKFILL", "ready"},
             {"", "partitions"},
             {"", "ready_partitions"},
             {"", "unique"},
             {"", "duplicates"}}};
  for (const auto& index : read_indexes(api, opts.actors.type)) {
    auto fields = index.fields.empty() ? "(unknown to the leaders' release)" : join(index.fields, ", ");
    if (index.is_unique)
      fields += index.duplicates == 0 ? " (unique)" : fmt::format(" (unique, but {} duplicates)", index.duplicates);
    auto backfill = index.is_ready() ? value{true}.displayed_as("complete")
                                     : value{false}.displayed_as(index.backfill_progress(), tone::warning);
    all.rows.push_back({index.type, index.name, value::strings(index.fields).displayed_as(fields), index.entries,
                        backfill, index.partitions, index.ready_partitions, index.is_unique, index.duplicates});
  }
  if (opts.json)
    screen{}.write_json({{"indexes", all.json()}});
  else if (all.rows.empty())
    screen{}.write("There is no index. An application declares one with KOMMANDER_INDEX.");
  else
    screen{}.write(all);
}

} // namespace ctl
