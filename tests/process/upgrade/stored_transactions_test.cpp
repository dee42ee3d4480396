/// Starts nodes with the rows that are new in release 0.11.0: intents, decisions, index entries, unique keys and promises.
///
/// The suite `formats` has samples of their values. Only a stored node also covers their names, hashes and deadline queues.
#define CAF_SUITE stored_data

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <map>
#include <thread>

#include "actors/common/open_rocksdb.hpp"
#include "actors/durable/storage/actor_rows.hpp"
#include "actors/store/records.hpp"
#include "tests/process/upgrade/stored_node.hpp"

using namespace process_test;

/// The archives store the schema of these types, so they may only grow.
namespace archived_club {

/// Credits the receiver this many times, each in a transaction of its own.
struct standing_order {
  std::string receiver;
  std::int64_t times = 0;
};
KOMMANDER_FIELDS(standing_order, receiver, times)

struct credit {};
KOMMANDER_FIELDS(credit)

struct count_transfers {};
KOMMANDER_FIELDS(count_transfers)

struct account {
  std::int64_t transfers = 0; ///< Sent or received.

  void on(const standing_order& order, kommander::context& here);

  void on(const credit&) {
    ++transfers;
  }

  std::int64_t on(const count_transfers&) const {
    return transfers;
  }
};
KOMMANDER_FIELDS(account, transfers)
KOMMANDER_DURABLE(account, standing_order, credit, count_transfers)
KOMMANDER_INDEX(account, by_transfers, transfers)

void account::on(const standing_order& order, kommander::context& here) {
  ++transfers;
  here.transact<account>(order.receiver, credit{});
  if (order.times > 1)
    here.send<account>(here.name(), standing_order{order.receiver, order.times - 1});
}

struct join {
  std::string email;
  std::vector<std::string> sports = {};
  std::int64_t handicap = 0;
};
KOMMANDER_FIELDS(join, email, sports, handicap)

/// A workflow, which ends with `vote`.
struct run_for_office {};
KOMMANDER_FIELDS(run_for_office)

struct nominate {
  std::string candidate;
};
KOMMANDER_FIELDS(nominate, candidate)

struct vote {
  std::string result;
};
KOMMANDER_FIELDS(vote, result)

struct get_news {};
KOMMANDER_FIELDS(get_news)

struct player {
  std::string email;
  std::vector<std::string> sports;
  std::int64_t handicap = 0;
  kommander::promise<std::string> election;
  std::string news;

  void on(const join& form) {
    email = form.email;
    sports = form.sports;
    handicap = form.handicap;
  }

  kommander::promise<std::string> on(const run_for_office&, kommander::context& here) {
    election = here.make_promise<std::string>();
    return election;
  }

  void on(const nominate& request, kommander::context& here);

  void on(const vote& ballot) {
    election.deliver(ballot.result);
  }

  void on(const kommander::outcome_of<run_for_office, std::string>& result) {
    news += result.ok() ? result.value() : result.reason();
  }

  std::string on(const get_news&) const {
    if (news.empty())
      throw kommander::not_yet{};
    return news;
  }
};
KOMMANDER_FIELDS(player, email, sports, handicap, election, news)
KOMMANDER_DURABLE(player, join, run_for_office, nominate, vote, get_news)
KOMMANDER_UNIQUE(player, by_email, email)
KOMMANDER_INDEX(player, by_sport, sports, handicap)

void player::on(const nominate& request, kommander::context& here) {
  here.ask<player>(request.candidate, run_for_office{});
}

namespace {

constexpr int standing_orders = 32;
constexpr std::int64_t transfers_each = 10;

const kommander::idempotency_key election_key{"election"};

std::string payer(int order) {
  return fmt::format("payer {}", order);
}

std::string payee(int order) {
  return fmt::format("payee {}", order);
}

kommander::durable_options club_options() {
  kommander::durable_options options;
  options.key_retention = std::chrono::years{10}; // the maximum
  return options;
}

struct club_node : stored_node<account, player> {
  explicit club_node(const std::string& directory) : stored_node{directory, club_options()} {}

  template <class Message>
  auto call_player(const std::string& name, const Message& message) {
    return kommander::call(actors->actor<player>(name), message);
  }

  /// Starts the player's election or asks for its result, without waiting.
  kommander::failure_or<std::string> poll_election(const std::string& name) {
    auto impatient = actors->with_wait(std::chrono::milliseconds{0});
    return kommander::call(impatient.actor<player>(name, election_key), run_for_office{});
  }

  std::int64_t transfers_of(const std::string& name) {
    return required(kommander::call(actors->actor<account>(name), count_transfers{}));
  }
};

bool is_pending(const kommander::failure_or<std::string>& result) {
  return !result && result.error().code == kommander::status::accepted;
}

// -- writing the archives ---------------------------------------------------------------------------------------------

void write_players(club_node& node) {
  required(node.call_player("ann", join{"ann@example.org", {"golf", "polo"}, 300}));
  required(node.call_player("bob", join{"former@example.org", {"polo"}, 1}));
  required(node.call_player("bob", join{"bob@example.org", {"golf"}, -2}));
  CAF_REQUIRE(is_pending(node.poll_election("ann")));
  CAF_REQUIRE(is_pending(node.poll_election("bob")));
  required(node.call_player("bob", vote{"defeated"}));
  required(node.call_player("eve", nominate{"joe"}));
  CAF_REQUIRE(eventually([&] { // the ask creates this actor
    return kommander::call(node.actors->inspector(), kommander::show_actor{{"player", "joe"}}).ok();
  }));
}

void start_standing_orders(club_node& node) {
  for (int order = 0; order < standing_orders; ++order)
    for (const auto& name : {payer(order), payee(order)}) // so that each intent replaces an index entry
      required(kommander::call(node.actors->actor<account>(name), credit{}));
  std::vector<std::jthread> callers;
  for (int order = 0; order < standing_orders; ++order)
    callers.emplace_back([&node, order] { // `check_transfers` would notice a failure
      standing_order request{payee(order), transfers_each - 1};
      std::ignore = kommander::call(node.actors->actor<account>(payer(order)), request);
    });
}

/// Stops the node amid the transfers, so chance decides which intents remain. `count_intents` tells.
void write_club() {
  temporary_directory scratch;
  {
    club_node node{scratch / "data"};
    node.serve();
    write_players(node);
    start_standing_orders(node);
  }
  std::filesystem::copy(scratch / "data", scratch / "copy", std::filesystem::copy_options::recursive);
  club_node idle{scratch / "copy"};
  idle.create_backup(scratch / "backup");
  pack_archive("transactions-3", scratch / "data");
  pack_archive("transactions-backup-3", scratch / "backup");
}

// -- reading them -----------------------------------------------------------------------------------------------------

/// Returns the values in a stopped node's store by row name. The keys are documented in docs/internals/store.md.
std::map<std::string, kommander::bytes> read_rows(const std::string& directory) {
  namespace storage = kommander::row_storage;
  constexpr std::size_t table_offset = 10; // after 'p', the partition id and the slot
  constexpr std::size_t name_offset = table_offset + 1 + storage::hash_bytes;
  kommander::read_only_rocksdb db{{}, directory};
  CAF_REQUIRE(db.outcome().ok());
  std::map<std::string, kommander::bytes> rows;
  std::unique_ptr<rocksdb::Iterator> each{db.get()->NewIterator({})};
  for (each->Seek("p"); each->Valid(); each->Next()) {
    auto key = each->key().ToString();
    auto is_row = key.size() > name_offset && key[table_offset - 1] == '0' // no snapshot has switched the slots
                  && storage::table{key[table_offset]} == storage::table::rows;
    if (is_row)
      rows[key.substr(name_offset)] = storage::parse_body(kommander::bytes{each->value().ToString()}).value().value;
  }
  return rows;
}

struct intent_counts {
  int committed = 0;
  int undecided = 0;
};

intent_counts count_intents(const std::string& store_directory) {
  using namespace kommander::durable;
  auto rows = read_rows(store_directory);
  intent_counts counts;
  for (const auto& [name, value] : rows) {
    if (kind_of(name) != row_kind::intent)
      continue;
    auto intent = decode_row<intent_row>(name, value);
    if (rows.contains(name_of(row_kind::decision, intent.coordinator, encode_number(intent.transaction.attempt))))
      ++counts.committed;
    else
      ++counts.undecided;
  }
  return counts;
}

void check_transfers(club_node& node) {
  // The transfers must continue by themselves, before any request touches their actors.
  CAF_REQUIRE(eventually([&] {
    auto finished = node.actors->count(by_transfers(transfers_each)).get();
    return finished && *finished == 2 * standing_orders;
  }));
  for (int order = 0; order < standing_orders; ++order) {
    CAF_CHECK_EQUAL(node.transfers_of(payer(order)), transfers_each);
    CAF_CHECK_EQUAL(node.transfers_of(payee(order)), transfers_each);
  }
}

void check_indexes_and_keys(club_node& node) {
  using names = std::vector<std::string>;
  CAF_CHECK(required(node.actors->find(by_sport("golf")).get()).names == (names{"bob", "ann"}));
  CAF_CHECK(required(node.actors->find(by_sport("polo").from(300)).get()).names == names{"ann"});
  CAF_CHECK(required(node.actors->lookup(by_email, "bob@example.org").get()) == "bob");

  auto duplicate = node.call_player("eve", join{"ann@example.org"});
  CAF_CHECK(!duplicate && duplicate.error().code == kommander::status::rejected);
  CAF_CHECK(node.call_player("eve", join{"former@example.org"}).ok());

  std::uint64_t actors = 0;
  std::uint64_t entries = 0;
  for (std::optional<std::string> after = ""; after;) {
    auto part = node.inspect(kommander::check_indexes{*after});
    CAF_CHECK(part.mismatches.empty());
    actors += part.actors;
    entries += part.entries;
    after = part.next;
  }
  constexpr std::uint64_t accounts = 2 * standing_orders;
  CAF_CHECK_EQUAL(actors, accounts + 4);      // and four players
  CAF_CHECK_EQUAL(entries, accounts + 3 + 3); // their sports and emails
}

void check_promises(club_node& node) {
  CAF_CHECK_EQUAL(required(node.poll_election("bob")), "defeated");
  CAF_CHECK(is_pending(node.poll_election("ann")));
  required(node.call_player("ann", vote{"elected"}));
  CAF_CHECK_EQUAL(required(node.poll_election("ann")), "elected");
  required(node.call_player("joe", vote{"withdrawn"}));
  CAF_CHECK_EQUAL(required(node.call_player("eve", get_news{})), "withdrawn");
}

enum class origin { data_directory, backup };

void finish_transactions(const std::string& directory, origin source = origin::data_directory) {
  club_node node{directory};
  node.serve();
  if (source == origin::backup)
    node.inspect(kommander::repair_actor{{}, kommander::repair_kind::resume_cluster});
  check_transfers(node);
  check_indexes_and_keys(node);
  check_promises(node);
}

} // namespace

} // namespace archived_club

CAF_TEST(transactions of release 0 11 complete exactly once from the store) {
  if (must_write("transactions-3"))
    archived_club::write_club();
  temporary_directory scratch;
  unpack_archive("transactions-3", scratch / "data");
  auto intents = archived_club::count_intents(scratch / "data/store"); // the log continues beyond the store
  CAF_CHECK_EQUAL(intents.committed, 8);
  CAF_CHECK_EQUAL(intents.undecided, 10);
  archived_club::finish_transactions(scratch / "data");
}

CAF_TEST(transactions of release 0 11 complete exactly once from the log) {
  temporary_directory scratch;
  unpack_archive("transactions-3", scratch / "data");
  empty_the_store(scratch / "data");
  archived_club::finish_transactions(scratch / "data");
}

CAF_TEST(transactions of release 0 11 complete exactly once from a backup) {
  temporary_directory scratch;
  restore_archive("transactions-backup-3", scratch);
  archived_club::finish_transactions(scratch / "data", archived_club::origin::backup);
}
