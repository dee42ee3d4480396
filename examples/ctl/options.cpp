#include "options.hpp"

#include "../kv/json.hpp"
#include "commands.hpp"
#include "completion.hpp"

#include <CLI/CLI.hpp>

#include <charconv>
#include <iostream>

#include <unistd.h>

namespace ctl {

using namespace kommander;

namespace {

constexpr const char* using_keys = "Use the key-value store";
constexpr const char* using_actors = "Inspect durable actors";
constexpr const char* seeing = "See the cluster";
constexpr const char* moving = "Move leaders, change members";
constexpr const char* changing = "Change partitions";
constexpr const char* logging = "Use the log";
constexpr const char* saving = "Back up and restore";
constexpr const char* recovering = "After the loss of a majority, on a stopped node";
constexpr const char* storing = "The log of a stopped node";
constexpr const char* for_shell = "Shell";

constexpr const char* examples = R"(Examples:
  kommanderctl put users/ann Ann              then: kommanderctl get users/ann
  kommanderctl lock locks/report -- ./report  one such command runs at a time
  kommanderctl --node 10.0.0.1:7101 status    one node is enough: it names the others
  export KOMMANDER_NODES=10.0.0.1:7101,10.0.0.2:7101   instead of --node
  kommanderctl maintenance on n2              before n2 is stopped for maintenance
  kommanderctl split 1                        a new partition gets half of the keys
  kommanderctl partitions --json | jq .       for scripts
  kommanderctl split --help                   the options of a command
  source <(kommanderctl completion)           complete commands with the tab key

Exit status: 0 done, 1 refused without any effect, 2 wrong usage,
3 the outcome is unknown or the operation still runs, 4 no node answers.)";

/// Texts of options that need a check after the command line is complete.
struct raw_options {
  std::vector<std::string> nodes;
  std::vector<std::string> members;
  std::uint64_t timeout = 60;
  std::string survivor;
};

/// Shows the commands before the options.
class command_help : public CLI::Formatter {
public:
  std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode mode) const override {
    auto text = make_description(app) + make_usage(app, std::move(name)) + make_positionals(app)
                + make_subcommands(app, mode) + make_groups(app, mode) + "\n" + make_footer(app);
    return CLI::detail::find_and_replace(text, "\n\n\n", "\n\n");
  }
};

// -- options of all commands ----------------------------------------------------------------------------------------

void declare_connection(CLI::App& app, raw_options& raw, options& out) {
  const auto* group = "Connection";
  auto& security = out.where.security.security;
  app.add_option("--node", raw.nodes, "Client port of any node (default: 127.0.0.1:7101)")
    ->delimiter(',')
    ->allow_extra_args(false)
    ->envname("KOMMANDER_NODES")
    ->group(group)
    ->option_text("HOST:PORT");
  app
    .add_option("--cluster-id", out.where.security.cluster_id, "Name of the cluster, for its secret (default: default)")
    ->envname("KOMMANDER_CLUSTER_ID")
    ->group(group)
    ->option_text("NAME");
  app.add_option("--client-secret-file", security.shared_secret_file, "File with the secret of clients")
    ->envname("KOMMANDER_CLIENT_SECRET_FILE")
    ->group(group)
    ->option_text("FILE");
  app.add_option("--certificate", security.certificate_file, "PEM file with the certificate of this client")
    ->envname("KOMMANDER_CERTIFICATE")
    ->group(group)
    ->option_text("FILE");
  app.add_option("--private-key", security.private_key_file, "PEM file with its private key")
    ->envname("KOMMANDER_PRIVATE_KEY")
    ->group(group)
    ->option_text("FILE");
  app.add_option("--authorities", security.authorities_file, "PEM file with the authorities of the nodes")
    ->envname("KOMMANDER_AUTHORITIES")
    ->group(group)
    ->option_text("FILE");
  app.add_option("--http-token-file", out.http_token_file, "File with the token of the HTTP ports")
    ->envname("KOMMANDER_HTTP_TOKEN_FILE")
    ->group(group)
    ->option_text("FILE");
  app.add_option("--pinned-certificate", security.pinned_certificates, "SHA-256 of a node's certificate, repeatable")
    ->delimiter(',')
    ->allow_extra_args(false)
    ->envname("KOMMANDER_PINNED_CERTIFICATE")
    ->group(group)
    ->option_text("HEX");
  app
    .add_option("--require-tls", security.require_tls,
                "true or false (default: TLS beyond this machine, and with authorities or a pin)")
    ->check(CLI::IsMember({"true", "false"}))
    ->envname("KOMMANDER_REQUIRE_TLS")
    ->group(group)
    ->option_text("BOOL");
}

void declare_common(CLI::App& app, raw_options& raw, options& out) {
  const auto* group = "Output and questions";
  app.add_flag("--json", out.json, "Print JSON for scripts")->group(group);
  app.add_flag("-y,--yes", out.yes, "Answer all questions with yes")->group(group);
  app.add_option("--timeout", raw.timeout, "Time to wait for an operation without progress (default: 60)")
    ->check(CLI::Range(1, 86'400))
    ->group(group)
    ->option_text("SECONDS");
}

// -- commands -------------------------------------------------------------------------------------------------------

class declarations {
public:
  declarations(CLI::App& app, raw_options& raw, options& out) : app_{app}, raw_{raw}, out_{out} {
    // nop
  }

  void declare_all() {
    declare_keys();
    declare_prefixes();
    declare_lock();
    declare_actors();
    declare_look();
    declare_nodes();
    declare_map();
    declare_log();
    declare_streams();
    declare_backup();
    declare_recovery();
    add(for_shell, "completion", "Print the completion for bash", nullptr);
    add("", "names", "Print the names of the members", show_names);
    complete_options(app_);
  }

private:
  static void complete_options(CLI::App& parent) {
    // CLI11 would read -1 as the largest number.
    CLI::Validator not_negative{
      [](const std::string& x) { return x.starts_with('-') ? x + " is negative" : std::string{}; }, ""};
    for (auto* command : parent.get_subcommands({})) {
      for (auto* option : command->get_options()) {
        if (option->get_type_name().find("UINT") != std::string::npos)
          option->check(not_negative);
        if (option->get_positional())
          option->type_name(""); // the name says enough
      }
      complete_options(*command);
    }
  }

  CLI::App& add(const char* group, const char* name, const char* text, void (*run)(const options&)) {
    return add_to(app_, group, name, text, run);
  }

  CLI::App& add_to(CLI::App& parent, const char* group, const char* name, const char* text,
                   void (*run)(const options&)) {
    auto* command = parent.add_subcommand(name, text);
    command->group(group)->fallthrough()->callback([this, run] { out_.run = run; });
    command->footer("Options of all commands: kommanderctl --help");
    return *command;
  }

  void add_partition(CLI::App& command) {
    command.add_option("PARTITION", out_.partition, "Number of the partition")->required();
  }

  /// Declares where a request for a state machine goes.
  void add_destination(CLI::App& command) {
    auto take = [this](const std::string& text) {
      std::uint64_t number = 0;
      auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
      if (error == std::errc{} && end == text.data() + text.size())
        out_.partition = number;
      else if (text != "auto")
        throw CLI::ValidationError{"PARTITION", "\"" + text + "\" is neither a number nor auto"};
    };
    command.add_option_function<std::string>("PARTITION", take, "Number of the partition. auto: the owner of --key")
      ->required();
    command.add_option("--key", out_.key, "Key of the request. A partition refuses keys that it does not own")
      ->option_text("KEY");
  }

  void add_moves_data(CLI::App& command) {
    command.add_flag("--application-moves-data", out_.application_moves_data,
                     "Only the owner of the keys changes; for state machines that cannot move data");
  }

  static void add_folder(CLI::App& command, const char* name, std::string& path, const char* text) {
    command.add_option(name, path, text)->required()->option_text("FOLDER");
  }

  static void add_adapter(CLI::App& command, const char* name, std::string& adapter) {
    command.add_option(name, adapter, "auto, segment, rocksdb or sqlite (default: " + adapter + ")")
      ->check(CLI::IsMember({"auto", "segment", "rocksdb", "sqlite"}))
      ->option_text("NAME");
  }

  void add_ttl(CLI::App& command, const char* text) {
    auto take = [this](const std::string& seconds) {
      try {
        out_.store.ttl = kv::web::read_ttl(seconds);
      } catch (const failure& why) {
        throw CLI::ValidationError{"--ttl", why.message};
      }
    };
    command.add_option_function<std::string>("--ttl", take, text)->option_text("SECONDS");
  }

  CLI::Option* add_if_revision(CLI::App& command) {
    auto take = [this](const std::string& digits) {
      auto expected = kv::web::revision_of(digits);
      if (!expected)
        throw CLI::ValidationError{"--if-revision", "\"" + digits + "\" is no revision. Use that of get --json"};
      out_.store.expected = expected->value();
    };
    return command.add_option_function<std::string>("--if-revision", take, "Only if the key has this revision")
      ->option_text("REVISION");
  }

  void declare_keys() {
    auto& put = add(using_keys, "put", "Write a key", put_value);
    put.add_option("KEY", out_.key, "Key, such as users/ann")->required();
    put.add_option_function<std::string>(
      "VALUE", [this](const std::string& text) { out_.store.value = text; }, "Its value. -: standard input");
    put.add_option("--file", out_.store.file, "File with the value, instead of VALUE")->option_text("FILE");
    put
      .add_flag_callback(
        "--if-absent", [this] { out_.store.expected = 0; }, "Only if the key does not exist")
      ->excludes(add_if_revision(put));
    add_ttl(put, "The key is removed after this time");
    add(using_keys, "get", "Print the value of a key. Exit status 1: it is absent", get_value)
      .add_option("KEY", out_.key, "Key to read")
      ->required();
    auto& removal = add(using_keys, "del", "Remove a key. Exit status 1: it is absent", delete_value);
    removal.add_option("KEY", out_.key, "Key to remove")->required();
    add_if_revision(removal);
    auto& work = add(using_keys, "txn", "Change several keys of one folder together", run_transaction);
    work.add_option("JSON", out_.text, "The transaction (default: standard input)");
    work.footer(R"(Example:
  kommanderctl txn '{"expect": [{"key": "users/bob", "exists": false}],
    "put": [{"key": "users/bob", "value": "Bob"}], "delete": ["users/ann"]}'
Options of all commands: kommanderctl --help)");
    for (auto* command : {&put, &removal, &work})
      command
        ->add_option("--idempotency-key", out_.store.idempotency_key, "A repetition with this text changes nothing")
        ->check([](const std::string& text) { return text.empty() ? "the text is empty" : std::string{}; })
        ->option_text("TEXT");
  }

  void declare_prefixes() {
    auto& listing = add(using_keys, "list", "Print the keys with a prefix, and their values", list_values);
    listing.add_flag("--keys-only", out_.store.keys_only, "Leave the values out");
    auto& watching = add(using_keys, "watch", "Print each change of the keys with a prefix", watch_values);
    watching.add_flag("--exact", out_.store.exact, "PREFIX is the only key");
    watching.add_option("--position", out_.store.position, "Continue after this position, from watch --json")
      ->option_text("POSITION");
    for (auto* command : {&listing, &watching}) {
      command->add_option("PREFIX", out_.key, "Beginning of the keys (default: all keys)");
      command->add_option("--count", out_.lines, "End after this number of lines")->option_text("NUMBER");
    }
  }

  void declare_lock() {
    auto& locking = add(using_keys, "lock", "Hold a lock while a command runs: lock NAME -- COMMAND", run_with_lock);
    locking.add_option("NAME", out_.key, "Key of the lock, such as locks/report")->required();
    add_ttl(locking, "Time for which a dead holder keeps the lock (default: 15)");
    locking
      .add_option_function<double>(
        "--wait", [this](double seconds) { out_.store.wait.emplace(seconds); },
        "Exit with 1 if the lock is not free in this time (default: no limit)")
      ->check(CLI::Range(0.0, 1e8))
      ->option_text("SECONDS");
    locking.footer("COMMAND gets the fencing token in KOMMANDER_LOCK_TOKEN, and gives the exit status.\n"
                   "If the lease is not renewed in time, COMMAND is ended, and the exit status is 3.\n"
                   "Options of all commands: kommanderctl --help");
  }

  void declare_actors() {
    auto& actor = add(using_actors, "actor", "List and show actors; retry or delete dead letters", nullptr);
    actor.callback(nullptr)->require_subcommand(1); // its callback would run last
    auto add_command = [&](const char* name, const char* text, void (*run)(const options&)) {
      return &add_to(actor, "Commands", name, text, run);
    };
    CLI::Validator not_empty{[](const std::string& x) { return x.empty() ? "the text is empty" : std::string{}; }, ""};
    auto& wanted = out_.actors;
    add_command("types", "Count the actors, timers and problems of each type", show_actor_types);
    auto* listing = add_command("list", "Print the names of the actors of a type", list_actor_names);
    auto* showing = add_command("show", "Print the state of an actor. Exit status 1: it has none", show_actor_state);
    for (auto* command : {listing, showing})
      command->add_option("TYPE", wanted.type, "Type, from: kommanderctl actor types")->required()->check(not_empty);
    listing->add_option("--after", wanted.name, "Begin after this name")->option_text("NAME");
    showing->add_option("NAME", wanted.name, "Name of the actor")->required()->check(not_empty);
    auto* problems = add_command("problems", "List dead letters, failing effects, and what waits", list_actor_problems);
    problems->add_option("TYPE", wanted.type, "Type of the senders (default: all types)");
    problems->add_option("--kind", wanted.kind, "dead_letter, failing_effect, waiting_message or waiting_timer")
      ->check(CLI::IsMember({"dead_letter", "failing_effect", "waiting_message", "waiting_timer"}))
      ->option_text("KIND");
    for (auto* command : {listing, problems})
      command->add_option("--count", out_.lines, "End after this number of items")->option_text("NUMBER");
    for (auto* command : {add_command("retry", "Repeat messages, timers or effects now", retry_actor_problems),
                          add_command("delete", "Remove messages, timers or effects for good", delete_actor_problems)})
      command->add_option("ID", wanted.problems, "Ids, from: kommanderctl actor problems")
        ->required()
        ->check(not_empty);
  }

  void declare_look() {
    add(seeing, "status", "Show members, trouble and operations on one screen", show_status);
    add(seeing, "health", "Show the findings. Exit status 1: a partition takes no writes", show_health);
    add(seeing, "members", "List the members", show_members);
    add(seeing, "partitions", "List the partitions, or the replicas of one", show_partitions)
      .add_option("PARTITION", out_.partition, "Number of a partition");
    auto& top = add(seeing, "top", "Show rates and latencies, and refresh them", show_top);
    top.add_option("--interval", out_.interval, "Time between two pages (default: 2)")
      ->check(CLI::Range(0.1, 3600.0))
      ->option_text("SECONDS");
    top.add_option("--count", out_.pages, "Number of pages (default: no end on a terminal, else 1)")
      ->option_text("NUMBER");
    add(seeing, "settings", "Show the settings of a node", show_settings)
      .add_option("NODE", out_.node, "Name or number of a member");
    add(seeing, "metrics", "Show the metrics of a node, as Prometheus reads them", show_metrics)
      .add_option("NODE", out_.node, "Name or number of a member");
  }

  void declare_nodes() {
    auto& stop = add(moving, "can-stop", "Tell whether the others have caught up. Exit status 1: no", can_stop);
    stop.add_option("NODE", out_.nodes, "Names or numbers of the members to stop together")->required();
    stop.add_flag("--wait", out_.waits, "Ask again until they can stop, or until --timeout");
    add(moving, "drain", "Transfer all leaders away from a node", drain)
      .add_option("NODE", out_.node, "Name or number of a member")
      ->required();
    auto& maintenance = add(moving, "maintenance", "Let a node lead no partitions, until you end it", maintain);
    maintenance
      .add_option_function<std::string>(
        "on|off", [this](const std::string& text) { out_.on = text == "on"; }, "on: it begins. off: it ends")
      ->check(CLI::IsMember({"on", "off"}))
      ->required();
    maintenance.add_option("NODE", out_.node, "Name or number of a member")->required();
    auto& preference = add(moving, "prefer", "Set or list the preferred leaders", prefer);
    preference.add_option("NODE", out_.node, "Preferred leader (default: list all preferences)");
    preference.add_option("--zone", out_.zone, "Any node of this zone, instead of NODE")->option_text("ZONE");
    preference.add_flag("--none", out_.clears, "Remove the preference");
    preference.add_option("--partition", out_.partition, "Only for this partition (default: all without their own)")
      ->option_text("NUMBER");
    auto& transfer_command = add(moving, "transfer", "Transfer the leader of a partition", transfer);
    add_partition(transfer_command);
    transfer_command.add_option("NODE", out_.node, "New leader (default: the most complete replica)");
    auto& reseeding = add(moving, "reseed", "Replace the state of one replica by the leader's state", reseed_replica);
    reseeding.add_option("NODE", out_.node, "Name or number of the member with the wrong state")->required();
    add_partition(reseeding);
    add(moving, "remove-member", "Let a running node leave, or remove a dead one", remove_node)
      .add_option("NODE", out_.node, "Name or number of the member")
      ->required();
  }

  void declare_map() {
    auto& creation = add(changing, "create", "Create a partition", create);
    creation.add_option("--id", out_.other, "Its number (default: the next free one)")->option_text("NUMBER");
    creation.add_option("--keys", out_.keys, "First and last key hash, which must have no owner (default: no keys)")
      ->option_text("FIRST LAST");
    creation.add_option("--replicas", out_.factor, "Number of replicas (default: as for the other partitions)")
      ->option_text("NUMBER");
    auto& division = add(changing, "split", "Move half of the keys to a new partition", split);
    add_partition(division);
    division.add_option("--at", out_.boundary, "First key hash that moves (default: the middle)")
      ->check(CLI::Range(1u, key_hash_max))
      ->option_text("HASH");
    division.add_option("--into", out_.other, "Number of the new partition (default: the next free one)")
      ->option_text("NUMBER");
    add_moves_data(division);
    auto& union_command = add(changing, "merge", "Move all keys of SOURCE to SURVIVOR, and remove SOURCE", merge);
    union_command.add_option("SURVIVOR", out_.partition, "Partition that gets the keys")->required();
    union_command.add_option("SOURCE", out_.other, "Partition that ends")->required();
    add_moves_data(union_command);
    auto& removal = add(changing, "remove", "Delete a partition and its data", remove);
    add_partition(removal);
    removal.add_flag("--allow-unowned-keys", out_.allow_unowned_keys, "Its keys may remain without an owner");
    removal.add_flag("--force", out_.force, "Remove it without a leader, because a majority of its disks is lost");
    auto& replicas = add(changing, "replication", "Set the number of replicas", replicate);
    replicas.add_option("FACTOR", out_.factor, "Replicas per partition. 0: one on every member")->required();
    replicas.add_option("PARTITION", out_.partition, "Only for this partition (default: all)");
    add(changing, "cancel", "Roll an operation back", cancel)
      .add_option("OPERATION", out_.operation, "Number of the operation, from status")
      ->required();
  }

  void declare_log() {
    auto& proposal = add(logging, "propose", "Append an entry to the log of a partition", propose_entry);
    add_destination(proposal);
    proposal.add_option("TYPE", out_.type, "Type that the application gives to the entry")->required();
    proposal.add_option("PAYLOAD", out_.text, "Content of the entry. -: standard input")->required();
    proposal.add_flag("--manual", out_.manual, "The entry waits for commit or rollback");
    auto add_decision = [this](const char* name, const char* text, void (*run)(const options&)) {
      auto& decision = add(logging, name, text, run);
      add_destination(decision);
      decision.add_option("TICKET", out_.text, "Ticket of the proposal, from propose or an error text")->required();
    };
    add_decision("commit", "Commit a manual proposal", commit_entry);
    add_decision("rollback", "Roll a manual proposal back, or skip an entry that stops all state machines",
                 roll_back_entry);
    auto& question = add(logging, "query", "Ask the state machine of a partition", ask_machine);
    add_destination(question);
    question.add_option("TEXT", out_.text, "Question in the format of the application. -: standard input")->required();
    const std::map<std::string, read_policy> policies{
      {"leader", read_policy::leader}, {"follower", read_policy::follower}, {"local", read_policy::local}};
    question
      .add_option_function<std::string>(
        "--policy", [this, policies](const std::string& x) { out_.policy = policies.at(x); },
        "leader (default), follower, or local, which may be old")
      ->check(CLI::IsMember({"leader", "follower", "local"}))
      ->option_text("POLICY");
  }

  void declare_streams() {
    auto& events = add(seeing, "events", "Show the events of a node as they occur", show_events);
    events.add_option("NODE", out_.node, "Name or number of a member");
    auto& entries = add(logging, "log", "Show the committed entries of a partition", show_log);
    add_partition(entries);
    entries.add_option("--from", out_.first_index, "First entry (default: 1)")->option_text("INDEX");
    entries.add_flag("-f,--follow", out_.follows, "Wait for new entries");
    for (auto* command : {&events, &entries})
      command->add_option("--count", out_.lines, "End after this number of lines")->option_text("NUMBER");
  }

  void declare_backup() {
    auto& backup = add(saving, "backup", "Write the state of all partitions to a new folder", back_up);
    backup.add_option("DIR", out_.folder, "Folder for the backup")->required();
    auto& checking = add(saving, "check", "Check a backup, or compare the replicas of the cluster", check_state);
    checking.add_option("DIR", out_.folder, "Folder of a backup (default: compare the replicas)");
    auto& creation = add(saving, "restore", "Write the first log of a new cluster from a backup", restore);
    creation.add_option("DIR", out_.folder, "Folder of the backup")->required();
    creation.add_option("NODE", raw_.members, "First node of the new cluster with its Raft port: name@host:port")
      ->expected(1)
      ->required();
    creation.add_option("--data-dir", out_.data_dir, "New data directory of this node")
      ->required()
      ->option_text("FOLDER");
    add_adapter(creation, "--wal-adapter", out_.wal_adapter);
  }

  void declare_recovery() {
    auto add_log = [this](CLI::App& command) {
      add_folder(command, "--data-dir", out_.data_dir, "Data directory, as for the server");
      add_adapter(command, "--wal-adapter", out_.wal_adapter);
      command.add_option("--members", raw_.members, "All voters with their Raft ports: name@host:port,...")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->option_text("LIST");
    };
    add_log(add(recovering, "inspect", "Show the content of a log, to choose the best survivor", inspect));
    auto& recovery = add(recovering, "recover", "Make this node the only voter of the cluster", recover);
    recovery.add_option("NODE", raw_.survivor, "Name or number of the node that owns the log")->required();
    add_log(recovery);
    recovery.add_option("--reason", out_.reason, "Reason and your name; the log records them")
      ->required()
      ->option_text("TEXT");
    recovery.add_flag("--force", out_.force, "Recover even if a majority may be alive, or this log may lack entries");
    auto& copying = add(storing, "copy-log", "Replace a log by its copy for another storage adapter", copy_log);
    add_folder(copying, "--data-dir", out_.data_dir, "Data directory, as for the server");
    add_adapter(copying, "--wal-adapter", out_.wal_adapter);
    add_adapter(copying, "--to-adapter", out_.target_adapter);
  }

  CLI::App& app_;
  raw_options& raw_;
  options& out_;
};

// -- checks -----------------------------------------------------------------------------------------------------------

[[noreturn]] void refuse(const std::string& message) {
  throw ending{exit_status::wrong_usage, message};
}

/// Takes the words after "--" if the command is `lock`, and returns the number of the others. CLI11 would change "[a,b]".
int take_command(const CLI::App& app, int argc, char** argv, options& out) {
  auto** dashes = std::find(argv + 1, argv + argc, std::string_view{"--"});
  auto** name = std::find_if(argv + 1, dashes, [&](const char* word) {
    return !app.get_subcommands([=](const CLI::App* command) { return command->get_name() == word; }).empty();
  });
  if (dashes == argv + argc || name == dashes || *name != std::string_view{"lock"})
    return argc;
  out.store.command.assign(dashes + 1, argv + argc);
  return static_cast<int>(dashes - argv);
}

void apply(const raw_options& raw, options& out) {
  if (out.run == run_with_lock && out.store.command.empty())
    refuse("lock needs a command: kommanderctl lock NAME -- COMMAND\nSee: kommanderctl lock --help");
  out.timeout = std::chrono::seconds{raw.timeout};
  for (const auto& text : raw.nodes) {
    auto where = parse_endpoint(text.substr(text.find('@') + 1)); // members may be copied with their names
    if (!where)
      refuse("--node: " + where.error().message);
    out.where.nodes.push_back(*where);
  }
  if (raw.nodes.empty())
    out.where.nodes.push_back({"127.0.0.1", 7101});
  for (const auto& text : raw.members) {
    auto member = parse_member(text);
    if (!member)
      refuse(member.error().message);
    out.members.push_back(*member);
  }
  if (!raw.survivor.empty()) {
    out.node = raw.survivor;
    auto self = parse_member(raw.survivor + "@127.0.0.1:1"); // has the rules for names and numbers
    if (!self)
      refuse("\"" + raw.survivor + "\" is not the name or number of a node");
    out.survivor = self->node.id;
  }
  auto& security = out.where.security.security;
  security.mode = !security.shared_secret_file.empty() ? auth_mode::shared_secret
                  : !security.certificate_file.empty() ? auth_mode::mutual_tls
                                                       : auth_mode::disabled;
  auto checks_nodes = !security.pinned_certificates.empty() || !security.authorities_file.empty();
  if (checks_nodes && !security.require_tls) // without TLS, they would check nothing
    security.require_tls = true;
}

} // namespace

options parse(int argc, char** argv) {
  CLI::App app{"Uses, shows and changes a Kommander cluster, through the client port of any node.", "kommanderctl"};
  app.formatter(std::make_shared<command_help>());
  app.set_version_flag("--version", "kommanderctl " KOMMANDER_VERSION, "Print the version and exit");
  raw_options raw;
  options out;
  declare_connection(app, raw, out);
  declare_common(app, raw, out);
  declarations commands{app, raw, out}; // must outlive `app.parse`, which calls it
  commands.declare_all();
  app.require_subcommand(1);
  app.footer(examples);
  argc = take_command(app, argc, argv, out);
  try {
    app.parse(argc, argv);
  } catch (const CLI::CallForHelp&) {
    throw ending{exit_status::done, app.help()};
  } catch (const CLI::CallForVersion& version) {
    throw ending{exit_status::done, version.what()};
  } catch (const CLI::ParseError& error) {
    auto used = app.get_subcommands();
    auto is_word = [](const std::string& x) { return !x.empty() && !x.starts_with('-'); };
    if (auto word = std::ranges::find_if(argv + 1, argv + argc, is_word); used.empty() && word != argv + argc)
      refuse("there is no command \"" + std::string{*word} + "\"\nSee: kommanderctl --help");
    refuse(std::string{error.what()} + "\nSee: kommanderctl " + (used.empty() ? "" : used.front()->get_name() + " ")
           + "--help");
  }
  if (out.run == nullptr)
    throw ending{exit_status::done, bash_completion(app)};
  apply(raw, out);
  return out;
}

void confirm(const options& line, const std::string& question) {
  if (line.yes)
    return;
  if (isatty(STDIN_FILENO) == 0)
    refuse(question + " There is no terminal for the answer: add --yes");
  std::cerr << question << " [y/N] " << std::flush;
  std::string answer;
  std::getline(std::cin, answer);
  if (answer != "y" && answer != "Y" && answer != "yes")
    throw ending{exit_status::refused, "nothing was changed"};
}

void check(const std::string& what, const failure& why) {
  if (why.code == status::success)
    return;
  auto result = exit_status_of(why.code);
  auto reason = why.message.empty() ? std::string{to_string(why.code)} : why.message;
  throw ending{result,
               what + (result == exit_status::refused ? " was refused: " : " has an unknown outcome: ") + reason};
}

} // namespace ctl
