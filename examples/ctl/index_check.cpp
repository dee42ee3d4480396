#include "index_check.hpp"

#include "actor_api.hpp"

#include <spdlog/fmt/fmt.h>

namespace ctl {

using namespace kommander;

namespace {

constexpr std::size_t listed_mismatches_max = 100;

constexpr std::chrono::seconds index_progress_interval{2};

void add_mismatch(index_comparison& result, const actor_json& mismatch) {
  const auto& actor = mismatch.at("actor");
  auto type = one_line(actor.at("type"));
  auto index = one_line(mismatch.at("index"));
  auto reason = one_line(mismatch.at("reason"));
  ++result.mismatches_total;
  result.wrong_indexes.insert(type + "." + index);
  if (result.mismatches.size() == listed_mismatches_max)
    return;
  auto fields =
    value::object({{"type", type}, {"name", one_line(actor.at("name"))}, {"index", index}, {"reason", reason}});
  result.mismatches.push_back(fields.displayed_as(fmt::format("{} in {}: {}", actor_label(actor), index, reason)));
}

void compare_all_parts(actor_api_client& api, std::uint64_t entries_total, index_comparison& result) {
  progress status_line;
  auto shown_at = std::chrono::steady_clock::now();
  std::uint64_t skipped = 0;
  for (actor_json path = "/v1/actor-index-check"; path.is_string();) {
    auto part = actor_json::parse(api.request("the comparison", "GET", path.get<std::string>()));
    result.actors += part.at("actors").get<std::uint64_t>();
    result.entries += part.at("entries").get<std::uint64_t>();
    skipped += part.at("skipped").get<std::uint64_t>();
    for (const auto& mismatch : part.at("mismatches"))
      add_mismatch(result, mismatch);
    path = part.at("next");
    if (auto now = std::chrono::steady_clock::now(); now >= shown_at + index_progress_interval) {
      shown_at = now;
      status_line.show(fmt::format("indexes: compared {} and {} of about {} entries", pluralize(result.actors, "actor"),
                                   result.entries, entries_total));
    }
  }
  if (skipped > 0)
    result.error = fmt::format("only a newer release of the application can read {}. Start it, and check again",
                               pluralize(skipped, "state"));
}

std::string index_remedy(const std::string& index) {
  return fmt::format("declare the index {} under a new name, and then retire the old one", index);
}

} // namespace

value index_comparison::json() const {
  std::vector<std::string> remedies;
  for (const auto& index : wrong_indexes)
    remedies.push_back(index_remedy(index));
  return value::object({{"compared", error.empty()},
                        {"error", error},
                        {"actors", actors},
                        {"entries", entries},
                        {"unfinished", value::strings(unfinished)},
                        {"mismatches_total", mismatches_total},
                        {"mismatches", value::array(mismatches)},
                        {"remedies", value::strings(remedies)}});
}

void index_comparison::write(screen& out) const {
  auto compared = fmt::format("{}, {} {}", pluralize(actors, "actor"), entries, entries == 1 ? "entry" : "entries");
  if (mismatches_total > 0)
    out.write(fmt::format("indexes: the entries DIFFER from the states ({})", compared), tone::bad);
  else if (error.empty())
    out.write(fmt::format("indexes: the entries match the states ({})", compared));
  for (const auto& mismatch : mismatches)
    out.write(mismatch.text(), tone::plain, "  ");
  if (mismatches_total > mismatches.size())
    out.write(fmt::format("and {} more", mismatches_total - mismatches.size()), tone::plain, "  ");
  for (const auto& index : wrong_indexes)
    out.write("Remedy: " + index_remedy(index));
  for (const auto& index : unfinished)
    out.write(fmt::format("indexes: {} is still being built, so it may lack entries", index));
  if (!error.empty())
    out.write("indexes: not all were compared: " + error, tone::warning);
}

std::optional<index_comparison> compare_indexes(cluster_connection& cluster, const options& opts) {
  if (cluster.read(get_status{{system_partition}}).machine_name != "durable")
    return std::nullopt;
  index_comparison result;
  try {
    actor_api_client api{opts};
    const auto counts = actor_json::parse(api.request("listing the indexes", "GET", "/v1/actors"));
    auto has_indexes = false;
    std::uint64_t entries_total = 0;
    for (const auto& type : counts.at("types")) {
      for (const auto& index : type.at("indexes")) {
        has_indexes = true;
        entries_total += index.at("entries").get<std::uint64_t>();
        if (index.at("ready_partitions") != index.at("partitions"))
          result.unfinished.push_back(one_line(type.at("type")) + "." + one_line(index.at("name")));
      }
    }
    if (!has_indexes)
      return std::nullopt;
    compare_all_parts(api, entries_total, result);
  } catch (const command_exit& failed) { // the results so far, also those for the replicas, must still be reported
    result.error = failed.message;
  }
  return result;
}

} // namespace ctl
