#include "actors/durable/schema/trim.hpp"

#include <atomic>
#include <map>
#include <memory>

#include "kommander/detail/encoding.hpp"

namespace kommander::durable {

namespace {

using detail::shape;
using detail::zero_map;
using field_counts = std::map<const shape*, std::size_t>;

/// A reader's memory limit shrinks with the data, down to 64 MiB. The other half is for fields of later releases.
constexpr std::uint64_t trimmed_memory_max = std::uint64_t{32} << 20;

constexpr std::size_t digested_run_bytes = 4096;

/// Copies an encoded value without some trailing fields of its structs. Safe on untrusted input.
struct field_trimmer {
  detail::value_reader in;
  const field_counts* fixed =
    nullptr;                    ///< If set, a struct keeps this many fields, or else all. Otherwise, the used ones.
  field_counts* used = nullptr; ///< If set, receives the most fields that each struct has kept.
  std::string_view pending = in.rest();
  std::string out = {};
  std::uint64_t memory = 0;
  bool only_digests = false; ///< If true, long runs of elements are replaced by their hash, so that `out` stays short.

  /// Returns true if the value is zero. `defaults` is null where the reader constructs a fresh value.
  bool copy(const shape& type, const zero_map* defaults = nullptr) {
    switch (type.is) {
      case shape::form::timestamp: in.get_fixed(); [[fallthrough]];
      case shape::form::flag:
      case shape::form::integer: in.get_unsigned(); return flush();
      case shape::form::real: in.get_fixed(type.size); return flush();
      case shape::form::text: in.get_text(); return flush();
      case shape::form::table: return copy(detail::shape_of<detail::table_head>());
      case shape::form::structure: return copy_struct(type, defaults);
      case shape::form::pair:
      case shape::form::tuple: return copy_parts(type, defaults);
      case shape::form::variant: {
        auto index = in.get_unsigned(type.parts.size() - 1);
        flush();
        return copy(type.parts[index].source()) && index == 0;
      }
      default: return copy_elements(type); // an optional has 0 or 1 element
    }
  }

  /// Copies the bytes that were just read, and returns true if all are 0. So -0.0 is not zero.
  bool flush() {
    auto read = pending.substr(0, pending.size() - in.rest().size());
    pending = in.rest();
    out += read;
    return read.find_first_not_of('\0') == std::string_view::npos;
  }

  bool copy_parts(const shape& type, const zero_map* defaults) {
    auto is_zero = true;
    for (std::size_t i = 0; i < type.parts.size(); ++i)
      is_zero &= copy(type.parts[i].source(), defaults != nullptr ? &defaults->parts[i] : nullptr);
    return is_zero;
  }

  bool copy_elements(const shape& type) {
    auto count = in.get_count();
    auto is_zero = flush() || type.is == shape::form::array;
    auto start = out.size();
    for (memory += count * type.element_memory; count > 0 && in.ok(); --count) {
      is_zero &= copy_parts(type, nullptr);
      if (only_digests && out.size() - start > digested_run_bytes)
        out.replace(start, out.size(), std::to_string(hash64(std::string_view{out}.substr(start))));
    }
    return is_zero;
  }

  bool copy_struct(const shape& type, const zero_map* defaults) {
    auto outer = in.at;
    auto found = in.begin_struct(type.name);
    in.expect_known("field", found, type.parts.size());
    if (!in.ok())
      return false;
    flush();
    if (defaults == nullptr && fixed == nullptr)
      defaults = &zero_defaults(type);
    auto limit = fixed != nullptr && fixed->contains(&type) ? fixed->at(&type) : found;
    std::size_t start = out.size(), end = start, kept = 0;
    auto are_zero = true;
    for (std::size_t i = 0; i < type.parts.size(); ++i) {
      const auto* preset = defaults != nullptr ? &defaults->parts[i] : nullptr;
      auto has_zero_default = preset != nullptr && preset->is_zero;
      auto is_zero = i < found ? copy(type.parts[i].source(), preset) : has_zero_default;
      are_zero &= is_zero;
      if (i < limit && !(is_zero && has_zero_default)) {
        kept = i + 1;
        end = out.size();
      }
    }
    out.resize(end);
    out[start - 1] = static_cast<char>(kept); // a field count takes one byte
    if (used != nullptr)
      (*used)[&type] = std::max((*used)[&type], kept);
    in.at = outer;
    return are_zero;
  }

  /// Reads a value with all its fields, and clears `is_zero` wherever it is not zero.
  bool mark(const shape& type, zero_map& zeros) {
    if (type.is == shape::form::structure) {
      in.get_count();
      flush();
    } else if (type.is != shape::form::pair && type.is != shape::form::tuple) {
      return zeros.is_zero &= copy(type);
    }
    zeros.parts.resize(type.parts.size());
    for (std::size_t i = 0; i < type.parts.size(); ++i)
      zeros.is_zero &= mark(type.parts[i].source(), zeros.parts[i]);
    return zeros.is_zero;
  }
};

/// Runs after each handler of an actor with pending promises, so unlike `field_trimmer` it copies nothing.
struct promise_finder {
  detail::value_reader in;
  std::vector<std::uint64_t> found = {};

  void search(const shape& type) {
    switch (type.is) {
      case shape::form::timestamp: in.get_fixed(); [[fallthrough]];
      case shape::form::flag:
      case shape::form::integer: in.get_unsigned(); break;
      case shape::form::real: in.get_fixed(type.size); break;
      case shape::form::text: in.get_text(); break;
      case shape::form::table: search(detail::shape_of<detail::table_head>()); break;
      case shape::form::structure: search_struct(type); break;
      case shape::form::pair:
      case shape::form::tuple: search_parts(type, 0, type.parts.size()); break;
      case shape::form::variant: search(type.parts[in.get_unsigned(type.parts.size() - 1)].source()); break;
      default: // an optional has 0 or 1 element
        for (auto count = in.get_count(); count > 0 && in.ok(); --count)
          search_parts(type, 0, type.parts.size());
    }
  }

  void search_parts(const shape& type, std::size_t first, std::size_t end) {
    for (auto i = first; i < end && in.ok(); ++i)
      search(type.parts[i].source());
  }

  void search_struct(const shape& type) {
    auto outer = in.at;
    auto fields = in.begin_struct(type.name);
    in.expect_known("field", fields, type.parts.size());
    auto has_number = type.is_promise && fields > 0 && in.ok();
    if (has_number)
      found.push_back(in.get_unsigned());
    search_parts(type, has_number ? 1 : 0, fields);
    in.at = outer;
  }
};

void append_zero(const shape& type, std::string& out) {
  switch (type.is) {
    case shape::form::timestamp: out += encode(hlc_timestamp{}).view(); break;
    case shape::form::table: out += encode(detail::table_head{}).view(); break;
    case shape::form::real: out.append(type.size, '\0'); break;
    case shape::form::structure: byte_writer{out}.put_varint(type.parts.size()); [[fallthrough]];
    case shape::form::pair:
    case shape::form::tuple:
      for (const auto& part : type.parts)
        append_zero(part.source(), out);
      break;
    case shape::form::array:
      byte_writer{out}.put_varint(type.size);
      for (std::size_t i = 0; i < type.size; ++i)
        append_zero(type.parts[0].source(), out);
      break;
    case shape::form::variant:
      out += '\0';
      append_zero(type.parts[0].source(), out);
      break;
    default: out += '\0';
  }
}

/// Reverses `field_trimmer`. Safe on untrusted input, because the reader's memory limit bounds the added zeros.
class zero_restorer {
public:
  /// Unset if the data are invalid or lack no zero.
  static std::optional<std::string> restore(const shape& type, std::string_view data) {
    zero_restorer restorer{data};
    restorer.read(type, nullptr);
    if (restorer.in_.finish() || restorer.out_.empty())
      return std::nullopt;
    restorer.flush();
    return std::move(restorer.out_);
  }

private:
  explicit zero_restorer(std::string_view data) : in_{data}, pending_{data} {}

  void read(const shape& type, const zero_map* defaults) {
    switch (type.is) {
      case shape::form::timestamp: in_.get_fixed(); [[fallthrough]];
      case shape::form::flag:
      case shape::form::integer: in_.get_unsigned(); break;
      case shape::form::real: in_.get_fixed(type.size); break;
      case shape::form::text: in_.get_text(); break;
      case shape::form::table: read(detail::shape_of<detail::table_head>(), nullptr); break;
      case shape::form::structure: read_struct(type, defaults != nullptr ? *defaults : zero_defaults(type)); break;
      case shape::form::pair:
      case shape::form::tuple: read_parts(type, type.parts.size(), defaults); break;
      case shape::form::variant: read(type.parts[in_.get_unsigned(type.parts.size() - 1)].source(), nullptr); break;
      case shape::form::optional: read_elements(type, in_.get_unsigned(1)); break;
      case shape::form::array: read_elements(type, in_.get_unsigned(type.size)); break;
      default: read_elements(type, in_.get_count(type.element_memory));
    }
  }

  void read_parts(const shape& type, std::size_t count, const zero_map* defaults) {
    for (std::size_t i = 0; i < count; ++i)
      read(type.parts[i].source(), defaults != nullptr ? &defaults->parts[i] : nullptr);
  }

  void read_elements(const shape& type, std::uint64_t count) {
    for (; count > 0 && in_.ok(); --count)
      read_parts(type, type.parts.size(), nullptr);
  }

  void read_struct(const shape& type, const zero_map& defaults) {
    auto outer = in_.at;
    auto found = in_.begin_struct(type.name);
    in_.expect_known("field", found, type.parts.size());
    if (!in_.ok())
      return;
    // A field with another default is never trimmed. If it is missing, it was appended while Kommander 0.10 allowed
    // that, and older data still get its default.
    auto restored = found;
    while (restored < type.parts.size() && defaults.parts[restored].is_zero)
      ++restored;
    if (restored > found) {
      flush();
      out_.back() = static_cast<char>(restored); // a field count takes one byte
    }
    read_parts(type, found, &defaults);
    for (auto i = found; i < restored; ++i) {
      flush();
      append_zero(type.parts[i].source(), out_);
    }
    in_.at = outer;
  }

  /// Copies the bytes that were read since the last call.
  void flush() {
    out_ += pending_.substr(0, pending_.size() - in_.rest().size());
    pending_ = in_.rest();
  }

  detail::value_reader in_;
  std::string_view pending_;
  std::string out_;
};

std::uint64_t payload_digest(const std::string& type, bytes payload) {
  return hash64(encode(detail::packed{type, std::move(payload)}).view());
}

/// A key lasts up to ten years, so an upgraded cluster can still have those of Kommander 0.9, which hashed all fields that
/// the sender's structs had. This tries each combination of field counts that drops only unused fields, beginning with
/// the counts of this release.
bool matches_untrimmed(const shape& type, const detail::packed& message, std::uint64_t digest) {
  auto full = with_all_fields(type, message.payload.view());
  field_counts used, counts;
  field_trimmer{detail::value_reader{full.view()}, nullptr, &used}.copy(type);
  for (const auto& each : used)
    counts[each.first] = each.first->parts.size();
  for (auto attempts = std::min<std::size_t>(4096, (std::size_t{16} << 20) / full.size()); attempts > 0; --attempts) {
    field_trimmer candidate{detail::value_reader{full.view()}, &counts};
    candidate.copy(type);
    if (payload_digest(message.type, bytes{std::move(candidate.out)}) == digest)
      return true;
    auto digit = counts.begin();
    for (; digit != counts.end() && digit->second == used[digit->first]; ++digit)
      digit->second = digit->first->parts.size();
    if (digit == counts.end())
      break;
    --digit->second;
  }
  return false;
}

} // namespace

bool is_well_formed(const shape& type, std::string_view data) {
  const field_counts all;
  field_trimmer trimmer{detail::value_reader{data}, &all};
  trimmer.copy(type);
  auto error = trimmer.in.finish();
  return !error || error->code == status::unknown_fields;
}

std::vector<std::uint64_t> promises_in(const shape& type, std::string_view data) {
  promise_finder finder{detail::value_reader{data}};
  finder.search(type);
  return std::move(finder.found);
}

bytes with_all_fields(const shape& type, std::string_view data) {
  auto restored = zero_restorer::restore(type, data);
  detail::value_reader in{restored ? std::string_view{*restored} : data};
  detail::value_writer out;
  type.rewrite(in, out);
  if (auto error = in.finish())
    throw failure{is_well_formed(type, data) ? status::unknown_fields : error->code, error->message};
  return out.finish();
}

bytes default_value(const shape& type) {
  detail::value_reader no_fields{{"\0", 1}};
  detail::value_writer out;
  out.takes_any_number = true;
  type.rewrite(no_fields, out);
  return out.finish();
}

const zero_map& zero_defaults(const shape& type) {
  const auto* known = std::atomic_ref{type.defaults}.load();
  if (known != nullptr)
    return *known;
  auto zeros = std::make_unique<zero_map>();
  const field_counts all;
  for (auto i = 0; i < 2; ++i) // a default that comes from a counter is 0 only once
    field_trimmer{detail::value_reader{default_value(type).view()}, &all}.mark(type, *zeros);
  return std::atomic_ref{type.defaults}.compare_exchange_strong(known, zeros.get()) ? *zeros.release() : *known;
}

std::uint64_t message_digest(const detail::durable_handler* handler, const detail::packed& message) {
  try {
    if (handler != nullptr)
      return payload_digest(message.type, detail::trim(handler->message_shape, message.payload));
  } catch (...) { // a constructor has thrown, which the handler's run will report
  }
  return payload_digest(message.type, message.payload);
}

bool matches_digest(const detail::durable_handler* handler, const detail::packed& message, std::uint64_t digest) {
  try {
    return digest == payload_digest(message.type, message.payload) || digest == message_digest(handler, message)
           || (handler != nullptr && matches_untrimmed(handler->message_shape(), message, digest));
  } catch (...) { // this release cannot decode the message
    return false;
  }
}

} // namespace kommander::durable

namespace kommander::detail {

const shape& shape::make(void (*fill)(shape&)) {
  auto made = std::make_unique<shape>();
  fill(*made);
  return *made.release();
}

void shape::add(const char* field, shape_source source) {
  parts.push_back({field, source});
}

void shape::add_enumerator(const char* text, std::uint64_t bits) {
  enumerators.push_back({text, bits});
}

std::string shape::number_of(const enumerator& x) const {
  return min < 0 ? std::to_string(static_cast<std::int64_t>(x.bits)) : std::to_string(x.bits);
}

bytes trim(shape_source type, const bytes& data) {
  if (type().parts.empty())
    return data;
  durable::field_trimmer trimmer{value_reader{data.view()}};
  trimmer.out.reserve(data.size());
  trimmer.copy(type());
  if (trimmer.in.finish() || trimmer.memory > durable::trimmed_memory_max || trimmer.out.size() == data.size())
    return data;
  return bytes{std::move(trimmer.out)};
}

std::uint64_t trimmed_digest(shape_source type, std::string_view data) {
  durable::field_trimmer trimmer{.in = value_reader{data}, .only_digests = true};
  trimmer.copy(type());
  return hash64(trimmer.out);
}

bytes untrim(shape_source type, const bytes& data) {
  auto restored = durable::zero_restorer::restore(type(), data.view());
  return restored ? bytes{*std::move(restored)} : data;
}

} // namespace kommander::detail
