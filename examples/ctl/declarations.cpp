// All commands with their arguments and options.
#include "command_line.hpp"
#include "commands.hpp"
#include <kommander/kv.hpp>
#include <kommander/text_encoding.hpp>

#include <charconv>

namespace ctl {

using namespace kommander;

namespace {

constexpr const char* kv_group = "Use the key-value store";
constexpr const char* monitoring_group = "See the cluster";
constexpr const char* object_group = "Work with an object";
constexpr const char* setup_group = "Set up";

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

Exit status: 0 done, 1 rejected without any effect, 2 wrong usage,
3 the outcome is unknown or the operation still runs, 4 no node responds.)";

template <class Field>
CLI::Option* add_duration(CLI::App& command, const std::string& name, Field& field, const std::string& text,
                          std::chrono::milliseconds minimum, std::chrono::milliseconds maximum) {
  auto parse_value = [=, &field](const std::string& input) {
    auto length = parse_duration(input);
    if (!length)
      throw CLI::ValidationError{name, length.error().message};
    if (*length < minimum || *length > maximum)
      throw CLI::ValidationError{name, input + " is not between " + duration_text(minimum) + " and "
                                         + duration_text(maximum)};
    field = *length;
  };
  return command.add_option_function<std::string>(name, parse_value, text)->option_text("DURATION");
}

/// Also takes milliseconds since 1970, as `--json` prints them. No time in seconds has that many digits.
std::uint64_t parse_restore_time(const std::string& text) {
  using namespace std::chrono;
  if ((text.size() == 12 || text.size() == 13) && text[0] != '0' && text.find_first_not_of("0123456789") == text.npos)
    return std::stoull(text);
  if (auto time = parse_time(text); time && time->seconds > sys_seconds{})
    return static_cast<std::uint64_t>((time->seconds.time_since_epoch() + floor<milliseconds>(time->fraction)).count());
  throw CLI::ValidationError{
    "--until", text
                 + " is not a time with the zone UTC or an offset. Write it as '2027-01-04 11:30:00 UTC', as "
                   "2027-01-04T12:30:00.250+01:00, or in milliseconds since 1970"};
}

/// A header cannot carry these, so two different keys would become one.
std::string check_header_value(const std::string& text) {
  auto is_control = [](unsigned char each) { return each < ' ' || each == 0x7f; };
  if (std::ranges::any_of(text, is_control) || text.starts_with(' ') || text.ends_with(' '))
    return "the value has a line break, another control character, or a space at one end: remove it";
  return {};
}

/// A shell leaves the ~ in --data-dir=~/data alone.
void require_expanded_paths(CLI::App& command) {
  for (auto* option : command.get_options())
    if (option->get_option_text() == "DIRECTORY")
      option->check([](const std::string& text) {
        auto valid = check_path(text);
        return valid ? std::string{} : "the value " + valid.error().message;
      });
  for (auto* inner : command.get_subcommands({}))
    require_expanded_paths(*inner);
}

/// Declares a repeatable option. Each use takes one value, so that it does not swallow the arguments after it.
CLI::Option* add_repeatable(CLI::App& command, const char* name, const char* label, std::vector<std::string>& field,
                            const char* text) {
  return command.add_option(name, field, text)->allow_extra_args(false)->option_text(label);
}

/// Restricts unsigned options to decimal numbers. CLI11 would parse -1 as the maximum value and 010 as 8.
void require_decimal_numbers(CLI::App& command) {
  for (auto* option : command.get_options()) {
    auto name = option->get_name(/*positional=*/true);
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
    if (option->get_type_name().contains("UINT"))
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
  auto& security = out.connection.security.security;
  add("--config", raw.config_file, "KOMMANDER_CONFIG", "FILE",
      "File with the options below (default: kommanderctl.conf in ~/.config/kommander, or else in /etc/kommander)");
  add("--node", raw.nodes, "KOMMANDER_NODES", "HOST:PORT", "Client port of any node (default: 127.0.0.1:7101)")
    ->delimiter(',')
    ->allow_extra_args(false);
  add("--cluster-id", out.connection.security.cluster_id, "KOMMANDER_CLUSTER_ID", "NAME",
      "Name of the cluster, for its secret (default: default)");
  add("--token-file", raw.token_file, "KOMMANDER_TOKEN_FILE", "FILE", "File with the token of a credential");
  add("--certificate", security.certificate_file, "KOMMANDER_CERTIFICATE", "FILE",
      "PEM file with the certificate of this client");
  add("--private-key", security.private_key_file, "KOMMANDER_PRIVATE_KEY", "FILE", "PEM file with its private key");
  add("--private-key-password-file", security.private_key_password_file, "KOMMANDER_PRIVATE_KEY_PASSWORD_FILE", "FILE",
      "File with the password of this key");
  add("--ca-file", security.ca_file, "KOMMANDER_CA_FILE", "FILE", "PEM file with the CAs that sign node certificates");
  add("--pinned-certificate", security.pinned_certificates, "KOMMANDER_PINNED_CERTIFICATE", "HEX",
      "SHA-256 of a node's certificate, repeatable")
    ->delimiter(',')
    ->allow_extra_args(false);
  add("--client-secret-file", security.shared_secret_file, "KOMMANDER_CLIENT_SECRET_FILE", "FILE",
      "File with the secret of clients");
  // No `check` here: CLI11 2.4 ignores an environment variable that fails one, which would silently disable TLS.
  auto require_tls = [&security](const std::string& input) {
    if (input != "true" && input != "false")
      throw CLI::ValidationError{"--require-tls", input + " not in {true,false}"};
    security.require_tls = input == "true";
  };
  app
    .add_option_function<std::string>("--require-tls", require_tls,
                                      "Default: TLS beyond this machine, and with a CA file or a pin")
    ->envname("KOMMANDER_REQUIRE_TLS")
    ->option_text("true|false")
    ->group(connection_group);
}

void declare_common(CLI::App& app, options& out) {
  app.option_defaults()->group("Options"); // the default heading depends on the release of CLI11
  app.set_help_flag("-h,--help", "Print the help of the program, an object or a command");
  app.set_version_flag("--version", "kommanderctl " KOMMANDER_VERSION, "Print the version");
  app.add_flag("--json", out.json, "Print JSON for scripts");
  app.add_flag("-y,--yes", out.yes, "Skip all confirmation prompts");
  add_duration(app, "--timeout", out.timeout, "Time to wait for an operation without progress (default: 1min)",
               std::chrono::seconds{1}, std::chrono::days{1});
}

// -- commands ---------------------------------------------------------------------------------------------------------

/// Destroyed before the parser runs, so callbacks must not capture `this`.
class declarations {
public:
  explicit declarations(command_line& cli) : cli_{cli}, raw_{cli.raw}, out_{cli.out} {
    // nop
  }

  void declare_all() {
    declare_keys();
    declare_prefixes();
    declare_lock();
    declare_monitoring();
    declare_members();
    auto& partition = add_object(object_group, "partition", "List and change the partitions and their leaders");
    declare_map(partition);
    declare_replicas(partition);
    declare_log();
    declare_actors();
    declare_backup();
    add(add_object(object_group, "upgrade", "Complete an upgrade"), "finalize",
        "Activate the release that all members run. There is no way back", finalize, access_level::administer);
    declare_disk();
    declare_init();
    declare_credentials();
    add(setup_group, "completion", "Print the bash completion script", nullptr, access_level::none);
    add("", "names", "Print the names of the members", show_names, access_level::monitor);
  }

private:
  using runner = void (*)(const options&);

  /// Adds an object, which only groups subcommands. `group` is its heading in the help.
  CLI::App& add_object(const char* group, const char* name, const char* text) {
    return *cli_.app.add_subcommand(name, text)->group(group)->fallthrough()->require_subcommand(1);
  }

  /// Adds a subcommand to an object.
  CLI::App& add(CLI::App& object, const char* name, const char* text, runner run, access_level permission) {
    auto* command = object.add_subcommand(name, text)->group("Commands")->fallthrough()->footer("");
    cli_.commands[command] = {run, permission};
    return *command;
  }

  /// Adds a top-level command.
  CLI::App& add(const char* group, const char* name, const char* text, runner run, access_level permission) {
    return *add(cli_.app, name, text, run, permission).group(group);
  }

  CLI::App& add_directory(CLI::App& command) {
    command.add_option("DIRECTORY", out_.setup.path, "Cluster directory. Its name is the cluster name")->required();
    return command;
  }

  void add_ca_password(CLI::App& command) {
    command.add_option("--ca-password-file", out_.setup.password_file, "File with the password of authority.key")
      ->option_text("FILE");
  }

  void declare_init() {
    auto& args = out_.setup;
    auto& init =
      add_directory(add(setup_group, "init", "Write certificates, credentials and settings for a secure cluster",
                        init_cluster, access_level::none));
    init.add_option("NODES", args.nodes, "Each node as NAME@HOST, or as NAME@HOST:PORT (default port: 4000)");
    init.add_flag("--add", args.adds, "Write the files for additional nodes");
    init.add_flag("--renew", args.renews, "Issue new certificates for the named nodes, or for all nodes and clients");
    init.add_flag("--add-ca", args.adds_ca, "Create a new CA, which signs from now on");
    init.add_flag("--remove-old-cas", args.removes_old, "Trust only the newest CA");
    add_repeatable(init, "--host-name", "NAME", args.host_names,
                   "Another name for all node certificates. May contain {node}. Repeatable")
      ->delimiter(',');
    init.add_flag("--secret", args.writes_secret, "Also keep the files for a Kubernetes Secret in DIRECTORY/secret");
    init.add_option("--client-port", args.client_port, "Client port of a host's first node (default: 7101)")
      ->check(CLI::Range(1, 65'535))
      ->option_text("PORT");
    init.add_option("--http-port", args.http_port, "HTTP port of a host's first node (default: 8080)")
      ->check(CLI::Range(1, 65'535))
      ->option_text("PORT");
    add_ca_password(init);
    init.footer("Examples:\n"
                "  kommanderctl init ledger n1@10.0.0.1 n2@10.0.0.2 n3@10.0.0.3\n"
                "  kommanderctl init ledger --add n4@10.0.0.4\n"
                "  kommanderctl init ledger --renew");
  }

  void declare_credentials() {
    auto& args = out_.setup;
    auto& object = add_object(setup_group, "credential", "Add, list and remove the credentials of clients");
    auto& add_command = add_directory(
      add(object, "add", "Issue a certificate or token with a permission", add_credential, access_level::none));
    add_command.add_option("NAME", args.name, "Name of the credential, as in the audit lines")->required();
    add_command.add_option("--permission", args.permission, "monitor, read, write, backup or administer")
      ->check(CLI::IsMember({"monitor", "read", "write", "backup", "administer"}))
      ->option_text("PERMISSION");
    add_repeatable(add_command, "--prefix", "PREFIX", args.prefixes,
                   "Allow only keys with this prefix, which ends with '/'. Repeatable");
    add_repeatable(add_command, "--actor", "PATTERN", args.actors,
                   "Allow only these durable actors: TYPE, TYPE/NAME or TYPE/PREFIX*. Repeatable");
    add_command.add_flag("--inspect", args.inspects, "Also allow reading the states, histories and problems of actors");
    add_repeatable(add_command, "--proof", "KIND", args.proofs,
                   "certificate (default), token (enough for HTTP), or both with a comma")
      ->delimiter(',')
      ->check(CLI::IsMember({"certificate", "token"}));
    add_command.add_flag("--renew", args.renews, "Give an existing credential new proofs. The old ones stay valid");
    add_ca_password(add_command);
    add_command.footer("Examples:\n"
                       "  kommanderctl credential add ledger shop --permission write --prefix shop/\n"
                       "  kommanderctl credential add ledger teller --permission write --actor 'account/eu-*'\n"
                       "  kommanderctl credential add ledger ann --permission read --proof token");
    add_directory(
      add(object, "list", "List the credentials with their permissions", list_credentials, access_level::none));
    auto& remove_command =
      add_directory(add(object, "remove", "Revoke a credential", remove_credential, access_level::none));
    remove_command.add_option("NAME", args.name, "Name of the credential")->required();
    remove_command.add_flag("--old-tokens", args.removes_old, "Keep the credential, with only its newest token");
  }

  CLI::Option* add_member(CLI::App& command) {
    return command.add_option("NODE", out_.node, "Name or number of a member");
  }

  void add_count(CLI::App& command) {
    command.add_option("--count", out_.lines, "Stop after this many items")->option_text("NUMBER");
  }

  void add_partition(CLI::App& command) {
    command.add_option("PARTITION", out_.partition, "Number of the partition")->required();
  }

  /// Declares the partition and key that a request is routed by.
  void add_destination(CLI::App& command) {
    auto parse_value = [&out = out_](const std::string& text) {
      std::uint64_t number = 0;
      auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
      if (error == std::errc{} && end == text.data() + text.size())
        out.partition = number;
      else if (text != "auto")
        throw CLI::ValidationError{"PARTITION", "\"" + text + "\" is neither a number nor auto"};
    };
    command
      .add_option_function<std::string>("PARTITION", parse_value, "Number of the partition. auto: the owner of --key")
      ->required();
    command.add_option("--key", out_.key, "Key of the request. A partition rejects keys that it does not own")
      ->option_text("KEY");
  }

  void add_moves_data(CLI::App& command) {
    command.add_flag("--application-moves-data", out_.application_moves_data,
                     "Only the owner of the keys changes; for state machines that cannot move data");
  }

  static void add_directory(CLI::App& command, const char* name, std::string& path, const char* text) {
    command.add_option(name, path, text)->required()->option_text("DIRECTORY");
  }

  static void add_adapter(CLI::App& command, const char* name, std::string& adapter) {
    command.add_option(name, adapter, "auto, segment, rocksdb or sqlite (default: " + adapter + ")")
      ->check(CLI::IsMember({"auto", "segment", "rocksdb", "sqlite"}))
      ->option_text("NAME");
  }

  CLI::Option* add_if_revision(CLI::App& command) {
    auto parse_value = [&out = out_](const std::string& digits) {
      auto expected = kommander::kv::parse_revision(digits);
      if (!expected)
        throw CLI::ValidationError{"--if-revision", "\"" + digits + "\" is not a revision. Use one from get --json"};
      out.store.expected = expected->value();
    };
    return command.add_option_function<std::string>("--if-revision", parse_value, "Only if the key has this revision")
      ->option_text("REVISION");
  }

  void declare_keys() {
    auto& put = add(kv_group, "put", "Write a key", put_value, access_level::write);
    put.add_option("KEY", out_.key, "Key, such as users/ann")->required();
    put.add_option_function<std::string>(
      "VALUE", [&out = out_](const std::string& text) { out.store.value = text; }, "Its value. -: standard input");
    put.add_option("--file", out_.store.file, "File with the value, instead of VALUE")->option_text("FILE");
    put
      .add_flag_callback(
        "--if-absent", [&out = out_] { out.store.expected = 0; }, "Only if the key does not exist")
      ->excludes(add_if_revision(put));
    add_duration(put, "--ttl", out_.store.ttl, "The key is removed after this time, such as 30s",
                 std::chrono::milliseconds{1}, kommander::kv::ttl_max);
    add(kv_group, "get", "Print the value of a key. Exit status 1: it is absent", get_value, access_level::read)
      .add_option("KEY", out_.key, "Key to read")
      ->required();
    auto& removal =
      add(kv_group, "del", "Remove a key. Exit status 1: it is absent", delete_value, access_level::write);
    removal.add_option("KEY", out_.key, "Key to remove")->required();
    auto* by_prefix =
      removal.add_flag("--prefix", out_.store.is_prefix, "Remove all keys that begin with KEY, in steps");
    by_prefix->excludes(add_if_revision(removal));
    auto& txn_command =
      add(kv_group, "txn", "Change several keys of one key group atomically", run_transaction, access_level::write);
    txn_command.add_option("JSON", out_.text, "The transaction (default: standard input)");
    txn_command.footer(R"(Example:
  kommanderctl txn '{"expect": [{"key": "users/bob", "exists": false}],
    "put": [{"key": "users/bob", "value": "Bob"}], "delete": ["users/ann"]}')");
    for (auto* command : {&put, &removal, &txn_command})
      command->add_option("--idempotency-key", out_.store.idempotency_key, "Retries with the same key are deduplicated")
        ->check(not_empty_)
        ->option_text("TEXT");
    by_prefix->excludes("--idempotency-key");
  }

  void declare_prefixes() {
    auto& list_command =
      add(kv_group, "list", "Print the keys with a prefix, and their values", list_values, access_level::read);
    list_command.add_flag("--keys-only", out_.store.keys_only, "Omit the values");
    auto& watch_command =
      add(kv_group, "watch", "Print each change of the keys with a prefix", watch_values, access_level::read);
    watch_command.add_flag("--exact", out_.store.exact, "PREFIX is the only key");
    watch_command.add_option("--position", out_.store.position, "Continue after this position, from watch --json")
      ->option_text("POSITION");
    for (auto* command : {&list_command, &watch_command}) {
      command->add_option("PREFIX", out_.key, "Key prefix (default: all keys)");
      add_count(*command);
    }
  }

  void declare_lock() {
    auto& lock_command = add(kv_group, "lock", "Hold a lock while a command runs: lock NAME -- COMMAND", run_with_lock,
                             access_level::write);
    lock_command.add_option("NAME", out_.key, "Key of the lock, such as locks/report")->required();
    // A shorter lease would leave no time for renewals.
    add_duration(lock_command, "--ttl", out_.store.ttl, "How long a dead holder keeps the lock (default: 15s)",
                 std::chrono::seconds{1}, kommander::kv::ttl_max);
    add_duration(lock_command, "--wait", out_.store.wait,
                 "Exit with 1 if the lock is not free in this time (default: no limit)", {}, kommander::kv::ttl_max);
    lock_command.footer("COMMAND gets the fencing token in KOMMANDER_LOCK_TOKEN, and gives the exit status.\n"
                        "If the lease is not renewed in time, COMMAND is terminated, and the exit status is 3.");
  }

  void declare_monitoring() {
    constexpr auto permission = access_level::monitor;
    add(monitoring_group, "status", "Show members, problems and operations on one screen", show_status, permission);
    add(monitoring_group, "health", "Show the findings. Exit status 1: there is an outage", show_health, permission);
    auto& top = add(monitoring_group, "top", "Show rates and latencies, refreshed continuously", show_top, permission);
    add_duration(top, "--interval", out_.interval, "Refresh interval (default: 2s)", std::chrono::milliseconds{100},
                 std::chrono::hours{1});
    top.add_option("--count", out_.pages, "Number of refreshes (default: unlimited on a terminal, else 1)")
      ->option_text("NUMBER");
    auto& events = add(monitoring_group, "events", "Show the events of a node as they occur", show_events, permission);
    add_member(events);
    add_count(events);
    add_member(add(monitoring_group, "metrics", "Show the metrics of a node in the Prometheus format", show_metrics,
                   permission));
    add_member(
      add(monitoring_group, "settings", "Show the settings of a node", show_settings, access_level::administer));
    add(monitoring_group, "check", "Compare all replicas, and indexes with states. Exit status 1: they differ",
        compare_cluster, access_level::administer);
    auto& erase = add(object_group, "erase", "Erase deleted data from the files of all members", erase_deleted_data,
                      access_level::administer);
    erase.add_flag("--drop-results", out_.drop_results, "Also drop stored results and the contents of actor histories");
    erase.preparse_callback(
      [&out = out_](std::size_t) { out.timeout = erase_deleted{}.timeout; }); // --timeout overrides it
  }

  void declare_members() {
    constexpr auto permission = access_level::administer;
    auto& member = add_object(object_group, "member", "List, drain and remove members");
    add(member, "list", "List the members", show_members, access_level::monitor);
    auto& stop = add(member, "can-stop", "Check whether the others have caught up. Exit status 1: no", can_stop,
                     access_level::monitor);
    stop.add_option("NODE", out_.nodes, "Names or numbers of the members to stop together")->required();
    stop.add_flag("--wait", out_.waits, "Poll until they can stop, or until --timeout");
    add_member(add(member, "drain", "Transfer all leaders away from a node", drain, permission))->required();
    auto& maintenance =
      add(member, "maintenance", "Keep leaders off a node until you turn it off", set_maintenance, permission);
    maintenance
      .add_option_function<std::string>(
        "on|off", [&out = out_](const std::string& text) { out.on = text == "on"; }, "Enter or leave maintenance")
      ->check(CLI::IsMember({"on", "off"}))
      ->required();
    add_member(maintenance)->required();
    add_member(add(member, "remove", "Let a running node leave, or remove a dead one", remove_node, permission))
      ->required();
    add_member(add(member, "admit", "Let a removed node join again", admit_node, permission))->required();
  }

  void declare_map(CLI::App& partition) {
    constexpr auto permission = access_level::administer;
    add(partition, "list", "List the partitions, or the replicas of one", show_partitions, access_level::monitor)
      .add_option("PARTITION", out_.partition, "Number of a partition");
    auto& creation = add(partition, "create", "Create a partition", create, permission);
    creation.add_option("--id", out_.other, "Its number (default: the next free one)")->option_text("NUMBER");
    creation.add_option("--keys", out_.keys, "First and last key hash, which must have no owner (default: no keys)")
      ->option_text("FIRST LAST");
    creation.add_option("--replicas", out_.factor, "Number of replicas (default: as for the other partitions)")
      ->option_text("NUMBER");
    auto& split_command = add(partition, "split", "Move half of the keys to a new partition", split, permission);
    add_partition(split_command);
    split_command.add_option("--at", out_.boundary, "First key hash that moves (default: the middle)")
      ->check(CLI::Range(1u, key_hash_max))
      ->option_text("HASH");
    split_command.add_option("--into", out_.other, "Number of the new partition (default: the next free one)")
      ->option_text("NUMBER");
    add_moves_data(split_command);
    auto& merge_command =
      add(partition, "merge", "Move all keys of SOURCE to SURVIVOR, and remove SOURCE", merge, permission);
    merge_command.add_option("SURVIVOR", out_.partition, "Partition that gets the keys")->required();
    merge_command.add_option("SOURCE", out_.other, "Partition that is removed")->required();
    add_moves_data(merge_command);
    auto& removal = add(partition, "remove", "Delete a partition and its data", remove, permission);
    add_partition(removal);
    removal.add_flag("--allow-unowned-keys", out_.allow_unowned_keys, "Its keys may remain without an owner");
    removal.add_flag("--force", out_.force, "Remove it without a leader, because a majority of its disks is lost");
    auto& replicas = add(partition, "replication", "Set the number of replicas", set_replication, permission);
    replicas.add_option("FACTOR", out_.factor, "Replicas per partition. 0: one on every member")->required();
    replicas.add_option("PARTITION", out_.partition, "Only for this partition (default: all)");
    add(partition, "cancel", "Roll an operation back", cancel, permission)
      .add_option("OPERATION", out_.operation, "Number of the operation, from status")
      ->required();
  }

  void declare_replicas(CLI::App& partition) {
    constexpr auto permission = access_level::administer;
    auto& preference = add(partition, "prefer", "Set or list the preferred leaders", set_preferred_leader, permission);
    preference.add_option("NODE", out_.node, "Preferred leader (default: list all preferences)");
    preference.add_option("--zone", out_.zone, "Any node of this zone, instead of NODE")->option_text("ZONE");
    preference.add_flag("--none", out_.clears, "Remove the preference");
    preference.add_option("--partition", out_.partition, "Only for this partition (default: all without their own)")
      ->option_text("NUMBER");
    auto& transfer_command = add(partition, "transfer", "Transfer the leader of a partition", transfer, permission);
    add_partition(transfer_command);
    transfer_command.add_option("NODE", out_.node, "New leader (default: the most complete replica)");
    auto& reseed_command =
      add(partition, "reseed", "Replace the state of one replica with the leader's", reseed_replica, permission);
    reseed_command.add_option("NODE", out_.node, "Name or number of the member with the wrong state")->required();
    add_partition(reseed_command);
  }

  void declare_log() {
    auto& log = add_object(object_group, "log", "Read and append entries, query the state machine");
    auto add_raw = [&](const char* name, const char* text, runner run, const std::string& on_plain_log) -> CLI::App& {
      return *add(log, name, text, run, access_level::administer)
                .footer("Unless the cluster serves the key-value store or durable actors, the\npermission "
                        + on_plain_log + " is enough.");
    };
    auto& entries = add_raw("show", "Show the committed entries of a partition", show_log, "read");
    add_partition(entries);
    entries.add_option("--from", out_.first_index, "First entry (default: the oldest retained one)")
      ->option_text("INDEX");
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
      decision.add_option("TICKET", out_.text, "Ticket of the proposal, from log propose or an error message")
        ->required();
    };
    add_decision("commit", "Commit a manual proposal", commit_entry);
    add_decision("rollback", "Roll a manual proposal back, or skip an entry that stops all state machines",
                 roll_back_entry);
    auto& query_command = add_raw("query", "Query the state machine of a partition", query_state_machine, "read");
    add_destination(query_command);
    query_command.add_option("TEXT", out_.text, "Query in the application's format. -: standard input")->required();
    const std::map<std::string, read_policy> policies{
      {"leader", read_policy::leader}, {"follower", read_policy::follower}, {"local", read_policy::local}};
    query_command
      .add_option_function<std::string>(
        "--policy", [&out = out_, policies](const std::string& x) { out.policy = policies.at(x); },
        "leader (default), follower, or local, which may be stale")
      ->check(CLI::IsMember({"leader", "follower", "local"}))
      ->option_text("POLICY");
  }

  void declare_actors() {
    auto& actor =
      add_object(object_group, "actor", "Find, show and repair durable actors; retry or delete dead letters");
    auto& args = out_.actors;
    add(actor, "types", "Count the actors, timers and problems of each type", show_actor_types, access_level::monitor);
    auto& list_command =
      add(actor, "list", "Print the names of the actors of a type", list_actor_names, access_level::read);
    add_states(list_command);
    declare_indexes(actor);
    auto& show_command = add(actor, "show", "Show an actor's state, pending work, history and tables", show_actor_state,
                             access_level::read);
    for (auto* command : {&list_command, &show_command})
      command->add_option("TYPE", args.type, "Type, from: kommanderctl actor types")->required()->check(not_empty_);
    list_command.add_option("--after", args.name, "Begin after this name")->option_text("NAME");
    show_command.add_option("NAME", args.name, "Name of the actor")->required()->check(not_empty_);
    auto& problems = add(actor, "problems", "List dead letters, failing effects, waiting work and suspended actors",
                         list_actor_problems, access_level::read);
    problems.add_option("TYPE", args.type, "Type of the senders (default: all types)");
    problems
      .add_option("--kind", args.kind, "dead_letter, failing_effect, waiting_message, waiting_timer or suspended_actor")
      ->check(CLI::IsMember({"dead_letter", "failing_effect", "waiting_message", "waiting_timer", "suspended_actor"}))
      ->option_text("KIND");
    show_command.add_option("--section", args.section, "Print one section in full, such as timers or table:FIELD")
      ->option_text("NAME");
    for (auto* command : {&list_command, &show_command, &problems}) {
      add_count(*command);
      command->footer("The credential also needs the grant inspect, unless it has the permission administer.");
    }
    for (auto* command :
         {&add(actor, "retry", "Retry messages, timers or effects now", retry_actor_problems, access_level::administer),
          &add(actor, "delete-problem", "Discard failed messages, timers or effects permanently", delete_actor_problems,
               access_level::administer)})
      command->add_option("ID", args.problems, "Ids, from: kommanderctl actor problems")->required()->check(not_empty_);
    declare_repairs(actor);
    declare_send_all(actor);
  }

  CLI::Option* add_states(CLI::App& command) {
    return command.add_flag("--states", out_.actors.shows_states, "Also print each actor's last change and its state");
  }

  void declare_indexes(CLI::App& actor) {
    add(actor, "indexes", "List the indexes, with their fields and backfill progress", show_actor_indexes,
        access_level::monitor)
      .add_option("TYPE", out_.actors.type, "Type of the actors (default: all types)");
    auto& args = out_.find;
    auto& command = add(actor, "find", "Find actors by their state, through an index", find_actors, access_level::read);
    command.add_option("TYPE", out_.actors.type, "Type, from: kommanderctl actor types")->required()->check(not_empty_);
    command.add_option("INDEX", args.index, "Index, from: kommanderctl actor indexes")->required()->check(not_empty_);
    command.add_option("VALUE", args.values, "Values of its leading fields (default: all entries)");
    command.add_option("--from", args.from, "Lowest value of the next field, inclusive")
      ->check(not_empty_)
      ->option_text("VALUE");
    command.add_option("--until", args.until, "End of the values of the next field, exclusive")
      ->check(not_empty_)
      ->option_text("VALUE");
    command.add_flag("--reverse", args.reverse, "Begin with the highest values");
    command.add_flag("--duplicates", args.only_duplicates, "Only the actors that share their values in a unique key");
    add_count(command);
    auto* states = add_states(command);
    command.add_flag("--total", args.prints_total, "Print only the number of matching entries")
      ->excludes(states)
      ->excludes("--count");
    command.footer("Write values without JSON quotes: charging, 42, true, 2030-01-01T00:00:00Z, or an actor's "
                   "name.\nThe credential also needs the grant inspect, unless it has the permission administer.");
  }

  void declare_send_all(CLI::App& actor) {
    auto& args = out_.send_all;
    auto& command = add(actor, "send-all", "Send a message to all actors of a type, or to those in a file", send_to_all,
                        access_level::administer);
    command.add_option("TYPE", out_.actors.type, "Type, from: kommanderctl actor types")->required()->check(not_empty_);
    command.add_option("MESSAGE", args.message, "Type of the message")->required()->check(not_empty_);
    command.add_option("JSON", out_.text, "Its fields, unless a line has its own (default: {})");
    command.add_option("--job", args.job_file, "File that keeps the list and the progress")
      ->required()
      ->check(not_empty_)
      ->option_text("FILE");
    command
      .add_option("--idempotency-key", out_.store.idempotency_key, "Identifies this change. Use a new one for each")
      ->required()
      ->check(check_header_value)
      ->check(not_empty_)
      ->option_text("TEXT");
    command.add_option("--from", args.input, "Names or JSON lines, or - for standard input (default: all actors)")
      ->check(not_empty_)
      ->option_text("FILE");
    command.add_option("--parallel", args.parallel, "Requests in flight, 1 to 256 (default: 32)")
      ->check(CLI::Range(1, 256))
      ->option_text("N");
    command
      .add_option("--max-failures", args.failures_max, "Stop after this many failures; 0 for never (default: 100)")
      ->option_text("N");
    command.footer("Run the same command again to resume. A JSON line looks like this:\n"
                   "  {\"name\": \"ann\", \"message\": {\"cents\": 500}}");
  }

  void declare_repairs(CLI::App& actor) {
    auto& args = out_.actors;
    auto add_repair = [&](const char* name, const char* text, bool allows_type = false) {
      auto& command = add(actor, name, text, run_repair, access_level::administer);
      command.add_option("TYPE", args.type, "Type, from: kommanderctl actor types")->required()->check(not_empty_);
      command
        .add_option("NAME", args.name,
                    allows_type ? "Name of the actor (default: the whole type)" : "Name of the actor")
        ->required(!allows_type)
        ->check(not_empty_);
      return command.callback([&args, name] {
        args.repair = name;
        std::ranges::replace(args.repair, '-', '_');
      });
    };
    auto add_parameter = [&](CLI::App* command, const char* option, const char* parameter, const char* text) {
      auto assign = [&args, parameter](const std::string& input) { args.parameters[parameter] = input; };
      return command->add_option_function<std::string>(option, assign, text)->check(not_empty_);
    };
    auto* suspend =
      add_repair("suspend", "Stop running the code of an actor or a type. Nothing is lost", /*allows_type=*/true);
    add_parameter(suspend, "--reason", "reason", "Shown to operators and in findings")->option_text("TEXT");
    add_repair("resume", "End the suspension of an actor, or of a type and its handlers", /*allows_type=*/true)
      ->add_flag("--all", args.resumes_all, "Resume the type and each of its suspended actors")
      ->excludes("NAME");
    auto* set = add_repair("set", "Overwrite fields of an actor's state");
    set->add_option("JSON", out_.text, "The fields to overwrite, or - for standard input")
      ->required()
      ->check(not_empty_);
    auto* send = add_repair("send", "Run any handler of an actor, ahead of its queue");
    add_parameter(send, "MESSAGE", "message", "Type of the message")->required();
    send->add_option("JSON", out_.text, "Its fields, or - for standard input (default: {})");
    send->add_option("--idempotency-key", out_.store.idempotency_key, "Retries with the same key are deduplicated")
      ->required()
      ->check(check_header_value)
      ->check(not_empty_)
      ->option_text("TEXT");
    send->add_flag("--force", out_.force, "Run the handler even if it is suspended");
    for (auto* command : {set, add_repair("destroy", "Delete an actor's state, tables and timers")})
      add_parameter(command, "--if-version", "version", "Expected version, from: kommanderctl actor show")
        ->required(command == set)
        ->option_text("VERSION");
    auto* purge = add_repair("purge", "Discard an actor's outgoing messages, and print them");
    add_parameter(purge, "--to", "receiver", "Only the messages to this actor")->option_text("TYPE/NAME");
    add_count(*purge);
    for (auto* command : {add_repair("purge-effects", "Discard an actor's pending effects, and print them"),
                          add_repair("purge-timers", "Cancel an actor's timers, and print them")}) {
      add_parameter(command, "--message", "message",
                    command->get_name() == "purge-timers" ? "Only the timers with this type of message"
                                                          : "Only the effects of this type")
        ->option_text("TYPE");
      add_count(*command);
    }
  }

  /// The file system would take a URL for a relative path, and a backup would succeed on the local disk.
  static std::string reject_url(const std::string& path) {
    if (!path.contains("://"))
      return {};
    return path
           + " is a URL, but must be a local directory. Use - instead, and pipe the backup through a tool such as "
             "rclone";
  }

  /// Adds a command that copies from the nodes into DIR.
  CLI::App& add_copy(CLI::App& backup, const char* name, const char* text, runner run, const char* directory) {
    auto& command = add(backup, name, text, run, access_level::administer);
    cli_.commands[&command].allows_backup = true;
    command.add_option("DIR", out_.directory, directory)->required()->check(reject_url)->check(not_empty_);
    return command;
  }

  void declare_backup() {
    auto& backup = add_object(object_group, "backup", "Back up all data, and restore it into a new cluster");
    auto reject_pipe = [](const std::string& path) { return path == "-" ? "this command needs a directory" : ""; };
    add_copy(backup, "create", "Write the state of all partitions to a directory or a pipe", create_backup,
             "New directory for the backup, or - for standard output")
      .footer("Example:\n  kommanderctl backup create - | zstd >monday.tar.zst");
    auto& follow = add_copy(backup, "follow", "Archive the logs continuously, for restores to any time", follow_cluster,
                            "Directory of the archive");
    follow.get_option("DIR")->check(reject_pipe);
    add_duration(follow, "--keep", out_.keep, "Delete backups that ended this long ago, such as 7d",
                 std::chrono::seconds{1}, std::chrono::days{36'500});
    auto& salvage = add_copy(backup, "salvage", "Build a backup from the survivors of lost majorities", salvage_cluster,
                             "New directory for the backup");
    salvage.get_option("DIR")->check(reject_pipe);
    auto add_cut = [&](const char* name, salvage_cut cut, const char* text) {
      return salvage.add_flag_callback(
        name, [&out = out_, cut] { out.cut = cut; }, text);
    };
    add_cut("--latest", salvage_cut::latest, "Keep every surviving write, even if that is inconsistent")
      ->excludes(
        add_cut("--consistent", salvage_cut::consistent, "End all partitions at one time, and drop later writes"));
    salvage.add_flag("--force", out_.force, "Give up the partitions that have no surviving replica");
    salvage.footer("Start all nodes that still have their disk, and stop the clients. Then restore the result.");
    auto& check_command = add(backup, "check", "Verify a backup or an archive, and list its restorable times",
                              verify_backup, access_level::none);
    auto& restoration =
      add(backup, "restore", "Write one node's share of a backup into its data directory", restore, access_level::none);
    auto& export_command = add(backup, "export", "Write the durable actors of a backup to SQLite or as JSON lines",
                               export_backup, access_level::none);
    for (auto* command : {&check_command, &restoration, &export_command}) {
      command->add_option("DIR", out_.directory, "Directory of a backup or an archive, or - for standard input")
        ->required()
        ->check(reject_url);
      command
        ->add_option_function<std::string>(
          "--until", [&out = out_](const std::string& text) { out.until = parse_restore_time(text); },
          "Such as '2027-01-04 11:30:00 UTC' (default: the latest time)")
        ->option_text("TIME");
    }
    export_command.add_option("OUTPUT", out_.exported.output, "New database file, or new directory for JSON lines")
      ->required()
      ->check(not_empty_);
    export_command.add_option("--format", out_.exported.format, "sqlite or jsonl (default: sqlite)")
      ->check(CLI::IsMember({"sqlite", "jsonl"}))
      ->option_text("FORMAT");
    export_command.add_flag("--force", out_.force, "Accept nulls for unknown values, and renamed tables");
    restoration.add_option("--node-name", out_.node, "Name of this node")->required()->option_text("NAME");
    add_repeatable(restoration, "--initial-members", "LIST", raw_.members,
                   "All nodes of the new cluster: name@host:port,...")
      ->delimiter(',')
      ->required();
    add_directory(restoration, "--data-dir", out_.data_dir, "New data directory of this node");
    add_adapter(restoration, "--wal-adapter", out_.wal_adapter);
    restoration.footer("Run it on each node, with the options that the node then starts with:\n"
                       "  kommanderctl backup restore monday --data-dir data --node-name n1 \\\n"
                       "    --initial-members n1@10.0.0.1:4000,n2@10.0.0.2:4000,n3@10.0.0.3:4000");
    add(backup, "resume", "Show the pending work of restored durable actors, and resume it", resume_cluster,
        access_level::administer)
      .add_flag("--force", out_.force, "Resume even if the running release is older than the data");
  }

  void declare_disk() {
    auto& disk = add_object(object_group, "disk", "Inspect, convert or recover the log of a stopped node");
    auto add_offline = [&](const char* name, const char* text, runner run) {
      auto& command = add(disk, name, text, run, access_level::none);
      add_directory(command, "--data-dir", out_.data_dir, "Data directory, as for the server");
      add_adapter(command, "--wal-adapter", out_.wal_adapter);
      return &command;
    };
    auto* inspection = add_offline("inspect", "Show the content of a log, to choose the best survivor", inspect);
    auto* recovery = add_offline("recover", "Make this node the only voter, if no salvage is possible", recover);
    for (auto* command : {inspection, recovery})
      add_repeatable(*command, "--members", "LIST", raw_.members,
                     "All voters with their Raft ports: name@host:port,...")
        ->delimiter(',');
    recovery->add_option("NODE", raw_.survivor, "Name or number of the node that owns the log")->required();
    recovery->add_option("--reason", out_.reason, "Reason and your name; the log records them")
      ->required()
      ->option_text("TEXT");
    recovery->add_flag("--force", out_.force, "Recover even if a majority may be alive, or this log may lack entries");
    add_adapter(*add_offline("copy", "Convert a log to another storage adapter", copy_log), "--to-adapter",
                out_.target_adapter);
  }

  command_line& cli_;
  raw_options& raw_;
  options& out_;
  CLI::Validator not_empty_{[](const std::string& x) { return x.empty() ? "the value is empty" : std::string{}; }, ""};
};

} // namespace

command_line::command_line() : app{"Manage a Kommander cluster through the client port of any node.", "kommanderctl"} {
  declare_common(app, out);
  declare_connection(app, raw, out);
  app.require_subcommand(1); // later words are then arguments, even if they match a command name
  declarations{*this}.declare_all();
  require_decimal_numbers(app);
  require_expanded_paths(app);
  app.footer(top_footer);
}

} // namespace ctl
