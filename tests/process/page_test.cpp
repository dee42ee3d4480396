/// Each view and each action of the console, in a real browser and with real servers.
#define CAF_SUITE process_page

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>
#include <httplib.h>
#include <spdlog/fmt/fmt.h>

#include <filesystem>

#include "actors/durable/request_batch.hpp"
#include "tests/process/harness/browser.hpp"
#include "tests/process/harness/small_disk.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/process/indexed_orders.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/system_config.hpp"

using namespace process_test;
using namespace kommander;

namespace office {

// clang-format off
struct forward { std::string to; };  KOMMANDER_FIELDS(forward, to)
struct letter { std::string text; }; KOMMANDER_FIELDS(letter, text)
struct open_up {};                   KOMMANDER_FIELDS(open_up)
struct file_away { std::string text; }; KOMMANDER_FIELDS(file_away, text)
struct await_open {};                KOMMANDER_FIELDS(await_open)
struct convene { std::string with; }; KOMMANDER_FIELDS(convene, with)
struct dawdle {};                    KOMMANDER_FIELDS(dawdle)
// clang-format on

std::atomic<bool> keeps_dawdling = true;

/// A letter to a closed desk becomes a dead letter.
struct desk {
  bool is_open = false;
  std::int64_t letters = 9'007'199'254'740'992; ///< JavaScript would round the next number.
  table<std::string, letter> files;

  void on(const forward& order, context& here) {
    here.send<desk>(order.to, letter{"for " + order.to});
  }

  void on(const letter&) {
    if (!is_open)
      throw rejection{"the desk is <b>closed</b>"};
    ++letters;
  }

  void on(const open_up&) {
    is_open = true;
  }

  void on(const convene& order, context& here) {
    here.transact<desk>(order.with, open_up{});
    here.transact<desk>("late", dawdle{});
  }

  void on(const dawdle&) const {
    keeps_dawdling.wait(true);
  }

  /// Puts the text into each kind of row, also as a name that is not UTF-8.
  void on(const file_away& x, context& here);

  void on(const await_open&) const {
    if (!is_open)
      throw not_yet{};
  }

  void on(const outcome_of<await_open>& result) {
    result.ignore();
  }
};
KOMMANDER_FIELDS(desk, is_open, letters, files)
KOMMANDER_DURABLE(desk, forward, letter, open_up, file_away, await_open, convene, dawdle)

void desk::on(const file_away& x, context& here) {
  for (auto i = 10; i < 35; ++i)
    files.put(std::to_string(i) + x.text, letter{x.text + std::string(300, 'x')});
  for (const auto& name : {x.text, std::string{"\xFF"}}) {
    here.send_after(name, std::chrono::hours{5}, letter{name});
    here.send<desk>("closed" + name, letter{name});
    here.ask<desk>("closed" + name, await_open{});
  }
}

} // namespace office

namespace {

const std::string hostile = "<img src=x onerror=\"alert(1)\">&amp;#?%2F";

bool lacks_browser() {
  return skipped(test::missing_program("chromium"));
}

cluster_options with_http(std::uint32_t partitions) {
  auto options = long_timeout_options(partitions);
  options.serves_http = true;
  return options;
}

/// Like `with_cluster`, for a test that expects no warning. A disk that is four fifths full causes one.
template <class Test>
void with_healthy_cluster(cluster_options options, Test test) {
  small_disk disk;
  auto host = std::filesystem::space(disk.path());
  if (disk.available()) {
    CAF_REQUIRE(disk.grow());
    options.disk = disk.path();
  } else if (auto used = host.capacity - host.free;
             host.available < used / 3 && skipped("the right to mount, or a disk with a quarter free", disk.problem()))
    return;
  with_cluster(options, test);
}

std::string console_of(const cluster& servers, std::size_t node) {
  return "http://" + to_string(servers.http_address(node)) + "/";
}

/// Confirms the action in the dialog, and waits for its report.
void submit(browser& page, const std::string& verb, const std::string& report) {
  page.click("dialog button", verb);
  // The first click does nothing if the risk has grown meanwhile.
  page.await("all('dialog .note').some(x => /^(Done|Failed|Outcome unknown)/.test(text(x))) "
             "|| void all('dialog button.main:enabled')[0]?.click()");
  page.await_text("dialog", report);
}

void confirm(browser& page, const std::string& verb, const std::string& report) {
  submit(page, verb, report);
  page.click("dialog button", "Close");
}

/// Opens a destructive action, which needs a typed word.
void open_destructive(browser& page, const std::string& where, const std::string& label, const std::string& word) {
  page.await_text(where, "Destructive actions");
  CAF_CHECK_EQUAL(page.value_of("all('.danger').length"), "0");
  page.click(where + " summary", "Destructive actions");
  page.click(where + " button", label);
  page.await_text("dialog", "Type " + word + " to confirm");
  page.type("dialog [name=confirm]", word + "x");
  CAF_CHECK_EQUAL(page.value_of("all('dialog button.main')[0].disabled"), "true");
  page.type("dialog [name=confirm]", word);
}

/// Checks on the screen of a small phone that the view needs no scrolling to the side.
void check_phone(browser& page, const std::string& picture = {}) {
  page.emulate(360, "dark");
  page.await("innerWidth === 360 && !text(document.body).includes('Loading')");
  page.await("all('html, nav, .card, .scroll, dialog').every(x => x.scrollWidth <= x.clientWidth)");
  CAF_CHECK_EQUAL(page.value_of("getComputedStyle(document.body).backgroundColor"), "rgb(15, 19, 25)");
  if (!picture.empty())
    page.screenshot(picture + "-phone");
  page.emulate(1280, "light");
  if (!picture.empty())
    page.screenshot(picture);
}

void check_no_errors(browser& page) {
  CAF_CHECK_EQUAL(page.value_of("document.querySelectorAll('img, b').length"), "0");
  CAF_CHECK_EQUAL(page.errors(), "");
}

void sign_in(browser& page, const std::string& token) {
  page.type("#token", token);
  page.press("Enter");
}

// -- failures ---------------------------------------------------------------------------------------------------------

void see_health_and_load(browser& page, client& user) {
  page.await_text("#top", "process-test Healthy");
  page.await_text("#verdict", "There is nothing to do. Seen from n1, version 0.");
  page.await_text("#tolerance", "Failures it can take 1");
  page.await("/n3 Up \\d+ (s|min) .*B free/.test(text(all('#nodes')[0]))");
  page.await_text("#map", "3 healthy");
  page.click("#map button", "Leader");
  page.await_text("#map .legend", "led by " + cluster::name_of(user.leader_of(1, 0).node));
  page.click("#map button", "Health");
  user.run({.in_flight_max = 1});
  page.await("all('#charts .values strong').slice(0, 3).map(text).join().match(/^[1-9].*\\/s,\\d.*s,\\d.*s$/)");
  user.drain();
  CAF_CHECK(eventually([&] {
    page.point_at("#charts .u-over", 0.99);
    return page.value_of("all('figcaption').every(x => /at \\d\\d:\\d\\d:\\d\\d/.test(text(x)))") == "true";
  }));
  page.point_at("#verdict", 0.5);
  page.await("all('figcaption .dim').map(text).join('') === '' && (all('.plot')[0].focus(), true)");
  page.press("ArrowLeft");
  page.await_text("figcaption .dim", "at ");
  check_phone(page);
}

void see_dead_node(browser& page, cluster& servers) {
  page.await("window.focused = all('#nodes a')[0], focused.focus(), true");
  servers.kill(2);
  page.await_text("#findings", "n3 is down");
  page.await_text("#top", "Degraded");
  page.await_text("#tolerance", "Failures it can take 0");
  page.await_text("#nodes", "n3 Down down since");
  page.await_text("#map", "3 voter missing");
  CAF_CHECK_EQUAL(page.value_of("document.activeElement === focused"), "true");
  check_phone(page);
  page.click("#findings a", "Node n3");
  page.await_text("h1", "n3 Down");
  page.await_text("#events", "n3 is down");
  page.go("/nodes/n2");
  page.click("button", "Can it stop?");
  page.await("/Dangerous|Not possible/.test(text(all('dialog')[0])) && text(all('dialog li')[0]).includes('n3')");
  CAF_CHECK_EQUAL(page.value_of("all('dialog input, dialog button.main').length"), "0");
  page.press("Escape");
  page.go("/partitions/1");
  page.await_text("#replicas", "n3 No response");
  page.await_text("#events", " leads");
  check_phone(page);
  page.click("nav a", "Events");
  page.click("button", "Problems");
  page.type(".filters input", "N3 IS DOWN");
  page.await("all('#events tbody tr').every(x => text(x).includes('n3 is down'))");
  page.await("/\\d\\d:\\d\\d:\\d\\d Warning n3 is down/.test(text(all('#events')[0]))");
  check_phone(page);
}

void see_outage(browser& page, cluster& servers) {
  page.go("/nodes/n2");
  page.click("#actions button", "Drain");
  page.await_text("dialog", "Risky");
  servers.kill(1);
  page.await_text("#top", "Down");
  page.click("dialog button", "Drain");
  page.await_text("dialog", "The risk has changed, so the action has not begun. Read it again. Not possible now");
  CAF_CHECK(!contains(servers.output_of(0), "/drain"));
  page.press("Escape");
  page.click("nav a", "Overview");
  page.await_text("#writable", "0 of 3");
  page.await_text("#map", "3 no majority");
  page.await_text("#charts", "Partitions took no writes");
  page.await("all('#charts .values strong').filter(x => text(x) === 'no data').length === 4");
}

void see_lost_contact(browser& page, cluster& servers) {
  servers.pause(0); // its connections stay open
  page.await_text(".lost", "Node n1 does not respond");
  page.await_text("#top", "No contact");
  page.await_text("#verdict", "Last known:");
  CAF_CHECK_EQUAL(page.value_of("getComputedStyle(all('.content')[0]).filter"), "grayscale(1)");
  CAF_CHECK_EQUAL(page.value_of("all('.lost a')[0].href"), console_of(servers, 1) + "#/");
  page.go("/nodes/n1");
  page.await("all('#actions button').length > 0 && all('#actions button').every(x => x.disabled)");
  servers.resume(0);
  page.await("all('.lost').length === 0 && all('#actions button').every(x => !x.disabled)");
}

// -- actions ----------------------------------------------------------------------------------------------------------

void move_leaders(browser& page, client& user) {
  CAF_REQUIRE(eventually([&] { return user.lead(1, 1); }));
  page.click("nav a", "Nodes");
  page.click("#nodes a", "n2");
  page.click("button", "Can it stop?");
  page.await_text("dialog .badge", "");
  page.press("Escape");
  page.click("#actions button", "Drain");
  page.await_text("dialog .badge", "");
  page.press("Enter"); // the focus is on Cancel
  page.await("all('dialog').length === 0 && text(document.activeElement).startsWith('Drain')");
  CAF_CHECK_EQUAL(user.leader_of(1, 1).node, 1u);
  page.press("Enter");
  check_phone(page);
  confirm(page, "Drain", "Done. n2 has transferred");
  CAF_CHECK(eventually([&] { return user.leader_of(1, 1).node != 1; }));

  page.click("#actions button", "Begin maintenance");
  confirm(page, "Begin maintenance", "Done. n2 is in maintenance");
  CAF_CHECK(eventually([&] { return user.status(1).maintenance; }));
  page.await_text("h1", "Maintenance");
  page.click("#actions button", "End maintenance");
  confirm(page, "End maintenance", "Done.");
  CAF_CHECK(eventually([&] { return !user.status(1).maintenance; }));

  page.go("/partitions/1");
  page.await("/^Leader n[13]/.test(text(all('#facts')[0]))");
  page.click("#actions button", "Transfer leadership");
  page.select("dialog select", "n2");
  confirm(page, "Transfer", "Done. n2 leads partition 1");
  CAF_CHECK(eventually([&] { return user.leader_of(1, 1).node == 1; }));
}

void change_the_map(browser& page) {
  page.click("#actions button", "Split");
  confirm(page, "Split", "Done. Partition 3 has taken a part of partition 1");
  page.await_text("#operations", "Done 1 → 3");
  page.click("#actions button", "Merge");
  page.type("dialog [name=source]", "99");
  page.await(
    "/Not possible|no partition 99/.test(text(all('dialog')[0])) && all('dialog button.main:enabled').length === 0");
  page.type("dialog [name=source]", "3");
  confirm(page, "Merge", "Done. Partition 1 has the data of partition 3");
  page.go("/partitions/2");
  open_destructive(page, "#actions", "Remove", "2");
  confirm(page, "Remove", "Done. Partition 2 is removed");
  page.await("all('#partitions tbody a[href*=partitions]').map(text).join() === '0,1'");
}

void reseed_own_replica(browser& page, const cluster& servers) {
  page.go("/partitions/1");
  page.await_text("#facts", "Leader n2");
  page.click("#actions summary", "Destructive actions");
  page.click("#actions button", "Reseed");
  page.await_text("dialog", "Risky");
  confirm(page, "Reseed", "Done. n1 has the state of the leader");
  CAF_CHECK(eventually([&] { return contains(servers.output_of(0), "/v1/partitions/1/reseed"); }));
}

/// The only replica of the source pauses, so the split cannot end before its cancellation.
void cancel_a_split(browser& page, cluster& servers, client& user) {
  page.go("/partitions/1");
  page.click("#actions button", "Replicas");
  page.type("dialog [name=factor]", "1");
  page.await_text("dialog", "Dangerous");
  page.type("dialog [name=confirm]", "1");
  confirm(page, "Set", "Done.");
  page.await("text(all('#facts')[0]).includes('Voters 1 of 1') && text(all('h1')[0]).includes('Healthy')");
  auto host = static_cast<std::size_t>(std::stoi(page.value_of("text(all('#facts a')[0]).slice(1) - 1")));
  auto other = other_than(host, host);
  CAF_REQUIRE(eventually([&] { return user.lead(other, 0); }));
  page.await("location.href = '" + console_of(servers, other) + "#/partitions'");
  servers.pause(host);
  change_partitions split = split_partition{.source = partition_id{1}};
  split.wait = false;
  CAF_REQUIRE_EQUAL(user.change(other, split).reason, "");
  page.click("#operations button", "Cancel");
  page.click("dialog button", "Cancel the split");
  page.await("text(all('dialog')[0]).includes('rolling back') || void all('dialog button.main:enabled')[0]?.click()");
  page.click("dialog button", "Close");
  servers.resume(host);
  page.await_text("#reports", "Done. The split is rolled back");
  page.click("#reports button", "Dismiss");
  page.await_text("#operations", "Cancelled");
}

// -- keys and permissions --------------------------------------------------------------------------------------------------

void create_key(browser& page, const std::string& key, const std::string& value, const std::string& report = "Done.") {
  page.go("/keys");
  page.click("button", "New key");
  page.type("dialog [name=key]", key);
  page.type("dialog [name=value]", value);
  confirm(page, "Create", report);
}

void browse_keys(browser& page) {
  create_key(page, "other/secret", "1");
  create_key(page, "other/secret", "2", "Failed.");
  page.await(
    "window.fetch = (real => (path, how) => path.endsWith('lost') ? Promise.reject() : real(path, how))(fetch)");
  create_key(page, "other/lost", "3", "Outcome unknown.");
  create_key(page, "shop/\xE2\x80\xAEtxt.exe", "reversed");
  create_key(page, "shop/" + hostile, hostile);
  page.await_text("#key pre", hostile);
  check_phone(page);
  page.click("#actions button", "Change");
  page.type("dialog [name=value]", "second value");
  confirm(page, "Save", "Done.");
  page.await_text("#key pre", "second value");
  page.click("#actions button", "Change");
  page.await("fetch('/v1/kv/' + encodeURIComponent(new URLSearchParams(location.hash.split('?')[1]).get('key')), "
             "{method: 'PUT', body: new Uint8Array([255, 0]), headers: {Authorization: 'Bearer "
             + test::token_of("admin") + "'}}).then(x => x.ok)");
  confirm(page, "Save", "Failed."); // another client was faster
  page.await_text("#key pre", "ff 00");
  page.click("nav a", "Keys");
  page.type("[name=prefix]", "sh");
  page.press("Enter");
  page.await("all('#keys a').map(text).join() === 'shop/'");
  page.click("#keys a", "shop/");
  page.await_text("#keys", "\\u202etxt.exe");
  check_phone(page);
  page.click("#keys a", hostile);
  open_destructive(page, "#actions", "Delete", "delete");
  confirm(page, "Delete", "Done. The key is deleted");
  page.await("all('#keys a').map(text).join() === '\\\\u202etxt.exe'");
}

/// Lets the page see 10,000 partitions. Their sizes, loads and lags peak at the ids 7000, 8000 and 9000.
constexpr const char* many_partitions = R"(
  window.fetch = (real => async (path, options) => {
    const answer = await real(path, options);
    if (path !== '/v1/cluster') return answer;
    const cluster = await answer.json(), ids = [...Array(10000).keys()], peak = at => ids.map(id => 10000 - Math.abs(id - at));
    for (const [name, column] of Object.entries(cluster.partitions)) cluster.partitions[name] = ids.map(() => column[0]);
    Object.assign(cluster.partitions, {id: ids, state_bytes: peak(7000), rate: peak(8000), lag: peak(9000)});
    cluster.partitions.lag[0] = null;
    cluster.partitions.health[4321] = cluster.health_names.indexOf('no_leader');
    return Response.json({...cluster, interval_ms: 2000});
  })(fetch))";

void await_first_row(browser& page, const std::string& id) {
  page.await("text(all('#partitions tbody a')[0]) === '" + id + "'");
}

} // namespace

CAF_TEST(the console shows a dead node and a lost majority and the loss of its own node) {
  if (lacks_browser())
    return;
  with_healthy_cluster(with_http(2), [](cluster& servers, client& user) {
    browser page{console_of(servers, 0)};
    see_health_and_load(page, user);
    see_dead_node(page, servers);
    see_outage(page, servers);
    see_lost_contact(page, servers);
    check_no_errors(page);
  });
}

CAF_TEST(each action on nodes and partitions asks first and reports its end) {
  if (lacks_browser())
    return;
  auto options = with_http(2);
  options.serves_store = true;
  with_healthy_cluster(options, [](cluster& servers, client& user) {
    browser page{console_of(servers, 0)};
    move_leaders(page, user);
    change_the_map(page);
    reseed_own_replica(page, servers);
    cancel_a_split(page, servers, user);

    page.go("/partitions");
    page.click("button", "Replication factor");
    page.type("dialog [name=factor]", "3");
    confirm(page, "Set", "Done.");
    page.go("/events?show=audit");
    for (const auto* request : {"/v1/members/n2/drain", "/v1/partitions/2/remove", "/v1/replication-factor"})
      page.await_text("#events", request);

    page.go("/nodes/n3");
    open_destructive(page, "#actions", "Remove", "n3");
    confirm(page, "Remove", "Done. n3 is no longer a member");
    CAF_CHECK(user.await_voters(0, {0, 1}));
    page.await("all('#nodes a').map(text).join() === 'n1,n2'");
    check_no_errors(page);
  });
}

CAF_TEST(the console offers keys and actions by the permission of the token and shows hostile names as text) {
  if (lacks_browser())
    return;
  temporary_directory directory;
  auto others = test::credential_line("admin", "administer", test::token_of("admin")) + "* read\n";
  auto file = test::write_credentials(
    directory / "credentials", others + test::credential_line("watcher", "monitor", test::token_of("watcher"))
                                 + test::credential_line("shop", "read", test::token_of("shop"), "prefix=shop/"));
  auto options = with_http(2);
  options.nodes = 1;
  options.serves_store = true;
  options.cluster_id = hostile;
  options.arguments.push_back("--credentials-file=" + file);
  with_cluster(options, [&](cluster& servers, client&) {
    browser page{console_of(servers, 0)};
    page.await_text("#top", hostile);
    page.click("#caller button", "Sign in");
    sign_in(page, test::token_of("wrong"));
    page.await_text(".sign-in .note", "token");
    check_phone(page);
    sign_in(page, test::token_of("admin"));
    page.await_text("#caller", "admin · administer");
    browse_keys(page);
    page.go("/events?show=audit");
    page.await_text("#events", "Rejected GET /v1/whoami");

    page.click("#caller button", "Sign out");
    page.click("#caller button", "Sign in");
    sign_in(page, test::token_of("shop"));
    page.await_text("#caller", "shop · read in shop/");
    page.click("nav a", "Keys");
    page.await("all('#keys a').map(text).join() === 'shop/'");
    CAF_CHECK_EQUAL(page.value_of("all('main button').map(text)"), "Reload,List");
    page.go("/keys?key=other/secret");
    page.await_text("#key .note", "shop/");

    page.click("#caller button", "Sign out");
    page.click("#caller button", "Sign in");
    sign_in(page, test::token_of("watcher"));
    page.await_text("main", "your credential lacks the permission for it");
    CAF_CHECK_EQUAL(page.value_of("all('nav a').map(text)"), "Overview,Nodes,Partitions,Events");
    for (const auto* view : {"/nodes/n1", "/partitions/1"}) {
      page.go(view);
      page.await("all('#events').length === 1");
      CAF_CHECK_EQUAL(page.value_of("all('#actions').length"), "0");
    }
    check_no_errors(page);
    test::write_credentials(file, others);
    page.await("all('.sign-in').length === 1 && all('nav a').length === 0 && sessionStorage.length === 0");
  });
}

CAF_TEST(ten thousand partitions sort and open by the keyboard) {
  if (lacks_browser())
    return;
  auto options = with_http(2);
  options.nodes = 1;
  with_cluster(options, [](cluster& servers, client&) {
    browser page{console_of(servers, 0)};
    page.await_text("#verdict", "Seen from n1");
    for (auto i = 0; i < 4; ++i)
      page.press("Tab");
    page.press("Enter");
    page.await("text(all('h1')[0]) === 'Partitions' && document.activeElement.id === 'view'");
    page.await("all('#map canvas')[0].focus(), true");
    page.press("End");
    page.press("ArrowLeft");
    page.await_text("#map .pointed", "Partition 1 · Healthy · led by n1");
    page.press("Enter");
    page.await_text("#replicas", "n1 Leader");

    page.await(many_partitions);
    page.click("nav a", "Partitions");
    page.await_text(".pager", "1 to 50 of 10,000");
    CAF_CHECK_EQUAL(page.value_of("document.querySelectorAll('*').length < 2000"), "true");
    for (const auto& [column, id] : {std::pair{"Size", "7000"}, {"Load", "8000"}, {"Lag", "9000"}}) {
      page.click("th button", column);
      await_first_row(page, id);
    }
    page.press("Enter"); // the order turns, and a lag that is not known stays last
    await_first_row(page, "1");
    page.click(".pager button", "Next");
    await_first_row(page, "51");
    check_phone(page);
    page.type(".filters input", "9999");
    await_first_row(page, "9999");
    page.go("/partitions");
    page.click("button", "With problems");
    page.await_text("#map", "1 no leader");
    await_first_row(page, "4321");
    check_no_errors(page);
    CAF_CHECK(contains(page.value_of("document.body.innerHTML = '<b>markup</b>'"), "TrustedHTML"));
  });
}

static void repair_desks(browser& page) {
  auto open_actor = [&](const std::string& name) {
    page.go("/actors/desk");
    page.type("[name=actor]", name);
    page.press("Enter");
    page.await_text("#actions", "Send");
  };
  open_actor("new" + hostile);
  page.click("#actions button", "Suspend");
  page.type("dialog [name=reason]", "<b>a&b</b>");
  confirm(page, "Suspend", "Done.");
  page.await_text("#waits", "<b>a&b</b>");
  page.await_text("#actor", "The actor has no state");
  open_destructive(page, "#actions", "Set the state", "set");
  page.type("dialog [name=body]", R"({"letters": 9007199254740995})");
  confirm(page, "Set", "Done.");
  page.await_text("#actor", "9007199254740995");
  check_phone(page);

  open_actor("front");
  page.click("#actions button", "Send a message");
  page.select("dialog select", "forward");
  page.type("dialog [name=body]", R"({"to": "new<img src=x onerror=\"alert(1)\">&amp;#?%2F"})");
  confirm(page, "Send", "Done. The handler has run");
  open_destructive(page, "#actions", "Purge", "purge");
  confirm(page, "Purge", R"("message":"letter")");
  open_actor(hostile);
  open_destructive(page, "#actions", "Destroy", "destroy");
  confirm(page, "Destroy", "Done.");
  page.await_text("#actor", "does not exist");

  page.go("/actors?kind=suspended_actor");
  page.click("#problems button", "Resume");
  confirm(page, "Resume", "Done.");
  page.await_text("#problems", "There is no such problem");
  page.click("#types a", "desk");
  open_destructive(page, "#actions", "Suspend", "suspend");
  confirm(page, "Suspend", "Done.");
  page.await_text("#view .note", "The type desk is suspended");
  page.click("#actions button", "Resume");
  confirm(page, "Resume", "Done.");
  page.await("all('#view .note').length === 0");
}

static void browse_hostile_rows(browser& page) {
  page.click("nav a", "Overview");
  page.click("#findings a", "desk clerk" + hostile);
  page.await_text("#waits", "the desk is <b>closed</b>");
  page.await_text("#waits", "The result of await_open from desk closed" + hostile);
  page.await_text("#timers", hostile);
  page.await_text("#timers", "base64 /w==");
  page.await_text("#history", "letter to desk closed" + hostile);
  page.await("all('#table-files tbody tr').length === 20 && all('#dead_letters tbody tr').length === 2");
  page.click("#table-files a", "Next");
  page.await("all('#table-files tbody tr').map(x => text(x).slice(1, 3)).join() === '30,31,32,33,34'");
  check_phone(page, "hostile");
  check_no_errors(page);
  page.click("#dead_letters button", "Delete");
  page.type("dialog [name=confirm]", "delete");
  confirm(page, "Delete", "Done.");
  page.await("all('#dead_letters tbody tr').length === 1");
  page.click("#asks a", "desk closed" + hostile);
  page.await_text("#waiting_asks", "desk clerk" + hostile);
}

/// A slow participant keeps the transaction open, and so another one locked.
static void show_lock(browser& page, const durable_node& desks) {
  auto side_of = [](const std::string& name) { return durable::hash_of({"desk", name}) > key_hash_max / 2; };
  std::string guest = "guest";
  while (side_of(guest) == side_of("chair"))
    guest += 's';
  std::jthread caller{[&] { call(desks.actor<office::desk>("chair"), office::convene{guest}); }};
  auto release = [](std::atomic<bool>* flag) {
    *flag = false;
    flag->notify_all();
  };
  std::unique_ptr<std::atomic<bool>, decltype(release)> until_the_end{&office::keeps_dawdling};
  CAF_CHECK(eventually([&] { return call(desks.inspector(), show_actor{{"desk", guest}, "locks"}).ok(); }));
  page.go("/actors/desk/" + guest);
  page.await_text("#waits", "The end of a transaction of desk chair");
  page.await_text("#locks", "open_up");
}

CAF_TEST(the console shows a lock with its coordinator) {
  if (lacks_browser())
    return;
  temporary_directory directory;
  test::middleman_config config;
  caf::actor_system system{config};
  auto settings = raft_config::quick();
  settings.host = own_address();
  settings.port = next_port();
  settings.http_port = next_port();
  settings.data_dir = directory / "data";
  settings.initial_partitions = 2;
  auto desks = spawn_durable<office::desk>(system, settings).value();
  try {
    browser page{"http://" + settings.host + ":" + std::to_string(settings.http_port) + "/"};
    page.await_text("#metrics-durable", "desk");
    show_lock(page, desks);
    check_no_errors(page);
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
  call(desks.node(), stop{});
}

CAF_TEST(the console shows and repairs durable actors and retries and deletes dead letters) {
  if (lacks_browser())
    return;
  temporary_directory directory;
  test::middleman_config config;
  caf::actor_system system{config};
  auto settings = raft_config::quick();
  settings.node_name = "<b>n1";
  settings.host = own_address();
  settings.port = next_port();
  settings.http_port = next_port();
  settings.data_dir = directory / "data";
  auto desks = spawn_durable<office::desk>(system, settings, durable_options{}.keep_history<office::desk>()).value();
  try {
    CAF_CHECK(static_cast<bool>(call(desks.actor<office::desk>("front"), office::forward{hostile})));
    browser page{"http://" + settings.host + ":" + std::to_string(settings.http_port) + "/"};
    page.await_text("#metrics-durable", "desk");
    page.await_text("#findings", "ead letter");
    check_phone(page);
    page.click("#nodes a", "<b>n1");
    page.await_text("#facts", "No connection to none");
    CAF_CHECK_EQUAL(page.value_of("all('nav a').map(text)"), "Overview,Nodes,Partitions,Events,Actors");
    page.click("nav a", "Actors");
    page.await_text("#problems", "letter from desk front to desk " + hostile + " the desk is <b>closed</b>");
    check_phone(page);
    CAF_CHECK(static_cast<bool>(call(desks.actor<office::desk>(hostile), office::open_up{})));
    page.click("#problems button", "Retry");
    confirm(page, "Retry", "Done.");
    page.await_text("#problems", "There is no such problem");
    page.click("#types a", "desk");
    page.click("#names a", hostile);
    page.await("text(all('#actor pre')[0]).includes('9007199254740993') || void all('.heading button')[0].click()");

    CAF_CHECK(static_cast<bool>(call(desks.actor<office::desk>("front"), office::forward{"back"})));
    auto has_problems = [&] {
      return !call(desks.inspector(), list_problems{"desk", problem_kind::dead_letter}).value().problems.empty();
    };
    CAF_CHECK(eventually(has_problems));
    page.go("/actors?kind=dead_letter");
    page.click("#problems button", "Delete");
    page.type("dialog [name=confirm]", "delete");
    confirm(page, "Delete", "Done. The dead letter is deleted");
    CAF_CHECK(!has_problems());
    repair_desks(page);
    CAF_CHECK(call(desks.actor<office::desk>("clerk" + hostile), office::file_away{hostile}).ok());
    browse_hostile_rows(page);
    check_no_errors(page);
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
  call(desks.node(), stop{});
}

// -- finding actors ---------------------------------------------------------------------------------------------------

namespace {

/// Waits until the list has this many rows, from `first` to `last`.
void await_actors(browser& page, int rows, const std::string& first, const std::string& last) {
  page.await(fmt::format("(x => [x.length, x[0], x.at(-1)].join())(all('#names td.name').map(text)) === '{},{},{}'",
                         rows, first, last));
}

/// The orders 100 to 159 are charging, and a higher number is older.
void place_indexed_orders(const durable_node& shop) {
  using namespace indexed_orders;
  auto place = [&](const std::string& name, const update& content) {
    CAF_REQUIRE(call(shop.actor<unindexed_order>(name), content).ok());
  };
  for (auto i = 100; i < 160; ++i)
    place(std::to_string(i), {order_phase::charging, january(160 - i)});
  place("done", {order_phase::delivered, january(1), hostile});
  place("large", oversized_order());
}

void filter_orders_by_phase(browser& page) {
  page.select("#filter .head select", "by_phase");
  page.type("[name='where.since']", "2030-01-01T00:00:00Z");
  page.press("Enter");
  page.await_text("#names", "A value for since needs one for phase too");
  page.type("[name='where.phase']", "charging");
  page.click("#filter button", "Find");
  await_actors(page, 1, "159", "159");
  page.go("/actors/order?index=by_phase&where.phase=paying");
  page.await_text("#names .note", "one of reserving, charging, delivered");
  page.type("[name='where.phase']", "charging");
  page.press("Enter");
  await_actors(page, 50, "159", "110");
  page.click("#names a", "Next");
  await_actors(page, 10, "109", "100");
  page.type("[name=from]", "2030-01-02T00:00:00Z");
  page.type("[name=until]", "2030-01-08T00:00:00Z");
  page.select("[name=order]", "descending");
  page.click("#filter button", "Find"); // begins at the first page again
  await_actors(page, 6, "153", "158");
  check_phone(page, "find");
  page.await("history.back(), true");
  await_actors(page, 10, "109", "100");
  CAF_CHECK_EQUAL(page.value_of("all('.condition input, .condition select').map(x => x.value)"), "charging,,,,");
}

} // namespace

CAF_TEST(the console lists actors with their states and filters them by an index) {
  using namespace indexed_orders;
  if (lacks_browser())
    return;
  temporary_directory directory{true};
  test::middleman_config config;
  caf::actor_system system{config};
  auto settings = raft_config::quick();
  settings.host = own_address();
  settings.data_dir = directory / "data";
  settings.initial_partitions = 2;
  auto shop = spawn_durable<unindexed_order>(system, settings).value();
  place_indexed_orders(shop);
  call(shop.node(), stop{});
  settings.http_port = next_port();
  shop = spawn_durable<order>(system, settings).value();
  try {
    browser page{"http://" + settings.host + ":" + std::to_string(settings.http_port) + "/#/actors/order"};
    await_actors(page, 50, "100", "149");
    page.await_text("#names", R"( ago) {"phase": "charging", "since": "2030-03-01T00:00:00Z", "coupon": ""} 101)");
    page.click("#names a", "Next");
    page.await_text("#names", "the state is too large for a list");
    page.await("text(all('#filter')[0] ?? document.body).includes('by_coupon is being built: 1 of 2 partitions') "
               "|| void all('.heading button')[0].click()"); // the indexes may be newer than the page
    check_phone(page, "actors");
    filter_orders_by_phase(page);

    page.select("#filter .head select", "by_coupon");
    page.type("[name='where.coupon']", hostile);
    page.press("Enter");
    page.await_text("#names", "once the index is built");
    CAF_CHECK(call(shop.actor<order>("large"), update{}).ok());
    await_actors(page, 1, "done", "done"); // without a reload
    CAF_CHECK_EQUAL(page.value_of("all('#filter .note').length"), "0");
    check_no_errors(page);
    page.click("#names a", "done");
    page.await_text("#actor", "last changed");
    page.go("/actors/order?index=by_stage");
    page.await_text("#names", "The type order has no index by_stage");
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
  call(shop.node(), stop{});
}

// -- three stuck orders (docs/operations/stuck-actor.md) -----------------------------------------------------

namespace {

/// Sends a request to n1 until its response has this text, and restarts crashed nodes as systemd would.
void await_shop(cluster& servers, const std::string& path, const std::string& body, const std::string& text) {
  httplib::Client shop{"http://" + to_string(servers.http_address(0))};
  auto has_text = [&] {
    for (std::size_t i = 0; i < servers.size(); ++i)
      if (!servers.process(i).alive())
        servers.kill(i), servers.start(i);
    auto response = body.empty()
                      ? shop.Get("/v1/actors/" + path)
                      : shop.Post("/v1/actors/" + path, {{"Idempotency-Key", "1"}}, body, "application/json");
    return response && response->status == 200 && contains(response->body, text);
  };
  if (!eventually(has_text))
    throw test_failure{path + " never responds with " + text + "\n" + servers.describe()};
}

void place_stuck_orders(cluster& servers) {
  await_shop(servers, "stock/tea/fill", R"({"pieces": 10})", "{}");
  await_shop(servers, "order/17/place", R"({"article": "lamp", "pieces": 3})", "{}");
  await_shop(servers, "stock/lamp", "", R"("rows":1)");
  await_shop(servers, "stock/lamp/fill", R"({"pieces": 10})", "{}");
  await_shop(servers, "order/19/place", R"({"article": "tea", "instalments": 0})", "{}");
  await_shop(servers, "order/19", "", "SIGFPE");
  await_shop(servers, "order/18/place", R"({"article": "tea", "provider": "oldpay"})", "{}");
}

void compose(browser& page, const std::string& choice, const std::string& expected, const std::string& json) {
  page.select("dialog select", choice);
  page.await("all('dialog textarea')[0].value.includes('" + expected + "')");
  page.type("dialog textarea", json);
}

void repair_forgotten_reply(browser& page) {
  page.click("#metrics-durable a", "order"); // nothing has failed, so there is no finding
  page.click("#names a", "17");
  page.await_text("#waits", "It sent reserve to stock lamp");
  page.await_text("#actor", R"("phase": "reserving")");
  page.await_text("#timers", "reminder remind");
  check_phone(page, "forgotten-reply");
  page.click("#waits a", "stock lamp");
  page.await_text("#table-backorders", R"("17" {"pieces": 3})");
  page.await("/a client fill .* nothing .* order 17 reserve .* nothing$/.test(text(all('#history')[0]))");
  check_phone(page, "forgotten-reply-stock");
  page.click("#waits button", "Send a message");
  compose(page, "serve_backorder", R"("order": "")", R"({"order": "71"})");
  submit(page, "Send", "no such backorder");
  page.await("all('dialog button').every(x => x.dispatchEvent(new MouseEvent('click', {detail: 2})))");
  page.await_text("dialog", "no such backorder"); // a double click does not dismiss it
  page.click("dialog button", "Back");
  page.type("dialog textarea", R"({"order": "17"})");
  check_phone(page, "send");
  confirm(page, "Send", "Done.");
  page.await_text("#history", "reserved to order 17");
  page.await_text("#actor", R"("pieces": 7)");
  page.click("#history a", "order 17");
}

void repair_failing_provider(browser& page) {
  page.click("#findings a", "order 18");
  page.await_text("#waits", "oldpay: 503 Service Unavailable");
  page.await_text("#effects", R"(charge {"provider": "oldpay", "cents": 500})");
  check_phone(page, "failing-provider");
  page.click("#waits button", "Retry");
  confirm(page, "Retry", "Done.");
  page.click("#waits button", "Give up");
  page.await_text("dialog", "An earlier attempt may have succeeded");
  page.type("dialog [name=confirm]", "give up");
  confirm(page, "Give up", "Done.");
  page.await_text("#history", "unknown<charge>");
  page.await_text("#history", "the effect charge with the id");
  page.click("#waits button", "Send a message");
  compose(page, "pay", R"("provider": "")", R"({"provider": "newpay"})");
  // The response is lost. A second dialog must reuse the key, or the order would reject the second payment.
  page.await("window.fetch = (real => (path, how) => how.method !== 'POST' ? real(path, how) "
             ": real(path, how).then(() => { window.fetch = real; throw 0; }))(fetch)");
  confirm(page, "Send", "Outcome unknown.");
  page.click("#actions button", "Send a message");
  compose(page, "pay", R"("provider": "")", R"({"provider": "newpay"})");
  confirm(page, "Send", "Done.");
}

void repair_crashed_handler(browser& page) {
  page.click("#findings a", "order 19");
  page.await_text("#waits", "reserved crashed with SIGFPE");
  page.await_text("#actor", R"("instalments": 0)");
  check_phone(page, "crashed-handler");
  page.click("#history a", "stock tea");
  page.await_text("#outbox", R"(order 19 reserved {"cents": 500})");
  page.click("#waits a", "order 19");
  page.click("#waits button", "Set the state");
  compose(page, "wanted", R"("instalments": 0)", R"({"wanted": {"instalments": 1}})");
  page.type("dialog [name=confirm]", "set");
  confirm(page, "Set", "Done.");
  page.click("#waits button", "Resume");
  confirm(page, "Resume", "Done.");
}

} // namespace

CAF_TEST(an operator finds out why three orders are stuck and repairs them with the console alone) {
  if (lacks_browser())
    return;
  auto options = with_http(2);
  options.application = KOMMANDER_FAULTY_SHOP;
  options.arguments = {"--enable-leader-balancer=false", "--disk-stall-timeout=30s"};
  with_cluster(options, [](cluster& servers, client& user) {
    place_stuck_orders(servers);
    user.await_all_ready();
    browser page{console_of(servers, 0)};
    page.await_text("#findings a", "order 18");
    check_phone(page, "overview");
    for (auto repair : {repair_crashed_handler, repair_forgotten_reply, repair_failing_provider}) {
      repair(page);
      page.await_text("#actor", R"("phase": "delivered")");
      page.await_text("#waits", "No effect, ask or outgoing message is pending");
      page.screenshot("repaired");
      page.click("nav a", "Overview");
    }
    page.await("all('#verdict').length === 1 && all('#findings a[href*=actors]').length === 0");
    CAF_CHECK_EQUAL(servers.running().size(), 3u);
    check_no_errors(page);
  });
}
