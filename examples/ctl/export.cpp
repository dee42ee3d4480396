// `backup export`: writes the tables of `export_actors` to SQLite or as JSON lines. See docs/operations/kommanderctl-actors.md#exporting-to-sql.
#include "backup_input.hpp"
#include "commands.hpp"
#include "interruption.hpp"
#include "sqlite.hpp"

#include <kommander/export.hpp>

#include <cmath>
#include <fstream>

#include <fcntl.h>
#include <sys/stat.h>

namespace ctl {

using namespace kommander;
namespace fs = std::filesystem;

namespace {

void sync_to_disk(const fs::path& path) {
  auto file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  auto error = file < 0 || ::fsync(file) != 0 ? errno : 0;
  if (file >= 0)
    ::close(file);
  if (error != 0)
    throw rejection(fmt::format("cannot write {}: {}", path.string(), std::strerror(error)));
}

/// The functions of its subclasses throw `command_exit`.
class export_output : public export_sink {
public:
  virtual ~export_output() = default;

  failure_or<done> begin(const std::vector<export_table>& tables) final try {
    for (const auto& each : tables) {
      create_table(each);
      row_counts.emplace_back(each.name, 0);
    }
    return done{};
  } catch (const command_exit& error) {
    return failure{status::storage_failed, error.message};
  }

  failure_or<done> add_row(std::size_t position, std::span<const export_value> values) final try {
    write_row(position, values);
    ++row_counts[position].second;
    return done{};
  } catch (const command_exit& error) {
    return failure{status::storage_failed, error.message};
  }

  /// Makes all rows durable.
  virtual void finish() = 0;

  std::vector<std::pair<std::string, std::uint64_t>> row_counts;

private:
  virtual void create_table(const export_table& definition) = 0;
  virtual void write_row(std::size_t position, std::span<const export_value> values) = 0;
};

// -- SQLite -----------------------------------------------------------------------------------------------------------

std::string quoted_identifier(const std::string& name) {
  std::string result = "\"";
  for (auto each : name)
    result.append(each == '"' ? 2 : 1, each);
  return result + "\"";
}

const char* sql_type_of(export_type type) {
  switch (type) {
    case export_type::boolean: return "BOOLEAN";
    case export_type::integer: return "INTEGER";
    case export_type::real: return "REAL";
    default: return "TEXT";
  }
}

void bind_export_value(sqlite_statement& to, const export_value& content) {
  const auto* real = std::get_if<double>(&content);
  if (const auto* flag = std::get_if<bool>(&content))
    to.bind_integer(*flag ? 1 : 0);
  else if (const auto* number = std::get_if<std::int64_t>(&content))
    to.bind_integer(*number);
  else if (const auto* large = std::get_if<std::uint64_t>(&content))
    to.bind_blob(std::to_string(*large)); // SQLite would round these digits if they were text
  else if (real != nullptr && std::isnan(*real))
    to.bind_text("NaN"); // or it would become null
  else if (real != nullptr)
    to.bind_real(*real);
  else if (const auto* text = std::get_if<std::string>(&content))
    to.bind_text(*text);
  else if (const auto* nested = std::get_if<export_json>(&content))
    to.bind_text(nested->text);
  else
    to.bind_null();
}

class sqlite_output final : public export_output {
public:
  explicit sqlite_output(const fs::path& path) : file_{path.string()} {
    file_.execute("PRAGMA journal_mode = OFF; BEGIN"); // an unfinished file is discarded anyway
  }

  void finish() override {
    file_.execute("COMMIT");
  }

private:
  void create_table(const export_table& definition) override {
    std::vector<std::string> columns;
    for (const auto& each : definition.columns)
      columns.push_back(quoted_identifier(each.name) + " " + sql_type_of(each.type));
    auto name = quoted_identifier(definition.name);
    file_.execute(fmt::format("CREATE TABLE {} ({})", name, join(columns, ", ")));
    std::vector<std::string> parameters(columns.size(), "?");
    inserts_.emplace_back(file_, fmt::format("INSERT INTO {} VALUES ({})", name, join(parameters, ", ")));
  }

  void write_row(std::size_t position, std::span<const export_value> values) override {
    for (const auto& each : values)
      bind_export_value(inserts_[position], each);
    inserts_[position].step();
  }

  sqlite_file file_;
  std::vector<sqlite_statement> inserts_;
};

// -- JSON lines -------------------------------------------------------------------------------------------------------

class json_lines_output final : public export_output {
public:
  explicit json_lines_output(fs::path directory) : directory_{std::move(directory)} {
    fs::create_directory(directory_);
  }

  void finish() override {
    for (auto& each : files_) {
      each.stream.close();
      require_good(each);
      sync_to_disk(each.path);
    }
    sync_to_disk(directory_);
  }

private:
  struct table_file {
    fs::path path;
    std::ofstream stream;
    std::vector<std::string> keys = {}; ///< The names of the columns, as JSON.
  };

  static void require_good(const table_file& file) {
    if (!file.stream)
      throw rejection(fmt::format("cannot write {}: {}", file.path.string(), std::strerror(errno)));
  }

  void create_table(const export_table& definition) override {
    auto path = directory_ / (definition.name + ".jsonl");
    auto& added = files_.emplace_back(table_file{path, std::ofstream{path, std::ios::binary}});
    require_good(added);
    for (const auto& each : definition.columns)
      added.keys.push_back(json_of_value(each.name));
  }

  void write_row(std::size_t position, std::span<const export_value> values) override {
    auto& file = files_[position];
    for (std::size_t i = 0; i < values.size(); ++i)
      file.stream << (i == 0 ? '{' : ',') << file.keys[i] << ':' << json_of_value(values[i]);
    file.stream << "}\n";
    require_good(file);
  }

  fs::path directory_;
  std::vector<table_file> files_;
};

// -- the command ------------------------------------------------------------------------------------------------------

void require_new_output(const fs::path& path) {
  if (std::error_code ignored; fs::exists(fs::symlink_status(path, ignored)))
    throw rejection(fmt::format("{} exists, and an export never replaces anything: remove it, or choose another name",
                                path.string()));
}

void print_export(const options& opts, const backup_report& report, const export_output& output) {
  table counts{{{"TABLE", "table"}, {"ROWS", "rows", true}}};
  for (const auto& [name, count] : output.row_counts)
    counts.rows.push_back({name, count});
  screen out;
  if (opts.json)
    return out.write_json({{"time_ms", report.milliseconds},
                           {"consistent", !report.doubt},
                           {"tables", counts.json()},
                           {"warnings", value::strings(report.warnings)}});
  out.write(
    fmt::format("Exported the backup of {} to {}.", format_precise_time(report.milliseconds), opts.exported.output));
  out.write(counts);
  for (const auto& text : report.warnings)
    out.write(text, tone::warning, "! ");
}

} // namespace

void export_backup(const options& opts) try {
  if (opts.exported.output == "-")
    throw wrong_usage("OUTPUT is -, but an export cannot go to standard output: name a new file or directory");
  auto target = fs::absolute(opts.exported.output);
  if (!target.has_filename())
    target = target.parent_path();
  require_new_output(target);
  ::umask(S_IRWXG | S_IRWXO); // an export contains all data
  catch_interruptions(0);     // standard input may have stalled
  // Beside the output, so that a rename can publish it. Nothing has that name until the export is complete.
  scratch_directory scratch{target.parent_path(), target.filename().string() + ".partial"};
  auto unfinished = fs::path{scratch.path()} / "output";
  auto store = fs::path{scratch.path()} / "store";
  fs::create_directory(store);
  backup_input input{opts, scratch.path()};
  std::unique_ptr<export_output> output;
  if (opts.exported.format == "jsonl")
    output = std::make_unique<json_lines_output>(unfinished);
  else
    output = std::make_unique<sqlite_output>(unfinished);
  auto report = value_or_exit(export_actors({input.source, store.string(), &is_interrupted, opts.force}, *output));
  output->finish();
  input.status_line.end();
  require_new_output(target);
  fs::rename(unfinished, target);
  sync_to_disk(target.parent_path());
  print_export(opts, report, *output);
} catch (const fs::filesystem_error& error) {
  throw rejection(fmt::format("cannot write {}: {}", error.path1().string(), error.code().message()));
} catch (const command_exit&) {
  if (is_interrupted) // an interrupted read would look like a truncated backup
    throw rejection("the export was interrupted, and wrote nothing");
  throw;
}

} // namespace ctl
