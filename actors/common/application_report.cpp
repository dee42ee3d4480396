#include "actors/common/application_report.hpp"

#include <algorithm>
#include <cmath>
#include <set>

#include <nlohmann/json.hpp>

namespace kommander {

namespace {

constexpr const char* report_subject = "The report of the application";

/// Returns one line of UTF-8. A single wrong byte would make Prometheus refuse all metrics of the node.
std::string report_line(std::string_view text, std::size_t most = application_report::text_bytes_max) {
  std::string line{text.substr(0, most)};
  std::ranges::replace_if(
    line, [](unsigned char c) { return c < 0x20 || c == 0x7f; }, ' ');
  if (std::ranges::any_of(line, [](unsigned char c) { return c >= 0x80; })) {
    using nlohmann::json;
    line = json::parse(json(line).dump(-1, ' ', false, json::error_handler_t::replace)).get<std::string>();
    while (line.size() > most) // a replacement is longer than its byte
      line.erase(std::find_if(line.rbegin(), line.rend(), [](char c) { return (c & 0xc0) != 0x80; }).base() - 1,
                 line.end());
  }
  return line;
}

bool is_figure_name(std::string_view name) {
  auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  return !name.empty() && name.size() <= 64 && is_letter(name.front())
         && std::ranges::all_of(name, [&](char c) { return is_letter(c) || c == '_' || (c >= '0' && c <= '9'); });
}

/// Returns why the table is left out. Empty: it is valid. `metrics`: the names of all earlier tables and their metrics.
std::string fault_in_head(const figure_table& table, std::set<std::string>& metrics) {
  if (table.columns.size() > application_report::columns_max)
    return "it has more than " + std::to_string(application_report::columns_max) + " columns";
  if (!is_figure_name(table.name) || !is_figure_name(table.label) || table.label == "node"
      || !std::ranges::all_of(table.columns, is_figure_name, &figure_column::name))
    return "each name needs 1 to 64 letters, digits and underscores, and a letter first, and no label is \"node\"";
  if (!metrics.insert(table.name).second)
    return "an earlier table has the same name";
  for (const auto& column : table.columns)
    if (!metrics.insert(metric_name_of(table, column)).second)
      return "the metric " + metric_name_of(table, column) + " exists twice";
  return {};
}

std::string fault_in_row(const figure_row& row, std::size_t columns, std::set<std::string_view>& keys) {
  if (row.key != report_line(row.key, application_report::key_bytes_max) || !keys.insert(row.key).second)
    return "its key must be unique, and one line of UTF-8 with at most "
           + std::to_string(application_report::key_bytes_max) + " bytes";
  if (row.values.size() != columns || !std::ranges::all_of(row.values, [](double x) { return std::isfinite(x); }))
    return "it needs one finite number for each column";
  return {};
}

} // namespace

application_report checked_report(const application_report& given) {
  application_report kept;
  std::string fault;
  auto refuses = [&](const char* part, const std::string& name, const std::string& why) {
    if (fault.empty() && !why.empty())
      fault = "The node leaves out the " + std::string{part} + " \"" + report_line(name, 64) + "\": " + why + ".";
    return !why.empty();
  };
  auto above = [](std::size_t count, std::size_t most, const char* things) {
    return count < most ? std::string{} : "a report has at most " + std::to_string(most) + " " + things;
  };
  std::set<std::string> metrics;
  std::size_t rows = 0;
  for (const auto& table : given.tables) {
    if (refuses("table", table.name, above(kept.tables.size(), application_report::tables_max, "tables"))
        || refuses("table", table.name, fault_in_head(table, metrics)))
      continue;
    auto& next = kept.tables.emplace_back(figure_table{table.name, table.label, {}});
    for (const auto& column : table.columns)
      next.columns.push_back({column.name, report_line(column.help)});
    std::set<std::string_view> keys;
    for (const auto& row : table.rows) {
      if (refuses("row", row.key, above(rows, application_report::rows_max, "rows")))
        break;
      if (refuses("row", row.key, fault_in_row(row, table.columns.size(), keys)))
        continue;
      next.rows.push_back(row);
      ++rows;
    }
  }
  for (const auto& each : given.problems) {
    if (refuses("problem", each.subject, above(kept.problems.size(), application_report::problems_max, "problems")))
      break;
    kept.problems.push_back({report_line(each.subject), report_line(each.text), report_line(each.remedy)});
  }
  if (!fault.empty())
    kept.problems.push_back({report_subject, fault, "Correct the result of raft_parts::report, or report less."});
  return kept;
}

application_report failed_report(const std::string& what) {
  return {{},
          {{report_subject, report_line("The function raft_parts::report " + what),
            "Correct this function. Until then, the figures and problems of the application are missing."}}};
}

std::string metric_name_of(const figure_table& table, const figure_column& column) {
  return "kommander_app_" + table.name + "_" + column.name;
}

void add_figures(std::vector<figure_table>& sum, const std::vector<figure_table>& more) {
  for (const auto& table : more) {
    auto to = std::ranges::find(sum, table.name, &figure_table::name);
    if (to == sum.end())
      to = sum.insert(to, {table.name, table.label, {}});
    std::vector<std::size_t> places; // nodes with different releases have different columns
    for (const auto& column : table.columns) {
      auto place = std::ranges::find(to->columns, column.name, &figure_column::name) - to->columns.begin();
      if (places.emplace_back(static_cast<std::size_t>(place)) == to->columns.size())
        to->columns.push_back(column);
    }
    for (auto& row : to->rows)
      row.values.resize(to->columns.size());
    for (const auto& row : table.rows) {
      auto same = std::ranges::lower_bound(to->rows, row.key, {}, &figure_row::key);
      if (same == to->rows.end() || same->key != row.key)
        same = to->rows.insert(same, {row.key, std::vector<double>(to->columns.size())});
      for (std::size_t i = 0; i < std::min(places.size(), row.values.size()); ++i)
        same->values[places[i]] += row.values[i];
    }
  }
}

} // namespace kommander
