/// Values by key in one sorted array, for tables that each round reads and that seldom change. Pure.
#pragma once

#include <algorithm>
#include <stdexcept>
#include <utility>
#include <vector>

namespace kommander {

/// Has the used functions of C++23's `std::flat_map`. A new or removed key invalidates all references and iterators.
template <class Key, class T>
class sorted_map : std::vector<std::pair<Key, T>> {
  using items = std::vector<std::pair<Key, T>>;

public:
  using key_type = Key;
  using mapped_type = T;
  using items::begin;
  using items::clear;
  using items::empty;
  using items::end;
  using items::erase;
  using items::size;
  using typename items::const_iterator;
  using typename items::iterator;

  iterator find(const Key& key) {
    auto place = place_of(key);
    return place != end() && place->first == key ? place : end();
  }

  const_iterator find(const Key& key) const {
    return const_cast<sorted_map*>(this)->find(key);
  }

  [[nodiscard]] bool contains(const Key& key) const {
    return find(key) != end();
  }

  T& at(const Key& key) {
    auto found = find(key);
    return found != end() ? found->second : throw std::out_of_range{"sorted_map::at"};
  }

  const T& at(const Key& key) const {
    return const_cast<sorted_map*>(this)->at(key);
  }

  T& operator[](const Key& key) {
    return try_emplace(key).first->second;
  }

  template <class... Arguments>
  std::pair<iterator, bool> try_emplace(const Key& key, Arguments&&... arguments) {
    auto place = place_of(key);
    if (place != end() && place->first == key)
      return {place, false};
    return {items::emplace(place, key, T(std::forward<Arguments>(arguments)...)), true};
  }

  template <class Condition>
  void erase_if(Condition is_removed) {
    std::erase_if(static_cast<items&>(*this), is_removed);
  }

  friend bool operator==(const sorted_map& x, const sorted_map& y) {
    return std::ranges::equal(x, y);
  }

private:
  iterator place_of(const Key& key) {
    return std::ranges::lower_bound(begin(), end(), key, {}, &items::value_type::first);
  }
};

} // namespace kommander
