#include "tests/process/soak/load.hpp"

namespace soak {

using namespace std::chrono_literals;

load::load(const plan& run, site& place)
  : run_{run},
    place_{place},
    client_{kommander::spawn_client(place.system(), place.nodes().reach()).value()} {}

load::~load() {
  for (auto& each : writers_)
    each.end();
  writers_.clear();
  caf::anon_send_exit(client_, caf::exit_reason::user_shutdown);
}

void load::begin(const kommander::partition_map& map) {
  auto add = [&](const std::string& name, std::uint64_t partition, std::unique_ptr<habit> how, writer::sender send) {
    auto prefix = name + "/";
    for (auto i = 1; map.route(kommander::route_key(prefix))->id.value() != partition; ++i)
      prefix = name + "-" + std::to_string(i) + "/";
    writers_.emplace_back(prefix, kommander::partition_id{partition}, std::move(how), store(), std::move(send));
  };
  auto steady = [own = store()](const kv::transaction& work) { return own.commit(work); };
  add("files", 1, growing_files(run_, wants_large), steady);
  add("visitors", 2, small_values(250ms), short_lived_clients(place_.system(), place_.nodes().reach()));
  add("beside-files", 1, small_values(100ms), steady);
  add("beside-visitors", 2, small_values(100ms), steady);
  add("seldom", 3, small_values(run_.is_long() ? 10s : 2s), steady);
}

tally load::count() const {
  tally sum;
  for (const auto& each : writers_) {
    auto own = each.count();
    sum.acknowledged += own.acknowledged;
    sum.rejected += own.rejected;
    sum.rejected_for_space += own.rejected_for_space;
    sum.unknown += own.unknown;
    sum.sent_bytes += own.sent_bytes;
    sum.stored_bytes += own.stored_bytes;
  }
  return sum;
}

} // namespace soak
