#include "tests/support/cluster/vault.hpp"

#include "tests/support/cluster/respond_after.hpp"

namespace cluster_test {

using namespace kommander;

namespace {

/// State in memory, which a crash loses.
struct vault_memory {
  std::map<std::uint64_t, std::string> exports;
  std::vector<caf::typed_response_promise<state_chunk>> unanswered;
  std::map<partition_id, std::string> staged;
  blocking_handlers handlers;
};

applied take(vault_disk& disk, vault_watch& watch, partition_id partition, const std::vector<entry>& entries) {
  if (watch.throw_at_entry)
    throw std::runtime_error{"the entry is invalid"};
  auto& own = disk.states[partition];
  for (const auto& x : entries) {
    add_to(own, x);
    own.index = x.index;
    watch.applied.push_back(x.index.value());
  }
  return {own.index, {}};
}

state_chunk give(vault_disk& disk, vault_watch& watch, vault_memory& memory, const export_state& x) {
  if (watch.throw_at_export)
    throw std::runtime_error{"the store cannot be read"};
  if (x.cursor.empty()) {
    memory.exports[x.session] = disk.states[x.partition].content;
    ++watch.open_exports;
    ++watch.saves;
  }
  const auto& content = memory.exports.at(x.session);
  auto from = x.cursor.empty() ? 0 : std::stoul(std::string{x.cursor.view()});
  auto n = std::min(x.bytes_max, content.size() - from);
  ++watch.exports;
  return {bytes::copy(content.substr(from, n)), bytes::copy(std::to_string(from + n)), from + n == content.size()};
}

import_result put(vault_disk& disk, vault_watch& watch, vault_memory& memory, const import_state& x) {
  auto& staged = memory.staged[x.partition];
  if (x.offset == 0)
    staged.clear();
  if (staged.size() != x.offset)
    return {false, "a part is missing"};
  staged.append(x.data.view());
  if (watch.before_part)
    watch.before_part();
  if (!x.last)
    return {true, {}};
  if (watch.reject_import)
    return {false, "no room"};
  if (watch.throw_at_import) {
    disk.states[x.partition].content = staged.substr(0, staged.size() / 2);
    throw std::runtime_error{"out of memory"};
  }
  disk.states[x.partition] = {x.index, std::move(staged)};
  memory.staged.erase(x.partition);
  ++watch.imports;
  if (watch.at_import)
    watch.at_import();
  return {true, {}};
}

full_state_machine::behavior_type vault(full_state_machine::stateful_pointer<vault_memory> self,
                                        std::shared_ptr<vault_disk> disk, std::shared_ptr<vault_watch> watch) {
  auto respond = [self](bool is_slow, std::chrono::milliseconds time, auto response) {
    return cafx::state(self).handlers.respond(self, is_slow ? time : std::chrono::milliseconds{0}, std::move(response));
  };
  return {
    [=](const apply_entries& x) -> caf::result<applied> {
      auto done = take(*disk, *watch, x.partition, x.entries);
      return watch->apply_time.count() == 0 ? respond(false, {}, done) : respond_after(self, watch->apply_time, done);
    },
    [=](const get_durable_index& x) -> caf::result<durable_state> {
      durable_state held{.index = disk->states[x.partition].index, .cluster = x.cluster, .results = stored_results{}};
      return watch->start_time.count() == 0 ? held : respond_after(self, watch->start_time, held);
    },
    no_queries,
    [=](const drop_partition& x) { disk->states.erase(x.partition); },
    [=](const export_state& x) -> caf::result<state_chunk> {
      if (watch->mute_export)
        return cafx::state(self).unanswered.emplace_back(self->make_response_promise<state_chunk>());
      auto part = give(*disk, *watch, cafx::state(self), x);
      return watch->export_time.count() == 0 ? respond(x.cursor.empty(), watch->save_time, part)
                                             : respond_after(self, watch->export_time, part);
    },
    [=](const end_export& x) {
      if (cafx::state(self).exports.erase(x.session) > 0)
        --watch->open_exports;
    },
    [=](const import_state& x) { return respond(x.last, watch->load_time, put(*disk, *watch, cafx::state(self), x)); },
    [=](const abort_import& x) { cafx::state(self).staged.erase(x.partition); },
  };
}

} // namespace

full_state_machine spawn_vault(caf::actor_system& system, std::shared_ptr<vault_disk> disk,
                               std::shared_ptr<vault_watch> watch) {
  return system.spawn(vault, std::move(disk), std::move(watch));
}

} // namespace cluster_test
