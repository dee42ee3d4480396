#include "actors/durable/supervision/type_suspensions.hpp"

namespace kommander::durable {

failure_or<type_suspensions> type_suspensions::parse(const bytes& value) {
  return value.empty() ? type_suspensions{} : decode<type_suspensions>(value);
}

void type_suspensions::suspend(const std::string& type, const std::string& reason) {
  types[type].reasons[""] = operator_reason(reason);
}

void type_suspensions::resume(const std::string& type) {
  types.erase(type);
}

void type_suspensions::add(const incident& next, std::size_t threshold) {
  auto& [reasons, incidents] = types[next.actor.type];
  if (reasons.contains(next.handler))
    return;
  auto& recent = incidents[next.handler];
  recent[hash64(next.actor.name)] = next.time;
  auto latest = std::ranges::max_element(recent, {}, [](const auto& each) { return each.second; })->second;
  std::erase_if(recent, [&](const auto& each) { return each.second < latest - std::chrono::hours{1}; });
  if (recent.size() < threshold)
    return;
  reasons[next.handler] = "it has failed in " + std::to_string(recent.size())
                          + (recent.size() == 1 ? " actor" : " actors") + "; in the last one, " + next.reason;
  incidents.erase(next.handler);
}

std::optional<std::string> type_suspensions::find(const std::string& type, const std::string& handler) const {
  if (auto found = types.find(type); found != types.end())
    for (const auto& [name, reason] : found->second.reasons)
      if (name.empty() || name == handler)
        return (name.empty() ? "" : "the handler of " + name + " in ") + "the type " + type
               + " is suspended: " + reason;
  return std::nullopt;
}

std::string operator_reason(const std::string& text) {
  return "an operator requested it" + (text.empty() ? "" : " (" + text.substr(0, 1024) + ")");
}

std::string describe_suspension(const incident& cause) {
  return describe_actor(cause.actor) + " is suspended: " + cause.reason;
}

} // namespace kommander::durable
