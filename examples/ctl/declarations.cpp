// All commands with their arguments and options.
#include "../kv/json.hpp"
#include "command_line.hpp"
#include "commands.hpp"

#include <charconv>

namespace ctl {

using namespace kommander;

namespace {

constexpr const char* using_keys = "Use the key-value store";
constexpr const char* seeing = "See the cluster";
constexpr const char* objects = "Work with an object";
constexpr const char* setting_up = "Set up";

constexpr const char* top_footer =
  R"(Each option of the connection also has a variable, such as KOMMANDER_TOKEN_FILE or KOMMANDER_NODES,
and a line in the configuration file. Durations have a unit: 500ms, 5s, 2min, 1h.

Examples:
  kommanderctl put users/ann Ann              then: kommanderctl get users/ann
  kommanderctl --node 10.0.0.1:7101 status    one node is enough: it names the others
  kommanderctl member maintenance on n2       before n2 is stopped for maintenance
  kommanderctl partition list --json | jq .   for scripts
  kommanderctl partition split --help         the options of a command
  source <(kommanderctl completion)           complete commands with the tab key

Exit status: 0 done, 1 refused without any effect, 2 wrong usage,
3 the outcome is unknown or the operation still runs, 4 no node answers.)";

/// Declares an option for a duration. It needs a unit, because a bare number may mean seconds as well as milliseconds.
template <class Field>
CLI::Option* add_duration(CLI::App& command, const std::string& name, Field& field, const std::string& text,
                          std::chrono::milliseconds least, std::chrono::milliseconds most) {
  auto take = [=, &field](const std::string& given) {
    if (!given.empty() && given != "0" && given.find_first_not_of("0123456789.") == std::string::npos)
      throw CLI::ValidationError{name, given + " needs a unit, for example " + given + "s. Units: ms, s, min, h, d"};
    auto length = parse_duration(given);
    if (!length)
      throw CLI::ValidationError{name, length.error().message};
    if (*length < least || *length > most)
      throw CLI::ValidationError{name,
                                 given + " is not between " + duration_text(least) + " and " + duration_text(most)};
    field = *length;
  };
  return command.add_option_function<std::string>(name, take, text)->option_text("DURATION");
}

/// Lets the unsigned options take decimal numbers only. CLI11 would read -1 as the largest number, and 010 as 8.
void require_decimal_numbers(CLI::App& command) {
  for (auto* option : command.get_options()) {
    auto name = option->get_name(true);
    auto is_partition = name == "PARTITION" || name == "SURVIVOR" || name == "SOURCE" || name == "--partition";
    auto normalize = [is_partition](std::string& text) -> std::string {
      std::uint64_t number = 0;
      auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
      if (error != std::errc{} || end != text.data() + text.size())
        return "\"" + text + "\" is no "
               + (is_partition ? "partition. Use a number from: kommanderctl partition list" : "number from 0 upwards");
      text = std::to_string(number);
      return {};
    };
    if (option->get_type_name().find("UINT") != std::string::npos)
      option->transform(CLI::Validator{normalize, ""});
  }
  for (auto* inner : command.get_subcommands({}))
    require_decimal_numbers(*inner);
}

// -- options of all commands ------------------------------------------------------------------------------------------

void declare_connection(CLI::App& app, raw_options& raw, options& out) {
  auto add = [&](const char* name, auto& field, const char* variable, const char* label, const char* text) {
    return app.add_option(name, field, text)->envname(variable)->option_text(label)->group(connection_group);
  };
  auto& security = out.where.security.security;
  add("--config", raw.config_file, "KOMMANDER_CONFIG", "FILE",
      "File with the options below (default: kommanderctl.conf in ~/.config/kommander, or else in /etc/kommander)");
  add("--node", raw.nodes, "KOMMANDER_NODES", "HOST:PORT", "Client port of any node (default: 127.0.0.1:7101)")
    ->delimiter(',')
    ->allow_extra_args(false);
  add("--cluster-id", out.where.security.cluster_id, "KOMMANDER_CLUSTER_ID", "NAME",
      "Name of the cluster, for its secret (default: default)");
  add("--token-file", raw.token_file, "KOMMANDER_TOKEN_FILE", "FILE", "File with the token of a credential");
  add("--certificate", security.certificate_file, "KOMMANDER_CERTIFICATE", "FILE",
      "PEM file with the certificate of this client");
  add("--private-key", security.private_key_file, "KOMMANDER_PRIVATE_KEY", "FILE", "PEM file with its private key");
  add("--private-key-password-file", security.private_key_password_file, "KOMMANDER_PRIVATE_KEY_PASSWORD_FILE", "FILE",
      "File with the password of this key");
  add("--authorities", security.authorities_file, "KOMMANDER_AUTHORITIES", "FILE",
      "PEM file with the certificate authorities of the nodes");
  add("--pinned-certificate", security.pinned_certificates, "KOMMANDER_PINNED_CERTIFICATE", "HEX",
      "SHA-256 of a node's certificate, repeatable")
    ->delimiter(',')
    ->allow_extra_args(false);
  add("--client-secret-file", security.shared_secret_file, "KOMMANDER_CLIENT_SECRET_FILE", "FILE",
      "File with the secret of clients");
  // No `check` here: CLI11 2.4 ignores a variable that fails one, and TLS would be off without a word.
  auto require_tls = [&security](const std::string& given) {
    if (given != "true" && given != "false")
      throw CLI::ValidationError{"--require-tls", given + " not in {true,false}"};
    security.require_tls = given == "true";
  };
  app
    .add_option_function<std::string>("--require-tls", require_tls,
                                      "Default: TLS beyond this machine, and with authorities or a pin")
    ->envname("KOMMANDER_REQUIRE_TLS")
    ->option_text("true|false")
    ->group(connection_group);
}

void declare_common(CLI::App& app, options& out) {
  app.set_help_flag("-h,--help", "Print the help of the program, an object or a command");
  app.set_version_flag("--version", "kommanderctl " KOMMANDER_VERSION, "Print the version");
  app.add_flag("--json", out.json, "Print JSON for scripts");
  app.add_flag("-y,--yes", out.yes, "Answer all questions with yes");
  add_duration(app, "--timeout", out.timeout, "Time to wait for an operation without progress (default: 1min)",
               std::chrono::seconds{1}, std::chrono::days{1});
}

// -- commands ---------------------------------------------------------------------------------------------------------

/// Ends before the parser runs, so a callback must not capture `this`.
class declarations {
public:
  explicit declarations(command_line& line) : line_{line}, raw_{line.raw}, out_{line.out} {
    // nop
  }

  void declare_all() {
    declare_keys();
    declare_prefixes();
    declare_lock();
    declare_look();
    declare_members();
    auto& partition = add_object(objects, "partition", "List and change the partitions and their leaders");
    declare_map(partition);
    declare_replicas(partition);
    declare_log();
    declare_actors();
    declare_backup();
    declare_disk();
    declare_init();
    declare_credentials();
    add(setting_up, "completion", "Print the completion for bash", nullptr, access_right::none);
    add("", "names", "Print the names of the members", show_names, access_right::monitor);
  }

private:
  using runner = void (*)(const options&);

  /// Adds a word that only has commands. `group`: its heading in the help.
  CLI::App& add_object(const char* group, const char* name, const char* text) {
    return *line_.app.add_subcommand(name, text)->group(group)->fallthrough()->require_subcommand(1);
  }

  /// Adds a command of an object.
  CLI::App& add(CLI::App& object, const char* name, const char* text, runner run, access_right right) {
    auto* command = object.add_subcommand(name, text)->group("Commands")->fallthrough()->footer("");
    line_.commands[command] = {run, right};
    return *command;
  }

  /// Adds a command without an object.
  CLI::App& add(const char* group, const char* name, const char* text, runner run, access_right right) {
    return *add(line_.app, name, text, run, right).group(group);
  }

  CLI::App& add_folder(CLI::App& command) {
    command.add_option("FOLDER", out_.setup.path, "Folder of the cluster. Its name is that of the cluster")->required();
    return command;
  }

  void add_authority_password(CLI::App& command) {
    command
      .add_option("--authority-password-file", out_.setup.password_file, "File with the password of authority.key")
      ->option_text("FILE");
  }

  void declare_init() {
    auto& given = out_.setup;
    auto& init = add_folder(add(setting_up, "init", "Write certificates, credentials and settings for a secure cluster",
                                write_cluster, access_right::none));
    init.add_option("NODES", given.nodes, "Each node as NAME@HOST, or as NAME@HOST:PORT (default port: 4000)");
    init.add_flag("--add", given.adds, "Write the files of further nodes");
    init.add_flag("--renew", given.renews, "Make new certificates for the named nodes, or for all nodes and clients");
    init.add_flag("--add-authority", given.adds_authority, "Make a new authority, which signs from now on");
    init.add_flag("--remove-old-authorities", given.removes_old, "Trust only the newest authority");
    init.add_option("--client-port", given.client_port, "Client port of a host's first node (default: 7101)")
      ->check(CLI::Range(1, 65'535))
      ->option_text("PORT");
    init.add_option("--http-port", given.http_port, "HTTP port of a host's first node (default: 8080)")
      ->check(CLI::Range(1, 65'535))
      ->option_text("PORT");
    add_authority_password(init);
    init.footer("Examples:\n"
                "  kommanderctl init ledger n1@10.0.0.1 n2@10.0.0.2 n3@10.0.0.3\n"
                "  kommanderctl init ledger --add n4@10.0.0.4\n"
                "  kommanderctl init ledger --renew");
  }

  void declare_credentials() {
    auto& given = out_.setup;
    auto& object = add_object(setting_up, "credential", "Add, list and remove the credentials of clients");
    auto& adding =
      add_folder(add(object, "add", "Make a certificate or a token with a right", add_credential, access_right::none));
    adding.add_option("NAME", given.name, "Name of the credential, as in the audit lines")->required();
    adding.add_option("--right", given.right, "monitor, read, write or administer")
      ->check(CLI::IsMember({"monitor", "read", "write", "administer"}))
      ->option_text("RIGHT");
    adding
      .add_option("--prefix", given.prefixes, "Allow only keys with this beginning, which ends with '/'. Repeatable")
      ->allow_extra_args(false)
      ->option_text("PREFIX");
    adding
      .add_option("--actor", given.actors,
                  "Allow only these durable actors: TYPE, TYPE/NAME or TYPE/PREFIX*. Repeatable")
      ->allow_extra_args(false)
      ->option_text("PATTERN");
    adding.add_option("--proof", given.proofs, "certificate (default), token (enough for HTTP), or both with a comma")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(CLI::IsMember({"certificate", "token"}))
      ->option_text("KIND");
    adding.add_flag("--renew", given.renews, "Give an existing credential new proofs. The old ones stay valid");
    add_authority_password(adding);
    adding.footer("Examples:\n"
                  "  kommanderctl credential add ledger shop --right write --prefix shop/\n"
                  "  kommanderctl credential add ledger teller --right write --actor 'account/eu-*'\n"
                  "  kommanderctl credential add ledger ann --right read --proof token");
    add_folder(add(object, "list", "List the credentials with their rights", list_credentials, access_right::none));
    auto& removing = add_folder(add(object, "remove", "Revoke a credential", remove_credential, access_right::none));
    removing.add_option("NAME", given.name, "Name of the credential")->required();
    removing.add_flag("--old-tokens", given.removes_old, "Keep the credential, with only its newest token");
  }

  CLI::Option* add_member(CLI::App& command) {
    return command.add_option("NODE", out_.node, "Name or number of a member");
  }

  void add_count(CLI::App& command) {
    command.add_option("--count", out_.lines, "End after this number of items")->option_text("NUMBER");
  }

  void add_partition(CLI::App& command) {
    command.add_option("PARTITION", out_.partition, "Number of the partition")->required();
  }

  /// Declares where a request for a state machine goes.
  void add_destination(CLI::App& command) {
    auto take = [&out = out_](const std::string& text) {
      std::uint64_t number = 0;
      auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
      if (error == std::errc{} && end == text.data() + text.size())
        out.partition = number;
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

  CLI::Option* add_if_revision(CLI::App& command) {
    auto take = [&out = out_](const std::string& digits) {
      auto expected = kv::web::revision_of(digits);
      if (!expected)
        throw CLI::ValidationError{"--if-revision", "\"" + digits + "\" is no revision. Use that of get --json"};
      out.store.expected = expected->value();
    };
    return command.add_option_function<std::string>("--if-revision", take, "Only if the key has this revision")
      ->option_text("REVISION");
  }

  void declare_keys() {
    auto& put = add(using_keys, "put", "Write a key", put_value, access_right::write);
    put.add_option("KEY", out_.key, "Key, such as users/ann")->required();
    put.add_option_function<std::string>(
      "VALUE", [&out = out_](const std::string& text) { out.store.value = text; }, "Its value. -: standard input");
    put.add_option("--file", out_.store.file, "File with the value, instead of VALUE")->option_text("FILE");
    put
      .add_flag_callback(
        "--if-absent", [&out = out_] { out.store.expected = 0; }, "Only if the key does not exist")
      ->excludes(add_if_revision(put));
    add_duration(put, "--ttl", out_.store.ttl, "The key is removed after this time, such as 30s",
                 std::chrono::milliseconds{1}, kv::ttl_max);
    add(using_keys, "get", "Print the value of a key. Exit status 1: it is absent", get_value, access_right::read)
      .add_option("KEY", out_.key, "Key to read")
      ->required();
    auto& removal =
      add(using_keys, "del", "Remove a key. Exit status 1: it is absent", delete_value, access_right::write);
    removal.add_option("KEY", out_.key, "Key to remove")->required();
    auto* by_prefix =
      removal.add_flag("--prefix", out_.store.is_prefix, "Remove all keys that begin with KEY, in steps");
    by_prefix->excludes(add_if_revision(removal));
    auto& work =
      add(using_keys, "txn", "Change several keys of one folder together", run_transaction, access_right::write);
    work.add_option("JSON", out_.text, "The transaction (default: standard input)");
    work.footer(R"(Example:
  kommanderctl txn '{"expect": [{"key": "users/bob", "exists": false}],
    "put": [{"key": "users/bob", "value": "Bob"}], "delete": ["users/ann"]}')");
    for (auto* command : {&put, &removal, &work})
      command
        ->add_option("--idempotency-key", out_.store.idempotency_key, "A repetition with this text changes nothing")
        ->check(not_empty_)
        ->option_text("TEXT");
    by_prefix->excludes("--idempotency-key");
  }

  void declare_prefixes() {
    auto& listing =
      add(using_keys, "list", "Print the keys with a prefix, and their values", list_values, access_right::read);
    listing.add_flag("--keys-only", out_.store.keys_only, "Leave the values out");
    auto& watching =
      add(using_keys, "watch", "Print each change of the keys with a prefix", watch_values, access_right::read);
    watching.add_flag("--exact", out_.store.exact, "PREFIX is the only key");
    watching.add_option("--position", out_.store.position, "Continue after this position, from watch --json")
      ->option_text("POSITION");
    for (auto* command : {&listing, &watching}) {
      command->add_option("PREFIX", out_.key, "Beginning of the keys (default: all keys)");
      add_count(*command);
    }
  }

  void declare_lock() {
    auto& locking = add(using_keys, "lock", "Hold a lock while a command runs: lock NAME -- COMMAND", run_with_lock,
                        access_right::write);
    locking.add_option("NAME", out_.key, "Key of the lock, such as locks/report")->required();
    // A shorter lease would leave no time for renewals.
    add_duration(locking, "--ttl", out_.store.ttl, "Time for which a dead holder keeps the lock (default: 15s)",
                 std::chrono::seconds{1}, kv::ttl_max);
    add_duration(locking, "--wait", out_.store.wait,
                 "Exit with 1 if the lock is not free in this time (default: no limit)", {}, kv::ttl_max);
    locking.footer("COMMAND gets the fencing token in KOMMANDER_LOCK_TOKEN, and gives the exit status.\n"
                   "If the lease is not renewed in time, COMMAND is ended, and the exit status is 3.");
  }

  void declare_look() {
    constexpr auto right = access_right::monitor;
    add(seeing, "status", "Show members, trouble and operations on one screen", show_status, right);
    add(seeing, "health", "Show the findings. Exit status 1: a partition takes no writes", show_health, right);
    auto& top = add(seeing, "top", "Show rates and latencies, and refresh them", show_top, right);
    add_duration(top, "--interval", out_.interval, "Time between two pages (default: 2s)",
                 std::chrono::milliseconds{100}, std::chrono::hours{1});
    top.add_option("--count", out_.pages, "Number of pages (default: no end on a terminal, else 1)")
      ->option_text("NUMBER");
    auto& events = add(seeing, "events", "Show the events of a node as they occur", show_events, right);
    add_member(events);
    add_count(events);
    add_member(add(seeing, "metrics", "Show the metrics of a node, as Prometheus reads them", show_metrics, right));
    add_member(add(seeing, "settings", "Show the settings of a node", show_settings, access_right::administer));
    add(seeing, "check", "Compare the replicas of all partitions. Exit status 1: they differ", compare_cluster,
        access_right::administer);
  }

  void declare_members() {
    constexpr auto right = access_right::administer;
    auto& member = add_object(objects, "member", "List the members, prepare their stop, remove them");
    add(member, "list", "List the members", show_members, access_right::monitor);
    auto& stop = add(member, "can-stop", "Tell whether the others have caught up. Exit status 1: no", can_stop,
                     access_right::monitor);
    stop.add_option("NODE", out_.nodes, "Names or numbers of the members to stop together")->required();
    stop.add_flag("--wait", out_.waits, "Ask again until they can stop, or until --timeout");
    add_member(add(member, "drain", "Transfer all leaders away from a node", drain, right))->required();
    auto& maintenance = add(member, "maintenance", "Let a node lead no partitions, until you end it", maintain, right);
    maintenance
      .add_option_function<std::string>(
        "on|off", [&out = out_](const std::string& text) { out.on = text == "on"; }, "on: it begins. off: it ends")
      ->check(CLI::IsMember({"on", "off"}))
      ->required();
    add_member(maintenance)->required();
    add_member(add(member, "remove", "Let a running node leave, or remove a dead one", remove_node, right))->required();
    add_member(add(member, "admit", "Let a removed node join again", admit_node, right))->required();
  }

  void declare_map(CLI::App& partition) {
    constexpr auto right = access_right::administer;
    add(partition, "list", "List the partitions, or the replicas of one", show_partitions, access_right::monitor)
      .add_option("PARTITION", out_.partition, "Number of a partition");
    auto& creation = add(partition, "create", "Create a partition", create, right);
    creation.add_option("--id", out_.other, "Its number (default: the next free one)")->option_text("NUMBER");
    creation.add_option("--keys", out_.keys, "First and last key hash, which must have no owner (default: no keys)")
      ->option_text("FIRST LAST");
    creation.add_option("--replicas", out_.factor, "Number of replicas (default: as for the other partitions)")
      ->option_text("NUMBER");
    auto& division = add(partition, "split", "Move half of the keys to a new partition", split, right);
    add_partition(division);
    division.add_option("--at", out_.boundary, "First key hash that moves (default: the middle)")
      ->check(CLI::Range(1u, key_hash_max))
      ->option_text("HASH");
    division.add_option("--into", out_.other, "Number of the new partition (default: the next free one)")
      ->option_text("NUMBER");
    add_moves_data(division);
    auto& union_command =
      add(partition, "merge", "Move all keys of SOURCE to SURVIVOR, and remove SOURCE", merge, right);
    union_command.add_option("SURVIVOR", out_.partition, "Partition that gets the keys")->required();
    union_command.add_option("SOURCE", out_.other, "Partition that ends")->required();
    add_moves_data(union_command);
    auto& removal = add(partition, "remove", "Delete a partition and its data", remove, right);
    add_partition(removal);
    removal.add_flag("--allow-unowned-keys", out_.allow_unowned_keys, "Its keys may remain without an owner");
    removal.add_flag("--force", out_.force, "Remove it without a leader, because a majority of its disks is lost");
    auto& replicas = add(partition, "replication", "Set the number of replicas", replicate, right);
    replicas.add_option("FACTOR", out_.factor, "Replicas per partition. 0: one on every member")->required();
    replicas.add_option("PARTITION", out_.partition, "Only for this partition (default: all)");
    add(partition, "cancel", "Roll an operation back", cancel, right)
      .add_option("OPERATION", out_.operation, "Number of the operation, from status")
      ->required();
  }

  void declare_replicas(CLI::App& partition) {
    constexpr auto right = access_right::administer;
    auto& preference = add(partition, "prefer", "Set or list the preferred leaders", prefer, right);
    preference.add_option("NODE", out_.node, "Preferred leader (default: list all preferences)");
    preference.add_option("--zone", out_.zone, "Any node of this zone, instead of NODE")->option_text("ZONE");
    preference.add_flag("--none", out_.clears, "Remove the preference");
    preference.add_option("--partition", out_.partition, "Only for this partition (default: all without their own)")
      ->option_text("NUMBER");
    auto& transfer_command = add(partition, "transfer", "Transfer the leader of a partition", transfer, right);
    add_partition(transfer_command);
    transfer_command.add_option("NODE", out_.node, "New leader (default: the most complete replica)");
    auto& reseeding =
      add(partition, "reseed", "Replace the state of one replica by the leader's state", reseed_replica, right);
    reseeding.add_option("NODE", out_.node, "Name or number of the member with the wrong state")->required();
    add_partition(reseeding);
  }

  void declare_log() {
    auto& log = add_object(objects, "log", "Read and append entries, ask the state machine");
    auto add_raw = [&](const char* name, const char* text, runner run, const std::string& on_plain_log) -> CLI::App& {
      return *add(log, name, text, run, access_right::administer)
                .footer("On a plain log, " + on_plain_log
                        + " is enough. The right below is for the key-value\nstore and for durable actors.");
    };
    auto& entries = add_raw("show", "Show the committed entries of a partition", show_log, "read");
    add_partition(entries);
    entries.add_option("--from", out_.first_index, "First entry (default: 1)")->option_text("INDEX");
    entries.add_flag("-f,--follow", out_.follows, "Wait for new entries");
    add_count(entries);
    auto& proposal = add_raw("propose", "Append an entry to the log of a partition", propose_entry, "write");
    add_destination(proposal);
    proposal.add_option("TYPE", out_.type, "Type that the application gives to the entry")->required();
    proposal.add_option("PAYLOAD", out_.text, "Content of the entry. -: standard input")->required();
    proposal.add_flag("--manual", out_.manual, "The entry waits for commit or rollback");
    auto add_decision = [&](const char* name, const char* text, runner run) {
      auto& decision = add_raw(name, text, run, "write");
      add_destination(decision);
      decision.add_option("TICKET", out_.text, "Ticket of the proposal, from log propose or an error text")->required();
    };
    add_decision("commit", "Commit a manual proposal", commit_entry);
    add_decision("rollback", "Roll a manual proposal back, or skip an entry that stops all state machines",
                 roll_back_entry);
    auto& question = add_raw("query", "Ask the state machine of a partition", ask_machine, "read");
    add_destination(question);
    question.add_option("TEXT", out_.text, "Question in the format of the application. -: standard input")->required();
    const std::map<std::string, read_policy> policies{
      {"leader", read_policy::leader}, {"follower", read_policy::follower}, {"local", read_policy::local}};
    question
      .add_option_function<std::string>(
        "--policy", [&out = out_, policies](const std::string& x) { out.policy = policies.at(x); },
        "leader (default), follower, or local, which may be old")
      ->check(CLI::IsMember({"leader", "follower", "local"}))
      ->option_text("POLICY");
  }

  void declare_actors() {
    auto& actor = add_object(objects, "actor", "List and show durable actors; retry or delete dead letters");
    auto& wanted = out_.actors;
    add(actor, "types", "Count the actors, timers and problems of each type", show_actor_types, access_right::monitor);
    auto& listing = add(actor, "list", "Print the names of the actors of a type", list_actor_names, access_right::read);
    auto& showing = add(actor, "show", "Print the state of an actor. Exit status 1: it has none", show_actor_state,
                        access_right::read);
    for (auto* command : {&listing, &showing})
      command->add_option("TYPE", wanted.type, "Type, from: kommanderctl actor types")->required()->check(not_empty_);
    listing.add_option("--after", wanted.name, "Begin after this name")->option_text("NAME");
    showing.add_option("NAME", wanted.name, "Name of the actor")->required()->check(not_empty_);
    auto& problems = add(actor, "problems", "List dead letters, failing effects, and what waits", list_actor_problems,
                         access_right::read);
    problems.add_option("TYPE", wanted.type, "Type of the senders (default: all types)");
    problems.add_option("--kind", wanted.kind, "dead_letter, failing_effect, waiting_message or waiting_timer")
      ->check(CLI::IsMember({"dead_letter", "failing_effect", "waiting_message", "waiting_timer"}))
      ->option_text("KIND");
    add_count(listing);
    add_count(problems);
    for (auto* command :
         {&add(actor, "retry", "Repeat messages, timers or effects now", retry_actor_problems, access_right::write),
          &add(actor, "delete", "Remove messages, timers or effects for good", delete_actor_problems,
               access_right::write)})
      command->add_option("ID", wanted.problems, "Ids, from: kommanderctl actor problems")
        ->required()
        ->check(not_empty_);
  }

  void declare_backup() {
    auto& backup = add_object(objects, "backup", "Save all data, and begin a new cluster with them");
    add(backup, "create", "Write the state of all partitions to a new folder", back_up, access_right::administer)
      .add_option("DIR", out_.folder, "Folder for the backup")
      ->required();
    auto& checking =
      add(backup, "check", "Check that a backup is complete and undamaged", check_saved, access_right::none);
    auto& creation =
      add(backup, "restore", "Write the first log of a new cluster from a backup", restore, access_right::none);
    for (auto* command : {&checking, &creation})
      command->add_option("DIR", out_.folder, "Folder of the backup")->required();
    creation
      .add_option_function<std::string>(
        "NODE", [&raw = raw_](const std::string& text) { raw.members = {text}; },
        "First node of the new cluster with its Raft port: name@host:port")
      ->required();
    add_folder(creation, "--data-dir", out_.data_dir, "New data directory of this node");
    add_adapter(creation, "--wal-adapter", out_.wal_adapter);
  }

  void declare_disk() {
    auto& disk = add_object(objects, "disk", "Work on the log of a stopped node, also after the loss of a majority");
    auto add_offline = [&](const char* name, const char* text, runner run) {
      auto& command = add(disk, name, text, run, access_right::none);
      add_folder(command, "--data-dir", out_.data_dir, "Data directory, as for the server");
      add_adapter(command, "--wal-adapter", out_.wal_adapter);
      return &command;
    };
    auto* inspection = add_offline("inspect", "Show the content of a log, to choose the best survivor", inspect);
    auto* recovery = add_offline("recover", "Make this node the only voter of the cluster", recover);
    for (auto* command : {inspection, recovery})
      command->add_option("--members", raw_.members, "All voters with their Raft ports: name@host:port,...")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->option_text("LIST");
    recovery->add_option("NODE", raw_.survivor, "Name or number of the node that owns the log")->required();
    recovery->add_option("--reason", out_.reason, "Reason and your name; the log records them")
      ->required()
      ->option_text("TEXT");
    recovery->add_flag("--force", out_.force, "Recover even if a majority may be alive, or this log may lack entries");
    add_adapter(*add_offline("copy", "Replace a log by its copy for another storage adapter", copy_log), "--to-adapter",
                out_.target_adapter);
  }

  command_line& line_;
  raw_options& raw_;
  options& out_;
  CLI::Validator not_empty_{[](const std::string& x) { return x.empty() ? "the text is empty" : std::string{}; }, ""};
};

} // namespace

command_line::command_line()
  : app{"Uses, shows and changes a Kommander cluster, through the client port of any node.", "kommanderctl"} {
  declare_common(app, out);
  declare_connection(app, raw, out);
  app.require_subcommand(1); // a later word is then an argument, also if a command has its name
  declarations{*this}.declare_all();
  require_decimal_numbers(app);
  app.footer(top_footer);
}

} // namespace ctl
