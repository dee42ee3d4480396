#include "net/security/tls_factory.hpp"

#include <vector>

#include "net/log.hpp"
#include "net/security/tls_channel.hpp"

namespace kommander::net {

namespace {

/// All factories of the process, for `reload_all`.
struct factory_list {
  std::mutex mutex;
  std::vector<std::weak_ptr<const tls_factory>> all; ///< Protected by `mutex`.
};

factory_list& factories() {
  static factory_list list;
  return list;
}

} // namespace

tls_factory::tls_factory(security_config settings, bool demand_client_certificate, bool admit_clients, node_id self,
                         std::chrono::seconds reload_interval, bool ask_client_certificate)
  : settings_{std::move(settings)},
    demand_client_certificate_{demand_client_certificate},
    admit_clients_{admit_clients},
    ask_client_certificate_{ask_client_certificate},
    self_{self},
    reload_interval_{reload_interval},
    next_look_{clock::now() + reload_interval} {
  // nop
}

result<std::shared_ptr<const tls_factory>> tls_factory::load(const security_config& settings,
                                                             bool demand_client_certificate, bool admit_clients,
                                                             node_id self, std::chrono::seconds reload_interval) {
  return opened(std::shared_ptr<const tls_factory>{
    new tls_factory{settings, demand_client_certificate, admit_clients, self, reload_interval}});
}

result<std::shared_ptr<const tls_factory>> tls_factory::load_for_visitors(const security_config& settings) {
  auto adapted = settings;
  auto asks = settings.mode == auth_mode::mutual_tls;
  // Without client certificates there is nothing to verify, so no authorities are needed.
  adapted.allow_insecure_certificate_validation = !asks;
  return opened(std::shared_ptr<const tls_factory>{
    new tls_factory{std::move(adapted), false, true, {}, tls_reload_interval, asks}});
}

result<std::shared_ptr<const tls_factory>> tls_factory::opened(std::shared_ptr<const tls_factory> factory) {
  auto files = read_tls_files(factory->settings_);
  if (!files)
    return files.error();
  if (auto good = factory->take(*files); !good)
    return good.error();
  std::lock_guard guard{factories().mutex};
  std::erase_if(factories().all, [](const auto& known) { return known.expired(); });
  factories().all.push_back(factory);
  return factory;
}

channel_ptr tls_factory::make(channel_side side, node_id expected, const std::string& host) const {
  if (is_due())
    look_at_files();
  return std::make_unique<tls_channel>(current(), side, expected, host);
}

std::string tls_factory::describe() const {
  std::string both =
    demand_client_certificate_ ? "TLS 1.3 with certificates of both sides" : "TLS 1.3 with the server's certificate";
  const auto rules = current()->rules();
  if (rules.insecure)
    return both + ", which is not verified: for development only";
  if (!rules.pins.empty())
    return both + ", only those of " + std::to_string(rules.pins.size()) + " pins";
  return both + ", signed by an authority of " + settings_.authorities_file;
}

result<done> tls_factory::reload() const {
  std::lock_guard guard{reloading_};
  auto files = read_tls_files(settings_);
  auto good = files ? take(*files) : result<done>{files.error()};
  if (!good)
    return failure{good.error().code, good.error().message + "; the previous certificates stay in use"};
  return good;
}

result<done> tls_factory::reload_all() {
  std::unique_lock guard{factories().mutex};
  auto all = factories().all;
  guard.unlock();
  auto outcome = result<done>{done{}};
  for (const auto& known : all) {
    auto factory = known.lock();
    auto good = factory ? factory->reload() : result<done>{done{}};
    if (!good)
      network_log()->error("TLS: {}", good.error().message);
    else if (factory)
      network_log()->info("TLS: the certificates were loaded again; new connections use them");
    if (outcome && !good)
      outcome = good;
  }
  return outcome;
}

result<bool> tls_factory::reload_if_changed() const {
  std::lock_guard guard{reloading_};
  auto files = read_tls_files(settings_);
  // A missing file is reported each time, because it may need an administrator.
  if (files && *files == last_tried_)
    return false;
  auto good = files ? take(*files) : result<done>{files.error()};
  if (!good)
    return failure{good.error().code, good.error().message + "; the previous certificates stay in use"};
  return true;
}

certificate_name tls_factory::own_name() const {
  return current()->own_name();
}

std::string tls_factory::warning() const {
  return current()->warning();
}

bool tls_factory::is_due() const {
  auto now = clock::now();
  std::lock_guard guard{mutex_};
  if (now < next_look_)
    return false;
  next_look_ = now + reload_interval_;
  return true;
}

void tls_factory::look_at_files() const {
  auto changed = reload_if_changed();
  if (!changed) {
    network_log()->error("TLS: {}", changed.error().message);
    return;
  }
  if (!*changed)
    return;
  network_log()->info("TLS: new certificates are in use");
  if (auto text = warning(); !text.empty())
    network_log()->warn("TLS: {}", text);
}

result<done> tls_factory::take(const tls_files& files) const {
  last_tried_ = files;
  auto made = tls_context::make(settings_, demand_client_certificate_, admit_clients_, files, ask_client_certificate_);
  if (!made)
    return made.error();
  if (auto good = check_owner((*made)->own_name()); !good)
    return good;
  std::lock_guard guard{mutex_};
  context_ = *made;
  return done{};
}

/// Other nodes would refuse a certificate for another node, some of them only when they dial.
result<done> tls_factory::check_owner(const certificate_name& name) const {
  if (!self_ || name.node == self_)
    return done{};
  return failure{status::invalid_argument,
                 "certificate_file: \"" + settings_.certificate_file + "\" names "
                   + (name.node ? name.label : std::string{name.client ? "a client" : "no node"}) + ", but this is "
                   + node_label(self_)};
}

tls_context_ptr tls_factory::current() const {
  std::lock_guard guard{mutex_};
  return context_;
}

} // namespace kommander::net
