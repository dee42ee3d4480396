/// The replicated state: how many pieces there are of each article.
#pragma once

#include <cstdint>
#include <map>
#include <stdexcept>
#include <string>

#include "messages.hpp"

namespace warehouse {

KOMMANDER_FIELDS(change, article, pieces)

struct stock {
  std::map<std::string, std::int64_t> pieces;

  std::string apply(const kommander::entry& next) {
    auto order = kommander::decode<change>(next.payload);
    if (!order && order.error().code == kommander::status::unknown_fields)
      throw std::runtime_error{order.error().message}; // halts: a newer node applies it
    if (!order)
      throw kommander::rejection{order.error().message};
    auto before = pieces_of(order->article);
    if (before + order->pieces < 0)
      throw kommander::rejection{"there are only " + std::to_string(before)};
    return std::to_string(pieces[order->article] += order->pieces);
  }

  std::string query(const kommander::machine_query& request) const {
    return std::to_string(pieces_of(std::string{request.payload.view()}));
  }

  std::int64_t pieces_of(const std::string& article) const {
    return pieces.contains(article) ? pieces.at(article) : 0;
  }
};
KOMMANDER_FIELDS(stock, pieces)

inline kommander::propose proposal_of(const change& order) {
  return {.payloads = kommander::encode(order), .key = order.article};
}

inline kommander::query query_of(const lookup& request) {
  return {.payload = kommander::bytes{request.article}, .key = request.article};
}

} // namespace warehouse
