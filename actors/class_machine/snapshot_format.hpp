/// The bytes of a snapshot file; docs/internals/class-machine.md has the layout. Free of CAF. All functions block.
///
/// A file begins with the *image*: the saved object, between a heading and a checksum. Peers and backups get only the
/// image. The *label* after it has what belongs to one replica.
#pragma once

#include <fstream>
#include <functional>
#include <stdexcept>
#include <string>

#include "actors/class_machine/snapshot_directory.hpp"
#include "actors/common/running_digest.hpp"
#include "kommander/encoding.hpp"

namespace kommander::snapshots {

/// The bytes are not those that were written.
struct damaged_snapshot : std::runtime_error {
  using runtime_error::runtime_error;
};

struct snapshot_label {
  std::uint64_t cluster = 0;
  log_index index; ///< Last entry that the object includes.
  stored_results results = {};
  std::uint64_t image_bytes = 0;
};
KOMMANDER_FIELDS(snapshot_label, cluster, index, results, image_bytes)

/// Appends an image with the bytes that `save` writes.
void write_image(unfinished_file& file, const std::function<void(std::ostream&)>& save);

/// Completes a file after its image.
void write_label(unfinished_file& file, const snapshot_label& label);

/// Throws `damaged_snapshot` unless the file ends with a valid label.
snapshot_label read_label(const std::filesystem::path& path);

/// Verifies the image, and only then lets `load` read the object's bytes. Throws `damaged_snapshot` for a wrong checksum,
/// and another exception if `load` fails or leaves data unread.
void load_image(const std::filesystem::path& path, std::uint64_t image_bytes,
                const std::function<void(std::istream&, std::uint64_t size)>& load);

/// Returns the bytes that `save` has written, without verifying them.
std::string read_saved_bytes(const std::filesystem::path& path, std::uint64_t image_bytes);

/// Reads an image in chunks, even if the file is replaced meanwhile.
class image_reader {
public:
  image_reader(std::filesystem::path path, std::uint64_t image_bytes);

  /// Throws `damaged_snapshot` instead of returning the end of an image with a wrong checksum.
  std::string next(std::size_t bytes_max);

  [[nodiscard]] bool has_ended() const noexcept {
    return rest_ == 0;
  }

private:
  std::filesystem::path path_;
  std::ifstream file_;
  std::uint64_t rest_;
  running_digest digest_;
};

} // namespace kommander::snapshots
