#include "actors/offline/backup_files.hpp"

#include <algorithm>
#include <array>
#include <filesystem>

#include "actors/common/byte_order.hpp"
#include "actors/common/entry_line.hpp"
#include "actors/common/running_digest.hpp"
#include "actors/common/strings.hpp"
#include "actors/store/records.hpp"

namespace kommander {

namespace {

/// The state file begins with the length of the replicated state, as snapshots do.
constexpr std::size_t length_bytes = 4;

/// Guards against crafted backups: the largest log record, its base64 line, and an index far from overflow.
constexpr std::size_t replicated_state_bytes_max = std::size_t{1} << 30;
constexpr std::size_t line_bytes_max = std::size_t{3} << 29;
constexpr log_index restored_index_max{std::uint64_t{1} << 62};

/// Reads one line. Stops early at the size limit or in a hole of a sparse file, leaving `line` invalid.
bool read_line(std::ifstream& file, std::string& line) {
  std::array<char, std::size_t{1} << 14> piece;
  line.clear();
  while (file.getline(piece.data(), piece.size()), file.gcount() > 0) {
    auto is_partial = file.fail() && !file.eof() && !file.bad();
    std::string_view part{piece.data(), static_cast<std::size_t>(file.gcount()) - (file.good() ? 1 : 0)};
    line += part;
    if (!is_partial || line.size() > line_bytes_max || part.contains('\0'))
      return true;
    file.clear();
  }
  return !line.empty();
}

} // namespace

std::string state_file_of(const std::string& directory, partition_id id) {
  return (std::filesystem::path{directory} / ("partition-" + to_string(id) + ".state")).string();
}

std::string log_file_of(const std::string& directory, partition_id id) {
  return (std::filesystem::path{directory} / ("partition-" + to_string(id) + ".log")).string();
}

failure damaged_file(const std::string& path, const std::string& reason) {
  return {status::storage_failed, path + " is damaged: " + reason + ". Use another backup"};
}

std::optional<partition_id> partition_of_file(const std::string& name) {
  constexpr std::string_view prefix = "partition-";
  auto dot = name.find('.');
  if (!name.starts_with(prefix) || dot == std::string::npos)
    return std::nullopt;
  auto number = parse_number(name.substr(prefix.size(), dot - prefix.size()));
  if (!number)
    return std::nullopt;
  partition_id id{*number};
  return name == state_file_of({}, id) || name == log_file_of({}, id) ? std::optional{id} : std::nullopt;
}

failure_or<std::ifstream> open_regular_file(const std::string& path) {
  std::error_code error;
  auto kind = std::filesystem::status(path, error);
  if (!error && !std::filesystem::is_regular_file(kind))
    return damaged_file(path, "it is not a regular file");
  std::ifstream file;
  if (!error)
    file.open(path, std::ios::binary);
  if (!file.is_open())
    return failure{status::storage_failed, "the backup is incomplete: " + path + " cannot be read"};
  return file;
}

failure_or<std::uint64_t> read_pieces(const std::string& path, std::uint64_t bytes_max,
                                      const std::function<void(std::string_view)>& visit) {
  auto file = open_regular_file(path);
  if (!file)
    return file.error();
  std::uint64_t total = 0;
  std::array<char, std::size_t{1} << 16> buffer;
  while (total < bytes_max && file->good()) {
    file->read(buffer.data(), static_cast<std::streamsize>(std::min<std::uint64_t>(buffer.size(), bytes_max - total)));
    auto size = static_cast<std::size_t>(file->gcount());
    visit({buffer.data(), size});
    total += size;
  }
  if (file->bad())
    return failure{status::storage_failed, path + " cannot be read"};
  return total;
}

failure_or<file_digest> digest_of(const std::string& path, std::uint64_t bytes_max) {
  running_digest digest;
  auto size = read_pieces(path, bytes_max, [&](std::string_view piece) { digest.add(piece); });
  if (!size)
    return size.error();
  return file_digest{*size, digest.text()};
}

failure_or<std::optional<state_file>> state_file::open(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error)
    return std::optional<state_file>{};
  auto opened = open_regular_file(path);
  if (!opened)
    return opened.error();
  auto size = std::filesystem::file_size(path, error);
  state_file found;
  found.path_ = path;
  found.file_ = std::move(*opened);
  std::array<char, length_bytes> head{};
  found.file_.read(head.data(), head.size());
  auto length = read_little_endian({head.data(), head.size()});
  if (error || !found.file_ || length > std::min<std::uint64_t>(size - length_bytes, replicated_state_bytes_max))
    return damaged_file(path, "it ends within the library's state");
  std::string content(length, '\0');
  found.file_.read(content.data(), static_cast<std::streamsize>(length));
  auto library = found.file_ ? replicated_state::decode(bytes{std::move(content)}) : std::nullopt;
  if (!library || library->index() > restored_index_max)
    return damaged_file(path, "the library's state in it is invalid, or of another version of the library");
  found.library = std::move(*library);
  found.library_bytes = length_bytes + length;
  found.machine_bytes = size - found.library_bytes;
  return std::optional{std::move(found)};
}

failure_or<bytes> state_file::read(std::size_t bytes_max) {
  std::string content(bytes_max, '\0');
  file_.read(content.data(), static_cast<std::streamsize>(bytes_max));
  if (file_.bad())
    return damaged_file(path_, "it cannot be read");
  content.resize(static_cast<std::size_t>(file_.gcount()));
  return bytes{std::move(content)};
}

failure_or<bool> state_file::verify() {
  constexpr std::size_t piece_bytes = std::size_t{1} << 20;
  auto data = read(piece_bytes);
  if (data && !row_storage::begins_export(data->view()))
    return true;
  std::optional found{row_storage::unpacked_export{}};
  for (; found && data && !data->empty(); data = read(piece_bytes))
    found = row_storage::unpack(bytes{row_storage::concat_key(found->rest.view(), data->view())}, found->tally);
  if (!data)
    return data.error();
  if (!found || !found->rest.empty())
    return damaged_file(path_, "a row is invalid or incomplete");
  if (auto reason = found->tally.mismatch())
    return damaged_file(path_, *reason);
  return found->tally.declared.has_value();
}

failure_or<verified_state> verify_state_file(const std::string& path) {
  auto digest = digest_of(path);
  if (!digest)
    return digest.error();
  auto state = state_file::open(path);
  if (!state)
    return state.error();
  auto has_totals = state->value().verify();
  if (!has_totals)
    return has_totals.error();
  return verified_state{std::move(*digest), (*state)->library_bytes, *has_totals};
}

failure_or<std::uint64_t> read_log_file(const std::string& path, log_index first, const log_limit& limit,
                                        const std::function<failure_or<done>(entry&&)>& visit) {
  auto file = open_regular_file(path);
  if (!file)
    return file.error();
  std::size_t number = 0;
  std::uint64_t position = 0;
  for (std::string line; position < limit.bytes && read_line(*file, line); position += line.size() + 1) {
    ++number;
    if (line.empty())
      continue; // keeps an idle connection alive
    auto where = "line " + std::to_string(number);
    auto next = parse_entry_line(line);
    if (!next)
      return damaged_file(path, where + ": " + next.error().message);
    if (next->index != first)
      return damaged_file(path, where + " has entry " + to_string(next->index) + " instead of " + to_string(first));
    if (next->time.milliseconds() > limit.milliseconds)
      return position;
    ++first;
    if (auto visited = visit(std::move(*next)); !visited)
      return visited.error();
  }
  if (position < limit.bytes && !file->eof())
    return damaged_file(path, "it cannot be read after line " + std::to_string(number));
  return position;
}

} // namespace kommander
