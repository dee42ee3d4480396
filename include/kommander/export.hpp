/// Reads the durable actors in a backup as tables with typed columns, from the stored schema and without the application.
/// `kommanderctl backup export` writes them to SQLite or as JSON lines. docs/operations/kommanderctl-actors.md describes the tables.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "kommander/backup.hpp"
#include "kommander/detail/needs_rocksdb.hpp"

namespace kommander {

/// What the values of a column hold, unless they are null.
enum class export_type : std::uint8_t {
  boolean, ///< `bool`.
  integer, ///< `std::int64_t`, or `std::uint64_t` for a number above its range.
  real,    ///< `double`.
  text,    ///< `std::string`, with any bytes.
  json,    ///< `export_json`.
};

/// A struct, container or variant.
struct export_json {
  std::string text; ///< Valid JSON on one line.

  friend bool operator==(const export_json&, const export_json&) = default;
};

/// One value of a row. `std::monostate` is null.
using export_value = std::variant<std::monostate, bool, std::int64_t, std::uint64_t, double, std::string, export_json>;

/// Returns a value as JSON. A string that is not UTF-8 becomes `{"base64": …}`, and a number that is not finite a string.
KOMMANDER_NEEDS_ROCKSDB
std::string json_of_value(const export_value& value);

/// Column of an `export_table`.
struct export_column {
  std::string name;      ///< Unique in its table, even if case is ignored.
  export_type type = {}; ///< Type of its values.
};

/// An actor type, a `table` of an actor type, or one of the tables whose names begin with "kommander_".
struct export_table {
  std::string name;                   ///< ASCII letters, digits and '_'. Unique, even if case is ignored.
  std::vector<export_column> columns; ///< Never empty.
};

/// Receives an export on the caller's thread. An error ends the export, which returns it.
class export_sink {
public:
  /// Gets all tables, once and before the first row.
  virtual failure_or<done> begin(const std::vector<export_table>& tables) = 0;

  /// Gets a value for each column of the table at this position. The rows of all tables come in no particular order.
  virtual failure_or<done> add_row(std::size_t table, std::span<const export_value> values) = 0;

protected:
  ~export_sink() = default; ///< The export does not own its sink.
};

/// Parameters of `export_actors`.
struct export_request {
  backup_source source; ///< The backup, and the time to export.
  /// Existing and empty directory, in which the export replays the backup. Remove it afterwards, because it has all data.
  std::string scratch_directory;
  const std::atomic<bool>* is_cancelled = nullptr; ///< Optional. Once it is true, the export fails with `stopping`.
  /// Accepts nulls for values that the backup does not determine, and a suffix for a table whose name is taken. The report warns of each.
  bool force = false;
};

/// Passes all actors, their tables and their open work to `sink`, as of one instant. Blocks, and needs no node. Its memory
/// does not depend on the size of the data.
///
/// Fails like `check_backup`, with `invalid_argument` if the backup has no durable actors, with `disk_full` if the scratch
/// directory lacks space, and with `schema_conflict` if it needs `export_request::force`. After an error, discard what the sink has received.
KOMMANDER_NEEDS_ROCKSDB
failure_or<backup_report> export_actors(const export_request& request, export_sink& sink);

/// An actor that a log entry changes.
struct changed_actor {
  std::string type;       ///< The type's name in `KOMMANDER_FIELDS`.
  std::string name;       ///< The actor's name.
  bool has_state = false; ///< False if the entry destroys the actor, or changes what remains of it afterwards.
};

/// Returns the actors that a committed entry of durable actors changes, given the entry's type and payload. Unset for any
/// other entry, including those of Kommander 0.10.
KOMMANDER_NEEDS_ROCKSDB
std::optional<std::vector<changed_actor>> changed_actors(std::string_view entry_type, const bytes& payload);

} // namespace kommander
