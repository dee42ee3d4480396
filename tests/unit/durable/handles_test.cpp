/// Handles of durable actors, with real threads and sockets.
#define CAF_SUITE durable_handles

#include <caf/test/unit_test.hpp>

#include <atomic>
#include <future>

#include "actors/caf/caf_generation.hpp"
#include "kommander/kommander.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/noting_sink.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace shop {

struct deposit {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(deposit, cents)

/// `call` must not take its members for those of the library's messages.
struct note {
  std::string code;
  std::string timeout;

  bool operator==(const note&) const = default;
};
KOMMANDER_FIELDS(note, code, timeout)

struct notes {};
KOMMANDER_FIELDS(notes)

struct last_note {};
KOMMANDER_FIELDS(last_note)

struct own_name {};
KOMMANDER_FIELDS(own_name)

struct block {};
KOMMANDER_FIELDS(block)

struct stall {};
KOMMANDER_FIELDS(stall)

enum class colour : std::uint8_t { red, green };
KOMMANDER_ENUM(colour, red, green)

using mixture =
  std::map<colour, std::pair<std::variant<std::monostate, bytes, note>, std::vector<std::optional<double>>>>;

struct echo {
  mixture value;
};
KOMMANDER_FIELDS(echo, value)

/// It also has CAF's usual lines.
struct invoice {
  std::int32_t number = 0;
};
KOMMANDER_FIELDS(invoice, number)

std::atomic<int> inspections = 0;

template <class Inspector>
auto inspect(Inspector& f, invoice& x) {
  ++inspections;
  return cafx::inspect_each(f, x.number);
}

std::function<void()> in_block;

struct account {
  std::int64_t balance = 0;
  std::vector<note> written;

  std::int64_t on(const deposit& order) {
    if (order.cents < 0)
      throw rejection{"a deposit is positive"};
    return balance += order.cents;
  }

  void on(const note& next) {
    written.push_back(next);
  }

  std::vector<note> on(const notes&) const {
    return written;
  }

  std::optional<note> on(const last_note&) const {
    return written.empty() ? std::nullopt : std::optional{written.back()};
  }

  std::string on(const own_name&, const context& here) const {
    return here.name();
  }

  mixture on(const echo& asked) const {
    return asked.value;
  }

  invoice on(const invoice& asked) const {
    return {asked.number + 1};
  }

  void on(const stall&) {
    in_block();
  }

  void on(const block&) {
    in_block();
  }
};
KOMMANDER_FIELDS(account, balance, written)
KOMMANDER_DURABLE(account, deposit, note, notes, last_note, own_name, echo, invoice, block, stall)

struct courier {
  void on(const note& next, context& here) {
    here.emit(next);
  }
};
KOMMANDER_FIELDS(courier)
KOMMANDER_DURABLE(courier, note)

} // namespace shop

CAF_BEGIN_TYPE_ID_BLOCK(shop_types, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(shop_types, (shop::invoice))
CAF_END_TYPE_ID_BLOCK(shop_types)

/// An earlier release, with the same stable names.
namespace old_shop {

struct note {
  std::string code;
};
KOMMANDER_FIELDS(note, code)

struct last_note {};
KOMMANDER_FIELDS(last_note)

struct account {
  std::optional<note> on(const last_note&) const {
    return {};
  }

  void on(const note&) {}
};
KOMMANDER_FIELDS(account)
KOMMANDER_DURABLE(account, last_note, note)

struct confused {
  void on(const note&) {}
  void on(const shop::note&) {}
};
KOMMANDER_FIELDS(confused)
KOMMANDER_DURABLE(confused, note, shop::note)

} // namespace old_shop

using namespace shop;

namespace {

struct shop_config : test::middleman_config {
  shop_config() {
    cafx::add_types<caf::id_block::shop_types>(*this);
  }
};

template <class T>
bool fails_with(const failure_or<T>& got, status code, const std::string& words) {
  if (!got)
    CAF_MESSAGE(got.error().message);
  return !got && got.error().code == code && test::contains(got.error().message, words);
}

/// Its destructor waits for all actors, so each test also checks for leaked actors.
struct fixture {
  fixture() {
    config.node_name = "n1";
    config.host = test::own_address();
    config.port = test::next_port();
    config.data_dir = disk / "data";
  }

  durable_node start(durable_options options = {}) {
    auto started = spawn_durable<account>(system, config, std::move(options));
    if (!started)
      CAF_FAIL(started.error().message);
    return *started;
  }

  test::temporary_directory disk{true};
  raft_config config;
  shop_config settings;
  caf::actor_system system{settings};
};

/// Blocks the next handler of `block`.
struct gate {
  gate() {
    in_block = [this, open = opened.get_future().share()] {
      if (!is_entered.exchange(true))
        entered.set_value(!cafx::is_shared_thread);
      open.wait();
    };
  }

  std::promise<void> opened;
  std::promise<bool> entered; ///< True if the handler has a thread of its own.
  std::atomic<bool> is_entered = false;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(handle_tests, fixture)

CAF_TEST(call returns each kind of response) {
  auto bank = start();
  auto ann = bank.actor<account>("ann");
  CAF_CHECK(call(ann, deposit{500}).value() == 500);
  CAF_CHECK(!call(ann, last_note{}).value());
  note first{"a", "b"};
  failure_or<done> written = call(ann, first);
  CAF_CHECK(written.ok() && call(ann, last_note{}).value() == first);
  CAF_CHECK(call(ann, notes{}).value() == std::vector{first});
  CAF_CHECK(call(bank.actor(kommander::ref<account>{"bob/1"}), own_name{}).value() == "bob/1");
  mixture mixed{{colour::green, {first, {1.5, std::nullopt}}}};
  CAF_CHECK(call(ann, echo{mixed}).value() == mixed);
  mixed[colour{7}] = {};
  CAF_CHECK(fails_with(call(ann, echo{mixed}), status::invalid_argument, "the number 7 as colour"));
  CAF_CHECK(fails_with(call(ann, deposit{-1}), status::rejected, "a deposit is positive"));
  for (int i = 0; i < 2; ++i)
    CAF_CHECK(call(bank.actor<account>("ann", idempotency_key{"k"}), deposit{1}).value() == 501);
}

CAF_TEST(actors use request and ask) {
  auto bank = start();
  auto ann = bank.actor<account>("ann");
  std::promise<std::string> ended;
  system.spawn([&](caf::event_based_actor* self) {
    auto story = std::make_shared<std::string>();
    auto tell = [&ended, story](const std::string& text) {
      if (std::ranges::count(*story += text + ";", ';') == 6)
        ended.set_value(*story);
    };
    auto failed = [=](const caf::error& why) { tell(failure_of(why).message); };
    self->request(ann, caf::infinite, deposit{5}).then([=](std::int64_t sum) { tell(std::to_string(sum)); }, failed);
    self->request(ann, caf::infinite, note{"a", ""}).then([=] { tell("noted"); }, failed);
    self->request(ann, caf::infinite, notes{})
      .then([=](const std::vector<note>& all) { tell(all.at(0).code); }, failed);
    ask(
      self, ann, note{"b", ""}, [=] { tell("noted"); }, failed);
    ask(
      self, ann, last_note{}, [=](const std::optional<note>& last) { tell(last.value().code); }, failed);
    ask(
      self, ann, deposit{-1}, [=](std::int64_t) { tell("accepted"); }, failed);
  });
  CAF_CHECK(ended.get_future().get() == "5;noted;a;noted;b;a deposit is positive;");
}

CAF_TEST(one way messages keep their order across handles and their errors are logged) {
  std::promise<std::string> logged;
  test::noting_sink sink{"actors", [&](const std::string& line) {
                           if (test::contains(line, "one-way"))
                             logged.set_value(line);
                         }};
  auto bank = start();
  caf::scoped_actor self{system};
  std::vector<note> sent;
  for (int i = 0; i < 1500; ++i)
    self->send(bank.actor<account>("ann"), sent.emplace_back(note{std::to_string(i), ""}));
  auto ann = bank.actor<account>("ann");
  self->send(ann, deposit{-1});
  self->send(ann, deposit{7});
  self->receive([](std::int64_t sum) { CAF_CHECK(sum == 7); },
                [](const caf::error&) { CAF_FAIL("an error has come"); });
  self->request(ann, caf::infinite, notes{})
    .receive([&](const std::vector<note>& all) { CAF_CHECK(all == sent); },
             [](const caf::error& why) { CAF_FAIL(failure_of(why).message); });
  auto line = logged.get_future().get();
  CAF_CHECK(test::contains(line, "deposit to account \"ann\"") && test::contains(line, "a deposit is positive"));
}

CAF_TEST(a type with its own id and inspect keeps them) {
  auto bank = start();
  CAF_CHECK(call(bank.actor<account>("ann"), invoice{1}).value().number == 2);
  auto before = inspections.load();
  caf::message arrived;
  CAF_REQUIRE(cafx::load(&system, cafx::save(&system, caf::make_message(invoice{7})), arrived));
  CAF_CHECK(arrived.match_elements<invoice>() && arrived.get_as<invoice>(0).number == 7 && inspections == before + 2);
}

CAF_TEST(types with one name stay apart and an unreadable response is lost) {
  auto bank = start();
  auto old = bank.actor<old_shop::account>("ann");
  CAF_CHECK(!caf::make_message(note{}).match_elements<old_shop::note>());
  CAF_CHECK(call(old, old_shop::note{"a"}).ok());
  CAF_CHECK(call(old, old_shop::last_note{}).ok()); // the new field is unused
  CAF_CHECK(call(bank.actor<account>("ann"), note{"a", "b"}).ok());
  CAF_CHECK(fails_with(call(old, old_shop::last_note{}), status::result_lost, "cannot read the response"));
}

CAF_TEST(a wrong name or key or size is rejected) {
  auto bank = start();
  for (const auto& name : {std::string{}, std::string(durable_name_bytes_max + 1, 'x'), std::string{"a\0b", 3}}) {
    CAF_CHECK(fails_with(call(bank.actor<account>(name), deposit{1}), status::invalid_argument, "name of an actor"));
    auto keyed = bank.actor<account>("ann", idempotency_key{name});
    CAF_CHECK(fails_with(call(keyed, deposit{1}), status::invalid_argument, "idempotency key"));
  }
  auto ann = bank.actor<account>("ann");
  note large{std::string(durable_message_bytes_max, 'x'), ""};
  CAF_CHECK(fails_with(call(ann, large), status::payload_too_large, "the message note"));
  large.code.resize(durable_message_bytes_max - 16);
  CAF_CHECK(call(ann, large).ok() && call(ann, last_note{}).value() == large);
}

CAF_TEST(wrong types and options are rejected before a directory exists) {
  auto rejects = [](const auto& got, const char* words) { return fails_with(got, status::invalid_argument, words); };
  CAF_CHECK((rejects(spawn_durable<account, old_shop::account>(system, config), "have the name account")));
  CAF_CHECK(rejects(spawn_durable<old_shop::confused>(system, config), "two messages with the name note"));
  CAF_CHECK(rejects(spawn_durable<account>(system, config, {.timeout = 2h}), "timeout is 7200000 ms"));
  CAF_CHECK(rejects(spawn_durable<account>(system, config, {.key_retention = 0s}), "key_retention is 0 ms"));
  CAF_CHECK(rejects(connect_durable(system, {}, 0s), "timeout is 0 ms"));
  durable_options offering;
  offering.offer_http<old_shop::confused, old_shop::note>();
  CAF_CHECK(rejects(spawn_durable<account>(system, config, offering), "confused"));
  auto types = detail::describe_all<account>();
  types[0].name.assign(durable_type_name_bytes_max + 1, 'x');
  CAF_CHECK(rejects(detail::spawn_durable(system, config, types, {}), "129 bytes"));
  config.payload_bytes_max = 1 << 20;
  CAF_CHECK(rejects(spawn_durable<account>(system, config), "payload_bytes_max is 1048576"));
  CAF_CHECK(!std::filesystem::exists(config.data_dir));
}

CAF_TEST(clients with the same seed do not take the requests of each other for retries) {
  auto bank = start();
  for (std::int64_t round = 1; round <= 2; ++round) {
    durable_client client{bank.node(), 30s, 7};
    CAF_CHECK(call(client.actor<account>("ann"), deposit{1}).value() == round);
  }
}

CAF_TEST(a node ends with its last copy and starts again in the same directory) {
  config.http_port = test::next_port(); // its routes must not keep the node
  caf::scoped_actor self{system};
  for (std::int64_t round = 1; round <= 3; ++round) {
    durable_handle<account> ann;
    {
      auto bank = start();
      ann = bank.actor<account>("ann");
      CAF_CHECK(call(ann, deposit{1}).value() == round);
      self->monitor(ann);
    }
    self->receive([&](const caf::down_msg& down) { CAF_CHECK(down.source == ann.address()); });
    CAF_CHECK(fails_with(call(ann, deposit{1}), status::stopping, "has stopped"));
    self->request(ann, caf::infinite, deposit{1})
      .receive([](std::int64_t) { CAF_FAIL("the handle still works"); },
               [](const caf::error& why) { CAF_CHECK(outcome(why) == proposal_outcome::not_applied); });
  }
  for (std::int64_t round = 4; round <= 6; ++round) // without a wait for the end
    CAF_CHECK(call(start().actor<account>("ann"), deposit{1}).value() == round);
}

CAF_TEST(a handle ends with its last reference after its responses) {
  auto bank = start();
  caf::scoped_actor self{system};
  {
    auto ann = bank.actor<account>("ann");
    self->monitor(ann);
    self->send(ann, deposit{3});
  }
  std::string story;
  for (int i = 0; i < 2; ++i)
    self->receive([&](std::int64_t sum) { story += std::to_string(sum); }, [&](const caf::down_msg&) { story += "."; });
  CAF_CHECK(story == "3.");
}

CAF_TEST(a blocked handler does not delay the log) {
  gate door;
  auto bank = start();
  auto ann = bank.actor<account>("ann");
  caf::anon_send(ann, block{});
  CAF_CHECK(door.entered.get_future().get());
  // The store rejects this entry, after its commit.
  CAF_CHECK(
    fails_with(call(bank.node(), propose{.type = "other", .payloads = "x", .key = "k"}), status::rejected, "entry"));
  CAF_CHECK(call(bank.node(), read_barrier{partition_id{1}}).ok());
  door.opened.set_value();
  CAF_CHECK(call(ann, deposit{1}).value() == 1);
}

CAF_TEST(blocked handlers delay no other actor of their partition) {
  constexpr auto blocked = 40;
  std::promise<void> release;
  std::atomic<int> entered = 0;
  in_block = [&entered, released = release.get_future().share()] { ++entered, released.wait(); };
  auto bank = start();
  CAF_CHECK(call(bank.actor<account>("first"), deposit{1}).ok());
  for (auto i = 0; i < blocked; ++i) { // a burst, so that both kinds share bundles and job groups
    caf::anon_send(bank.actor<account>("blocked" + std::to_string(i)), block{});
    caf::anon_send(bank.actor<account>(std::to_string(i)), deposit{1});
  }
  for (auto i = 0; i < blocked; ++i)
    CAF_CHECK(call(bank.actor<account>(std::to_string(i)), deposit{1}).value() == 2);
  CAF_CHECK(test::eventually([&] { return entered == blocked; }));
  release.set_value();
  for (auto i = 0; i < blocked; ++i)
    CAF_CHECK(call(bank.actor<account>("blocked" + std::to_string(i)), deposit{1}).value() == 1);
  CAF_CHECK(entered == blocked);
}

CAF_TEST(a type with blocked handlers leaves threads to other types) {
  constexpr auto blocked = 200;
  std::promise<void> release;
  std::atomic<int> entered = 0;
  in_block = [&entered, released = release.get_future().share()] {
    ++entered;
    released.wait();
  };
  durable_options options;
  options.on_effect<note>([](const note&, const effect_info&) {});
  auto bank = spawn_durable<account, courier>(system, config, options).value();
  CAF_CHECK(call(bank.actor<account>("first"), deposit{1}).ok());
  for (auto i = 0; i < blocked; ++i)
    caf::anon_send(bank.actor<account>(std::to_string(i)), block{});
  CAF_CHECK(test::eventually([&] {
    auto found = call(bank.node(), get_status{}).value().application.problems;
    return entered >= 64 && std::ranges::count(found, "Waiting handlers of account", &reported_problem::subject) == 1;
  }));
  CAF_CHECK(call(bank.actor<courier>("ann"), note{}).ok());
  CAF_CHECK(entered == 64);
  release.set_value();
  for (auto i = 0; i < blocked; ++i)
    CAF_CHECK(call(bank.actor<account>(std::to_string(i)), deposit{1}).ok());
}

CAF_TEST(handlers that hang cost a node its leadership and may return after its actor system has ended) {
  std::promise<void> release;
  static std::atomic<int> threads = 0;
  struct counted_thread {
    counted_thread() {
      ++threads;
    }
    ~counted_thread() {
      --threads;
    }
  };
  in_block = [released = release.get_future().share()] {
    thread_local counted_thread counted;
    released.wait();
  };
  {
    shop_config own_settings, other_settings;
    caf::actor_system own{own_settings}, other{other_settings};
    config.enable_leader_balancer = false;
    auto second = config;
    second.node_name = "n2";
    second.port = test::next_port();
    second.data_dir = disk / "second";
    config.initial_members = second.initial_members = "n1@" + config.host + ":" + std::to_string(config.port) + ",n2@"
                                                      + config.host + ":" + std::to_string(second.port);
    durable_options options{.handler_timeout = 500ms, .suspension_threshold = 100};
    std::array nodes{spawn_durable<account>(own, config, options).value(),
                     spawn_durable<account>(other, second, options).value()};
    CAF_CHECK(call(nodes[0].actor<account>("ann"), deposit{1}).ok());
    auto is_leading = [&](const durable_node& x) { return call(x.node(), is_leader{partition_id{1}}).ok(); };
    auto has_handed_over = [&](const durable_node& x) {
      return !call(x.node(), get_status{}).value().application.restart_reason.empty() && !is_leading(x);
    };
    for (auto i = 0; i < 128; i += 2) { // two handlers, so that neither reaches the threshold
      caf::anon_send(nodes[0].actor<account>(std::to_string(i)), block{});
      caf::anon_send(nodes[0].actor<account>(std::to_string(i + 1)), stall{});
    }
    CAF_CHECK(test::eventually([&] { return std::ranges::any_of(nodes, has_handed_over); }));
    CAF_CHECK(
      fails_with(call(nodes[0].actor<account>("0"), deposit{1}), status::suspended, "ran for more than 500 ms"));
    CAF_CHECK(call(nodes[0].actor<account>("ann"), deposit{1}).value() == 2);
  }
  release.set_value();
  CAF_CHECK(test::eventually([&] { return threads == 0; }));
}

CAF_TEST(hung effects block neither others nor a shutdown) {
  std::promise<void> release;
  auto calls = std::make_shared<std::array<std::atomic<int>, 2>>();
  {
    shop_config own_settings;
    caf::actor_system own{own_settings};
    durable_options options;
    options.on_effect<note>(
      [calls, released = release.get_future().share()](const note& x, const effect_info&) {
        ++calls->at(x.code.empty() ? 0 : 1);
        if (!x.code.empty())
          released.wait();
      },
      {.timeout = 50ms, .backoff = 10ms, .concurrency = 1});
    auto post = spawn_durable<courier>(own, config, options).value();
    auto reports = [&](const char* words) {
      auto found = call(post.node(), get_status{}).value().application.problems;
      return std::ranges::any_of(found, [&](const auto& each) { return test::contains(each.text, words); });
    };
    CAF_CHECK(call(post.actor<courier>("ann"), note{"hangs", ""}).ok());
    CAF_CHECK(test::eventually([&] { return reports("still hang") && calls->at(1) == 3; }));
    CAF_CHECK(reports("a thread: 3. The oldest belongs to courier \"ann\""));
    CAF_CHECK(call(post.actor<courier>("bob"), note{}).ok());
    CAF_CHECK(test::eventually([&] { return calls->at(0) > 0; }));
  }
  release.set_value();
  CAF_CHECK(test::eventually([&] { return calls.use_count() == 1; }));
}

CAF_TEST(a stop callback that blocks delays neither other tokens nor a shutdown) {
  constexpr auto effects = 8;
  std::promise<void> release;
  auto callbacks = std::make_shared<std::atomic<int>>();
  {
    shop_config own_settings;
    caf::actor_system own{own_settings};
    durable_options options;
    options.on_effect<note>(
      [callbacks, released = release.get_future().share()](const note&, const effect_info& call) {
        std::stop_callback on_stop{call.stop_token, [&] {
                                     ++*callbacks;
                                     released.wait();
                                   }};
        released.wait();
      },
      {.timeout = 200ms, .attempts = 1});
    auto post = spawn_durable<courier>(own, config, options).value();
    std::vector<std::future<bool>> requests;
    for (auto i = 0; i < effects; ++i)
      requests.push_back(std::async(std::launch::async, [&] { return call(post.actor<courier>("ann"), note{}).ok(); }));
    for (auto& each : requests)
      CAF_CHECK(each.get());
    CAF_CHECK(test::eventually([&] { return *callbacks == effects; }));
  }
  release.set_value();
  CAF_CHECK(test::eventually([&] { return callbacks.use_count() == 1; }));
}

CAF_TEST(a node that stops responds to its pending requests) {
  gate door;
  auto bank = start();
  auto ann = bank.actor<account>("ann");
  caf::scoped_actor self{system};
  auto running = self->request(ann, caf::infinite, block{});
  door.entered.get_future().get();
  auto waiting = self->request(ann, caf::infinite, deposit{1});
  caf::anon_send_exit(bank.node(), caf::exit_reason::kill);
  std::move(running).receive([] { CAF_FAIL("the handler has returned"); },
                             [](const caf::error& why) { CAF_CHECK(outcome(why) == proposal_outcome::unknown); });
  std::move(waiting).receive([](std::int64_t) { CAF_FAIL("the handler has run"); },
                             [](const caf::error& why) { CAF_CHECK(failure_of(why).code == status::stopping); });
  door.opened.set_value();
  CAF_CHECK(fails_with(call(bank.actor<account>("bob"), deposit{1}), status::stopping, "has stopped"));
}

CAF_TEST(a client process uses the protected port) {
  config.client_port = test::next_port();
  config.security.mode = auth_mode::shared_secret;
  config.security.shared_secret = std::string(32, 'n');
  config.security.client_secret = std::string(32, 'c');
  auto bank = start(durable_options{}.offer<account, deposit>());
  test::middleman_config other_settings;
  caf::actor_system other{other_settings};
  auto connect_with = [&](char letter, std::chrono::milliseconds timeout) {
    client_config wanted{.nodes = {{.address = {config.host, config.client_port}}}};
    wanted.security.security.mode = auth_mode::shared_secret;
    wanted.security.security.shared_secret = std::string(32, letter);
    return connect_durable(other, wanted, timeout).value();
  };
  auto client = connect_with('c', 30s), stranger = connect_with('x', 500ms);
  CAF_CHECK(call(client.actor<account>("ann"), deposit{5}).value() == 5);
  CAF_CHECK(!call(stranger.actor<account>("ann"), deposit{5}).ok());
  CAF_CHECK(call(bank.actor<account>("ann"), deposit{5}).value() == 10);
  CAF_CHECK(call(bank.node(), stop{}).ok());
  // The client now tries to connect. It still ends with its last copy, and a handle does not prevent that.
  auto ann = client.actor<account>("ann");
  caf::scoped_actor self{other};
  self->monitor(ann);
  client = stranger;
  self->receive([](const caf::down_msg&) {});
  CAF_CHECK(fails_with(call(ann, deposit{5}), status::stopping, "has stopped"));
}

CAF_TEST(a handle without permission learns the reason without waiting for its timeout) {
  using test::token_of;
  auto lines = test::credential_line("reader", "read", token_of("reader"), "inspect")
               + test::credential_line("shop", "write", token_of("shop"), "prefix=ann/ inspect");
  config.client_port = test::next_port();
  config.security.credentials_file = test::write_credentials(disk / "credentials", lines);
  auto bank = start(durable_options{}.offer<account, deposit, own_name>());
  CAF_CHECK(call(bank.actor<account>("ann"), deposit{5}).value() == 5);
  test::middleman_config other_settings;
  caf::actor_system other{other_settings};
  auto connect_as = [&](const std::string& name, raft_id known = {}) {
    client_config wanted{.nodes = {{.id = known, .address = {config.host, config.client_port}}}};
    wanted.security.token = token_of(name);
    return connect_durable(other, wanted, 1h).value();
  };
  auto reader = connect_as("reader"), shop = connect_as("shop");
  CAF_CHECK(fails_with(call(reader.actor<account>("ann"), deposit{1}), status::unauthorized, "write"));
  CAF_CHECK(call(reader.actor<account>("ann"), own_name{}).ok());
  CAF_CHECK(call(reader.inspector(), show_actor{{"account", "ann"}}).ok());
  CAF_CHECK(fails_with(call(shop.actor<account>("ann/1"), deposit{1}), status::unauthorized, "shop"));
  CAF_CHECK(fails_with(call(shop.inspector(), show_actor{{"account", "ann"}}), status::unauthorized, "shop"));
  // One client is rejected while it asks for the node's id, and the other one while it asks for the map.
  std::vector late{connect_as("late"), connect_as("late", derive_node_id("n1"))};
  for (const auto& each : late)
    CAF_CHECK(fails_with(call(each.actor<account>("ann"), deposit{1}), status::unauthorized, "token"));
  test::write_credentials(disk / "credentials", lines + test::credential_line("late", "write", token_of("late")));
  for (const auto& each : late)
    CAF_CHECK(test::eventually([&] { return call(each.actor<account>("ann"), deposit{1}).ok(); }));
  CAF_CHECK(call(bank.actor<account>("ann"), deposit{1}).value() == 8);
  CAF_CHECK(call(bank.node(), stop{}).ok());
}

CAF_TEST_FIXTURE_SCOPE_END()
