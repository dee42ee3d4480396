// The collector: one message for each round, the order of messages, and its end.
#define CAF_SUITE wal_scheduler
#include <caf/test/unit_test.hpp>

#include "actors/wal_scheduler/wal_collector_actor.hpp"
#include "tests/unit/wal_scheduler/scripted_wal.hpp"

using namespace wal_scheduler_test;

namespace {

/// A collector before a writer that only records its messages, and that ends at a `wal_flush`.
struct collector_fixture : fixture {
  collector_fixture() {
    writer = system().spawn([to = seen](wal_writer::pointer self) -> wal_writer::behavior_type {
      self->set_exit_handler([to](caf::exit_msg&) { *to += "exit "; });
      return {
        [to](const wal_write&) { *to += "write "; },
        [to](const wal_writes& round) {
          for (const auto& each : round.writes)
            *to += to_string(each.sequence);
          *to += " ";
        },
        [to](const wal_compact&) { *to += "compact "; },
        [to](const wal_drop&) { *to += "drop "; },
        [to](const wal_set_metadata&) { *to += "value "; },
        [self](wal_flush) { self->quit(caf::make_error(caf::sec::runtime_error)); },
      };
    });
    collector = spawn_wal_collector(system(), writer);
    collector->attach_functor([to = end](const caf::error& reason) { *to = reason; });
    run();
  }

  ~collector_fixture() {
    caf::anon_send(writer, wal_flush{});
    run();
  }

  void write(std::initializer_list<std::uint64_t> sequences) {
    for (auto each : sequences)
      caf::anon_send(collector, wal_write{{}, write_sequence{each}, {}});
  }

  std::shared_ptr<std::string> seen = std::make_shared<std::string>();
  std::shared_ptr<caf::error> end = std::make_shared<caf::error>();
  wal_writer writer;
  wal_writer collector;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(wal_collector_tests, collector_fixture)

CAF_TEST(the waiting writes reach the writer in one message) {
  write({1, 2, 3});
  run();
  write({4});
  run();
  CAF_CHECK_EQUAL(*seen, "123 4 ");
}

CAF_TEST(no other message overtakes a write) {
  write({1, 2});
  caf::anon_send(collector, wal_compact{});
  write({3});
  caf::anon_send(collector, wal_drop{});
  write({4});
  caf::anon_send(collector, wal_set_metadata{});
  write({5});
  caf::anon_send_exit(collector, caf::exit_reason::user_shutdown);
  run();
  CAF_CHECK_EQUAL(*seen, "12 compact 3 drop 4 value 5 exit ");
}

CAF_TEST(writes leave although the mailbox is not empty) {
  for (auto i = 0; i < 257; ++i)
    write({1});
  run();
  CAF_CHECK_EQUAL(*seen, std::string(256, '1') + " 1 ");
}

CAF_TEST(the collector ends after the writer with its reason) {
  caf::anon_send_exit(collector, caf::exit_reason::user_shutdown);
  run();
  CAF_CHECK(!*end);
  caf::anon_send(writer, wal_flush{});
  run();
  CAF_CHECK(*end == caf::sec::runtime_error);
}

CAF_TEST(a killed collector ends the writer) {
  caf::anon_send_exit(collector, caf::exit_reason::kill);
  run();
  CAF_CHECK_EQUAL(*seen, "exit ");
}

CAF_TEST_FIXTURE_SCOPE_END()
