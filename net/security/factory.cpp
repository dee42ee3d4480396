#include "net/security/factory.hpp"

#include "actors/common/security_problems.hpp"
#include "net/log.hpp"
#include "net/security/certificate.hpp"
#include "net/security/credentials.hpp"
#include "net/security/secrets.hpp"
#include "net/security/tls_factory.hpp"

namespace kommander::net {

namespace {

class secret_factory final : public layer_factory {
public:
  secret_factory(secret_settings settings, const endpoint& where, layer_factory_ptr outer)
    : settings_{std::make_shared<const secret_settings>(std::move(settings))},
      where_{to_string(where)},
      outer_{std::move(outer)} {
    // nop
  }

  [[nodiscard]] layer_ptr make(layer_side side, raft_id expected, const std::string& host) const override {
    secret_connection connection;
    connection.side = side;
    connection.expected = expected;
    connection.address = side == layer_side::dialing ? host : where_;
    if (!outer_)
      return make_secret_layer(settings_, std::move(connection));
    return make_nested_layer(outer_->make(side, expected, host),
                             [settings = settings_, inner = std::move(connection)](const std::string& binding) mutable {
                               inner.binding = binding;
                               return make_secret_layer(settings, std::move(inner));
                             });
  }

  [[nodiscard]] std::string describe() const override {
    return outer_ ? outer_->describe() + ", and a shared secret" : "a shared secret: signed, but not encrypted";
  }

  [[nodiscard]] std::pair<std::int64_t, std::int64_t> own_validity() const override {
    return outer_ ? outer_->own_validity() : layer_factory::own_validity();
  }

  [[nodiscard]] std::string reload_problem() const override {
    return outer_ ? outer_->reload_problem() : std::string{};
  }

private:
  secret_settings_ptr settings_;
  std::string where_;
  layer_factory_ptr outer_;
};

/// Adds the shared secret, nested inside the existing layer if there is one.
failure_or<done> add_secret(const security_config& config, const layer_endpoint& site, protection& out) {
  auto is_client_port = site.purpose == layer_purpose::clients && site.listens;
  auto secrets = is_client_port ? load_client_secrets(config) : load_secrets(config);
  if (!secrets)
    return secrets.error();
  secret_settings settings{site.purpose, site.self, site.cluster, secrets->first, secrets->accepted};
  out.layers = std::make_shared<secret_factory>(std::move(settings), site.where, std::move(out.layers));
  return done{};
}

bool needs_tls(const security_config& config, const layer_endpoint& site) {
  auto is_remote = !is_loopback(site.where.host);
  return config.mode == auth_mode::mutual_tls
         || config.require_tls.value_or((config.mode != auth_mode::disabled || site.sends_token) && is_remote);
}

failure_or<done> add_tls(const security_config& config, const layer_endpoint& site, protection& out) {
  auto mutual = config.mode == auth_mode::mutual_tls;
  auto named = mutual && site.listens ? site.self : raft_id{}; // in all other cases, no peer checks the id
  auto created = tls_factory::load(config, mutual, site.purpose == layer_purpose::clients, named);
  if (!created)
    return created.error();
  if (auto warning = (*created)->warning(); !warning.empty())
    out.warnings.push_back(std::move(warning));
  out.layers = *created;
  return done{};
}

} // namespace

failure_or<protection> make_layer_factory(const security_config& config, const layer_endpoint& site) {
  auto is_exposed = site.listens && config.mode == auth_mode::disabled && !is_loopback(site.where.host);
  if (is_exposed && !config.allow_unauthenticated_cluster)
    return invalid_argument(
      "host is \"" + site.where.host
      + "\", which other machines can reach, and connections are not authenticated: any process could act as a node. "
        "Set security.mode (option auth-mode) to shared_secret or mutual_tls, or "
        "security.allow_unauthenticated_cluster if only trusted machines reach it");
  for (const auto& text : config.pinned_certificates) // validated even if this connection has no TLS
    if (auto pin = parse_pin(text); !pin)
      return pin.error();
  protection out;
  if (needs_tls(config, site))
    if (auto good = add_tls(config, site, out); !good)
      return good.error();
  if (config.mode == auth_mode::shared_secret)
    if (auto good = add_secret(config, site, out); !good)
      return good.error();
  auto users = site.listens ? local_users::of(config) : std::shared_ptr<const local_users>{};
  if (!users)
    return users.error();
  out.users = *std::move(users);
  out.description = out.layers ? out.layers->describe() : "no authentication or encryption";
  if (is_exposed)
    out.warnings.emplace_back("any process that reaches " + to_string(site.where)
                              + " can act as a node of the cluster: allow_unauthenticated_cluster is set");
  return out;
}

void log_protection(const protection& chosen, const std::string& port) {
  network_log()->info("security of {}: {}", port, chosen.description);
  for (const auto& warning : chosen.warnings)
    network_log()->warn("{}: {}", port, warning);
}

} // namespace kommander::net

namespace kommander {

std::vector<failure> security_problems(const raft_config& config) {
  const auto& security = config.security;
  std::vector<failure> found;
  auto check = [&found](const auto& result) {
    if (!result)
      found.push_back(result.error());
  };
  check(net::local_users::of(security));
  check(net::access_control::open(security, std::make_shared<audit_trail>()));
  if (security.mode == auth_mode::shared_secret)
    check(net::load_secrets(security));
  if (security.mode == auth_mode::shared_secret && config.client_port != 0)
    check(net::load_client_secrets(security));
  return found;
}

} // namespace kommander
