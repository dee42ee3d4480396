#include "actors/offline/backup_stream.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <istream>
#include <ostream>

#include <fcntl.h>
#include <sys/select.h>
#include <unistd.h>

#include <spdlog/fmt/fmt.h>

#include "actors/common/descriptors.hpp"
#include "actors/common/times.hpp"
#include "actors/offline/backup_manifest.hpp"

namespace kommander {

namespace {

constexpr std::size_t tar_block_bytes = 512;

/// A field of a file's header block.
struct tar_field {
  std::size_t offset;
  std::size_t size;
};

constexpr tar_field tar_name{0, 100}, tar_mode{100, 8}, tar_owner{108, 8}, tar_group{116, 8}, tar_size{124, 12},
  tar_time{136, 12}, tar_checksum{148, 8}, tar_kind{156, 1}, tar_magic{257, 8};

/// Larger sizes do not fit into octal digits. GNU tar stores them big-endian, and sets the first bit.
constexpr std::uint64_t octal_size_max = (std::uint64_t{1} << 33) - 1;

std::size_t padding_after(std::uint64_t size) {
  return (tar_block_bytes - size % tar_block_bytes) % tar_block_bytes;
}

std::uint64_t checksum_of(std::string header) {
  header.replace(tar_checksum.offset, tar_checksum.size, tar_checksum.size, ' ');
  std::uint64_t sum = 0;
  for (auto byte : header)
    sum += static_cast<unsigned char>(byte);
  return sum;
}

std::string tar_header(const std::string& name, std::uint64_t size) {
  std::string header(tar_block_bytes, '\0');
  auto put_text = [&](tar_field field, std::string_view text) { header.replace(field.offset, text.size(), text); };
  auto put_number = [&](tar_field field, std::uint64_t number) {
    put_text(field, fmt::format("{:0{}o}", number, field.size - 1));
  };
  put_text(tar_name, name);
  put_number(tar_mode, 0600);
  put_number(tar_owner, 0);
  put_number(tar_group, 0);
  put_number(tar_time, wall_milliseconds() / 1000);
  put_text(tar_kind, "0");
  put_text(tar_magic, {"ustar\0"
                       "00",
                       tar_magic.size});
  if (size <= octal_size_max) {
    put_number(tar_size, size);
  } else {
    header[tar_size.offset] = '\x80';
    for (std::size_t i = 0; i < sizeof size; ++i)
      header[tar_size.offset + tar_size.size - 1 - i] = static_cast<char>(size >> 8 * i);
  }
  put_number(tar_checksum, checksum_of(header));
  return header;
}

/// Returns 0 for a field without a number.
std::uint64_t number_in(std::string_view header, tar_field field) {
  auto text = header.substr(field.offset, field.size);
  std::uint64_t number = 0;
  if (text.front() == '\x80') {
    for (auto byte : text.substr(1))
      number = number << 8 | static_cast<unsigned char>(byte);
  } else {
    text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    std::from_chars(text.data(), text.data() + text.size(), number, 8);
  }
  return number;
}

failure_or<done> check_written(const std::ostream& to) {
  if (!to)
    return failure{status::storage_failed, fmt::format("cannot write the backup: {}", std::strerror(errno))};
  return done{};
}

failure truncated_stream() {
  return {status::storage_failed, "the backup is truncated: its stream ends too early. Use another backup"};
}

/// Copies `size` bytes, or skips them if `to` is null. Returns false if the stream ends before.
bool copy_bytes(std::istream& from, std::uint64_t size, std::ostream* to) {
  std::array<char, std::size_t{1} << 16> buffer;
  while (size > 0) {
    auto piece = static_cast<std::streamsize>(std::min<std::uint64_t>(size, buffer.size()));
    if (!from.read(buffer.data(), piece))
      return false;
    if (to != nullptr)
      to->write(buffer.data(), piece);
    size -= static_cast<std::uint64_t>(piece);
  }
  return true;
}

failure_or<done> extract_file(std::istream& from, const std::filesystem::path& path, std::uint64_t size,
                              unnamed_files* unnamed) {
  if (std::filesystem::exists(path))
    return invalid_argument("the stream has " + path.filename().string() + " twice: pass the files of one backup");
  if (unnamed != nullptr && path.filename() != manifest_file_name)
    if (auto created = unnamed->create(path.string()); !created)
      return created;
  std::ofstream file{path, std::ios::binary};
  if (!copy_bytes(from, size, &file))
    return truncated_stream();
  file.close();
  if (!file)
    return failure{status::storage_failed, fmt::format("cannot write {}: {}", path.string(), std::strerror(errno))};
  return done{};
}

} // namespace

failure_or<done> write_tar_file(std::ostream& to, const std::string& path) {
  auto size = std::filesystem::file_size(path);
  to << tar_header(std::filesystem::path{path}.filename().string(), size);
  auto copied = read_pieces(path, size, [&](std::string_view piece) { to << piece; });
  if (!copied)
    return copied.error();
  if (*copied != size)
    return damaged_file(path, "it shrank while it was being read");
  to << std::string(padding_after(size), '\0');
  return check_written(to);
}

failure_or<done> end_tar(std::ostream& to) {
  to << std::string(2 * tar_block_bytes, '\0') << std::flush;
  return check_written(to);
}

unnamed_files::~unnamed_files() {
  for (const auto& [path, descriptor] : files_) {
    ::unlink(path.c_str()); // or the link would lead to the next file that gets this descriptor
    ::close(descriptor);
  }
}

failure_or<done> unnamed_files::create(const std::string& path) {
  auto failed = [&](std::string_view advice) {
    return failure{status::storage_failed, fmt::format("cannot create {}: {}{}", path, std::strerror(errno), advice)};
  };
  raise_descriptor_limit(std::size_t{2} * FD_SETSIZE + files_.size());
  auto descriptor = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (descriptor < 0)
    return failed(errno == EMFILE ? ". Each partition needs two: raise ulimit -n" : "");
  descriptor = move_to_high_descriptor(descriptor);
  files_.push_back({path, descriptor});
  auto target = fmt::format("/proc/self/fd/{}", descriptor);
  if (::unlink(path.c_str()) != 0 || ::symlink(target.c_str(), path.c_str()) != 0 || ::access(path.c_str(), F_OK) != 0)
    return failed(". Scratch files need symbolic links, and /proc");
  return done{};
}

failure_or<done> extract_tar(std::istream& from, const std::string& directory, unnamed_files* unnamed,
                             const std::function<failure_or<done>(const std::string& path)>& on_file) {
  std::string header(tar_block_bytes, '\0');
  while (from.read(header.data(), tar_block_bytes)) {
    if (header.find_first_not_of('\0') == std::string::npos) {
      if (!copy_bytes(from, tar_block_bytes, nullptr))
        break;
      copy_bytes(from, UINT64_MAX, nullptr); // or the writer of a pipe would fail
      return done{};
    }
    if (number_in(header, tar_checksum) != checksum_of(header))
      return failure{status::storage_failed, "the stream is damaged, or is not a tar file. If it is compressed or "
                                             "encrypted, pipe it through the matching tool first"};
    auto size = number_in(header, tar_size);
    auto name = std::filesystem::path{header.substr(0, tar_name.size).c_str()}.filename().string();
    auto kind = header[tar_kind.offset];
    if ((kind == '0' || kind == '\0') && (partition_of_file(name) || name == manifest_file_name)) {
      auto path = std::filesystem::path{directory} / name;
      auto extracted = extract_file(from, path, size, unnamed);
      if (auto handled = extracted ? on_file(path.string()) : extracted; !handled)
        return handled;
    } else if (!copy_bytes(from, size, nullptr)) {
      break;
    }
    if (!copy_bytes(from, padding_after(size), nullptr))
      break;
  }
  return truncated_stream();
}

} // namespace kommander
