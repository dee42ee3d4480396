/// Keeps a log usable for its service when root works on it.
#pragma once

#include <cstdio>
#include <filesystem>
#include <string>

#include <sys/stat.h>
#include <unistd.h>

namespace ctl {

/// At its end, gives root's files in a folder to the owner of this folder. For a new folder, the owner of the nearest
/// existing parent counts. It has no effect for other users than root.
class folder_owner {
public:
  explicit folder_owner(const std::string& folder) : folder_{folder} {
    std::error_code error;
    auto known = std::filesystem::absolute(folder_, error);
    while (::stat(known.c_str(), &owner_) != 0 && known.has_relative_path())
      known = known.parent_path();
  }

  folder_owner(const folder_owner&) = delete;

  ~folder_owner() {
    if (::geteuid() != 0 || owner_.st_uid == 0)
      return;
    give(folder_);
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator next{folder_, error}, end; !error && next != end;
         next.increment(error))
      give(next->path());
  }

private:
  /// Links stay as they are, because they may lead to files outside of the folder.
  void give(const std::filesystem::path& path) const {
    struct stat file {};
    if (::lstat(path.c_str(), &file) == 0 && file.st_uid == 0
        && (S_ISDIR(file.st_mode) || (S_ISREG(file.st_mode) && file.st_nlink == 1))
        && ::lchown(path.c_str(), owner_.st_uid, owner_.st_gid) != 0)
      std::perror(("cannot give " + path.string() + " to the owner of its folder").c_str());
  }

  std::filesystem::path folder_;
  struct stat owner_ {};
};

} // namespace ctl
