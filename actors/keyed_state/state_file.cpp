#include "actors/keyed_state/state_file.hpp"

#include <xxhash.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "actors/common/descriptors.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander {

namespace {

constexpr std::string_view file_mark = "kommander keyed state 1\n";

failure system_failure(const std::string& what, const std::string& path) {
  return {status::storage_failed, what + " " + path + ": " + std::strerror(errno)};
}

std::uint64_t hash_of(std::string_view results, std::string_view content, log_index index, std::uint64_t cluster) {
  auto seed = XXH3_64bits_withSeed(results.data(), results.size(), index.value() ^ cluster);
  return XXH3_64bits_withSeed(content.data(), content.size(), seed);
}

std::string packed_results(const stored_results& all) {
  std::string packed;
  byte_writer out{packed};
  out.put(all.after);
  for (const auto& each : all.results)
    out(each.index, each.answer, each.refused);
  return packed;
}

stored_results unpacked_results(std::string_view packed) {
  byte_reader in{bytes::copy(packed)};
  stored_results all{in.get_number<log_index_tag>()};
  while (in.ok() && in.remaining() > 0) {
    auto& each = all.results.emplace_back();
    in(each.index, each.answer, each.refused);
  }
  return all;
}

} // namespace

result<done> write_state_file(const std::string& path, const stored_state& state) {
  std::string head{file_mark};
  byte_writer out{head};
  out.put(state.index);
  out.put_fixed64(state.cluster);
  auto results = packed_results(state.results);
  out.put_fixed64(hash_of(results, state.content, state.index, state.cluster));
  out.put_bytes(results);
  auto fresh = path + ".new";
  std::ofstream file{fresh, std::ios::binary | std::ios::trunc};
  file << head << state.content;
  file.close();
  auto folder = std::filesystem::path{path}.parent_path().string();
  if (file && sync_path(fresh) && ::rename(fresh.c_str(), path.c_str()) == 0 && sync_path(folder))
    return done{};
  auto why = system_failure("cannot write", path);
  std::remove(fresh.c_str()); // it would keep a full disk full
  return why;
}

result<std::optional<stored_state>> read_state_file(const std::string& path) {
  std::ifstream file{path, std::ios::binary};
  if (!file && errno == ENOENT)
    return std::optional<stored_state>{};
  std::string all{std::istreambuf_iterator<char>{file}, {}};
  if (!file || file.bad())
    return system_failure("cannot read", path);
  auto damaged = failure{status::storage_failed, path
                                                   + " is damaged. Replace it by a backup, or take the leader's state: "
                                                     "kommanderctl reseed NODE PARTITION"};
  if (!all.starts_with(file_mark))
    return damaged;
  all.erase(0, file_mark.size());
  bytes rest{std::move(all)};
  byte_reader in{rest};
  auto index = in.get_number<log_index_tag>();
  auto cluster = in.get_fixed64();
  auto hash = in.get_fixed64();
  auto results = in.get_view();
  auto content = rest.view().substr(rest.size() - in.remaining());
  if (!in.ok() || hash_of(results, content, index, cluster) != hash)
    return damaged;
  return std::optional{stored_state{index, cluster, std::string{content}, unpacked_results(results)}};
}

} // namespace kommander
