/// Keeps a log usable for its service when root works on it.
#pragma once

#include <cstdio>
#include <filesystem>
#include <set>
#include <string>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace ctl {

/// At its end, gives the files that root has meanwhile created in a folder to the owner of this folder. For a new
/// folder, the owner of the nearest existing parent counts. It has no effect for other users than root.
class folder_owner {
public:
  explicit folder_owner(const std::string& folder) {
    std::error_code error;
    folder_ = std::filesystem::weakly_canonical(std::filesystem::absolute(folder, error), error);
    for (auto known = folder_; ::stat(known.c_str(), &owner_) != 0 && known.has_relative_path();)
      known = known.parent_path();
    before_ = names();
  }

  folder_owner(const folder_owner&) = delete;

  ~folder_owner() {
    if (::geteuid() != 0 || owner_.st_uid == 0)
      return;
    auto folder = ::open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (folder < 0)
      return;
    for (const auto& name : names())
      if (!before_.contains(name))
        give(folder, name);
    give(folder, ".");
    ::close(folder);
  }

private:
  [[nodiscard]] std::set<std::string> names() const {
    std::set<std::string> found;
    std::error_code error;
    for (std::filesystem::directory_iterator next{folder_, error}, end; !error && next != end; next.increment(error))
      found.insert(next->path().filename());
    return found;
  }

  /// Follows no links, because the owner could point them to files of root elsewhere.
  void give(int folder, const std::string& name) const {
    auto file = ::openat(folder, name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
      return;
    struct stat found {};
    auto is_own = ::fstat(file, &found) == 0 && found.st_uid == 0
                  && (name == "." || (S_ISREG(found.st_mode) && found.st_nlink == 1));
    if (is_own && ::fchown(file, owner_.st_uid, owner_.st_gid) != 0)
      std::perror(("cannot give " + (folder_ / name).string() + " to the owner of its folder").c_str());
    ::close(file);
  }

  std::filesystem::path folder_;
  struct stat owner_ {};
  std::set<std::string> before_;
};

} // namespace ctl
