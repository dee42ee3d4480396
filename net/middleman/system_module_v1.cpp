// Stores the network state outside the actor system. CAF 1.x uses all module slots itself, and its node ids are already
// random.
#include "net/middleman/system_module.hpp"

#include <map>
#include <mutex>

#include "net/middleman/basp.hpp"

namespace kommander::net {

namespace {

/// Holds the state of the system that uses a configuration. The configuration owns it.
class state_holder final : public cafx::start_hook {
public:
  explicit state_holder(const caf::actor_system_config& config) : config_{&config} {
    std::lock_guard guard{all().mutex};
    all().holders[config_] = this;
  }

  ~state_holder() override {
    std::lock_guard guard{all().mutex};
    all().holders.erase(config_);
  }

  void init(caf::actor_system&) override {
    std::lock_guard guard{all().mutex};
    state_ = nullptr; // left over from an earlier system with this configuration
  }

  static network_state_ptr find(caf::actor_system& system) {
    std::lock_guard guard{all().mutex};
    auto found = all().holders.find(&system.config());
    if (found == all().holders.end())
      return nullptr;
    auto& state = found->second->state_;
    if (!state) {
      state = std::make_shared<network_state>();
      if (system.has_middleman())
        basp::broker_of(system)->attach_functor([state] { state->stopped = true; });
    }
    return state;
  }

private:
  struct table {
    std::mutex mutex;
    std::map<const caf::actor_system_config*, state_holder*> holders;
  };

  static table& all() {
    static auto* instance = new table; // never deleted, because a configuration may be a global variable
    return *instance;
  }

  const caf::actor_system_config* config_;
  network_state_ptr state_;
};

} // namespace

void add_network_state(caf::actor_system_config& config, const raft_config*) {
  config.add_thread_hook<state_holder>(config);
}

network_state_ptr state_of(caf::actor_system& system) {
  return state_holder::find(system);
}

} // namespace kommander::net
