/// The schema of a release, and the check that it reads the data of all earlier releases correctly. Pure functions; the
/// rules are in docs/reference/durable-releases.md.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "kommander/durable.hpp"

namespace kommander::durable {

/// A name with a type such as `map<string, int64>`, or an enumerator with its number.
struct schema_member {
  std::string name;
  std::string type;

  friend bool operator==(const schema_member&, const schema_member&) = default;
};
KOMMANDER_FIELDS(schema_member, name, type)

struct schema {
  /// By title. The *roots* are `actor account`, `message account.deposit`, `index account.by_owner`, `effect mail` and `value transfer`. Their
  /// types refer to `struct address` and `enum color`; different definitions of one name end in `#2`, `#3` and so on.
  std::map<std::string, std::vector<schema_member>> sections = {};
  /// The names in `durable_options::retired`. Empty in a catalog.
  std::set<std::string> retired = {};

  /// Adds an empty section and returns its title, which has a suffix if `name` is taken.
  std::string add_section(const std::string& name);

  friend bool operator==(const schema&, const schema&) = default;
};
KOMMANDER_FIELDS(schema, sections, retired)

/// Beyond this many different schemas, the oldest one is checked again like a new one.
inline constexpr std::size_t accepted_schemas_max = 4096;

/// What a cluster remembers of its releases. An empty catalog accepts any release.
struct catalog {
  schema known = {};                        ///< The union. It keeps retired roots, because their data may remain.
  std::vector<std::uint64_t> accepted = {}; ///< Fingerprints, oldest first. A retirement revokes none.

  friend bool operator==(const catalog&, const catalog&) = default;
};
KOMMANDER_FIELDS(catalog, known, accepted)

/// Returns a node's schema. Fails if a declaration is invalid or a constructor throws.
failure_or<schema> schema_of(const std::vector<detail::durable_type>& types, const durable_options& options);

/// Returns the schema of one handle's messages and responses, for `check_client`.
failure_or<schema> schema_of(const std::string& type, std::span<const detail::handle_message> messages);

/// Independent of the compiler, and of the order of types and messages.
std::uint64_t fingerprint(const schema& release);

/// Returns the catalog with `release`, which equals `current` if it was accepted before. Fails with `schema_conflict`.
/// `warnings` receives the changes that can prevent a rollback, or that cannot be verified.
failure_or<catalog> accept(const catalog& current, const schema& release, std::vector<std::string>* warnings = nullptr);

/// Returns the titles of the roots that a later release has added or extended, so that `release` may be unable to read their data.
std::vector<std::string> outdated_roots(const schema& known, const schema& release);

/// Fails with `schema_conflict` if either side would misread the other. A client may be older or newer than the nodes.
failure_or<done> check_client(const catalog& current, const schema& client);

/// Returns the content of a schema file.
std::string to_string(const schema& known);

} // namespace kommander::durable
