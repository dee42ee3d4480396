/// Keeps a log accessible to the service user after root has worked on it.
#pragma once

#include <cstdio>
#include <filesystem>
#include <set>
#include <string>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace ctl {

/// On destruction, chowns the files that root has created in a directory to the directory's owner. A new directory
/// takes the owner of its nearest existing parent. Does nothing unless the process runs as root.
class ownership_guard {
public:
  explicit ownership_guard(const std::string& directory) {
    std::error_code error;
    directory_ = std::filesystem::weakly_canonical(std::filesystem::absolute(directory, error), error);
    for (auto ancestor = directory_; ::stat(ancestor.c_str(), &owner_) != 0 && ancestor.has_relative_path();)
      ancestor = ancestor.parent_path();
    before_ = names();
  }

  ownership_guard(const ownership_guard&) = delete;

  ~ownership_guard() {
    if (::geteuid() != 0 || owner_.st_uid == 0)
      return;
    auto directory = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (directory < 0)
      return;
    for (const auto& name : names())
      if (!before_.contains(name))
        change_owner(directory, name);
    change_owner(directory, ".");
    ::close(directory);
  }

private:
  [[nodiscard]] std::set<std::string> names() const {
    std::set<std::string> found;
    std::error_code error;
    for (std::filesystem::directory_iterator next{directory_, error}, end; !error && next != end; next.increment(error))
      found.insert(next->path().filename());
    return found;
  }

  /// Does not follow links, because the owner could point them at root's files elsewhere.
  void change_owner(int directory, const std::string& name) const {
    auto file = ::openat(directory, name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
      return;
    struct stat found {};
    auto is_owned_by_root = ::fstat(file, &found) == 0 && found.st_uid == 0
                            && (name == "." || (S_ISREG(found.st_mode) && found.st_nlink == 1));
    if (is_owned_by_root && ::fchown(file, owner_.st_uid, owner_.st_gid) != 0)
      std::perror(("cannot give " + (directory_ / name).string() + " to the owner of its directory").c_str());
    ::close(file);
  }

  std::filesystem::path directory_;
  struct stat owner_ {};
  std::set<std::string> before_;
};

} // namespace ctl
