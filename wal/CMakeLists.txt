# The logs: plain C++, called by the actors of actors/wal_scheduler only.
set(rocksdb_files without_rocksdb.cpp)
if(KOMMANDER_ROCKSDB)
  set(rocksdb_files rocksdb/retrying_file_system.cpp rocksdb/rocksdb_files.cpp rocksdb/rocksdb_open.cpp rocksdb/rocksdb_wal.cpp
      rocksdb/checked_iterator.cpp rocksdb/flush_rate_limiter.cpp rocksdb/rewrite_files.cpp)
endif()
set(sqlite_files without_sqlite.cpp)
if(KOMMANDER_SQLITE)
  set(sqlite_files sqlite/sqlite_database.cpp sqlite/sqlite_files.cpp sqlite/sqlite_open.cpp sqlite/sqlite_vfs.cpp
      sqlite/sqlite_wal.cpp)
endif()
kommander_module(wal USES common LINK ${kommander_databases}
  CORES directory.cpp disk_log.cpp end_mark.cpp memory_wal.cpp format/log_bounds.cpp format/record.cpp ${rocksdb_files}
        segment/direct_appender.cpp
        segment/segment_disk.cpp segment/segment_files.cpp segment/segment_format.cpp segment/segment_index.cpp
        segment/segment_open.cpp segment/segment_read.cpp segment/segment_scan.cpp segment/segment_store.cpp
        segment/segment_wal.cpp ${sqlite_files})
kommander_module(wal_conformance USES wal PART_OF testing
  CORES testing/compaction_cases.cpp testing/crash_cases.cpp testing/truncation_cases.cpp testing/partition_cases.cpp
        testing/random_cases.cpp testing/reading_cases.cpp testing/rejection_cases.cpp testing/snapshot_cases.cpp
        testing/subject.cpp testing/writing_cases.cpp)
