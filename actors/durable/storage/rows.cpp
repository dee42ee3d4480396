#include "actors/durable/storage/rows.hpp"

#include <spdlog/fmt/fmt.h>

#include "actors/common/byte_order.hpp"

namespace kommander::durable {

namespace {

constexpr std::uint64_t wait_ranges = 1 << 19, wait_time_unit = 1024;
constexpr std::uint64_t wait_range_size = (hlc_timestamp::milliseconds_max + 1) / wait_time_unit;
static_assert(millis{wait_ranges * wait_range_size} <= steady_time_max / 2, "the store clamps later deadlines");

/// Entries sort by their values, so the actor's name comes last. The suffix is the index id with the values.
std::optional<row_name> parse_index_row(row_kind kind, std::string_view text) {
  if (!text.ends_with('\0'))
    return std::nullopt;
  text.remove_suffix(1);
  auto type_end = text.find('\0');
  auto values_end = text.rfind('\0');
  if (values_end - type_end <= sizeof(std::uint64_t))
    return std::nullopt;
  auto type = text.substr(0, type_end);
  auto suffix = text.substr(type_end + 1, values_end - type_end - 1);
  if (kind != row_kind::index_entry)
    return row_name{kind, claim_bucket(type, suffix.substr(sizeof(std::uint64_t))), std::string{suffix}};
  return row_name{kind, {std::string{type}, std::string{text.substr(values_end + 1)}}, std::string{suffix}};
}

} // namespace

std::uint32_t hash_of(const durable_id& actor) {
  return routing_value(encode_id(actor));
}

std::optional<failure> check_name(std::string_view what, std::string_view name) {
  static const auto rule = "; it must have 1 to " + std::to_string(durable_name_bytes_max) + " bytes, and no zero byte";
  if (name.empty() || name.size() > durable_name_bytes_max)
    return invalid_argument(std::string{what} + " has " + std::to_string(name.size()) + " bytes" + rule);
  if (auto zero = name.find('\0'); zero != std::string_view::npos)
    return invalid_argument(std::string{what} + " has a zero at byte " + std::to_string(zero) + rule);
  return std::nullopt;
}

std::optional<failure> check_id(const durable_id& actor) {
  auto error = check_name("the name of the type", actor.type);
  return error ? error : check_name("the name of the actor", actor.name);
}

std::optional<failure> check_size(std::string_view what, std::size_t size, std::size_t limit) {
  if (size <= limit)
    return std::nullopt;
  return failure{status::payload_too_large, std::string{what} + " has " + std::to_string(size)
                                              + " bytes, but the maximum is " + std::to_string(limit)
                                              + "; split the data, for example into the rows of a table"};
}

std::string describe_actor(const durable_id& actor) {
  return actor.type + " \"" + actor.name + "\"";
}

std::string describe_input(const std::string& message, handler_kind kind) {
  switch (kind) {
    case handler_kind::completed: return "completed<" + message + ">";
    case handler_kind::rejected: return "rejected<" + message + ">";
    case handler_kind::unknown: return "unknown<" + message + ">";
    default: return message;
  }
}

std::string encode_id(const durable_id& actor) {
  return actor.type + '\0' + actor.name + '\0';
}

std::optional<durable_id> consume_id(std::string_view& text) {
  auto first = text.find('\0');
  auto second = first == std::string_view::npos ? first : text.find('\0', first + 1);
  if (second == std::string_view::npos)
    return std::nullopt;
  durable_id actor{std::string{text.substr(0, first)}, std::string{text.substr(first + 1, second - first - 1)}};
  text.remove_prefix(second + 1);
  return actor;
}

std::string encode_number(std::uint64_t number) {
  return big_endian(number, sizeof number);
}

std::string name_of(row_kind kind, const durable_id& actor, std::string_view suffix) {
  std::string name;
  name.reserve(3 + actor.type.size() + actor.name.size() + suffix.size());
  name += static_cast<char>(kind);
  name.append(actor.type).push_back('\0');
  name.append(actor.name).push_back('\0');
  name += suffix;
  return name;
}

durable_id claim_bucket(std::string_view type, std::string_view values) {
  return {claim_bucket_type, fmt::format("{:04x}", hash64(std::string{type}.append(values)) & 0xffff)};
}

std::uint32_t hash_of_row(std::string_view name) {
  if (is_index_row(name))
    return hash_of(parse_name(name).value_or(row_name{}).actor);
  auto type_end = name.find('\0', 1);
  auto id_end = type_end == name.npos ? type_end : name.find('\0', type_end + 1);
  return id_end == name.npos ? hash_of({}) : routing_value(name.substr(1, id_end));
}

shared_row_id last_batch_row(std::uint32_t last_hash) {
  return {last_hash, std::string(1, static_cast<char>(row_kind::last_batch))};
}

shared_row_id receipts_row(std::uint32_t first_hash, std::uint64_t random) {
  return {first_hash, static_cast<char>(row_kind::receipts) + encode_number(random)};
}

std::optional<row_name> parse_name(std::string_view name) {
  if (name.empty())
    return std::nullopt;
  auto kind = kind_of(name);
  if (is_index_row(name))
    return parse_index_row(kind, name.substr(1));
  name.remove_prefix(1);
  auto actor = consume_id(name);
  return actor ? std::optional{row_name{kind, std::move(*actor), std::string{name}}} : std::nullopt;
}

durable_id row_name::peer() const {
  std::string_view rest = suffix;
  return consume_id(rest).value_or(durable_id{});
}

std::uint64_t message_number(std::string_view name) {
  return read_big_endian(name.substr(name.size() - std::min(name.size(), sizeof(std::uint64_t))));
}

std::uint64_t queue_position(std::string_view effect) {
  constexpr auto width = sizeof(std::uint64_t);
  return consume_id(effect) && effect.size() == 2 * width ? read_big_endian(effect.substr(width)) : 0;
}

due_queue queue_of(std::string_view name) {
  switch (kind_of(name)) {
    case row_kind::broken_promises:
    case row_kind::purged_ask:
    case row_kind::recheck:
    case row_kind::waiting_ask:
    case row_kind::timer: return due_queue::timers;
    case row_kind::effect:
    case row_kind::garbage: return due_queue::effects;
    case row_kind::outbox:
    case row_kind::channel: return due_queue::messages;
    case row_kind::inbox: return due_queue::inbox;
    case row_kind::suspension: return due_queue::suspensions;
    case row_kind::intent:
    case row_kind::decision:
    case row_kind::ask:
    case row_kind::promise: return due_queue::waits;
    default: return due_queue::expiry;
  }
}

bool ask_row::needs_probe(std::string_view name, millis salvage_time) const {
  millis asked_at{hlc_timestamp{message_number(name)}.milliseconds()};
  return asked_at <= salvage_time && probed_for.value_or(millis{0}) < salvage_time;
}

millis wait_index_key(row_kind kind, std::string_view type, millis since) {
  auto range = hash64(type) % (wait_ranges / 2) * 2 + (kind == row_kind::promise ? 1 : 0);
  auto offset = static_cast<std::uint64_t>(since.count()) / wait_time_unit;
  return millis{static_cast<millis::rep>(range * wait_range_size + offset)};
}

millis transaction_index_key() {
  return millis{wait_ranges * wait_range_size + 1};
}

std::string group_of(std::string_view name, bool listed) {
  auto end = name.find('\0');
  if (end == std::string_view::npos || end == 0)
    return {};
  switch (static_cast<row_kind>(name.front())) {
    case row_kind::ask:    // those of Kommander 0.10 were not counted, and need no recount in this way
    case row_kind::record: // a request can name any type
      if (!listed)
        return {};
      [[fallthrough]];
    case row_kind::promise:
    case row_kind::dead_letter:
    case row_kind::suspension:
    case row_kind::effect:
    case row_kind::channel:
    case row_kind::timer:
    case row_kind::staged_messages:
    case row_kind::outbox: return std::string{name.front(), listed ? '!' : '.'}.append(name.substr(1, end - 1));
    case row_kind::index_entry:
    case row_kind::claim:
    case row_kind::duplicate:
      return group_of_index(kind_of(name), name.substr(1, end - 1),
                            read_big_endian(name.substr(end + 1, sizeof(std::uint64_t))));
    default: return {};
  }
}

std::string group_of_index(row_kind kind, std::string_view type, std::uint64_t id) {
  return std::string{static_cast<char>(kind), '!'}.append(type) + '.' + std::to_string(id);
}

bytes pack_guarded(const guarded_value& value) {
  return value.guard ? bytes{std::string(1, '\0').append(encode(value).view())} : value.content;
}

guarded_value unpack_guarded(const bytes& stored) {
  if (!stored.view().starts_with('\0'))
    return {stored};
  auto found = decode<guarded_value>(stored.slice(1, stored.size() - 1));
  return found ? *std::move(found) : guarded_value{};
}

} // namespace kommander::durable
