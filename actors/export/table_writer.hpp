/// Turns the rows of the store into the rows of an export's tables.
#pragma once

#include "actors/durable/storage/rows.hpp"
#include "actors/export/replayed_backup.hpp"
#include "actors/export/stored_types.hpp"

namespace kommander::durable {

/// Its functions throw `failure`, also for an error of the sink.
class table_writer {
public:
  /// Passes the definitions of all tables to the sink.
  table_writer(schema known, const replayed_backup& backup, export_sink& sink);

  /// Takes the rows in the order of `replayed_backup::scan`, in which an actor's record precedes its timers and table rows.
  void add(const row& stored);

  /// Returns a warning for each renamed table, and for each kind of value that is null or left out.
  [[nodiscard]] std::vector<std::string> flaws() const;

  /// Writes the table that describes the export.
  void finish(const backup_report& report);

private:
  /// A `table` field of an actor type.
  struct member_table {
    std::size_t table = 0; ///< Its position in `tables_`.
    const stored_type* key = nullptr;
    const stored_type* value = nullptr;
  };

  struct actor_table {
    std::size_t table = 0;
    const stored_type* state = nullptr;
    std::map<std::size_t, member_table> members = {}; ///< By the position of their field.
  };

  /// What a record says about the other rows of its actor.
  struct live_rows {
    std::uint64_t incarnation = 0;
    std::map<std::uint64_t, const member_table*> tables = {}; ///< By table number.
  };

  struct data_warning {
    std::uint64_t count = 0;
    std::string example = {};
  };

  std::size_t define_table(const std::string& name, std::vector<export_column> columns);
  void define_actor_type(const std::string& name);
  void define_member_tables(const std::string& name, actor_table& actor);

  void add_record(const durable_id& actor, const actor_record& record);
  void add_table_row(const row_name& name, const bytes& value);
  void add_message(const row_name& name, const envelope& message);
  void add_dead_letter(const durable_id& actor, const dead_letter& letter);
  void add_timer(const row_name& name, const timer_row& timer);
  void add_effect(const durable_id& actor, const effect_row& effect);

  [[nodiscard]] bool is_handled(const durable_id& sender, const durable_id& receiver, std::uint64_t number) const;
  export_value payload_of(const durable_id& actor, const std::string& root, const char* member, const bytes& payload);
  void append_call(std::vector<export_value>& to, const durable_id& actor, const std::string& root,
                   const packed& message, const call_outcome& outcome);
  void append_decoded(std::vector<export_value>& to, const durable_id& actor, failure_or<decoded_value>& decoded);
  void warn(const std::string& text, const std::string& example);
  void write(std::size_t table, std::vector<export_value> values);

  stored_types types_;
  const replayed_backup& backup_;
  export_sink& sink_;
  std::vector<export_table> tables_;
  std::set<std::string> table_names_;              ///< In lower case.
  std::vector<std::string> renamed_tables_;        ///< A warning for each.
  std::map<std::string, actor_table> actor_types_; ///< By name.
  std::uint32_t key_hash_ = any_key;               ///< Of the last row.
  std::map<durable_id, live_rows> actors_;         ///< Those with this key hash.
  std::map<std::string, data_warning> warnings_;   ///< By their text.
};

} // namespace kommander::durable
