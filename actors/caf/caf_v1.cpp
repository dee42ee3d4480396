// CAF 1.x implementation of the version-specific functions in caf_compat.hpp.
#include <iomanip>
#include <iostream>
#include <map>
#include <mutex>
#include <set>
#include <sstream>

#include <caf/io/middleman.hpp>
#include <caf/telemetry/metric_registry.hpp>
#include <caf/thread_hook.hpp>
#include <caf/thread_owner.hpp>

#include "actors/caf/caf_generation.hpp"
#include "kommander/detail/caf/encoded_types.hpp"
#include "kommander/messages.hpp"

namespace kommander::cafx {

namespace {

/// Accepts every response.
class any_response : public caf::detail::behavior_impl {
public:
  explicit any_response(response_handler on_response) : on_response_{std::move(on_response)} {}

  bool invoke(caf::detail::invoke_result_visitor& result, message_content& content) override {
    pass_response(on_response_, content);
    result(caf::unit); // otherwise CAF calls this again, with an error
    return true;
  }

private:
  response_handler on_response_;
};

class shared_thread_marker : public caf::thread_hook {
public:
  void init(caf::actor_system&) override {}

  void thread_started(caf::thread_owner owner) override {
    is_shared_thread = owner == caf::thread_owner::scheduler || owner == caf::thread_owner::system;
  }

  void thread_terminates() override {}
};

/// A line of Prometheus' text format.
struct sample {
  explicit sample(const std::string& line) : name{line.substr(0, line.find_first_of("{ "))} {
    std::istringstream in{line.substr(name.size())};
    in.imbue(std::locale::classic());
    for (std::string label; (in.peek() == '{' || in.peek() == ',') && std::getline(in.ignore(), label, '=');)
      in >> std::quoted(labels[label]);
    in.ignore() >> value;
  }

  std::string name;
  std::map<std::string, std::string> labels;
  double value = 0;
};

} // namespace

void prepare_type_table() {
  [[maybe_unused]] static const auto is_prepared = [] {
    caf::init_global_meta_objects<caf::id_block::kommander_errors>(); // the highest id of the library
    caf::core::init_global_meta_objects();
    caf::io::middleman::init_global_meta_objects();
    return true;
  }();
}

bool add_local_type(caf::type_id_t id, caf::detail::meta_object type) {
  auto reject = [](auto& f, auto*) {
    f.emplace_error(caf::sec::unsafe_type);
    return false;
  };
  type.save_binary = reject;
  type.load_binary = reject;
  type.save = reject;
  type.load = reject;
  prepare_type_table();
  caf::detail::set_global_meta_objects(id, caf::make_span(&type, 1));
  return true;
}

caf::type_id_t add_with_free_id(caf::detail::meta_object type) {
  static std::mutex mutex; // a shared library may be loaded at any time
  static auto id = caf::id_block::kommander_messages::begin;
  std::lock_guard guard{mutex};
  prepare_type_table();
  do
    --id;
  while (caf::detail::global_meta_object_or_null(id) != nullptr);
  add_local_type(id, type);
  return id;
}

void reject_unexpected_messages(caf::scheduled_actor& self) {
  self.set_default_handler([](caf::scheduled_actor* me, caf::message& content) -> caf::skippable_result {
    return reject_message(*me, content);
  });
}

/// CAF has no hook for this. But `quit` destroys the default handler, and the last attached function runs first.
void clean_up_before_monitors(caf::scheduled_actor* self) {
  auto on_quit = [](caf::scheduled_actor* me) {
    if (me->getf(caf::abstract_actor::is_shutting_down_flag))
      me->attach_functor([me] { me->on_exit(); });
  };
  std::shared_ptr<caf::scheduled_actor> guard{self, on_quit};
  self->set_default_handler([guard](caf::scheduled_actor* me, caf::message& content) -> caf::skippable_result {
    return reject_message(*me, content);
  });
}

void enqueue(const caf::strong_actor_ptr& receiver, caf::strong_actor_ptr sender, caf::message content,
             execution_context* context, caf::message_id id) {
  receiver->enqueue(caf::make_mailbox_element(std::move(sender), id, std::move(content)), context);
}

void await_response(caf::scheduled_actor& self, caf::message_id id, response_handler on_response,
                    std::chrono::milliseconds limit) {
  caf::behavior handler{caf::behavior::impl_ptr{caf::make_counted<any_response>(std::move(on_response))}};
  self.add_multiplexed_response_handler(id.response_id(), std::move(handler),
                                        limit.count() > 0 ? self.request_response_timeout(limit, id)
                                                          : caf::disposable{});
}

std::string describe(const caf::actor_system&, const caf::error& error) {
  return is_status_error(error) ? status_text(error.code(), error.context()) : to_string(error);
}

caf::error status_error_with(status code, caf::message context) {
  return caf::error{code, std::move(context)};
}

bool is_status_error(const caf::error& error) noexcept {
  return error && error.category() == caf::type_id_v<status>;
}

/// CAF 1.x has no name for this code, and does not use it.
caf::error exception_error(caf::message context) {
  return caf::error{static_cast<caf::exit_reason>(UINT8_MAX), std::move(context)};
}

void prepare_generation(caf::actor_system_config& config) {
  prepare_type_table();
  caf::put_missing(config.content, "caf.scheduler.policy", "sharing");
  config.add_thread_hook<shared_thread_marker>();
}

caf::config_option make_option(const std::string& group, const std::string& name, const std::string& text,
                               option& target) {
  // CAF passes all command-line values as strings.
  auto sync = [](void* address, caf::config_value& value) {
    auto& to = *static_cast<option*>(address);
    const auto* argument = caf::get_if<std::string>(&value);
    auto parsed = argument != nullptr ? to.parse(*argument) : std::optional{value};
    if (parsed)
      value = *parsed;
    to.store(value);
    return parsed ? caf::error{} : caf::make_error(caf::pec::type_mismatch);
  };
  target.meta = {sync, nullptr, target.type};
  // The commas disable the environment variable, since Kubernetes sets KOMMANDER_PORT for a service of that name.
  return {group, name + ",,", text, &target.meta, &target};
}

caf::config_option make_help_option(const caf::config_option& original, std::string& preface) {
  auto show = [](void* text, caf::config_value& value) {
    std::cout << *static_cast<std::string*>(text);
    value = true;
    return caf::error{};
  };
  static const caf::config_option::meta_state flag{show, nullptr, "bool"};
  return {"global", "help,h?,", original.description(), &flag, &preface};
}

std::vector<std::string> unparsed_arguments(const caf::actor_system_config& config) {
  return {config.remainder().begin(), config.remainder().end()};
}

/// All samples become gauges under their existing names, because CAF's counters and histograms cannot be set.
void publish_metrics(caf::actor_system& system, const std::string& node, const std::string& text) {
  const std::string help_mark = "# HELP ";
  std::set<const caf::telemetry::dbl_gauge*> published;
  std::istringstream lines{text};
  for (std::string line, help; std::getline(lines, line);) {
    if (line.starts_with(help_mark))
      help = line.substr(line.find(' ', help_mark.size()) + 1);
    if (!line.starts_with("kommander_")) // CAF has process metrics of its own
      continue;
    sample parsed{line};
    std::vector<caf::telemetry::label_view> labels{{"node", node}};
    for (const auto& [label, value] : parsed.labels)
      labels.emplace_back(label, value);
    auto name = parsed.name.substr(parsed.name.find('_') + 1);
    try {
      auto* gauge = system.metrics().gauge_instance<double>("kommander", name, labels, help);
      gauge->value(parsed.value);
      published.insert(gauge);
    } catch (const std::runtime_error&) { // an application metric changed its label, but CAF keeps the old one
    }
  }
  // CAF cannot remove a sample, for example the lag of a follower after this node has stopped leading.
  auto reset_missing = [&]<class Value>(const auto* family, const auto* metric, const Value* value) {
    auto is_node = [&](const auto& label) { return label.name() == "node" && label.value() == node; };
    if constexpr (std::is_same_v<Value, caf::telemetry::dbl_gauge>)
      if (family->prefix() == "kommander" && !published.contains(value)
          && std::ranges::any_of(metric->labels(), is_node))
        const_cast<Value*>(value)->value(0);
  };
  system.metrics().collect(reset_missing);
}

} // namespace kommander::cafx
