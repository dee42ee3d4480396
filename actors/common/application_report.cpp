#include "actors/common/application_report.hpp"

#include <algorithm>
#include <cmath>
#include <set>

#include <nlohmann/json.hpp>

namespace kommander {

namespace {

/// Returns a single line of valid UTF-8. One bad byte would make Prometheus reject all of the node's metrics.
std::string sanitize_line(std::string_view text, std::size_t limit = application_report::text_bytes_max) {
  std::string line{text.substr(0, limit)};
  std::ranges::replace_if(
    line, [](unsigned char c) { return c < 0x20 || c == 0x7f; }, ' ');
  if (std::ranges::any_of(line, [](unsigned char c) { return c >= 0x80; })) {
    using nlohmann::json;
    line =
      json::parse(json(line).dump(-1, ' ', /*ensure_ascii=*/false, json::error_handler_t::replace)).get<std::string>();
    while (line.size() > limit) // a replacement character is longer than the byte it replaces
      line.erase(std::find_if(line.rbegin(), line.rend(), [](char c) { return (c & 0xc0) != 0x80; }).base() - 1,
                 line.end());
  }
  return line;
}

bool is_valid_metric_name(std::string_view name) {
  auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  return !name.empty() && name.size() <= 64 && is_letter(name.front())
         && std::ranges::all_of(name, [&](char c) { return is_letter(c) || c == '_' || (c >= '0' && c <= '9'); });
}

/// Returns why the table is dropped, or an empty string. `metrics` holds the table and metric names seen so far.
std::string validate_table(const metric_table& table, std::set<std::string>& metrics) {
  if (table.columns.size() > application_report::columns_max)
    return "it has more than " + std::to_string(application_report::columns_max) + " columns";
  if (!is_valid_metric_name(table.name) || !is_valid_metric_name(table.label) || table.label == "node"
      || !std::ranges::all_of(table.columns, is_valid_metric_name, &metric_column::name))
    return "each name needs 1 to 64 letters, digits and underscores, starting with a letter, and no label may be "
           "\"node\"";
  if (!metrics.insert(table.name).second)
    return "an earlier table has the same name";
  for (const auto& column : table.columns)
    if (!metrics.insert(metric_name_of(table, column)).second)
      return "the metric " + metric_name_of(table, column) + " is defined twice";
  return {};
}

std::string validate_row(const metric_row& row, std::size_t columns, std::set<std::string_view>& keys) {
  if (row.key != sanitize_line(row.key, application_report::key_bytes_max) || !keys.insert(row.key).second)
    return "its key must be unique, and one line of UTF-8 with at most "
           + std::to_string(application_report::key_bytes_max) + " bytes";
  if (row.values.size() != columns || !std::ranges::all_of(row.values, [](double x) { return std::isfinite(x); }))
    return "it needs one finite number for each column";
  return {};
}

/// Returns the critical problems first, so that the limit never drops one for a warning.
std::vector<reported_problem> problems_by_severity(std::vector<reported_problem> all) {
  std::ranges::stable_sort(all, std::greater{}, [](const reported_problem& x) { return severity_of(x.code); });
  return all;
}

reported_problem sanitize_problem(reported_problem x) {
  for (auto* line : {&x.subject, &x.text, &x.remedy, &x.examples})
    *line = sanitize_line(*line);
  // A sanitized name would refer to another actor.
  if (sanitize_line(x.actor_type) != x.actor_type || sanitize_line(x.actor_name) != x.actor_name) {
    x.actor_type.clear();
    x.actor_name.clear();
  }
  for (auto* ids : {&x.faults, &x.causes})
    ids->resize(std::min(ids->size(), reported_problem::links_max));
  return x;
}

reported_problem problem_of_report(std::string text, std::string remedy) {
  return {.subject = "The report of the application",
          .text = std::move(text),
          .remedy = std::move(remedy),
          .code = finding_code::report_incomplete};
}

} // namespace

application_report sanitize_report(const application_report& report) {
  application_report result;
  result.restart_reason = sanitize_line(report.restart_reason);
  result.release = sanitize_line(report.release, application_report::key_bytes_max);
  std::string first_error;
  auto rejects = [&](const char* part, const std::string& name, const std::string& reason) {
    if (first_error.empty() && !reason.empty())
      first_error =
        "The node leaves out the " + std::string{part} + " \"" + sanitize_line(name, 64) + "\": " + reason + ".";
    return !reason.empty();
  };
  auto check_limit = [](std::size_t count, std::size_t limit, const char* noun) {
    return count < limit ? std::string{} : "a report has at most " + std::to_string(limit) + " " + noun;
  };
  std::set<std::string> metrics;
  std::size_t rows = 0;
  for (const auto& table : report.tables) {
    if (rejects("table", table.name, check_limit(result.tables.size(), application_report::tables_max, "tables"))
        || rejects("table", table.name, validate_table(table, metrics)))
      continue;
    auto& next = result.tables.emplace_back(metric_table{table.name, table.label, {}});
    for (const auto& column : table.columns)
      next.columns.push_back({column.name, sanitize_line(column.help)});
    std::set<std::string_view> keys;
    for (const auto& row : table.rows) {
      if (rejects("row", row.key, check_limit(rows, application_report::rows_max, "rows")))
        break;
      if (rejects("row", row.key, validate_row(row, table.columns.size(), keys)))
        continue;
      next.rows.push_back(row);
      ++rows;
    }
  }
  for (auto& each : problems_by_severity(report.problems)) {
    if (rejects("problem", each.subject,
                check_limit(result.problems.size(), application_report::problems_max, "problems")))
      break;
    if (!is_from_application(each.code)) {
      rejects("code", std::string{to_string(each.code)}, "use application_problem or application_outage");
      each.code = finding_code::application_problem;
    }
    result.problems.push_back(sanitize_problem(std::move(each)));
  }
  if (!first_error.empty())
    result.problems.push_back(
      problem_of_report(first_error, "Correct the result of raft_parts::report, or report less."));
  return result;
}

application_report failed_report(const std::string& what, const application_report& last) {
  application_report result{.restart_reason = last.restart_reason, .release = last.release};
  for (const auto& each : last.problems)
    if (severity_of(each.code) == finding_severity::critical)
      result.problems.push_back(each);
  result.problems.push_back(problem_of_report(
    "The function raft_parts::report " + what,
    "Correct this function. Until then, its metrics and warnings are missing, and its last outages remain."));
  return result;
}

application_report combine_reports(const std::vector<application_report>& parts) {
  application_report result;
  for (const auto& part : parts) {
    result.tables.insert(result.tables.end(), part.tables.begin(), part.tables.end());
    result.problems.insert(result.problems.end(), part.problems.begin(), part.problems.end());
    if (result.restart_reason.empty())
      result.restart_reason = part.restart_reason;
    if (result.release.empty())
      result.release = part.release;
  }
  return result;
}

std::string metric_name_of(const metric_table& table, const metric_column& column) {
  return "kommander_app_" + table.name + "_" + column.name;
}

void merge_metrics(std::vector<metric_table>& sum, const std::vector<metric_table>& more) {
  for (const auto& table : more) {
    auto to = std::ranges::find(sum, table.name, &metric_table::name);
    if (to == sum.end())
      to = sum.insert(to, {table.name, table.label, {}});
    std::vector<std::size_t> positions; // nodes with different releases have different columns
    for (const auto& column : table.columns) {
      auto position = std::ranges::find(to->columns, column.name, &metric_column::name) - to->columns.begin();
      if (positions.emplace_back(static_cast<std::size_t>(position)) == to->columns.size())
        to->columns.push_back(column);
    }
    for (auto& row : to->rows)
      row.values.resize(to->columns.size());
    for (const auto& row : table.rows) {
      auto same = std::ranges::lower_bound(to->rows, row.key, {}, &metric_row::key);
      if (same == to->rows.end() || same->key != row.key)
        same = to->rows.insert(same, {row.key, std::vector<double>(to->columns.size())});
      for (std::size_t i = 0; i < std::min(positions.size(), row.values.size()); ++i) {
        auto& total = same->values[positions[i]];
        total = table.columns[i].name.starts_with("oldest_") ? std::max(total, row.values[i]) : total + row.values[i];
      }
    }
  }
}

} // namespace kommander
