#include "actors/class_machine/saved_object.hpp"

#include "actors/common/exception_text.hpp"
#include "actors/common/log.hpp"

namespace kommander::snapshots {

namespace {

std::string current_exception_text() {
  return cafx::exception_message(cafx::exception_response(std::current_exception())).value_or("");
}

} // namespace

// -- the object -------------------------------------------------------------------------------------------------------

void saved_object::require_object() const {
  if (!object_)
    throw std::runtime_error{fmt::format("the state of partition {} is not loaded", partition_.value())};
}

applied saved_object::apply(const apply_entries& committed) {
  require_object();
  auto reply = object_->apply(committed);
  thrown_at_ = reply.stop ? reply.stop->rest.front().index : log_index{};
  if (auto count = committed.entries.size() - (reply.stop ? reply.stop->rest.size() : 0); count > 0)
    label_.index = committed.entries[count - 1].index;
  for (auto& result : reply.results) // a slice would pin the buffer of its entry until the next save
    result.response = result.response.compacted();
  label_.results.add(reply.results, committed.results_kept);
  return reply;
}

machine_response saved_object::query(const machine_query& request) const {
  require_object();
  return {object_->query(request)};
}

// -- loading ----------------------------------------------------------------------------------------------------------

std::unique_ptr<detail::machine_object> saved_object::load(const std::filesystem::path& path,
                                                           std::uint64_t image_bytes) const {
  auto fresh = make_();
  load_image(path, image_bytes, [&](std::istream& in, std::uint64_t size) { fresh->load(in, size); });
  return fresh;
}

saved_object::file_facts saved_object::facts_of(const snapshot_label& label) {
  const auto& results = label.results.results;
  return {label.index, label.image_bytes, results.empty() ? log_index{} : results.front().index};
}

void saved_object::forget_all() {
  object_.reset();
  label_ = {};
  thrown_at_ = {};
  file_ = {};
  import_.reset();
  exports_.clear();
}

durable_state saved_object::open(std::uint64_t cluster) {
  forget_all();
  label_.cluster = cluster; // for an import, which a reseed sends even if the load fails
  auto path = directory_->file_of(partition_);
  try {
    if (std::filesystem::exists(path)) {
      auto stored = read_label(path);
      object_ = load(path, stored.image_bytes);
      label_ = std::move(stored);
    }
  } catch (const damaged_snapshot& error) {
    component_logger("raft")->error("{}. The state must come from the log or from another replica; check the disk",
                                    error.what());
  } catch (...) {
    throw std::runtime_error{fmt::format("the snapshot '{}' cannot be loaded: {}. Start a release that can read it, or "
                                         "take the leader's state with: kommanderctl partition reseed NODE {}",
                                         path.string(), current_exception_text(), partition_.value())};
  }
  if (!object_)
    object_ = make_();
  file_ = facts_of(label_);
  auto owner = label_.cluster != 0 ? label_.cluster : cluster;
  label_.cluster = cluster != 0 ? cluster : owner; // a recovered cluster has a new id
  return {file_.index, owner, saved().state_bytes, directory_->path().string(), label_.results};
}

void saved_object::drop() {
  forget_all();
  directory_->remove(partition_);
}

// -- saving -----------------------------------------------------------------------------------------------------------

/// The replica moves past an entry that has thrown only after an operator has removed it, and so accepted this object.
void saved_object::accept_removal(log_index handled) {
  if (handled >= thrown_at_)
    thrown_at_ = {};
}

void saved_object::write(const save_snapshot& request) {
  accept_removal(request.removed);
  label_.index = std::max(label_.index, request.removed);
  label_.results.add({}, request.results_kept);
  if (file_.index != label_.index || (file_.first_result && file_.first_result <= request.results_kept))
    write_file(/*is_for_export=*/false);
}

void saved_object::write_for_export(log_index handled) {
  accept_removal(handled);
  if (file_.index != label_.index || !file_.digest)
    write_file(/*is_for_export=*/true);
}

void saved_object::write_file(bool is_for_export) {
  require_object();
  if (thrown_at_)
    throw std::runtime_error{"apply has thrown, so the object may hold half of an entry"};
  // A save that is bound to fail would pause the entries in vain.
  if (auto available = std::filesystem::space(directory_->path()).available; available < file_.image_bytes)
    throw std::runtime_error{fmt::format("a snapshot needs about {} bytes, but '{}' has only {}: free some space",
                                         file_.image_bytes, directory_->path().string(), available)};
  try {
    auto& file = written_.emplace(*directory_, partition_, "save");
    write_image(file, [this](std::ostream& out) { object_->save(out); });
    label_.image_bytes = file.size();
    write_label(file, label_);
    written_facts_ = facts_of(label_);
    written_shape_ = is_for_export ? object_->digested_shape() : nullptr;
    if (is_for_export)
      written_facts_.digest = object_->digest();
  } catch (...) {
    written_.reset();
    throw;
  }
}

void saved_object::publish() {
  if (!written_)
    return;
  try {
    if (written_shape_ != nullptr)
      written_facts_.digest =
        detail::trimmed_digest(written_shape_, read_saved_bytes(written_->path(), written_facts_.image_bytes));
    written_->publish();
  } catch (...) {
    written_.reset();
    file_.digest.reset(); // either file may be in place
    throw;
  }
  written_.reset();
  file_ = written_facts_;
}

// -- other replicas ---------------------------------------------------------------------------------------------------

state_chunk saved_object::export_chunk(const export_state& request) {
  auto is_first = request.cursor.empty();
  if (is_first)
    exports_.insert_or_assign(request.session, image_reader{directory_->file_of(partition_), file_.image_bytes});
  auto found = exports_.find(request.session);
  if (found == exports_.end() || found->second.has_ended())
    throw std::runtime_error{fmt::format("the export {} has ended", request.session)};
  try {
    bytes data{found->second.next(request.bytes_max)};
    return {std::move(data), bytes{"more"}, found->second.has_ended(), is_first ? file_.digest.value_or(0) : 0};
  } catch (const damaged_snapshot&) {
    file_.digest.reset(); // the next attempt replaces the file
    throw;
  }
}

import_result saved_object::import_chunk(const import_state& chunk) try {
  if (chunk.offset == 0)
    import_.emplace(*directory_, partition_, "import");
  if (!import_ || import_->size() != chunk.offset)
    throw std::runtime_error{fmt::format("the data before byte {} are missing", chunk.offset)};
  import_->append(chunk.data.view());
  return {true, {}};
} catch (...) {
  import_.reset();
  return {false, quote_exception(current_exception_text())};
}

import_result saved_object::finish_import(const import_state& last) try {
  if (auto stored = import_chunk(last); !stored.ok)
    return stored;
  snapshot_label label{label_.cluster, last.index, {last.index}, import_->size()};
  auto fresh = load(import_->path(), label.image_bytes);
  write_label(*import_, label);
  file_.digest.reset();
  import_->publish();
  import_.reset();
  object_ = std::move(fresh);
  label_ = std::move(label);
  thrown_at_ = {};
  file_ = facts_of(label_);
  return {true, {}, {}, saved().state_bytes};
} catch (...) {
  import_.reset();
  return {false, "the snapshot cannot be loaded: " + quote_exception(current_exception_text())};
}

} // namespace kommander::snapshots
