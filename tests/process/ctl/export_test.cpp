/// `backup export`, read back with sqlite3. durable_bank checks exports during splits and merges, with skewed clocks.
#define CAF_SUITE ctl_export

#include <caf/test/unit_test.hpp>

#include <future>
#include <random>

#include "actors/common/restore_pause.hpp"
#include "actors/durable/cluster_metadata.hpp"
#include "actors/offline/backup_manifest.hpp"
#include "tests/process/ctl/durable_node.hpp"
#include "tests/process/upgrade/archives.hpp"

using namespace process_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

namespace bank = example::bank;

// -- values of all kinds ----------------------------------------------------------------------------------------------

enum class colour : std::int8_t { red = -1, none = 0, green = 1 };
KOMMANDER_ENUM(colour, red, none, green)

struct tree {
  std::int32_t weight = 7;
  std::vector<tree> children = {};
};
KOMMANDER_FIELDS(tree, weight, children)

struct posting {
  std::int64_t cents = 0;
  std::string key = {};
};
KOMMANDER_FIELDS(posting, cents, key)

struct fill {
  bool all = false;
};
KOMMANDER_FIELDS(fill, all)

struct specimen {
  std::uint64_t large = 0;
  std::int64_t order = 0; ///< A keyword of SQL.
  std::string actor;      ///< Collides with the column for the name.
  std::string Actor;
  bool flag = false;
  float ratio = 0;
  double odd = 0;
  colour tint = colour::none;
  std::chrono::sys_time<std::chrono::milliseconds> since;
  std::chrono::seconds lasts{0};
  std::optional<std::int32_t> maybe;
  std::optional<std::optional<bool>> twice;
  kommander::ref<specimen> next;
  std::variant<posting, std::string> choice;
  std::array<std::int32_t, 2> corners = {};
  std::map<std::string, std::uint64_t> counts;
  std::optional<tree> root;
  kommander::table<std::pair<std::string, std::int32_t>, posting> postings;
  kommander::table<colour, std::string> names;

  void on(const fill& wanted) {
    order = -5;
    if (!wanted.all) // the later fields are trimmed
      return;
    large = UINT64_MAX;
    actor = "\xff";
    Actor = std::string{"a\0b", 3};
    flag = true;
    ratio = 0.1f;
    odd = std::numeric_limits<double>::quiet_NaN();
    tint = colour::red;
    since += 1500ms;
    lasts = 90s;
    maybe = 0;
    twice.emplace();
    next = {"other"};
    choice = posting{3};
    corners = {1, 2};
    counts = {{"\xff", UINT64_MAX}};
    root = tree{0, {tree{}}};
    postings.put({"a", -1}, {9, "k"});
    postings.put({"b", 2}, {});
    names.put(colour::red, "rot");
  }
};
KOMMANDER_FIELDS(specimen, large, order, actor, Actor, flag, ratio, odd, tint, since, lasts, maybe, twice, next, choice,
                 corners, counts, root, postings, names)
KOMMANDER_DURABLE(specimen, fill)

/// Its name collides with a table of `specimen`.
struct Specimen_names {
  void on(const fill&) {}
};
KOMMANDER_FIELDS(Specimen_names)
KOMMANDER_DURABLE(Specimen_names, fill)

struct sqlite_stat {
  void on(const fill&) {}
};
KOMMANDER_FIELDS(sqlite_stat)
KOMMANDER_DURABLE(sqlite_stat, fill)

// -- open work --------------------------------------------------------------------------------------------------------

struct coin {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(coin, cents)

struct chore {
  std::string what;
  std::string to = {};
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(chore, what, to, cents)

struct purse {
  std::int64_t cents = 0;
  kommander::table<std::int64_t, std::int64_t> notes;

  void on(const chore& order, context& here) {
    if (order.what == "send")
      here.send<purse>(order.to, coin{order.cents});
    if (order.what == "clear")
      notes.clear();
    if (order.what == "clear" || order.what == "note")
      take_notes(order.cents, here);
    if (order.what == "destroy")
      here.destroy();
  }

  /// Writes more rows than a handler removes at once, so `clear` and `destroy` leave garbage.
  void take_notes(std::int64_t value, context& here) {
    for (std::int64_t key = 0; key < 50; ++key) {
      notes.put(key, value);
      here.send_after(std::to_string(key), 24h, coin{value});
    }
  }

  void on(const coin& given) {
    if (given.cents < 0)
      throw rejection{"no debts"};
    cents += given.cents;
  }
};
KOMMANDER_FIELDS(purse, cents, notes)
KOMMANDER_DURABLE(purse, chore, coin)

// -- two releases -----------------------------------------------------------------------------------------------------

namespace before {

struct card {
  std::uint64_t number = 0;

  void on(const coin& given) {
    number = static_cast<std::uint64_t>(given.cents);
  }
};
KOMMANDER_FIELDS(card, number)
KOMMANDER_DURABLE(card, coin)

} // namespace before

namespace after {

struct card {
  bool number = false; ///< Cannot hold all older numbers.
  std::int64_t limit = 500;
  std::int64_t spent = 0;

  void on(const coin&) {}
};
KOMMANDER_FIELDS(card, number, limit, spent)
KOMMANDER_DURABLE(card, coin)

} // namespace after

struct exporting_node : durable_test_node {
  void export_now(const std::string& name) const {
    output_of(fmt::format("kommanderctl backup create {0} && kommanderctl backup export {0} {0}.db", name));
  }

  /// Checks that the export fails for this reason and leaves no file, and then forces it.
  void export_by_force(const std::string& name, const std::string& reason) {
    output_of("kommanderctl backup create " + name);
    auto command = fmt::format("kommanderctl backup export {0} {0}.db", name);
    CAF_CHECK(ends(1, reason, command));
    output_of(command + " --force");
  }

  static bool lacks_sqlite() {
    return skipped(test::missing_program("sqlite3"));
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(exports, exporting_node)

CAF_TEST(the commands of the page give the exact total during transfers) {
  if (lacks_sqlite())
    return;
  constexpr std::uint64_t accounts = 20;
  start_bank();
  for (std::uint64_t i = 0; i < accounts; ++i)
    send<bank::account>(std::to_string(i), bank::deposit{1000});
  send<bank::account>("0", bank::reserve{"hotel", 30, 1h});
  std::vector<std::jthread> customers;
  for (std::uint64_t seed = 0; seed < 4; ++seed)
    customers.emplace_back([this, seed](const std::stop_token& token) {
      for (std::mt19937_64 random{seed}; !token.stop_requested();) {
        auto from = actors->actor<bank::account>(std::to_string(random() % accounts));
        auto to = std::to_string(random() % accounts);
        if (seed % 2 == 0)
          std::ignore = call(from, bank::transfer{to, 3});
        else if (auto id = std::to_string(random()); call(from, bank::reserve{id, 3, 1h}))
          std::ignore = call(from, bank::capture{id, to});
      }
    });
  const std::string page = "docs/operations/kommanderctl-actors.md";
  auto total = test::blocks_in(read_file(KOMMANDER_SOURCE_DIR "/" + page), "sql").at(0);
  run_commands_of(page, "Exporting to SQL");
  CAF_CHECK_EQUAL(select("bank.db", total), "20000");
  output_of("kommanderctl backup create - | kommanderctl backup export - piped.db");
  CAF_CHECK_EQUAL(select("piped.db", total), "20000");
}

CAF_TEST(each type has its exact value and each name is unique) {
  if (lacks_sqlite())
    return;
  start<specimen, Specimen_names, sqlite_stat>();
  send<specimen>("full", fill{true});
  send<specimen>("\xfe", fill{false});
  export_by_force("all", "is named specimen_names_2");
  CAF_CHECK_EQUAL(select("all.db", "SELECT group_concat(name) FROM sqlite_master WHERE name NOT LIKE 'kommander%'"),
                  "Specimen_names,specimen,_sqlite_stat,specimen_postings,specimen_names_2");
  CAF_CHECK(contains(select("all.db", "SELECT warnings FROM kommander_export"), "is named specimen_names_2"));
  CAF_CHECK_EQUAL(select("all.db",
                         "SELECT large, typeof(large), \"order\", quote(actor_2), quote(Actor_3), flag, ratio, "
                         "odd, tint, unixepoch(since), maybe, twice, next, root ->> '$.children[0].weight', "
                         "postings FROM specimen WHERE actor = 'full'"),
                  "18446744073709551615|blob|-5|X'FF'|X'610062'|1|0.1|NaN|red|1|0|[null]|other|7|2");
  CAF_CHECK_EQUAL(select("all.db", "SELECT typeof(large), quote(actor_2), maybe FROM specimen WHERE actor = X'FE'"),
                  "integer|''|null");
  CAF_CHECK_EQUAL(select("all.db", "SELECT actor, key, cents, key_2 FROM specimen_postings ORDER BY key"),
                  "full|[\"a\",-1]|9|k\nfull|[\"b\",2]|0|");
  CAF_CHECK_EQUAL(select("all.db", "SELECT * FROM specimen_names_2"), "full|red|rot");
  CAF_CHECK_EQUAL(select("all.db", "SELECT consistent, json_array_length(warnings) FROM kommander_export"), "1|1");

  output_of("kommanderctl backup export all lines/ --format jsonl --force");
  CAF_CHECK_EQUAL(output_of("grep full lines/specimen.jsonl"),
                  R"({"actor":"full","large":18446744073709551615,"order":-5,"actor_2":{"base64":"/w=="},)"
                  R"("Actor_3":"a\u0000b","flag":true,"ratio":0.1,"odd":"NaN","tint":"red",)"
                  R"("since":"1970-01-01T00:00:01.500Z","lasts":90,"maybe":0,"twice":[null],"next":"other",)"
                  R"("choice":{"posting":{"cents":3,"key":""}},"corners":[1,2],)"
                  R"("counts":[{"key":{"base64":"/w=="},"value":18446744073709551615}],)"
                  R"("root":{"weight":0,"children":[{"weight":7,"children":[]}]},"postings":2,"names":1})");
  CAF_CHECK_EQUAL(output_of("grep -v full lines/specimen.jsonl"),
                  R"({"actor":{"base64":"/g=="},"large":0,"order":-5,"actor_2":"","Actor_3":"","flag":false,"ratio":0,)"
                  R"("odd":0,"tint":"none","since":"1970-01-01T00:00:00.000Z","lasts":0,"maybe":null,"twice":null,)"
                  R"("next":"","choice":{"posting":{"cents":0,"key":""}},"corners":[0,0],"counts":{},"root":null,)"
                  R"("postings":0,"names":0})");
}

CAF_TEST(open work is exported and garbage is not ) {
  if (lacks_sqlite())
    return;
  start<purse>();
  send<purse>("ann", chore{"send", "bob", -1});
  CAF_REQUIRE(test::eventually([&] { return shell("kommanderctl actor problems").says("dead_letter"); }));
  output_of("kommanderctl actor suspend purse eve");
  send<purse>("ann", chore{"send", "eve", 5});
  // A paused cluster collects no garbage, but still runs repairs.
  auto pause = [](const bytes&) { return encode(restore_status{.paused_backup_ms = 1}); };
  durable::update_metadata(caf::actor_cast<feed_source>(actors->node()), restore_status_key, pause, timeout,
                           [](auto) {});
  CAF_REQUIRE(
    test::eventually([&] { return call(actors->inspector(), count_actors{})->paused_backup_time.has_value(); }));
  auto repair = [&, number = 0](const std::string& name, const std::string& what) mutable {
    ++number;
    output_of(fmt::format(R"(kommanderctl actor send purse {} chore '{{"what": "{}", "cents": {}}}' )"
                          "--idempotency-key {}",
                          name, what, number, number));
  };
  for (const auto* what : {"note", "clear"})
    repair("cleared", what);
  for (const auto* what : {"note", "destroy", "note"})
    repair("reborn", what);
  for (const auto* what : {"note", "destroy"})
    repair("gone", what);
  export_now("work");
  CAF_CHECK_EQUAL(select("work.db", "SELECT actor, value, count(*) FROM purse_notes GROUP BY 1, 2"),
                  "cleared|2|50\nreborn|5|50");
  CAF_CHECK_EQUAL(select("work.db", "SELECT actor, content, count(*) FROM kommander_timers GROUP BY 1, 2"),
                  "cleared|{\"cents\":2}|50\nreborn|{\"cents\":5}|50");
  CAF_CHECK_EQUAL(select("work.db", "SELECT count(*) FROM purse WHERE actor IN ('gone', 'eve')"), "0");
  CAF_CHECK_EQUAL(select("work.db", "SELECT sender, receiver, content, outcome, applied FROM kommander_messages"),
                  R"(ann|eve|{"cents":5}|null|0)");
  CAF_CHECK_EQUAL(select("work.db", "SELECT actor, receiver, content, reason, applied FROM kommander_dead_letters"),
                  R"(ann|bob|{"cents":-1}|no debts|0)");
}

CAF_TEST(a value that the backup does not determine fails the export or is null by force) {
  if (lacks_sqlite())
    return;
  start<before::card>();
  send<before::card>("old", coin{1});
  send<before::card>("saved", coin{0});
  send<before::card>("wrong", coin{77});
  durable_options options;
  options.replace_schema = call(actors->node(), get_partition_map{})->metadata.at("durable.schema").version;
  start<after::card>(options);
  send<after::card>("saved", coin{});
  export_by_force("cards", "card.limit is null");
  CAF_CHECK_EQUAL(select("cards.db", "SELECT * FROM card ORDER BY actor"),
                  "old|1|null|0\nsaved|0|500|0\nwrong|null|null|null");
  auto warnings = select("cards.db", "SELECT value FROM kommander_export, json_each(warnings)");
  CAF_CHECK(contains(warnings, "card.limit is null") && contains(warnings, "Cases: 1, such as card \"old\""));
  CAF_CHECK(contains(warnings, "do not match the schema. Cases: 1, such as card \"wrong\""));
}

CAF_TEST(an inconsistent backup says so) {
  if (lacks_sqlite())
    return;
  start<purse>();
  output_of("kommanderctl backup create salvage");
  auto manifest = read_manifest(directory / "salvage").value();
  manifest.doubt = backup_doubt{1, {partition_id{2}}};
  CAF_REQUIRE(write_manifest(directory / "salvage", manifest).ok());
  CAF_CHECK(ends(0, "INCONSISTENT", "kommanderctl backup export salvage salvage.db"));
  CAF_CHECK_EQUAL(select("salvage.db", "SELECT consistent, warnings LIKE '%INCONSISTENT%' FROM kommander_export"),
                  "0|1");
}

CAF_TEST(a failure leaves nothing behind and replaces nothing) {
  unpack_archive("actors-backup-2", directory / "clerks");
  unpack_archive("backup-2", directory / "other");
  output_of("mkdir out && echo mine > out/taken");
  CAF_CHECK(ends(1, "exists", "kommanderctl backup export clerks out/taken"));
  CAF_CHECK(ends(1, "has no schema", "kommanderctl backup export other out/new"));
  CAF_CHECK(ends(1, "cannot create", "kommanderctl backup export clerks missing/new"));
  // The limit lets the temporary store through, and stops the database halfway.
  CAF_CHECK(ends(1, "cannot use the database", "prlimit --fsize=28000 kommanderctl backup export clerks out/new"));
  output_of("printf x | dd of=clerks/partition-3.state bs=1 seek=2000 conv=notrunc");
  CAF_CHECK(ends(1, "partition-3.state", "kommanderctl backup export clerks out/new --format jsonl"));
  CAF_CHECK_EQUAL(output_of("ls -A out && cat out/taken"), "taken\nmine");
}

CAF_TEST(a signal ends an export whose input has stalled and leaves nothing behind) {
  output_of("mkdir out && mkfifo input");
  for (const std::string signal : {"HUP", "TERM"}) {
    // The signal may arrive just before the read begins, so the input ends afterwards.
    CAF_CHECK(ends(1, "the export was interrupted",
                   "kommanderctl backup export - out/new < input & exec 3> input\n"
                   "until ls -d out/*partial*/store > /dev/null 2>&1; do sleep 0.01; done\n"
                   "kill -s "
                     + signal + " $!; exec 3>&-; wait $!"));
    CAF_CHECK_EQUAL(output_of("ls -A out"), "");
  }
}

CAF_TEST(the backup of release 0 10 has its actors and its open work) {
  if (lacks_sqlite())
    return;
  unpack_archive("actors-backup-2", directory / "clerks");
  output_of("kommanderctl backup export clerks clerks.db");
  CAF_CHECK_EQUAL(select("clerks.db", "SELECT warnings FROM kommander_export"), "[]");
  // Of the 15 messages in outboxes, one was handled but not acknowledged.
  CAF_CHECK_EQUAL(select("clerks.db", "SELECT count(*), sum(receiver = 'unacknowledged') FROM kommander_messages"),
                  "14|0");
  CAF_CHECK_EQUAL(select("clerks.db", "SELECT journal FROM clerk WHERE actor = 'unacknowledged'"), "old one");
  CAF_CHECK_EQUAL(select("clerks.db", "SELECT receiver, outcome, applied, response FROM kommander_messages "
                                      "WHERE sender = 'callee' ORDER BY receiver"),
                  "stuck asker|completed|1|\"noted question\"\nstuck rejected asker|rejected|0|null\n"
                  "stuck rejected sender|rejected|0|null");
  CAF_CHECK_EQUAL(select("clerks.db", "SELECT actor, key, value FROM clerk_files WHERE actor != 'effect ids'"),
                  "keeper|a|Ann");
  CAF_CHECK_EQUAL(select("clerks.db", "SELECT count(*) FROM kommander_timers"), "4");
  CAF_CHECK_EQUAL(select("clerks.db", "SELECT actor, outcome FROM kommander_effects WHERE outcome NOT NULL ORDER BY 1"),
                  "cancelled|unknown\nsettled|completed");
}

CAF_TEST_FIXTURE_SCOPE_END()
