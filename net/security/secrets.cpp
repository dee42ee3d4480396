#include "net/security/secrets.hpp"

#include <cstdlib>

#include "kommander/text_encoding.hpp"

namespace kommander::net {

namespace {

constexpr const char* whitespace = " \t\r\n";

/// Checks the length of a secret from `setting`.
failure_or<std::string> check_secret_length(std::string secret, const std::string& setting) {
  if (secret.find_first_not_of(whitespace) == std::string::npos)
    return invalid_argument(setting + " is blank, but a secret needs at least " + std::to_string(secret_bytes_min)
                            + " bytes");
  if (secret.size() < secret_bytes_min)
    return invalid_argument(setting + " has only " + std::to_string(secret.size())
                            + " bytes, and can be guessed from one recorded handshake: rotate to at least "
                            + std::to_string(secret_bytes_min)
                            + " random bytes, for example from openssl rand -hex 32");
  if (secret.size() > secret_bytes_max)
    return invalid_argument(setting + " has " + std::to_string(secret.size()) + " bytes, but a secret has at most "
                            + std::to_string(secret_bytes_max));
  return secret;
}

failure_or<std::string> read_file(const std::string& path, const std::string& setting) {
  auto subject = setting + " \"" + path + "\"";
  auto line = read_first_line(path);
  if (!line)
    return invalid_argument(subject + " " + line.error().message);
  return check_secret_length(line->substr(0, line->find_last_not_of(whitespace) + 1), subject); // npos + 1 is zero
}

failure_or<std::string> read_secret_from_env(const std::string& name, const std::string& setting) {
  const auto* value = std::getenv(name.c_str());
  if (value == nullptr)
    return invalid_argument(setting + " names " + name + ", but the environment has no such variable");
  return check_secret_length(value, setting + " " + name);
}

failure_or<std::string> load_primary_secret(const security_config& config) {
  auto sources = int{!config.shared_secret.empty()} + int{!config.shared_secret_file.empty()}
                 + int{!config.shared_secret_variable.empty()};
  if (sources != 1)
    return invalid_argument(
      "exactly one of shared_secret, shared_secret_file and shared_secret_variable must be set, but "
      + std::to_string(sources) + " are");
  if (!config.shared_secret_file.empty())
    return read_file(config.shared_secret_file, "shared_secret_file");
  if (!config.shared_secret_variable.empty())
    return read_secret_from_env(config.shared_secret_variable, "shared_secret_variable");
  return check_secret_length(config.shared_secret, "shared_secret");
}

/// Loads an optional secret: `secret`, or the first line of `file`.
failure_or<std::string> load_optional_secret(const std::string& setting, const std::string& secret,
                                             const std::string& file) {
  if (!secret.empty() && !file.empty())
    return invalid_argument(setting + " and " + setting + "_file exclude each other, but both are set");
  if (!file.empty())
    return read_file(file, setting + "_file");
  return secret.empty() ? failure_or<std::string>{std::string{}} : check_secret_length(secret, setting);
}

/// True if clients hold a node secret, which would let them impersonate nodes.
bool reuses_node_secret(const shared_secrets& clients, const shared_secrets& nodes) {
  for (const auto* secret : {&clients.first, &clients.accepted})
    if (!secret->empty() && (*secret == nodes.first || *secret == nodes.accepted))
      return true;
  return false;
}

} // namespace

failure_or<shared_secrets> load_secrets(const security_config& config) {
  auto first = load_primary_secret(config);
  if (!first)
    return first.error();
  auto accepted = load_optional_secret("accepted_secret", config.accepted_secret, config.accepted_secret_file);
  if (!accepted)
    return accepted.error();
  return shared_secrets{*std::move(first), *std::move(accepted)};
}

failure_or<shared_secrets> load_client_secrets(const security_config& config) {
  auto first = load_optional_secret("client_secret", config.client_secret, config.client_secret_file);
  if (!first)
    return first.error();
  if (first->empty())
    return invalid_argument("client_secret_file is not set, so clients would hold the nodes' secret, and could act as "
                            "nodes: give them a secret of their own, as docs/operations/security.md shows");
  auto accepted =
    load_optional_secret("accepted_client_secret", config.accepted_client_secret, config.accepted_client_secret_file);
  if (!accepted)
    return accepted.error();
  shared_secrets found{*std::move(first), *std::move(accepted)};
  if (auto nodes = load_secrets(config); nodes && reuses_node_secret(found, *nodes))
    return invalid_argument(
      "client_secret is also a secret of the nodes, so clients could act as nodes: use another one");
  return found;
}

} // namespace kommander::net
