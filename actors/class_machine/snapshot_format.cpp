#include "actors/class_machine/snapshot_format.hpp"

#include <algorithm>
#include <cerrno>
#include <limits>
#include <system_error>

#include "actors/common/byte_order.hpp"

namespace kommander::snapshots {

namespace {

constexpr std::string_view image_heading = "kommander.snapshot 1\n";
constexpr std::size_t checksum_bytes = 32, length_bytes = 8;
constexpr std::size_t buffer_bytes = std::size_t{256} << 10;

std::string checksum_of(std::string_view data) {
  running_digest digest;
  digest.add(data);
  return digest.text();
}

damaged_snapshot damage_in(const std::filesystem::path& path, std::string_view what) {
  return damaged_snapshot{fmt::format("the snapshot '{}' is damaged: {}", path.string(), what)};
}

std::ifstream open_at(const std::filesystem::path& path, std::uint64_t position) {
  std::ifstream file{path, std::ios::binary};
  if (!file)
    throw std::system_error{errno, std::generic_category(), fmt::format("cannot open '{}'", path.string())};
  file.seekg(static_cast<std::streamoff>(position));
  return file;
}

std::string read_exactly(std::ifstream& file, const std::filesystem::path& path, std::size_t size) {
  std::string data(size, '\0');
  if (!file.read(data.data(), static_cast<std::streamsize>(size)))
    throw damage_in(path, "a part of it cannot be read");
  return data;
}

/// Passes a stream's bytes to a file and its checksum.
class image_output final : public std::streambuf {
public:
  explicit image_output(unfinished_file& file) : file_{file} {
    setp(buffer_.data(), buffer_.data() + buffer_.size());
  }

  void finish() {
    drain();
    file_.append(digest_.text());
  }

protected:
  int_type overflow(int_type next) override {
    drain();
    return next == traits_type::eof() ? 0 : sputc(traits_type::to_char_type(next));
  }

private:
  void drain() {
    std::string_view data{pbase(), pptr()};
    digest_.add(data);
    file_.append(data);
    setp(pbase(), epptr());
  }

  unfinished_file& file_;
  running_digest digest_;
  std::string buffer_ = std::string(buffer_bytes, '\0');
};

/// A stream that ends with the object's bytes, so that `load` can read until the end.
class image_input final : public std::streambuf {
public:
  image_input(const std::filesystem::path& path, std::uint64_t size)
    : path_{path},
      file_{open_at(path, image_heading.size())},
      rest_{size} {}

protected:
  int_type underflow() override {
    if (rest_ == 0)
      return traits_type::eof();
    buffer_ = read_exactly(file_, path_, std::min<std::uint64_t>(rest_, buffer_bytes));
    rest_ -= buffer_.size();
    setg(buffer_.data(), buffer_.data(), buffer_.data() + buffer_.size());
    return traits_type::to_int_type(buffer_.front());
  }

private:
  const std::filesystem::path& path_;
  std::ifstream file_;
  std::uint64_t rest_;
  std::string buffer_;
};

} // namespace

void write_image(unfinished_file& file, const std::function<void(std::ostream&)>& save) {
  image_output buffer{file};
  std::ostream out{&buffer};
  // The defaults would make the bytes depend on the process's locale, round numbers, and hide errors.
  out.imbue(std::locale::classic());
  out.precision(std::numeric_limits<double>::max_digits10);
  out.exceptions(std::ios::badbit);
  out << image_heading;
  save(out);
  if (!out)
    throw std::runtime_error{"save has left its stream in a failed state, for example by calling seekp"};
  buffer.finish();
}

void write_label(unfinished_file& file, const snapshot_label& label) {
  auto data = encode(label);
  file.append(data.view());
  file.append(little_endian(data.size(), length_bytes) + checksum_of(data.view()));
}

snapshot_label read_label(const std::filesystem::path& path) {
  auto size = std::filesystem::file_size(path);
  if (size < length_bytes + checksum_bytes)
    throw damage_in(path, "it is too short");
  auto label_end = size - length_bytes - checksum_bytes;
  auto file = open_at(path, label_end);
  auto length = read_little_endian(read_exactly(file, path, length_bytes));
  auto checksum = read_exactly(file, path, checksum_bytes);
  if (length > label_end)
    throw damage_in(path, "its end is missing");
  file.seekg(static_cast<std::streamoff>(label_end - length));
  auto data = read_exactly(file, path, length);
  if (checksum_of(data) != checksum)
    throw damage_in(path, "the checksum at its end is wrong");
  auto label = decode<snapshot_label>(data);
  if (!label)
    throw std::runtime_error{"it is from a later release of Kommander: " + label.error().message};
  return *std::move(label);
}

void load_image(const std::filesystem::path& path, std::uint64_t image_bytes,
                const std::function<void(std::istream&, std::uint64_t size)>& load) {
  if (image_bytes < image_heading.size() + checksum_bytes)
    throw damage_in(path, "it is too short, or from another kind of state machine");
  for (image_reader whole{path, image_bytes}; !whole.has_ended();)
    whole.next(buffer_bytes);
  if (auto file = open_at(path, 0); read_exactly(file, path, image_heading.size()) != image_heading)
    throw std::runtime_error{"it is from a later release of Kommander"};
  auto size = image_bytes - image_heading.size() - checksum_bytes;
  image_input buffer{path, size};
  std::istream in{&buffer};
  in.imbue(std::locale::classic());
  in.exceptions(std::ios::badbit);
  load(in, size);
  // A loop such as `while (in >> name)` also ends at the first value that it cannot parse.
  auto has_failed = in.bad();
  in.clear();
  if (has_failed || !(in >> std::ws).eof())
    throw std::runtime_error{"load has returned before the end of the data, so a part of the state would be lost: "
                             "it must read all that save writes"};
}

std::string read_saved_bytes(const std::filesystem::path& path, std::uint64_t image_bytes) {
  auto file = open_at(path, image_heading.size());
  return read_exactly(file, path, image_bytes - image_heading.size() - checksum_bytes);
}

image_reader::image_reader(std::filesystem::path path, std::uint64_t image_bytes)
  : path_{std::move(path)},
    file_{open_at(path_, 0)},
    rest_{image_bytes} {}

std::string image_reader::next(std::size_t bytes_max) {
  auto data =
    read_exactly(file_, path_, std::min<std::uint64_t>(rest_ - checksum_bytes, std::max<std::size_t>(bytes_max, 1)));
  digest_.add(data);
  rest_ -= data.size();
  if (rest_ > checksum_bytes)
    return data;
  if (read_exactly(file_, path_, checksum_bytes) != digest_.text())
    throw damage_in(path_, "its checksum is wrong, or it is from another kind of state machine");
  rest_ = 0;
  return data + digest_.text();
}

} // namespace kommander::snapshots
