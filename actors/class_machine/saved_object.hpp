/// One partition's object of the application's class, with its snapshot file.
///
/// Invariant: the object holds exactly the entries up to `label_.index`, and the file a complete earlier state. An object
/// is never modified by a load: it is replaced by a new one that has loaded without an error.
///
/// The object and the file are separate, so that entries can be applied while a file is synced or exported. The caller
/// runs at most one function that uses the object, and one that uses the files, at a time.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "actors/caf/save_messages.hpp"
#include "actors/class_machine/snapshot_format.hpp"
#include "kommander/detail/machine_object.hpp"

namespace kommander::snapshots {

class saved_object {
public:
  saved_object(std::shared_ptr<const snapshot_directory> directory, detail::object_factory make, partition_id partition)
    : directory_{std::move(directory)},
      make_{std::move(make)},
      partition_{partition} {}

  // -- these use the object -----------------------------------------------------------------------------------------

  applied apply(const apply_entries& committed);
  [[nodiscard]] machine_response query(const machine_query& request) const;

  // -- these use the object and the files, and block ------------------------------------------------------------------

  /// Starts over from the file. A damaged file counts as none, so the node takes the state from its log or its leader.
  durable_state open(std::uint64_t cluster);

  /// Writes the object to a new file, unless the current one will do. Call `publish` next.
  void write(const save_snapshot& request);

  /// Like `write`, for an export. Its bytes come from this object, even if the file has the same index, or else `check`
  /// would not notice a faulty `load`.
  void write_for_export(log_index handled);

  /// Replaces the object and the file, or neither.
  import_result finish_import(const import_state& last);

  void drop();

  // -- these use the files, and block ---------------------------------------------------------------------------------

  /// Makes the file of the last `write` durable.
  void publish();

  [[nodiscard]] snapshot_saved saved() const noexcept {
    return {file_.index, std::max<std::uint64_t>(file_.image_bytes, 1)};
  }

  state_chunk export_chunk(const export_state& request);
  import_result import_chunk(const import_state& chunk);

  void end_export(std::uint64_t session) {
    exports_.erase(session);
  }

  void abort_import() {
    import_.reset();
  }

private:
  struct file_facts {
    log_index index = {};
    std::uint64_t image_bytes = 0;
    log_index first_result = {};              ///< 0: it has no results.
    std::optional<std::uint64_t> digest = {}; ///< Set if it was written for an export.
  };

  static file_facts facts_of(const snapshot_label& label);
  [[nodiscard]] std::unique_ptr<detail::machine_object> load(const std::filesystem::path& path,
                                                             std::uint64_t image_bytes) const;
  void require_object() const;
  void accept_removal(log_index handled);
  void write_file(bool is_for_export);
  void forget_all();

  const std::shared_ptr<const snapshot_directory> directory_;
  const detail::object_factory make_;
  const partition_id partition_;

  std::unique_ptr<detail::machine_object> object_; ///< Null before `open`, and if that has failed.
  snapshot_label label_;                           ///< For the next file.
  log_index thrown_at_;                            ///< If set, this entry has thrown, and may be half applied.

  file_facts file_, written_facts_;
  detail::shape_source written_shape_ =
    nullptr; ///< If set, `publish` computes the digest, so that no entry waits for it.
  std::optional<unfinished_file> written_, import_;
  std::map<std::uint64_t, image_reader> exports_; ///< By session.
};

} // namespace kommander::snapshots
