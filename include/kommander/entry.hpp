/// Entry of a partition's log, and the small state that is stored beside the log. Free of CAF.
#pragma once

#include <array>
#include <concepts>
#include <cstdint>
#include <iosfwd>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "kommander/bytes.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Purpose of an entry. Part of the disk and wire formats.
enum class entry_kind : std::uint8_t {
  noop = 0,       ///< First entry of each leader's term (Raft paper, section 8). Never delivered to the application.
  command = 1,    ///< Proposal of the application.
  prepared = 2,   ///< Proposal that waits for a decision.
  decision = 3,   ///< Commits or rolls back a prepared proposal.
  checkpoint = 4, ///< Allows the compaction of all earlier entries.
  config = 5,     ///< Voters and learners of the group.
  control = 6,    ///< Internal entry of the library: partition map and ownership of keys.
};

/// True if `x` is a value of the enumeration.
constexpr bool is_valid(entry_kind x) noexcept {
  return static_cast<std::uint8_t>(x) <= static_cast<std::uint8_t>(entry_kind::control);
}

/// Client session and request number of an entry, which identify a retry. Client 0: no session.
struct entry_origin {
  client_id client;           ///< Id of the client's session.
  std::uint64_t sequence = 0; ///< Number of the proposal in the session, at least 1.

  friend bool operator==(const entry_origin&, const entry_origin&) = default;
};

/// Immutable text of `entry::type`. A copy never allocates memory. It converts from and to `std::string` and
/// `std::string_view`, and compares with both. Safe to read from any thread.
class entry_type {
public:
  class pool;

  /// Maximum size of a text within the object, in bytes. Copies share a longer one.
  static constexpr std::size_t inline_bytes_max = 22;

  entry_type() noexcept = default;

  /// Copies `text`.
  template <class Text, class = std::enable_if_t<std::is_convertible_v<const Text&, std::string_view>>>
  entry_type(const Text& text) { // NOLINT: implicit on purpose
    assign(text);
  }

  /// Returns the text. It is valid until this object changes or ends.
  [[nodiscard]] std::string_view view() const noexcept {
    if (const auto* own = std::get_if<inline_text>(&text_))
      return {own->data.data(), own->size};
    const auto* shared = std::get_if<shared_text>(&text_);
    return shared->data ? std::string_view{shared->data.get(), shared->size} : "";
  }

  /// Returns a copy of the text.
  [[nodiscard]] std::string str() const {
    return std::string{view()};
  }

  operator std::string_view() const noexcept { // NOLINT: implicit on purpose
    return view();
  }

  /// Makes a copy, so a `const std::string&` parameter refers to a temporary.
  operator std::string() const { // NOLINT: implicit on purpose
    return str();
  }

  // As in `std::string`. `view()` has the other functions.

  [[nodiscard]] const char* c_str() const noexcept {
    return view().data();
  }

  [[nodiscard]] std::size_t size() const noexcept {
    return view().size();
  }

  [[nodiscard]] bool empty() const noexcept {
    return view().empty();
  }

  [[nodiscard]] bool starts_with(std::string_view prefix) const noexcept {
    return view().starts_with(prefix);
  }

  [[nodiscard]] bool ends_with(std::string_view suffix) const noexcept {
    return view().ends_with(suffix);
  }

  template <class Wanted>
  [[nodiscard]] std::size_t find(const Wanted& wanted, std::size_t offset = 0) const noexcept {
    return view().find(wanted, offset);
  }

  [[nodiscard]] std::string substr(std::size_t offset, std::size_t length = std::string::npos) const {
    return std::string{view().substr(offset, length)};
  }

  template <std::convertible_to<std::string_view> Text>
  bool operator==(const Text& other) const noexcept {
    return view() == std::string_view{other};
  }

  template <std::convertible_to<std::string_view> Text>
  std::strong_ordering operator<=>(const Text& other) const noexcept {
    return view() <=> std::string_view{other};
  }

  template <class Text>
  std::string operator+(const Text& end) const {
    return str() + end;
  }

  friend std::string operator+(std::string begin, const entry_type& end) {
    return std::move(begin.append(end.view()));
  }

  friend std::ostream& operator<<(std::ostream& out, const entry_type& type);

private:
  // A zero follows each text.

  struct inline_text {
    std::array<char, inline_bytes_max + 1> data;
    std::uint8_t size;
  };

  struct shared_text {
    std::shared_ptr<const char> data; ///< Null after a move.
    std::size_t size;
  };

  void assign(std::string_view text);

  std::variant<inline_text, shared_text> text_;
};

/// Entry of the log. Its index and term identify it permanently within the partition (log matching).
struct entry {
  log_index index;
  raft_term term;
  hlc_timestamp time; ///< Time of the proposal, which is also its ticket.
  entry_kind kind = entry_kind::command;
  /// Name or key that the application gives to the entry, e.g. "OrderCreated"; up to 255 bytes. May share 4 KiB with
  /// neighbouring entries. To keep it for long, keep `type.str()`.
  entry_type type;
  /// May share its memory with neighbouring entries. To keep it for long, keep `payload.compacted()`.
  bytes payload;
  entry_origin origin = {};

  friend bool operator==(const entry&, const entry&) = default;

  /// Returns the size that counts against limits in bytes: the content and a fixed overhead.
  [[nodiscard]] std::size_t weight() const noexcept {
    return payload.size() + type.size() + (origin.client ? 68 : 48);
  }
};

/// True if the neighbouring entries `x` and `y` belong to one proposal: same term and same ticket. Logs and messages
/// contain such entries together or not at all. An entry without a time stands alone.
inline bool same_proposal(const entry& x, const entry& y) noexcept {
  return x.time.time != 0 && x.time == y.time && x.term == y.term;
}

/// Term and vote in one record. It is durable before any message that depends on it (design rule 1).
struct hard_state {
  raft_term current_term; ///< Latest term that this node knows.
  node_id voted_for;      ///< Node that received the vote in this term. 0: no vote.
  /// True if the log may lack acknowledged entries. The replica does not vote until it has caught up.
  bool incomplete = false;
  /// True if the log has moved or has lost its end, so that this record may be old. The replica first asks the other voters.
  bool unconfirmed = false;

  friend bool operator==(const hard_state&, const hard_state&) = default;
};

/// Index and term of an entry, for comparisons of logs.
struct log_position {
  log_index index;
  raft_term term;

  friend bool operator==(const log_position&, const log_position&) = default;
};

} // namespace kommander
