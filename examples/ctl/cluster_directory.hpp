/// The directory that `init` writes and the operator keeps; see docs/operations/certificates.md for its files.
/// All functions throw `command_exit` on failure.
#pragma once

#include "certificate_authority.hpp"
#include "options.hpp"

#include <filesystem>
#include <map>
#include <string>
#include <vector>

namespace ctl {

struct planned_node {
  std::string name;
  std::string host;
  std::uint16_t port = 0;
  std::uint16_t client_port = 0;
  std::uint16_t http_port = 0;
};

/// One line of the credentials file.
struct credential_row {
  std::vector<std::string> words; ///< Name, permission, proofs and limits. Empty for a blank or comment line.
  std::string comment;            ///< From '#' on.

  [[nodiscard]] bool accepts_certificate() const;
  [[nodiscard]] bool is_revoked() const;

  /// Returns the values of all proofs or limits that start with `prefix`.
  [[nodiscard]] std::vector<std::string> values_of(std::string_view prefix) const;
};

/// Who may read a file. The directory is owner-only, so group and world bits matter only once the file is copied.
enum class file_mode : mode_t { owner = 0600, group = 0640, all = 0644 };

/// Buffers changes, so a failed command writes nothing. Holds an exclusive lock on the directory.
class cluster_directory {
public:
  /// `is_new`: true if the directory must be empty or absent.
  cluster_directory(const directory_options& args, bool is_new);
  ~cluster_directory();
  cluster_directory(const cluster_directory&) = delete;

  std::string cluster;                 ///< Cluster name. Empty if `init` did not create this directory.
  std::vector<planned_node> nodes;     ///< The nodes whose directory still exists.
  std::vector<std::string> host_names; ///< Further names for all node certificates, which may contain "{node}".
  std::vector<credential_row> rows;

  // -- files, by relative path ----------------------------------------------------------------------------------------

  /// Returns the path including this directory, as shown in messages.
  [[nodiscard]] std::string path_of(const std::string& name) const;

  [[nodiscard]] bool has(const std::string& name) const;
  [[nodiscard]] std::string read(const std::string& name) const;
  void write(const std::string& name, std::string text, file_mode mode = file_mode::all);

  /// Writes `<stem>.pem` and `<stem>.key`.
  void write(const std::string& stem, const key_pair& pair, file_mode key_mode);

  /// Writes all changes, copies the current credentials and CAs to each node and client, and prints `steps`.
  void finish(const options& opts, const std::string& steps);

  // -- credentials ------------------------------------------------------------------------------------------------------

  [[nodiscard]] certificate_authority signer() const;
  [[nodiscard]] const std::string& password() const noexcept {
    return password_;
  }

  /// Returns null if no credential has the name.
  credential_row* find(const std::string& name);

  /// Adds a credential without a proof. Rejects a name that is invalid or taken.
  credential_row& add(const std::string& name, const std::string& permission);

  /// Revokes a credential and deletes its files in clients/.
  void revoke(const std::string& name);

  /// Returns the directory of a credential's files: its node's directory, or one in clients/.
  [[nodiscard]] std::string directory_of(const std::string& name) const;

  /// Issues a certificate, and writes kommanderctl.conf unless it exists.
  void issue_certificate(credential_row& row);

  void issue_token(credential_row& row);

  /// True if all nodes run on this machine and therefore read their files from this directory.
  [[nodiscard]] bool is_local() const;

  /// Returns instructions for deploying secret/, or an empty string if this directory does not keep one.
  [[nodiscard]] std::string secret_step() const;

  /// Returns instructions for deploying the credentials file to the nodes.
  [[nodiscard]] std::string credentials_step() const;

private:
  struct pending_file {
    std::string text;
    file_mode mode = file_mode::all;
  };

  void load();
  void distribute_shared_files();
  void write_secret();
  [[nodiscard]] std::string client_settings(const std::string& name, const std::string& stem) const;
  void store(const std::string& name, const pending_file& file) const;

  std::filesystem::path path_;
  std::string password_;
  bool has_secret_ = false; ///< True if secret/ has a flat copy of all that the nodes need.
  int lock_ = -1;
  bool created_ = false; ///< True if this object has created the directory.
  std::map<std::string, pending_file> changes_;
  std::vector<std::string> removed_;
  std::vector<std::string> deleted_nodes_; ///< Still in cluster.json, but without a directory.
};

/// Rejects names unfit for a directory or certificate. `others` lists the allowed non-alphanumeric characters.
void validate_name(const std::string& what, const std::string& name, std::string_view others, std::size_t size_max);

/// Name of the credential that the jobs of the Helm chart use. secret/ has its files.
inline const std::string jobs_credential_name = "jobs";

/// Name of the credential that root uses for `kommanderctl` on a node.
inline std::string root_credential_name(const planned_node& node) {
  return "root@" + node.name;
}

/// Returns "host:port".
std::string address_at(const planned_node& node, std::uint16_t port);

/// Returns a line of a configuration file.
std::string setting_line(const std::string& name, const std::string& text);

} // namespace ctl
