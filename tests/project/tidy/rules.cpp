#include "tests/project/tidy/rules.hpp"

#include "kommander/config.hpp"
#include "tests/project/tidy/scan.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <functional>
#include <optional>
#include <regex>
#include <set>
#include <sstream>

namespace tidy {

namespace fs = std::filesystem;

namespace {

/// Returns the lines with one of `parts`. A regular expression needs half a minute for all lines.
std::string lines_with(const std::string& text, std::initializer_list<std::string_view> parts) {
  std::string found;
  for (const auto& line : lines_of(text))
    if (std::ranges::any_of(parts, [&](auto part) { return line.find(part) != std::string::npos; }))
      found += line + '\n';
  return found;
}

bool is_header(const std::string& path) {
  return path.ends_with(".hpp");
}

bool is_cpp(const std::string& path) {
  return is_header(path) || path.ends_with(".cpp");
}

/// A directory below actors/ or the top directory of any other file.
std::string zone_of(const std::string& path) {
  auto first = path.find('/');
  if (!path.starts_with("actors/"))
    return path.substr(0, first);
  return path.substr(first + 1, path.find('/', first + 1) - first - 1);
}

/// True if the directory `from` may include the headers of `to` (actors/README.md).
bool may_include(const std::string& from, const std::string& to) {
  using directories = std::set<std::string>;
  static const std::map<std::string, directories> allowed{
    {"replicated", {"raft"}},
    {"rpc", {"raft", "replicated"}},
    {"partition", {"raft", "replicated", "swim", "wal_scheduler", "rpc"}},
    {"routing", {"rpc", "partition"}},
    {"coordinator", {"raft", "replicated", "swim", "wal_scheduler", "rpc", "partition"}},
    {"diagnosis", {"replicated"}},
    {"node",
     {"raft", "replicated", "swim", "wal_scheduler", "rpc", "partition", "coordinator", "routing", "diagnosis"}},
    {"service", {"node"}},
    {"durable", {"store", "node"}},
    {"offline", {"raft", "replicated", "coordinator", "node", "store"}},
    {"export", {"replicated", "node", "store", "durable", "offline"}},
  };
  if (from == "tests" || to == from || to == "include")
    return true;
  if (from == "include" || from == "examples" || from == "common")
    return false;
  auto i = allowed.find(from);
  return to == "common" || to == "caf" || (i != allowed.end() && i->second.contains(to));
}

/// The file of ours that an include line means: beside the includer, from the top, or in include/.
std::optional<std::string> resolve(const source_tree& tree, const std::string& includer, const include_line& line) {
  auto beside = (fs::path{includer}.parent_path() / line.name).lexically_normal().string();
  auto is_public = "include/" + line.name;
  if (line.quoted && tree.contains(beside))
    return beside;
  if (line.quoted && tree.contains(line.name))
    return line.name;
  if (tree.contains(is_public))
    return is_public;
  return std::nullopt;
}

bool is_core(const std::string& path) {
  static const std::regex form{
    R"(^actors/((?!common/).*/\w+_core\w*|(raft|replicated)/\w+|partition/(commit_meter|write/(append_batcher|round_pacer)|stale_target_filter|snapshot/snapshot_stream)|rpc/(call_table|node_request)|coordinator/(members/eviction|placement/balance_planner|split_merge/(driver|growth_planner))|routing/(?!\w+_actor)\w+|swim/(?!\w+_actor|gossip_received|liveness_message)\w+)\.[ch]pp$)"};
  return std::regex_match(path, form);
}

bool is_impure(const std::string& header) {
  static const std::regex form{
    R"(^(caf/|spdlog/|rocksdb/|sys/|net/|netinet/|arpa/|openssl/).*)"
    R"(|^(thread|mutex|shared_mutex|condition_variable|future|stop_token|semaphore|latch|barrier|atomic|random)$)"
    R"(|^(fstream|iostream|filesystem|cstdio|ctime|csignal|unistd\.h|fcntl\.h|poll\.h|pthread\.h|time\.h|netdb\.h)$)"};
  return std::regex_match(header, form);
}

/// `start` and all files of ours that it includes, directly or not, each with the one that brought it in.
std::map<std::string, std::string> closure(const source_tree& tree, const std::string& start) {
  std::map<std::string, std::string> seen{{start, start}};
  std::vector<std::string> open{start};
  while (!open.empty()) {
    auto path = open.back();
    open.pop_back();
    for (const auto& line : includes_of(tree.at(path)))
      if (auto target = resolve(tree, path, line); target && seen.emplace(*target, path).second)
        open.push_back(*target);
  }
  return seen;
}

/// Complains about what `path`, a part of `core`, takes from the outside world.
void check_pure_file(const source_tree& tree, const std::string& core, const std::string& path, complaints& out) {
  auto whose = path == core ? path : path + " (included by " + core + ")";
  for (const auto& line : includes_of(tree.at(path)))
    if (is_impure(line.name))
      out.push_back(whose + " includes <" + line.name
                    + ">; a core knows no CAF, thread, clock, random source, file or socket");
  static const std::regex clock{R"(_clock::now\b|\brandom_device\b|\bsrand\b|\bgetenv\b)"};
  auto suspects = lines_with(tree.at(path), {"::now", "rand", "getenv"});
  if (std::smatch match; std::regex_search(suspects, match, clock))
    out.push_back(whose + " uses " + match.str() + "; time and randomness are passed to a core");
}

std::string read_file(const fs::path& path) {
  std::ifstream in{path, std::ios::binary};
  std::ostringstream out;
  out << in.rdbuf();
  return out.str();
}

} // namespace

source_tree read_sources(const std::string& root) {
  source_tree result;
  for (const auto* directory : project_directories)
    for (const auto& x : fs::recursive_directory_iterator{fs::path{root} / directory}) {
      auto path = fs::relative(x.path(), root).string();
      if (x.is_regular_file()
          && (is_cpp(path) || path.ends_with(".sh") || path.ends_with(".cmake") || path.ends_with("CMakeLists.txt")
              || path == ".ci/run" || path.ends_with(".md") || path.ends_with(".story")))
        result.emplace(path, read_file(x.path()));
    }
  result.emplace("README.md", read_file(fs::path{root} / "README.md"));
  return result;
}

complaints check_includes(const source_tree& tree) {
  complaints out;
  for (const auto& [path, text] : tree) {
    if (!is_cpp(path))
      continue;
    for (const auto& line : includes_of(text)) {
      auto target = resolve(tree, path, line);
      if (!target && line.quoted && !line.name.ends_with(".inc")) // those are made by the build
        out.push_back(path + " includes \"" + line.name + "\", which is no file of ours; is <...> meant?");
      else if (target && !may_include(zone_of(path), zone_of(*target)))
        out.push_back(path + " includes " + *target + "; " + zone_of(path) + "/ must not know " + zone_of(*target)
                      + "/");
      else if (target && path.starts_with("examples/") && target->starts_with("include/kommander/detail/"))
        out.push_back(path + " includes " + *target + "; an example uses only the public headers");
    }
    for (const auto* word : {"byte_writer", "byte_reader", "kommander::detail", " detail::"})
      if (path.starts_with("examples/") && text.find(word) != std::string::npos)
        out.push_back(path + " uses " + word + "; an example uses only the public interface");
  }
  return out;
}

complaints check_cycles(const source_tree& tree) {
  std::map<std::string, std::map<std::string, std::string>> edges; // from, to, and one include as evidence
  for (const auto& [path, text] : tree) {
    if (!is_cpp(path) || path.starts_with("tests/"))
      continue;
    for (const auto& line : includes_of(text)) {
      auto target = resolve(tree, path, line).value_or(path);
      auto common = static_cast<std::size_t>(std::ranges::mismatch(path, target).in1 - path.begin());
      if (auto from = path.find('/', common), to = target.find('/', common);
          from != std::string::npos && to != std::string::npos)
        edges[path.substr(0, from)].try_emplace(target.substr(0, to), path + " includes " + target);
    }
  }
  complaints out;
  while (!edges.empty()) {
    auto start = edges.begin()->first;
    std::set<std::string> seen;
    std::function<void(const std::string&, const std::string&)> visit = [&](const auto& from, const auto& trail) {
      if (auto found = edges.find(from); found != edges.end() && seen.insert(from).second)
        for (const auto& [to, evidence] : found->second) {
          if (to == start)
            out.push_back(trail + evidence + "; break this cycle by moving the shared code into the lower directory");
          visit(to, trail + evidence + ", ");
        }
    };
    visit(start, "");
    edges.erase(start); // so that each cycle is reported once
  }
  return out;
}

complaints check_purity(const source_tree& tree) {
  complaints out;
  for (const auto& [path, text] : tree)
    if (is_core(path))
      for (const auto& [part, via] : closure(tree, path))
        check_pure_file(tree, path, part, out);
  return out;
}

complaints check_words(const source_tree& tree) {
  // Spelled so that this file does not contain them.
  static const std::regex form{R"(TOD[O]|FIXM[E]|\bXX[X]\b|not [i]mplemented|\bst[u]b\b)"};
  complaints out;
  for (const auto& [path, text] : tree) {
    if (!std::regex_search(lines_with(text, {"TOD", "FIXM", "XX", "mplemented", "stu"}), form))
      continue;
    auto lines = lines_of(text);
    for (std::size_t i = 0; i < lines.size(); ++i)
      if (std::smatch match; std::regex_search(lines[i], match, form))
        out.push_back(path + ":" + std::to_string(i + 1) + " says \"" + match.str() + "\"; finish it or leave it out");
  }
  return out;
}

std::string with_settings(const std::string& reference, bool advanced) {
  std::string table;
  for (const auto& group : kommander::setting_groups()) {
    if (group.is_advanced() != advanced)
      continue;
    table += "\n## " + std::string{group.title} + "\n\n| name | values | default | meaning |\n|---|---|---|---|\n";
    for (const auto& x : group.settings)
      table += "| `" + std::string{x.name} + "` | " + x.accepted() + " | " + x.value({}) + " | " + std::string{x.text}
               + " |\n";
  }
  const std::string first = "<!-- settings -->\n";
  auto begin = reference.find(first) + first.size();
  return reference.substr(0, begin) + table + reference.substr(reference.find("<!-- end of settings -->"));
}

complaints check_settings(const source_tree& tree) {
  complaints out;
  for (const auto& [reference, advanced] : pages_of_settings)
    if (with_settings(tree.at(reference), advanced) != tree.at(reference))
      out.push_back(reference
                    + " has another table of settings than actors/common/config.cpp; KOMMANDER_UPDATE=1 sh "
                      "tests/run.sh tidy writes it");
  static const std::regex members{
    R"(\n  (?!static|friend|return|using)[\w:<>]+ (\w+(?:, \w+)*)( =\s[^;()]*|\{[^;]*\})?;)"};
  static const std::regex member{R"(\w+)"};
  std::set<std::string_view> known{"security", "detached_wal_actors", "disk_number", "config_error"};
  for (const auto& x : kommander::all_settings())
    known.insert(x.name);
  const std::string config = "include/kommander/config.hpp";
  const auto& text = tree.at(config);
  // All structs up to raft_config are its parts.
  auto last = text.find("\nstruct raft_config");
  for (auto begin = text.find("\nstruct "); begin <= last; begin = text.find("\nstruct ", begin + 1)) {
    auto code = text.substr(begin, text.find("\n};", begin) - begin);
    for (std::sregex_iterator i{code.begin(), code.end(), members}, end; i != end; ++i) {
      auto names = (*i)[1].str();
      for (std::sregex_iterator j{names.begin(), names.end(), member}; j != end; ++j)
        if (auto name = (code.starts_with("\nstruct security_config") ? "security." : "") + j->str();
            !known.contains(name))
          out.push_back(config + " has the member " + name + ", which the table in actors/common/config.cpp lacks");
    }
  }
  return out;
}

complaints check_headers(const source_tree& tree) {
  complaints out;
  for (const auto& [path, text] : tree)
    if (is_header(path) && !text.starts_with("//"))
      out.push_back(path + " does not begin with a comment that says what it is for");
  return out;
}

complaints check_caf_spellings(const source_tree& tree) {
  static const std::regex exempt{R"(^include/kommander/detail/caf/|_v\d[\d_]*\.cpp$|^tests/project/tidy/)"};
  complaints out;
  for (const auto& [path, text] : tree) {
    if (!is_cpp(path) || std::regex_search(path, exempt))
      continue;
    for (const auto* word : {"CAF_VERSION",
                             "CAF_ALLOW_UNSAFE",
                             "reacts_to",
                             "replies_to<",
                             "caf::atom",
                             ".render(",
                             "->render(",
                             "self->state",
                             "execution_unit",
                             "caf::meta::",
                             "caf::duration",
                             "message_view",
                             "add_message_type",
                             "test_coordinator",
                             "binary_serializer",
                             "binary_deserializer",
                             "@<>",
                             " mail(",
                             ".mail(",
                             "->mail(",
                             "_mail("})
      if (text.find(word) != std::string::npos)
        out.push_back(path + " uses " + word + ", which depends on the generation of CAF; see caf_compat.hpp");
  }
  return out;
}

complaints check_caf_internals(const source_tree& tree) {
  static const std::regex exempt{R"(^(actors/caf|net/middleman|tests)/|^include/kommander/detail/caf)"};
  complaints out;
  for (const auto& [path, text] : tree) {
    if (!is_cpp(path) || std::regex_search(path, exempt))
      continue;
    for (const auto* word : {"caf::detail", "<caf/detail/", "caf::io::network", "caf::io::basp", "caf::io::scribe",
                             "->enqueue(", "mailbox()", "mailbox_element", "new_request_id", "caf::resumable", "getf(",
                             "abstract_actor", "execution_context"})
      if (text.find(word) != std::string::npos)
        out.push_back(path + " uses " + word + ", which is private to CAF; see docs/internals/caf.md");
  }
  return out;
}

complaints check_message_ids(const source_tree& tree) {
  const std::string macro = "\nKOMMANDER_LOCAL_MESSAGE(";
  complaints out;
  std::map<std::string, std::string> owners;
  for (const auto& [path, text] : tree)
    for (auto at = text.find(macro); is_cpp(path) && at != std::string::npos; at = text.find(macro, at)) {
      at += macro.size();
      auto id = text.substr(at, text.find(',', at) - at);
      std::erase(id, '\'');
      if (auto [owner, is_new] = owners.emplace(id, path); !is_new)
        out.push_back(path + " uses the type id " + id + ", which " + owner->second + " has already; take a free one");
    }
  return out;
}

complaints check_tests(const source_tree& tree) {
  static const std::regex has_test{R"(\bCAF_TEST\w*\()"};
  static const std::regex has_check{R"(CHECK|REQUIRE|CAF_FAIL|CAF_ERROR|\bexpect\(|\binject\(|\ballow\()"};
  complaints out;
  for (const auto& [path, text] : tree)
    if (path.starts_with("tests/") && is_cpp(path) && std::regex_search(lines_with(text, {"CAF_TEST"}), has_test)
        && !std::regex_search(text, has_check))
      out.push_back(path + " has tests that check nothing");
  return out;
}

} // namespace tidy
