// The table of statuses, and its copy in the reference.
#define CAF_SUITE status
#include <caf/test/unit_test.hpp>

#include <map>
#include <string>

#include "kommander/status.hpp"
#include "tests/support/text.hpp"

using namespace kommander;

namespace {

struct retry_row {
  std::string name;
  std::string statuses;
};

const std::map<retry, retry_row> retry_rows{
  {retry::never,
   {"never", "success payload_too_large invalid_argument unauthorized rejected result_lost term_changed worker_failed "
             "not_found handler_failed key_conflict schema_conflict version_conflict accepted workflow_failed "
             "broken_promise"}},
  {retry::same_node, {"same_node", "transfer_in_progress no_worker"}},
  {retry::after_backoff, {"after_backoff", "proposal_queue_full follower_wal_saturated lock_conflict"}},
  {retry::other_node,
   {"other_node", "node_is_not_leader leader_in_old_term leader_already_elected logs_from_another_leader "
                  "restore_in_progress not_hosted stopping"}},
  {retry::after_new_map, {"after_new_map", "partition_moved unknown_partition"}},
  {retry::after_change,
   {"after_change", "active_proposal proposal_not_found stale_membership concurrent_membership_change "
                    "insufficient_voters log_mismatch snapshot_required member_not_found drain_in_progress disk_full "
                    "suspended not_yet index_not_ready"}},
  {retry::see_reason, {"see_reason", "errored unknown_fields"}},
  {retry::only_with_session,
   {"only_with_session",
    "proposal_timeout replication_failed pending operation_cancelled storage_failed partly_applied"}},
  {retry::new_session, {"new_session", "session_expired"}},
};

} // namespace

CAF_TEST(each status has its kind of retry) {
  std::map<retry, std::string> found;
  for (auto number = 0; number < 256; ++number)
    if (auto code = static_cast<status>(number); is_valid(code))
      found[retry_of(code)] += " " + std::string{to_string(code)};
  for (const auto& [how, row] : retry_rows)
    CAF_CHECK_EQUAL(found[how], " " + row.statuses);
  CAF_CHECK(found.size() == retry_rows.size());
}

CAF_TEST(an unknown outcome or an unknown number never allows a retry without a session) {
  for (auto number = 0; number < 256; ++number) {
    auto code = static_cast<status>(number);
    auto needs_session = retry_of(code) == retry::only_with_session || retry_of(code) == retry::new_session;
    auto is_final = code == status::result_lost || code == status::worker_failed
                    || code == status::key_conflict; // no retry shows the outcome
    CAF_CHECK((needs_session || is_final) == (outcome(code) == proposal_outcome::unknown));
    CAF_CHECK(needs_session || is_valid(code));
    auto is_workflow = code == status::accepted || code == status::workflow_failed || code == status::broken_promise;
    CAF_CHECK((code == status::success || is_workflow) == (outcome(code) == proposal_outcome::applied));
  }
}

CAF_TEST(the reference has the retry of each status that the library sends) {
  auto page = test::read_file(KOMMANDER_SOURCE_DIR "/docs/reference/statuses.md");
  auto unsent = page.substr(page.find("The library does not send"));
  for (auto number = 0; number < 256; ++number)
    if (auto code = static_cast<status>(number); is_valid(code)) {
      auto name = "`" + std::string{to_string(code)} + "`";
      auto row = "| " + name + " | `" + retry_rows.at(retry_of(code)).name + "` |";
      if (!test::contains(page, row) && !test::contains(unsent, name))
        CAF_ERROR("the reference lacks " << row);
    }
}

CAF_TEST(every access to the value of a failed result names the error) {
  failure_or<std::string> result = failure{status::rejected, "the balance is too low"};
  auto names_error = [](auto access) {
    try {
      access();
    } catch (const std::bad_variant_access& error) {
      return test::contains(error.what(), "rejected: the balance is too low");
    }
    return false;
  };
  CAF_CHECK(names_error([&] { return *result; }));
  CAF_CHECK(names_error([&] { return result->size(); }));
  CAF_CHECK(names_error([&] { return *std::as_const(result); }));
  CAF_CHECK(names_error([&] { return std::move(result).value(); }));
}
