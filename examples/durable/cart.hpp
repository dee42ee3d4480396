/// A shopping cart that keeps a read model in an outside database up to date.
#pragma once

#include <kommander/durable.hpp>

#include <cstdint>
#include <map>
#include <string>

namespace example::shop {

using cart_items = std::map<std::string, std::uint32_t>; ///< Pieces by article.

struct set_item {
  std::string article;
  std::uint32_t pieces = 0;
};
KOMMANDER_FIELDS(set_item, article, pieces)

struct check_out {};
KOMMANDER_FIELDS(check_out)

struct cart_changed {
  cart_items items;
};
KOMMANDER_FIELDS(cart_changed, items)

struct cart {
  cart_items items;

  void on(const set_item& x, kommander::context& here) {
    items[x.article] = x.pieces;
    if (x.pieces == 0)
      items.erase(x.article);
    here.emit(cart_changed{items});
  }

  cart_items on(const check_out&, kommander::context& here) {
    here.emit(cart_changed{});
    here.destroy();
    return items;
  }
};
KOMMANDER_FIELDS(cart, items)
KOMMANDER_DURABLE(cart, set_item, check_out)

} // namespace example::shop
