#include "actors/kv/rejections.hpp"

#include <array>
#include <sstream>

namespace kommander::kv {

namespace {

constexpr std::array code_names{"none", "missing", "changed", "no_lease", "lease_full", "key_reused", "invalid"};
constexpr const char *duplicate_tag = "repeated:", *stale_time_tag = "old_time:", *stale_keys_tag = "old_list:";

} // namespace

std::string_view to_string(rejection_code code) {
  return code_names[static_cast<std::size_t>(std::min(code, rejection_code::invalid))];
}

rejection_code rejection_of(const failure& error) {
  auto cause = wire::decode_rejection(error);
  const auto* request = std::get_if<wire::rejected_request>(&cause);
  return request != nullptr ? request->code : rejection_code::invalid;
}

failure wire::encode_rejection(const store_rejection& cause) {
  auto tagged = [](const char* tag, const std::string& rest) { return failure{status::rejected, tag + (" " + rest)}; };
  if (const auto* request = std::get_if<rejected_request>(&cause))
    return {status::rejected, rejection{request->code, request->text}.what()};
  if (const auto* known = std::get_if<duplicate>(&cause))
    return tagged(duplicate_tag, to_string(known->first.mod_revision) + " " + known->first.lease);
  if (const auto* stale = std::get_if<stale_time>(&cause))
    return tagged(stale_time_tag, std::to_string(stale->latest) + " is the last revision, and this entry is not later: "
                                    + "propose one payload, without a manual commit");
  return tagged(stale_keys_tag, "the lease has different keys than the entry lists");
}

wire::store_rejection wire::decode_rejection(const failure& error) {
  if (error.code != status::rejected)
    return rejected_request{};
  for (std::uint8_t i = 1; i < code_names.size(); ++i)
    if (rejection_code code{i}; has_code(error, code))
      return rejected_request{code, error.message.substr(to_string(code).size() + 2)};
  std::istringstream in{error.message};
  in.imbue(std::locale::classic());
  std::string tag, lease;
  std::uint64_t number = 0;
  in >> tag >> number >> lease;
  if (tag == duplicate_tag && number != 0)
    return duplicate{{revision{number}, lease}};
  if (tag == stale_time_tag && number != 0)
    return stale_time{number};
  if (tag == stale_keys_tag)
    return stale_keys{};
  return rejected_request{rejection_code::invalid, error.message};
}

wire::rejected_request wire::no_such_key(std::string_view key) {
  return {rejection_code::missing, "the key " + quote_bytes(key) + " does not exist"};
}

wire::rejected_request wire::no_such_lease(std::string_view lease) {
  return {rejection_code::no_lease, "the lease " + quote_bytes(lease)
                                      + " has ended, never existed, or belongs to another key group: create a new one"};
}

} // namespace kommander::kv
