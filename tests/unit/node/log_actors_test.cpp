// The actors of the log, and what a node stores through them about itself.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/node_metadata.hpp"
#include "tests/unit/node/node_stage.hpp"

using namespace node_test;

CAF_TEST(the log has ended when each of its writers and readers has) {
  stage x;
  x.host.on_down = [&](const caf::down_msg& down) { CAF_CHECK(x.logs.on_down(down.source)); };
  CAF_CHECK(!x.logs.on_down(x.host.address()));
  x.run([&] { shut_down(x.logs.writer_of(p)); });
  CAF_CHECK(!x.logs.writer_of(p) && x.logs.reader_of(p) && !x.logs.all_stopped());
  x.run([&] { x.logs.shutdown(); });
  CAF_CHECK(x.logs.all_stopped());
  x.logs.close();
  CAF_CHECK(x.logs.log() == nullptr);
}

CAF_TEST(a node shows a renewal of its start only when it is stored) {
  stage x;
  node_metadata record{x.node, x.logs, 1};
  std::vector<wal_metadata_set> stored;
  x.serve([&](const wal_metadata_set& response) { stored.push_back(response); });
  x.run([&] {
    record.start();
    record.renew_start_record();
  });
  CAF_CHECK(stored.empty());
  for (auto i = 0; i < 2; ++i) { // the second renewal waits for the first
    x.pass(x.node.config.start_record_interval);
    x.run([&] { record.renew_start_record(); });
  }
  CAF_REQUIRE(stored.size() == 1);
  CAF_CHECK(x.node.identity->identity().renewals.front() == 0);
  record.on_stored(stored.front());
  CAF_CHECK(x.node.identity->identity().renewals.front() == 1);
  x.run([&] { record.renew_start_record(); });
  record.on_stored({starts_key, "the disk has failed"});
  CAF_CHECK(x.node.identity->identity().renewals.front() == 1);
}

CAF_TEST(a node stores its first cluster and a format that it cannot read) {
  stage x;
  node_metadata record{x.node, x.logs, 1};
  x.serve([](const wal_metadata_set&) {});
  x.run([&] {
    record.learn_cluster(7);
    record.learn_cluster(8);
    CAF_CHECK(record.learn_format(1));
    CAF_CHECK(!record.learn_format(99));
  });
  CAF_CHECK(*read_cluster(*x.log) == 7);
  CAF_CHECK(*x.log->get_metadata(format_key) == "99");
}
