#include "net/security/tls_factory.hpp"

#include <vector>

#include "net/log.hpp"
#include "net/security/tls_layer.hpp"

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

std::vector<std::shared_ptr<const tls_factory>> live_factories() {
  std::vector<std::shared_ptr<const tls_factory>> live;
  std::lock_guard guard{factories().mutex};
  for (const auto& known : factories().all)
    if (auto factory = known.lock())
      live.push_back(std::move(factory));
  return live;
}

} // namespace

tls_factory::tls_factory(security_config settings, bool require_client_certificate, bool admit_clients, raft_id self,
                         std::chrono::seconds reload_interval, bool request_client_certificate)
  : settings_{std::move(settings)},
    require_client_certificate_{require_client_certificate},
    admit_clients_{admit_clients},
    request_client_certificate_{request_client_certificate},
    self_{self},
    reload_interval_{reload_interval},
    reader_{"the certificate, its key and the CA", [files = settings_] { return read_tls_files(files); }},
    next_poll_{clock::now() + reload_interval} {
  // nop
}

failure_or<std::shared_ptr<const tls_factory>> tls_factory::load(const security_config& settings,
                                                                 bool require_client_certificate, bool admit_clients,
                                                                 raft_id self, std::chrono::seconds reload_interval) {
  return initialize(std::shared_ptr<const tls_factory>{
    new tls_factory{settings, require_client_certificate, admit_clients, self, reload_interval}});
}

failure_or<std::shared_ptr<const tls_factory>> tls_factory::load_for_http(const security_config& settings) {
  auto adapted = settings;
  auto requests_certificate = settings.mode == auth_mode::mutual_tls;
  // Without client certificates there is nothing to verify, so no CA is needed.
  adapted.allow_insecure_certificate_validation = !requests_certificate;
  return initialize(std::shared_ptr<const tls_factory>{
    new tls_factory{std::move(adapted), false, true, {}, tls_reload_interval, requests_certificate}});
}

failure_or<std::shared_ptr<const tls_factory>> tls_factory::initialize(std::shared_ptr<const tls_factory> factory) {
  auto files = read_tls_files(factory->settings_);
  if (!files)
    return files.error();
  if (auto good = factory->install(*files); !good)
    return good.error();
  std::lock_guard guard{factories().mutex};
  std::erase_if(factories().all, [](const auto& known) { return known.expired(); });
  factories().all.push_back(factory);
  return factory;
}

layer_ptr tls_factory::make(layer_side side, raft_id expected, const std::string& host) const {
  if (try_claim_file_poll()) {
    poll_files();
    // Reload the other ports too: the Raft port rarely gets a connection, yet findings describe its certificate.
    for (const auto& other : live_factories())
      if (other.get() != this && !settings_.certificate_file.empty()
          && other->settings_.certificate_file == settings_.certificate_file && other->try_claim_file_poll())
        other->poll_files();
  }
  return std::make_unique<tls_layer>(current(), side, expected, host);
}

std::string tls_factory::describe() const {
  std::string both =
    require_client_certificate_ ? "TLS 1.3 with certificates of both sides" : "TLS 1.3 with the server's certificate";
  const auto rules = current()->rules();
  if (rules.insecure)
    return both + ", which is not verified: for development only";
  if (!rules.pins.empty())
    return both + ", only those of " + std::to_string(rules.pins.size()) + " pins";
  return both + ", signed by a CA in " + settings_.ca_file;
}

std::string tls_factory::reload_problem() const {
  std::lock_guard guard{mutex_};
  return reload_problem_;
}

failure_or<done> tls_factory::reload() const {
  std::lock_guard guard{reload_mutex_};
  return reinstall(reader_.read());
}

failure_or<done> tls_factory::reload_all() {
  auto outcome = failure_or<done>{done{}};
  for (const auto& factory : live_factories()) {
    auto good = factory->reload();
    if (good)
      network_log()->info("TLS: the certificates were loaded again; new connections use them");
    else
      network_log()->error("TLS: {}", good.error().message);
    if (auto text = factory->warning(); !text.empty())
      network_log()->warn("TLS: {}", text);
    if (outcome && !good)
      outcome = good;
  }
  return outcome;
}

failure_or<bool> tls_factory::reload_if_changed() const {
  std::lock_guard guard{reload_mutex_};
  auto files = reader_.read();
  // A missing file is reported each time, because it may need an administrator.
  auto is_known = files && *files == last_tried_files_;
  if (is_known && reload_problem().empty())
    return false;
  auto good = reinstall(files); // a rejected certificate may have become valid
  if (good || is_known)
    return good.ok();
  return good.error();
}

certificate_name tls_factory::own_name() const {
  return current()->own_name();
}

std::string tls_factory::warning() const {
  return current()->warning();
}

bool tls_factory::try_claim_file_poll() const {
  auto now = clock::now();
  std::lock_guard guard{mutex_};
  if (now < next_poll_)
    return false;
  next_poll_ = now + reload_interval_;
  return true;
}

void tls_factory::poll_files() const {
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

failure_or<done> tls_factory::reinstall(const failure_or<tls_files>& files) const {
  auto good = files ? install(*files) : failure_or<done>{files.error()};
  std::lock_guard guard{mutex_};
  reload_problem_ = good ? "" : good.error().message;
  if (!good)
    return failure{good.error().code, reload_problem_ + "; the previous certificates stay in use"};
  return good;
}

failure_or<done> tls_factory::install(const tls_files& files) const {
  last_tried_files_ = files;
  auto created =
    tls_context::make(settings_, require_client_certificate_, admit_clients_, files, request_client_certificate_);
  if (!created)
    return created.error();
  if (auto good = check_certificate_node((*created)->own_name()); !good)
    return good;
  if (auto previous = current())
    if (auto reason = (*created)->check_replacement(*previous, settings_.mode == auth_mode::mutual_tls);
        !reason.empty())
      return invalid_argument("certificate_file: \"" + settings_.certificate_file + "\" is rejected: " + reason);
  std::lock_guard guard{mutex_};
  context_ = *created;
  return done{};
}

/// Other nodes would reject a certificate for another node, some of them only when they dial.
failure_or<done> tls_factory::check_certificate_node(const certificate_name& name) const {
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
