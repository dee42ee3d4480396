/// Starts nodes with the durable actors that release 0.10.0 has left with every kind of open work.
#define CAF_SUITE stored_data

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>
#include <spdlog/fmt/fmt.h>

#include <map>
#include <mutex>

#include "tests/process/upgrade/clerk.hpp"
#include "tests/process/upgrade/stored_node.hpp"
#include "tests/support/shell.hpp"

using namespace process_test;

/// A later release of the clerk. It has appended fields with non-zero defaults, as Kommander 0.10 allowed.
namespace appended {

using archived::get_journal;

struct note {
  std::string text;
  std::string ending = "!";
};
KOMMANDER_FIELDS(note, text, ending)

struct spend_allowance {};
KOMMANDER_FIELDS(spend_allowance)

struct clerk {
  std::string journal;
  std::string verdict;
  std::int64_t ticks = 0;
  kommander::table<std::string, std::string> files;
  std::int64_t allowance = 500;

  std::string on(const note& message) {
    return journal += message.text + message.ending;
  }

  std::int64_t on(const spend_allowance&) {
    return std::exchange(allowance, 0);
  }

  std::string on(const get_journal&) const {
    return journal;
  }
};
KOMMANDER_FIELDS(clerk, journal, verdict, ticks, files, allowance)
KOMMANDER_DURABLE(clerk, note, spend_allowance, get_journal)

} // namespace appended

namespace {

using archived::clerk;

/// The outside world of the effects. In the writer, an effect's text says how it behaves.
class post_office {
public:
  std::string deliver(const std::string& text, const kommander::effect_info& info) {
    {
      std::lock_guard guard{mutex_};
      ids_[text] = info.id;
      attempts_[info.actor.name] += text + ";";
    }
    if (text == "settled")
      may_settle.wait(false);
    else if (text == "running" || text == "cancelled")
      archived::stay_open();
    else if (text == "hopeless" || archived::is_writing)
      throw std::runtime_error{"the post office is closed"};
    return "shipped " + text;
  }

  /// Returns the effect ids by text.
  std::map<std::string, std::string> ids() {
    std::lock_guard guard{mutex_};
    return ids_;
  }

  std::string attempts_of(const std::string& actor) {
    std::lock_guard guard{mutex_};
    return attempts_[actor];
  }

  std::atomic<bool> may_settle = !archived::is_writing;

private:
  std::mutex mutex_;
  std::map<std::string, std::string> ids_, attempts_;
};

kommander::durable_options clerk_options(const std::shared_ptr<post_office>& office) {
  using kommander::effect_info;
  constexpr std::chrono::milliseconds backoff{200};
  kommander::durable_options options;
  options.keep_history<clerk>();
  options.on_effect<archived::parcel>(
    [office](const archived::parcel& x, const effect_info& info) { return office->deliver(x.text, info); },
    {.backoff = backoff, .backoff_max = backoff});
  options.on_effect<archived::telegram>(
    [office](const archived::telegram& x, const effect_info& info) { office->deliver(x.text, info); },
    {.backoff = backoff, .backoff_max = backoff, .ordered = true});
  return options;
}

struct clerk_node : stored_node<clerk> {
  explicit clerk_node(const std::string& directory,
                      std::shared_ptr<post_office> world = std::make_shared<post_office>())
    : stored_node{directory, clerk_options(world)},
      office{world} {}

  ~clerk_node() {
    stop(); // before the blocked handlers continue
    archived::is_writing = false;
    archived::is_writing.notify_all();
  }

  template <class Message>
  auto call(const std::string& name, const Message& message, std::optional<kommander::idempotency_key> key = {}) {
    return kommander::call(actors->actor<clerk>(name, std::move(key)), message);
  }

  void run(const std::string& name, const archived::task& order) {
    required(call(name, order));
  }

  void repair(const std::string& name, kommander::repair_kind kind) {
    inspect(kommander::repair_actor{{"clerk", name}, kind});
  }

  std::vector<kommander::actor_item> items(const std::string& name, const std::string& section) {
    return inspect(kommander::show_actor{{"clerk", name}, section}).sections.at(0).items;
  }

  std::string journal(const std::string& name) {
    return required(call(name, archived::get_journal{}));
  }

  std::string open_work() {
    auto counts = inspect(kommander::count_actors{}).types.at(0);
    return fmt::format("{} messages, {} timers, {} effects, {} dead, {} suspended", counts.outbox, counts.timers,
                       counts.effects, counts.dead_letters, counts.suspended);
  }

  void await_open_work(const std::string& expected) {
    if (!eventually([&] { return open_work() == expected; }))
      CAF_FAIL("expected " << expected << ", got " << open_work());
  }

  std::shared_ptr<post_office> office;
};

constexpr auto archived_work = "15 messages, 4 timers, 8 effects, 1 dead, 2 suspended";

const kommander::idempotency_key note_key{"note"}, rejection_key{"rejection"}, review_key{"review"};

// -- writing the archives ---------------------------------------------------------------------------------------------

void write_keys_and_workflows(clerk_node& node) {
  required(node.call("keeper", archived::note{"once"}, note_key));
  CAF_REQUIRE(!node.call("keeper", archived::note{"unwelcome"}, rejection_key));
  node.run("keeper", {"file", "Ann", "a"});
  auto impatient = node.actors->with_wait(std::chrono::milliseconds{0});
  auto awaited = kommander::call(impatient.actor<clerk>("workflow", review_key), archived::review{});
  CAF_REQUIRE(!awaited && awaited.error().code == kommander::status::accepted);
  node.run("awaits workflow", {"ask for review", "", "judge"});
  node.run("awaits read", {"ask for verdict", "", "judge"});
  node.run("unlucky", {"remind", "unwelcome"});
  node.await_open_work("0 messages, 0 timers, 0 effects, 1 dead, 0 suspended");
}

void write_effects(clerk_node& node) {
  for (const std::string text : {"failing", "hopeless", "running", "cancelled", "settled"})
    node.run(text, {"ship", text});
  for (const std::string text : {"first", "second", "third"})
    node.run("ordered", {"wire", text});
  CAF_REQUIRE(eventually([&] { return node.office->ids().size() == 6; })); // two wait for their predecessor
  for (const auto& [text, id] : node.office->ids())
    node.run("effect ids", {"file", id, text});
  node.run("cancelled", {"cancel", "cancelled"});
  node.repair("settled", kommander::repair_kind::suspend);
  node.office->may_settle = true;
  node.office->may_settle.notify_all();
  CAF_REQUIRE(eventually([&] { return node.items("settled", "effects").at(0).status == "ended"; }));
}

void write_timers(clerk_node& node) {
  node.run("patient", {"remind in 1000 years", "distant"});
  node.run("stuck timer", {"remind", "due"});
  node.run("stuck periodic", {"tick"});
  node.run("stuck successor", {"file", "gone", "a"});
  node.run("stuck successor", {"destroy"});
  node.run("stuck successor", {"remind", "due"});
}

void write_messages(clerk_node& node) {
  node.repair("suspended", kommander::repair_kind::suspend);
  for (const std::string text : {"one", "two"})
    for (const std::string receiver : {"suspended", "stuck 1", "stuck 2", "stuck 3", "stuck 4"})
      node.run("sender", {"send", text, receiver});
  auto traced = node.actors->with_trace("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
  required(kommander::call(traced.actor<clerk>("asker"), archived::task{"ask", "question", "stuck callee"}));
  node.run("stuck asker", {"ask", "question", "callee"});
  node.run("stuck rejected asker", {"ask", "unwelcome", "callee"});
  node.run("stuck rejected sender", {"send", "unwelcome", "callee"});
  CAF_REQUIRE(
    eventually([&] { return !node.journal("callee").empty() && node.items("callee", "outbox").size() == 3; }));
  CAF_REQUIRE(eventually([&] { return node.inspect(kommander::count_actors{}).types.at(0).waiting_messages > 0; }));
  node.await_open_work("14 messages, 4 timers, 8 effects, 1 dead, 2 suspended");
}

void write_clerks() {
  temporary_directory scratch;
  {
    archived::is_writing = true;
    clerk_node node{scratch / "data"};
    node.serve();
    write_keys_and_workflows(node);
    write_effects(node);
    write_timers(node);
    write_messages(node);
    // The node must stop before it commits the acknowledgement. If it is too slow, the count below fails: try again.
    node.run("sender", {"send", "one", "unacknowledged"});
    CAF_REQUIRE(eventually([&] { return node.journal("unacknowledged") == "old one"; }));
  }
  std::filesystem::copy(scratch / "data", scratch / "copy", std::filesystem::copy_options::recursive);
  clerk_node idle{scratch / "copy"};
  CAF_REQUIRE_EQUAL(idle.open_work(), archived_work);
  idle.create_backup(scratch / "backup");
  pack_archive("actors-2", scratch / "data");
  pack_archive("actors-backup-2", scratch / "backup");
}

// -- reading them -----------------------------------------------------------------------------------------------------

/// Checks the work that waits for a caller or an operator, and lets it continue.
void release_waiting_work(clerk_node& node) {
  CAF_CHECK_EQUAL(node.items("judge", "waiting_asks").size(), 2u);
  CAF_CHECK_EQUAL(node.items("awaits workflow", "asks").size(), 1u);
  CAF_CHECK_EQUAL(node.items("awaits read", "asks").size(), 1u);
  node.run("judge", {"decide", "granted"});

  auto impatient = node.actors->with_wait(std::chrono::milliseconds{0});
  auto awaited = kommander::call(impatient.actor<clerk>("workflow", review_key), archived::review{});
  CAF_CHECK(!awaited && awaited.error().code == kommander::status::accepted);
  node.run("workflow", {"decide", "approved"});
  CAF_CHECK_EQUAL(required(node.call("workflow", archived::review{}, review_key)), "approved");

  CAF_CHECK(node.items("settled", "effects").at(0).status == "ended");
  node.repair("settled", kommander::repair_kind::resume);
  node.repair("suspended", kommander::repair_kind::resume);
  for (const auto& each :
       node.inspect(kommander::list_problems{.kind = kommander::problem_kind::waiting_message}).problems)
    std::ignore = kommander::call(node.actors->inspector(), kommander::retry_problem{each.id}); // only skips a backoff
  node.run("hopeless", {"cancel", "hopeless"});
  CAF_CHECK(node.items("patient", "timers").at(0).name == "distant");
  node.run("patient", {"cancel", "distant"});

  auto dead = node.items("unlucky", "dead_letters").at(0);
  CAF_CHECK(contains(dead.error, "not now"));
  // Nothing tells whether its timer has been cancelled since, so the operator must decide.
  auto retried = kommander::call(node.actors->inspector(), kommander::retry_problem{dead.problem});
  CAF_CHECK(!retried && contains(retried.error().message, "may be a timer"));
  node.inspect(kommander::repair_actor{.actor = {"clerk", "unlucky"},
                                       .kind = kommander::repair_kind::send,
                                       .message = dead.message,
                                       .content = dead.content,
                                       .key = "by hand"});
  node.inspect(kommander::delete_problem{dead.problem});
}

void check_keys_and_tables(clerk_node& node) {
  CAF_CHECK_EQUAL(node.items("keeper", "history").size(), 3u);
  CAF_CHECK_EQUAL(required(node.call("keeper", archived::note{"once"}, note_key)), "noted once");
  auto conflict = node.call("keeper", archived::note{"other"}, note_key);
  CAF_CHECK(!conflict && conflict.error().code == kommander::status::key_conflict);
  auto rejected = node.call("keeper", archived::note{"unwelcome"}, rejection_key);
  CAF_CHECK(!rejected && rejected.error().code == kommander::status::rejected);
  CAF_CHECK_EQUAL(required(node.call("keeper", archived::get_file{"a"})), "Ann");
  CAF_CHECK_EQUAL(required(node.call("stuck successor", archived::get_file{"a"})), "");
}

void check_effects(clerk_node& node) {
  CAF_CHECK_EQUAL(node.office->attempts_of("failing"), "failing;");
  CAF_CHECK_EQUAL(node.office->attempts_of("running"), "running;");
  CAF_CHECK_EQUAL(node.office->attempts_of("ordered"), "first;second;third;");
  CAF_CHECK_EQUAL(node.office->attempts_of("cancelled"), "");
  CAF_CHECK_EQUAL(node.office->attempts_of("settled"), "");
  for (const std::string text : {"failing", "running", "first"})
    CAF_CHECK(node.office->ids().at(text) == required(node.call("effect ids", archived::get_file{text})));
}

/// An entry without "old" was still open in the archive, apart from the two "new" ones.
void check_journals(clerk_node& node) {
  const std::map<std::string, std::string> journals{
    // messages
    {"stuck 1", "one, two, new"},
    {"stuck 2", "one, two"},
    {"stuck 3", "one, two"},
    {"stuck 4", "one, two"},
    {"suspended", "one, two"},
    {"unacknowledged", "old one, new"},
    {"stuck rejected sender", "rejected: not now"},
    // an ask on its way, and outcomes on their way back
    {"stuck callee", "question"},
    {"asker", "noted question"},
    {"callee", "old question"},
    {"stuck asker", "noted question"},
    {"stuck rejected asker", "rejected: not now"},
    // workflows and keys
    {"judge", "old review"},
    {"awaits workflow", "granted"},
    {"awaits read", "granted"},
    {"workflow", "old review"},
    {"keeper", "old once"},
    // timers, and the dead letter of one
    {"stuck timer", "due"},
    {"stuck successor", "due"},
    {"stuck periodic", "tick, tick"},
    {"patient", ""},
    {"unlucky", "unwelcome"},
    // effects
    {"failing", "shipped failing"},
    {"running", "shipped running"},
    {"settled", "shipped settled"},
    {"cancelled", "unknown: cancelled"},
    {"hopeless", "unknown: hopeless"},
  };
  for (const auto& [name, expected] : journals)
    CAF_CHECK_EQUAL(name + ": " + node.journal(name), name + ": " + expected);
}

void resume_restored(clerk_node& node) {
  CAF_CHECK(eventually([&] { return node.inspect(kommander::count_actors{}).types.at(0).due_timers == 3; }));
  CAF_CHECK(node.call("keeper", archived::note{"early"}).error().code == kommander::status::suspended);
  CAF_CHECK(node.open_work() == archived_work && node.office->ids().empty());
  run_to_success({ctl_path(), "--node", node.client_address(), "backup", "resume", "--yes"});
  auto again =
    kommander::test::run_shell(fmt::format("'{}' --node {} backup resume --yes", ctl_path(), node.client_address()));
  CAF_CHECK(again.status != 0 && again.says("is not paused"));
}

void finish_open_work(const std::string& directory, bool is_restored = false) {
  clerk_node node{directory};
  CAF_CHECK_EQUAL(node.open_work(), archived_work);
  node.serve();
  if (is_restored)
    resume_restored(node);
  // Most work must continue by itself, before any request touches its actor.
  node.await_open_work("2 messages, 1 timers, 2 effects, 1 dead, 2 suspended");
  release_waiting_work(node);
  for (const std::string receiver : {"stuck 1", "unacknowledged"})
    node.run("sender", {"send", "new", receiver});
  node.await_open_work("0 messages, 0 timers, 0 effects, 0 dead, 0 suspended");
  check_keys_and_tables(node);
  check_effects(node);
  check_journals(node);
  CAF_CHECK(node.items("judge", "waiting_asks").empty());
  for (const std::string name : {"asker", "stuck asker", "stuck rejected asker", "awaits workflow", "awaits read"})
    CAF_CHECK(node.items(name, "asks").empty());
}

} // namespace

CAF_TEST(open work of release 0 10 completes exactly once from the store) {
  if (must_write("actors-2"))
    write_clerks();
  temporary_directory scratch;
  unpack_archive("actors-2", scratch / "data");
  finish_open_work(scratch / "data");
}

CAF_TEST(open work of release 0 10 completes exactly once from the log) {
  temporary_directory scratch;
  unpack_archive("actors-2", scratch / "data");
  empty_the_store(scratch / "data");
  finish_open_work(scratch / "data");
}

CAF_TEST(open work of release 0 10 completes exactly once from a backup) {
  temporary_directory scratch;
  restore_archive("actors-backup-2", scratch);
  finish_open_work(scratch / "data", true);
}

CAF_TEST(a workflow of release 0 10 fails as applied and not because of a bug in its read) {
  temporary_directory scratch;
  unpack_archive("actors-2", scratch / "data");
  clerk_node node{scratch / "data"};
  node.serve();
  auto decide = [&](const std::string& verdict) {
    node.run("judge", {"decide", verdict});
    node.run("workflow", {"decide", verdict});
    return node.call("workflow", archived::review{}, review_key).error();
  };
  CAF_CHECK(decide("buggy").code == kommander::status::accepted);
  CAF_CHECK(decide("denied").code == kommander::status::workflow_failed);
  CAF_CHECK(eventually([&] { return node.journal("awaits workflow") == "failed: denied"; }));

  node.run("workflow", {"destroy"});
  auto of_successor = decide("approved");
  CAF_CHECK(of_successor.code == kommander::status::accepted && contains(of_successor.message, "destroyed"));
}

CAF_TEST(a workflow of release 0 10 never gets the result of a later one) {
  temporary_directory scratch;
  unpack_archive("actors-2", scratch / "data");
  clerk_node node{scratch / "data"};
  node.serve();
  auto impatient = node.actors->with_wait(std::chrono::milliseconds{0});
  const kommander::idempotency_key second_key{"second"};
  for (const std::string name : {"workflow", "judge"}) {
    auto started = kommander::call(impatient.actor<clerk>(name, second_key), archived::review{});
    CAF_CHECK(!started && started.error().code == kommander::status::accepted);
    node.run(name, {"decide", "for the second"});
    CAF_CHECK_EQUAL(required(node.call(name, archived::review{}, second_key)), "for the second");
  }

  auto retried = node.call("workflow", archived::review{}, review_key);
  CAF_CHECK(!retried && retried.error().code == kommander::status::result_lost);
  CAF_CHECK(eventually([&] { return node.items("awaits workflow", "asks").empty(); }));
  CAF_CHECK(!contains(node.journal("awaits workflow"), "for the second"));
  CAF_CHECK(
    eventually([&] { return node.journal("awaits read") == "for the second"; })); // a plain read is not affected
}

CAF_TEST(a backup of release 0 10 gets the defaults of the fields that were appended since) {
  temporary_directory scratch;
  restore_archive("actors-backup-2", scratch);
  auto settings = kommander::raft_config::quick();
  settings.node_name = "n1";
  settings.data_dir = scratch / "data";
  settings.host = own_address();
  kommander::durable_options options;
  options.retired = {"clerk.task",     "clerk.tick", "clerk.review", "clerk.get_verdict",
                     "clerk.get_file", "parcel",     "telegram"};
  for (auto allowance : {500, 0}) { // after the restart, the stored 0 must not read as the default
    kommander::application_config config;
    caf::actor_system system{config};
    auto node = required(kommander::spawn_durable<appended::clerk>(system, settings, options));
    required(kommander::call(node.inspector(), kommander::repair_actor{{}, kommander::repair_kind::resume_cluster}));
    auto ask = [&](const std::string& name, const auto& message) {
      return required(kommander::call(node.actor<appended::clerk>(name), message));
    };
    // The backup has all former fields of the keeper, but only the first one of the workflow.
    CAF_CHECK_EQUAL(ask("keeper", appended::spend_allowance{}), allowance);
    CAF_CHECK_EQUAL(ask("workflow", appended::spend_allowance{}), allowance);
    CAF_CHECK_EQUAL(ask("keeper", archived::get_journal{}), "old once");
    CAF_CHECK_EQUAL(ask("workflow", archived::get_journal{}), "old review");
    CAF_CHECK(eventually([&] { return ask("stuck timer", archived::get_journal{}) == "due!"; }));
    CAF_CHECK(eventually([&] { return ask("stuck 1", archived::get_journal{}) == "one!two!"; }));
    CAF_CHECK(kommander::call(node.node(), kommander::stop{}).ok());
  }
}
