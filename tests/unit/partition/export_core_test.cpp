/// The order of an export's parts, and the pace of writes beside it.
#define CAF_SUITE export_core
#include "actors/partition/snapshot/export_core.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

using action = export_core::action;

constexpr raft_term term{3};
constexpr time_point start{1000s};

range_export request_for(bytes cursor = {}, std::uint64_t attempt = 5) {
  return {
    {operation_id{7}, partition_id{1}, partition_id{2}, true, {1000, key_hash_max}}, attempt, std::move(cursor), 100};
}

const range_part& take_part(export_core& x, bool last = false, bool fenced = false, time_point now = start) {
  x.begin_part(fenced, now);
  return x.complete_part(bytes{std::string(100, 'd')}, bytes{"position"}, last);
}

void write(export_core& x, std::size_t size, std::uint32_t key_hash = 1000) {
  entry next;
  next.payload = bytes{std::string(size, 'w')};
  next.key_hash = key_hash;
  x.on_committed(next);
}

} // namespace

CAF_TEST(a request gets the next part or the same one and never an earlier one) {
  export_core x{request_for(), term, 1, 0};
  CAF_CHECK(x.classify(request_for()) == action::next);
  CAF_CHECK(x.begin_part(false, start).empty());
  CAF_CHECK(x.classify(request_for()) == action::wait);
  auto first = x.complete_part(bytes{"a"}, bytes{"same"}, false).cursor;
  CAF_CHECK(x.classify(request_for()) == action::again && !x.is_superseded_by(request_for()));
  CAF_CHECK(x.classify(request_for(first)) == action::next);
  CAF_CHECK(x.begin_part(false, start).view() == "same");
  auto second = x.complete_part(bytes{"b"}, bytes{"same"}, false).cursor; // only changes, so the position stays
  CAF_CHECK(x.classify(request_for()) == action::lost);
  CAF_CHECK(x.classify(request_for(first)) == action::again && x.classify(request_for(second)) == action::next);
  CAF_CHECK(x.classify(request_for(second, 4)) == action::lost);
  CAF_CHECK(!x.is_superseded_by(request_for({}, 4)) && x.is_superseded_by(request_for({}, 6))
            && !x.is_superseded_by(request_for(second, 6)));
}

CAF_TEST(the cursor of one export continues no other export of the same attempt) {
  export_core x{request_for(), term, 1, 0};
  auto cursor = take_part(x).cursor;
  for (auto other : {export_core{request_for(), term + 1, 1, 0}, export_core{request_for(), term, 2, 0}}) {
    take_part(other);
    CAF_CHECK(other.classify(request_for(cursor)) == action::lost);
  }
  CAF_CHECK(x.is_valid_in(term, {}) && !x.is_valid_in(term + 1, {}));
}

CAF_TEST(only a part under the fence is the last one) {
  export_core x{request_for(), term, 1, 0};
  CAF_CHECK(take_part(x, true).wants_fence && !x.part().last);
  CAF_CHECK(!take_part(x, false, true).wants_fence && !x.part().last);
  CAF_CHECK(take_part(x, true, true).last && x.part().cursor.empty());
}

CAF_TEST(a part without a cursor ends the export before the fence) {
  export_core x{request_for(), term, 1, 0};
  x.begin_part(false, start);
  CAF_CHECK(x.complete_part(bytes{"a"}, {}, true).code == status::errored);
  CAF_CHECK(x.classify(request_for()) == action::again);
}

CAF_TEST(a copy that never catches up asks for the fence) {
  export_core x{request_for(), term, 1, 1000};
  auto parts = 1;
  while (!take_part(x).wants_fence && parts < 1000)
    ++parts;
  CAF_CHECK_EQUAL(parts, 5 * 10 + 64);
}

CAF_TEST(writes to moving keys wait until the copy has made up for them) {
  export_core x{request_for(), term, 1, 0};
  take_part(x);
  write(x, 10'000, 999);
  write(x, 200);
  CAF_CHECK(!x.should_wait(start));
  write(x, 100);
  CAF_CHECK(x.should_wait(start));
  take_part(x);
  CAF_CHECK(x.should_wait(start));
  take_part(x);
  CAF_CHECK(!x.should_wait(start));
  write(x, 10'000);
  take_part(x, true);
  CAF_CHECK(!x.should_wait(start));
}

CAF_TEST(beside writes the copy pauses in proportion to its last part) {
  export_core x{request_for(), term, 1, 0};
  CAF_CHECK(x.remaining_pause(start) == 0ms);
  take_part(x);
  CAF_CHECK(x.remaining_pause(start + 10ms) == 0ms); // no writes
  write(x, 10, 999);
  CAF_CHECK(x.remaining_pause(start + 10ms) == 0ms); // none to the moving keys
  write(x, 10);
  CAF_CHECK(x.remaining_pause(start + 10ms) == 30ms);
  CAF_CHECK(x.remaining_pause(start + 35ms) == 5ms);
  CAF_CHECK(x.remaining_pause(start + 40ms) == 0ms);
  take_part(x, false, false, start + 40ms);
  write(x, 10);
  CAF_CHECK(x.remaining_pause(start + 1h) == export_core::pause_max);
}

CAF_TEST(a pause throttles no write and delays no fence) {
  export_core x{request_for(), term, 1, 0};
  take_part(x);
  write(x, 100);
  CAF_CHECK(x.remaining_pause(start + 10ms) > 0ms);
  write(x, 10);
  CAF_CHECK(x.remaining_pause(start + 10ms) == 0ms);
  CAF_CHECK(!x.should_wait(start + 10ms));
  CAF_CHECK(take_part(x, true).wants_fence);
  write(x, 10);
  CAF_CHECK(x.remaining_pause(start + 10ms) == 0ms);
}

CAF_TEST(each wait is short and none follows a silent copy) {
  export_core x{request_for(), term, 1, 0};
  take_part(x);
  write(x, 10'000);
  CAF_CHECK(x.should_wait(start) && x.should_wait(start + 199ms) && !x.should_wait(start + 200ms));
  CAF_CHECK(x.should_wait(start + 300ms) && !x.should_wait(start + 400ms) && !x.should_wait(start + 1h));
}

CAF_TEST(an export ends after too many changes without a request) {
  export_core x{request_for(), term, 1, 0};
  entry next;
  next.payload = bytes{std::string(1 << 20, 'w')};
  for (auto round = 0; round < 2; ++round) {
    take_part(x);
    for (auto i = 0; i < 127; ++i)
      x.on_committed(next);
    CAF_CHECK(x.is_valid_in(term, {}));
  }
  x.on_committed(next);
  CAF_CHECK(!x.is_valid_in(term, {}));
}
