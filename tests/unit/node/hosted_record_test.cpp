// Encoding of the record of hosted partitions.
#include "actors/node/hosted_record.hpp"

#define CAF_SUITE hosting
#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

partition_info active(partition_id id, std::uint64_t created) {
  partition_info x;
  x.id = id;
  x.created = map_version{created};
  return x;
}

} // namespace

CAF_TEST(a record is read as it was written and a damaged one is rejected) {
  hosted_record x{map_version{300}, {}};
  auto routed = active(partition_id{7}, 44);
  routed.routed = true;
  routed.initial_range = {17, key_hash_max};
  routed.current = generation{9};
  routed.initial_voters = {raft_id{1}, raft_id{2}, raft_id{77}};
  auto born = active(partition_id{1000}, 299);
  born.created_by_split = true;
  auto gone = active(partition_id{1001}, 299);
  x.partitions.emplace(routed.id, hosted_partition{initial_info_of(routed)});
  x.partitions.emplace(born.id, hosted_partition{initial_info_of(born), true});
  x.partitions.emplace(
    gone.id, hosted_partition{initial_info_of(gone), false, true, hard_state{raft_term{300}, raft_id{77}, true}});
  CAF_CHECK(x.partitions.at(routed.id).initial.current == generation{1});
  auto written = encode(x);
  auto read = decode_hosted_record(written);
  CAF_REQUIRE(read.has_value());
  CAF_CHECK(*read == x);
  for (std::size_t i = 1; i < written.size(); ++i)
    CAF_CHECK(!decode_hosted_record(written.substr(0, i)));
  CAF_CHECK(!decode_hosted_record(written + "x"));
  CAF_CHECK(decode_hosted_record({}) == hosted_record{});
  written[0] = 99;
  CAF_CHECK(!decode_hosted_record(written));
}

CAF_TEST(a partition that is away without its votes is rejected) {
  const auto birth = initial_info_of(active(partition_id{7}, 1));
  const hosted_record x{map_version{3}, {{birth.id, {birth, false, true}}}};
  CAF_CHECK(!decode_hosted_record(encode(x)));
}
