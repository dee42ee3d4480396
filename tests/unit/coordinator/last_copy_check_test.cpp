// The leave of the last member with the application's data of partition 0.
#define CAF_SUITE last_copy_check
#include <caf/test/unit_test.hpp>

#include <initializer_list>

#include "actors/coordinator/members/last_copy_check.hpp"

using namespace kommander;

namespace {

/// Node 1 leaves, and the nodes 2 and 3 stay.
std::optional<bool> verdict_after(std::initializer_list<std::pair<unsigned, system_data>> responses) {
  last_copy_check check{raft_id{1}, {raft_id{2}, raft_id{3}}};
  for (const auto& [node, data] : responses)
    check.on_response(raft_id{node}, data);
  return check.may_leave();
}

constexpr auto unknown = system_data::unknown;
constexpr auto present = system_data::present;
constexpr auto missing = system_data::missing;

} // namespace

CAF_TEST(one staying voter with the data permits the leave at once) {
  CAF_CHECK(verdict_after({{3, present}}) == true);
  CAF_CHECK(verdict_after({{1, present}, {2, missing}, {3, present}}) == true);
}

CAF_TEST(a member without the data or without a response may leave) {
  CAF_CHECK(verdict_after({{1, missing}}) == true);
  CAF_CHECK(verdict_after({{2, missing}, {3, missing}, {1, unknown}}) == true);
}

CAF_TEST(the last member with the data stays) {
  CAF_CHECK(!verdict_after({{1, present}, {2, missing}}).has_value());
  CAF_CHECK(!verdict_after({{2, missing}, {3, missing}}).has_value());
  CAF_CHECK(verdict_after({{1, present}, {2, missing}, {3, missing}}) == false);
  CAF_CHECK(verdict_after({{1, present}, {2, missing}, {3, unknown}}) == false);
}

CAF_TEST(voters that do not respond are no reason for a rejection) {
  CAF_CHECK(verdict_after({{1, present}, {2, unknown}, {3, unknown}}) == true);
  CAF_CHECK((last_copy_check{raft_id{1}, {}}.may_leave() == true));
}
