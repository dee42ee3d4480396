/// Records of one partition in RocksDB. Free of CAF.
#pragma once

#include "database.hpp"
#include "protocol.hpp"

#include <rocksdb/utilities/write_batch_with_index.h>

#include <memory>
#include <stdexcept>
#include <type_traits>

namespace kv {

/// Joins the parts of a key. Numbers are big-endian, so RocksDB sorts the records by them.
template <class... Parts>
std::string key_of(const Parts&... parts) {
  std::string result;
  auto add = [&result](const auto& part) {
    if constexpr (std::is_convertible_v<decltype(part), std::string_view>)
      result += part;
    else
      for (auto bits = sizeof(part) * 8; bits > 0; bits -= 8)
        result += static_cast<char>(static_cast<std::uint64_t>(part) >> (bits - 8));
  };
  (add(parts), ...);
  return result;
}

/// Returns the number at the beginning of such a key.
template <class Number>
Number number_in(std::string_view key) {
  Number result = 0;
  for (auto next : key.substr(0, sizeof result))
    result = result << 8 | static_cast<unsigned char>(next);
  return result;
}

/// The records with keys that begin with `prefix`. All functions take and return keys without it. Changes take effect
/// together, with `write`; reads include them before.
class records {
public:
  /// `as_of`: reads the state of this snapshot. Null: the latest state.
  records(database& db, std::string prefix, const rocksdb::Snapshot* as_of = nullptr)
    : db_{db},
      prefix_{std::move(prefix)} {
    options_.snapshot = as_of;
  }

  /// Returns the decoded record; unset if there is none.
  template <class T>
  [[nodiscard]] std::optional<T> get(const std::string& key) {
    std::string found;
    auto status = changes_.GetFromBatchAndDB(&db_.content(), options_, prefix_ + key, &found);
    if (status.IsNotFound())
      return std::nullopt;
    require(status);
    return read<T>(found);
  }

  /// Returns the decoded record, or throws if it is damaged.
  template <class T>
  static T read(std::string_view record) {
    auto value = kommander::decode<T>(record);
    if (!value)
      throw std::runtime_error{"the database has a damaged record: " + value.error().message};
    return std::move(value).value();
  }

  template <class T>
  void put(const std::string& key, const T& value) {
    put_encoded(key, kommander::encode(value).view());
  }

  void put_encoded(std::string_view key, std::string_view record) {
    require(changes_.Put(prefix_ + std::string{key}, rocksdb::Slice{record}));
  }

  void erase(const std::string& key) {
    require(changes_.Delete(prefix_ + key));
  }

  /// Passes the records from `from` up to `to` to `visit`, in the order of their keys, until it returns false. `visit`
  /// must not change records.
  template <class F>
  void walk(const std::string& from, const std::string& to, F visit) {
    auto end = prefix_ + to;
    rocksdb::Slice bound{end};
    auto options = options_;
    options.iterate_upper_bound = &bound; // otherwise RocksDB may read many deleted records behind the last one
    std::unique_ptr<rocksdb::Iterator> each{changes_.NewIteratorWithBase(db_.content().NewIterator(options))};
    each->Seek(prefix_ + from);
    while (each->Valid() && each->key().compare(bound) < 0
           && visit(each->key().ToStringView().substr(prefix_.size()), each->value().ToStringView()))
      each->Next();
    require(each->status());
  }

  /// Makes the changes effective. They survive a crash after the next sync of the database.
  void write() {
    db_.write(*changes_.GetWriteBatch());
    changes_.Clear();
  }

private:
  database& db_;
  std::string prefix_;
  rocksdb::ReadOptions options_;
  rocksdb::WriteBatchWithIndex changes_{rocksdb::BytewiseComparator(), 0, true};
};

} // namespace kv
