/// Suspensions that cover all actors of a type. They are cluster metadata, because every partition needs them.
#pragma once

#include <map>

#include "actors/durable/protocol.hpp"

namespace kommander::durable {

inline constexpr const char* type_suspensions_key = "durable.suspensions";

struct type_suspension {
  std::map<std::string, std::string> reasons = {}; ///< By suspended handler. The empty name stands for the whole type.
  std::map<std::string, std::map<std::uint64_t, millis>> incidents = {}; ///< Recent ones, by handler and hashed name.
};
KOMMANDER_FIELDS(type_suspension, reasons, incidents)

struct type_suspensions {
  std::map<std::string, type_suspension> types = {};

  /// Decodes the metadata value. Empty data mean that nothing is suspended.
  static failure_or<type_suspensions> parse(const bytes& value);

  void suspend(const std::string& type, const std::string& reason);

  /// Resumes the type and all of its handlers, and forgets its incidents.
  void resume(const std::string& type);

  /// Suspends the handler once it has failed in `threshold` actors within an hour. Idempotent.
  void add(const incident& next, std::size_t threshold);

  /// Returns why the handler may not run. Unset if it may.
  [[nodiscard]] std::optional<std::string> find(const std::string& type, const std::string& handler) const;
};
KOMMANDER_FIELDS(type_suspensions, types)

/// Returns the reason of a suspension that an operator has requested with this text.
std::string operator_reason(const std::string& text);

std::string describe_suspension(const incident& cause);

} // namespace kommander::durable
