/// Plain classes for tests, and a cluster whose snapshot files a test can look at.
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <unordered_map>

#include "kommander/kommander.hpp"
#include "kommander/testing/cluster.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

namespace class_test {

using namespace kommander;

/// The entry's type names a page. Its payload is appended to the page, and an empty one deletes it. The response is the
/// page, so it shows a lost or a doubled entry.
template <class Pages>
std::string write_page(Pages& pages, const entry& next) {
  if (next.payload.view() == "no")
    throw rejection{"not on " + next.type};
  if (next.payload.view() == "bug")
    throw std::logic_error{"a bug"};
  if (!next.payload.empty())
    return pages[next.type] += next.payload.view();
  pages.erase(next.type);
  return {};
}

/// An empty query counts the pages.
template <class Pages>
std::string read_page(const Pages& pages, const machine_query& request) {
  auto found = pages.find(std::string{request.payload.view()});
  if (request.payload.empty())
    return std::to_string(pages.size());
  return found != pages.end() ? found->second : "";
}

struct notebook {
  std::map<std::string, std::string> pages;

  std::string apply(const entry& next) {
    return write_page(pages, next);
  }

  [[nodiscard]] std::string query(const machine_query& request) const {
    return read_page(pages, request);
  }
};
KOMMANDER_FIELDS(notebook, pages)

/// What the objects of one node have done, and the faults that they get.
struct observer {
  std::size_t applied = 0, saves = 0, saved_bytes = 0, loads = 0;
  std::function<void()> on_apply, on_save, on_load; ///< Each runs when half of its work is done.
  bool loads_half = false;
  std::string fails_on; ///< `apply` throws at this page, before it changes anything.
};

/// Saves to a stream, in the order of a hash table.
class loose_leaves {
public:
  explicit loose_leaves(observer& seen) : seen_{seen} {}

  std::string apply(const entry& next) {
    if (!seen_.fails_on.empty() && next.type == seen_.fails_on)
      throw std::logic_error{"a bug of this node"};
    ++seen_.applied;
    auto response = write_page(pages_, next);
    if (seen_.on_apply)
      seen_.on_apply();
    return response;
  }

  [[nodiscard]] std::string query(const machine_query& request) const {
    return read_page(pages_, request);
  }

  void save(std::ostream& out) const {
    ++seen_.saves;
    for (const auto& [name, text] : pages_) {
      out << name << ' ' << text << '\n';
      seen_.saved_bytes += name.size() + text.size() + 2;
    }
    if (seen_.on_save)
      seen_.on_save();
  }

  void load(std::istream& in) {
    ++seen_.loads;
    for (std::string name; in >> name && in >> pages_[name] && !seen_.loads_half;)
      if (seen_.on_load)
        seen_.on_load();
  }

protected:
  observer& seen_;
  std::unordered_map<std::string, std::string> pages_;
};

struct bound_leaves : loose_leaves {
  using loose_leaves::loose_leaves;

  [[nodiscard]] std::uint64_t digest() const {
    std::uint64_t sum = 0;
    for (const auto& [name, text] : pages_)
      sum += record_digest(name, text);
    return sum;
  }
};

inline constexpr partition_id one{1};

inline propose writing(const std::string& page, const std::string& text, partition_id partition = one) {
  return {.partition = partition, .type = page, .payloads = text};
}

/// Outlives the nodes.
struct node_files {
  test::temporary_directory root{true};
  std::map<std::size_t, observer> seen;
};

/// Compacts every 20 entries, and keeps none for followers.
class class_cluster : public node_files, public testing::cluster {
public:
  using chooser = std::function<class_machine(observer& seen, std::size_t node)>;

  template <class T>
  static class_machine observed(observer& seen, std::size_t = 0) {
    return machine_of<T>({}, [&seen] { return T{seen}; });
  }

  static class_machine with_fields(observer&, std::size_t) {
    return machine_of<notebook>();
  }

  explicit class_cluster(const chooser& choose = observed<bound_leaves>, testing::cluster_options options = {})
    : cluster{[this, choose](caf::actor_system& home, std::size_t node) {
                scheduler.settle();
                return choose(seen[node], node).spawn(home, root / std::to_string(node)).value();
              },
              compacting(std::move(options))} {
    start_all();
    scheduler.run_for(std::chrono::seconds{1}); // until both followers receive entries
  }

  /// Writes `count` new pages.
  void fill(std::size_t count, partition_id partition = one, const std::string& text = "text") {
    for (; count > 0; --count) {
      propose_with_retry(partition, "page" + std::to_string(pages_written_++), text);
      scheduler.run_for(std::chrono::milliseconds{10}); // or the slower follower would fall behind the compaction
    }
  }

  /// Returns what one node has, once it has caught up.
  std::string read(std::size_t node, const std::string& page, partition_id partition = one) {
    std::string text;
    wait_until(
      [&] {
        auto found = call(
          node,
          query{.partition = partition, .payload = bytes{page}, .policy = read_policy::follower, .forward = false});
        text = found ? found->response.view() : "";
        return found.ok();
      },
      "node " + std::to_string(node) + " serves reads");
    return text;
  }

  partition_status status_of(std::size_t node, partition_id partition = one) {
    return call_status(node, get_partition_status{partition});
  }

  std::size_t follower() {
    return leader_of(one) % 3 + 1;
  }

  void restart_all() {
    for (auto node : up())
      crash(node);
    start_all();
  }

  void lose_disk(std::size_t node) {
    crash(node);
    replace_disk(node);
    std::filesystem::remove_all(root / std::to_string(node));
    require(start(node).ok(), "the node starts with its new disk");
    wait_until([&] { return call(node, wait_for_join{}).ok(); }, "the node joins with its new disk");
  }

  [[nodiscard]] std::string file_of(std::size_t node, partition_id partition = one) const {
    return root / (std::to_string(node) + "/" + to_string(partition) + ".snapshot");
  }

  [[nodiscard]] bool any_file_has(const std::string& text) const {
    return std::ranges::any_of(std::filesystem::recursive_directory_iterator{root.path()}, [&](const auto& file) {
      return file.is_regular_file() && test::read_file(file.path()).contains(text);
    });
  }

private:
  static testing::cluster_options compacting(testing::cluster_options options) {
    options.adjust = [then = options.adjust](raft_config& config) {
      config.compact_every_operations = 20;
      config.log_tail_bytes_max = 0;
      if (then)
        then(config);
    };
    return options;
  }

  partition_status call_status(std::size_t number, get_partition_status request) {
    return await(ask<partition_status>(node(number), request));
  }

  std::size_t pages_written_ = 0;
};

/// Returns why `check_replicas` fails, or an empty string.
inline std::string complaint_of(testing::cluster& nodes) {
  try {
    nodes.check_replicas();
    return {};
  } catch (const testing::cluster_failure& error) {
    return error.what();
  }
}

} // namespace class_test
