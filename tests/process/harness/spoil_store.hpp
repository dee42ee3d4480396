/// Damage to a store that only `kommanderctl check` can find. Must be included after caf-test.
#pragma once

#include <rocksdb/db.h>

#include <memory>
#include <string>

#include "actors/common/open_rocksdb.hpp"
#include "tests/support/eventually.hpp"

namespace process_test {

/// Changes the text "right" to "wrong" in all records of a stopped node's store. Returns their number.
inline int spoil_store(const std::string& directory) {
  std::unique_ptr<rocksdb::DB> db;
  // A node in this process closes its store shortly after it has stopped.
  CAF_REQUIRE(kommander::test::eventually([&] { return kommander::open_rocksdb({}, directory, db).ok(); }));
  std::unique_ptr<rocksdb::Iterator> each{db->NewIterator({})};
  auto changed = 0;
  for (each->SeekToFirst(); each->Valid(); each->Next())
    if (auto record = each->value().ToString(); record.find("right") != std::string::npos)
      changed += db->Put({}, each->key(), record.replace(record.find("right"), 5, "wrong")).ok() ? 1 : 0;
  return changed;
}

} // namespace process_test
