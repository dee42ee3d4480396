#include "tests/process/growth/writers.hpp"

#include <cstring>
#include <future>
#include <random>

namespace growth {

namespace {

constexpr std::size_t directories = 4096;

std::string key_of(std::size_t key) {
  return "load/" + std::to_string(key % directories) + "/" + std::to_string(key);
}

std::string text_of(const httplib::Result& response) {
  return response ? std::to_string(response->status) + " " + response->body.substr(0, 400)
                  : to_string(response.error());
}

} // namespace

writers::writers(const servers& cluster, std::size_t keys, std::size_t value_bytes)
  : cluster_{cluster},
    value_bytes_{std::max(value_bytes, sizeof(std::uint32_t))},
    versions_(std::max(keys, count)) {
  for (std::size_t writer = 0; writer < count; ++writer)
    threads_.emplace_back([this, writer](const std::stop_token& stop) {
      run(writer, stop);
      --running_;
    });
}

/// A value begins with its version. The rest is random, so no compression helps the store.
std::string writers::value_of(std::size_t key, std::uint32_t version) const {
  std::string value(value_bytes_ + sizeof(std::uint64_t), '\0');
  std::mt19937_64 random{key << 20 | version};
  for (std::size_t at = 0; at < value_bytes_; at += sizeof(std::uint64_t)) {
    std::uint64_t next = random();
    std::memcpy(value.data() + at, &next, sizeof next);
  }
  std::memcpy(value.data(), &version, sizeof version);
  value.resize(value_bytes_);
  return value;
}

void writers::run(std::size_t writer, const std::stop_token& stop) {
  auto turn = writer;
  std::optional connection{cluster_.connect(turn % cluster_.size())};
  for (std::uint32_t version = 1;; ++version)
    for (auto key = writer; key < versions_.size(); key += count) {
      if (finishes_)
        return;
      httplib::Headers headers;
      if (version > 1) // otherwise a late request could replace a later value
        headers.emplace("Idempotency-Key", std::to_string(key) + "-" + std::to_string(version));
      auto value = value_of(key, version);
      for (auto begun = clock::now();; std::this_thread::sleep_for(100ms)) {
        if (stop.stop_requested())
          return;
        auto response = connection->Put("/v1/kv/" + key_of(key), headers, value, "application/octet-stream");
        std::lock_guard guard{mutex_};
        if (response && (response->status == 200 || response->status == 201)) {
          versions_[key] = version;
          ++stats_.acknowledged;
          stats_.longest = std::max(stats_.longest, clock::now() - begun);
          break;
        }
        ++stats_.failed;
        stats_.last_failure = text_of(response);
        connection.emplace(cluster_.connect(++turn % std::max<std::size_t>(cluster_.size(), 1)));
      }
      if (version > 1)
        std::this_thread::sleep_for(pause);
    }
}

bool writers::has_filled() const {
  std::lock_guard guard{mutex_};
  return std::find(versions_.rbegin(), versions_.rend(), 0u) == versions_.rend();
}

versions writers::acknowledged() const {
  std::lock_guard guard{mutex_};
  return versions_;
}

write_stats writers::take_stats() {
  std::lock_guard guard{mutex_};
  return std::exchange(stats_, {});
}

void writers::compare_list(const servers& from) const {
  std::vector<std::string> expected, listed;
  for (std::size_t key = 0; key < versions_.size(); ++key)
    expected.push_back(key_of(key));
  std::ranges::sort(expected);
  for (std::string path = "/v1/kv?keys_only=true"; !path.empty();) {
    auto page = from.get(0, path);
    if (page.is_null())
      throw std::runtime_error{"GET " + path + " has failed"};
    for (const auto& item : page.at("items"))
      listed.push_back(item.at("key"));
    auto next = page.value("next", nlohmann::json{});
    path = next.is_null() ? "" : "/v1/kv?keys_only=true&after=" + next.get<std::string>();
  }
  if (listed != expected)
    throw std::runtime_error{"the list differs from the " + std::to_string(expected.size()) + " written keys; it has "
                             + std::to_string(listed.size())};
}

void writers::compare(const servers& from, const versions& least, const versions& most) const {
  compare_list(from);
  auto read = [&](std::size_t reader) {
    auto connection = from.connect(reader % from.size());
    for (auto key = reader; key < least.size(); key += servers::size_max) {
      auto response = connection.Get("/v1/kv/" + key_of(key) + "?raw");
      if (!response || response->status != 200 || response->body.size() != value_bytes_)
        throw std::runtime_error{"GET " + key_of(key) + ": " + text_of(response)};
      std::uint32_t version = 0;
      std::memcpy(&version, response->body.data(), sizeof version);
      if (version < least[key] || version > most[key] || response->body != value_of(key, version))
        throw std::runtime_error{key_of(key) + " has a wrong value, with version " + std::to_string(version)
                                 + "; acknowledged: " + std::to_string(least[key]) + " to "
                                 + std::to_string(most[key])};
    }
  };
  std::vector<std::future<void>> readers;
  for (std::size_t reader = 0; reader < servers::size_max; ++reader)
    readers.push_back(std::async(std::launch::async, read, reader));
  for (auto& each : readers)
    each.get();
}

} // namespace growth
