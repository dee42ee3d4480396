/// Encodes a watch update as server-sent events. Pure.
#pragma once

#include "actors/kv/json.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::kv::web {

/// Produces small chunks even of a large value, so that a client that stops reading holds no copy of it.
class event_encoder {
public:
  /// Target size of a chunk. A multiple of 3, so that base64 has padding only at the end of a value.
  static constexpr std::size_t chunk_bytes = std::size_t{12} << 10;

  explicit event_encoder(watch_update update) : update_{std::move(update)} {}

  /// Call it at least once, and then until `is_done`.
  std::string next_chunk() {
    std::string chunk;
    while (!is_done() && chunk.size() < chunk_bytes)
      append_part(chunk, update_.events[next_]);
    if (is_done()) // the position is valid only after the last event
      chunk += "id: " + update_.position + "\n\n";
    return chunk;
  }

  /// True if the last chunk has completed the update.
  [[nodiscard]] bool is_done() const noexcept {
    return next_ == update_.events.size();
  }

  /// True if the last chunk has ended within an event.
  [[nodiscard]] bool is_within_event() const noexcept {
    return offset_ > 0;
  }

private:
  void append_part(std::string& chunk, const event& change) {
    if (!is_within_event())
      chunk += change.removed ? "event: delete\ndata: " : "event: put\ndata: ";
    if (change.current.value.size() <= chunk_bytes)
      chunk += to_json_line(json_of(change.current, !change.removed));
    else
      append_slice(chunk, change.current);
    if (is_within_event())
      return;
    ++next_;
    chunk += is_done() ? "\n" : "\n\n";
  }

  void append_slice(std::string& chunk, const item& large) {
    std::string_view value = large.value;
    if (offset_ == 0) {
      frame_ = frame_of(large);
      chunk += frame_.before;
    }
    auto end = std::min(offset_ + chunk_bytes, value.size());
    while (frame_.is_text && end < value.size() && (value[end] & 0xc0) == 0x80) // within a UTF-8 character
      ++end;
    auto slice = value.substr(offset_, end - offset_);
    auto quoted = to_json_line(frame_.is_text ? std::string{slice} : to_base64(slice));
    chunk.append(quoted, 1, quoted.size() - 2);
    offset_ = end;
    if (end < value.size())
      return;
    chunk += frame_.after;
    offset_ = 0;
  }

  watch_update update_;
  std::size_t next_ = 0;   ///< First event that is not complete.
  std::size_t offset_ = 0; ///< Bytes of its value that are encoded.
  value_frame frame_;
};

} // namespace kommander::kv::web
