# The logs: plain C++, called by the actors of actors/wal_scheduler only.
kommander_folder(wal USES common LINK RocksDB::rocksdb-shared SQLite::SQLite3
  CORES directory.cpp disk_log.cpp end_mark.cpp memory_wal.cpp format/log_tail.cpp format/record.cpp rocksdb/patient_files.cpp
        rocksdb/rocksdb_files.cpp rocksdb/rocksdb_open.cpp rocksdb/rocksdb_wal.cpp rocksdb/flush_rate_limiter.cpp
        segment/direct_appender.cpp
        segment/segment_disk.cpp segment/segment_files.cpp segment/segment_format.cpp segment/segment_index.cpp
        segment/segment_open.cpp segment/segment_read.cpp segment/segment_scan.cpp segment/segment_store.cpp
        segment/segment_wal.cpp sqlite/sqlite_database.cpp sqlite/sqlite_files.cpp sqlite/sqlite_open.cpp sqlite/sqlite_vfs.cpp
        sqlite/sqlite_wal.cpp)
kommander_folder(wal_conformance USES wal FOR_TESTS
  CORES testing/compaction_cases.cpp testing/crash_cases.cpp testing/cutting_cases.cpp testing/partition_cases.cpp
        testing/random_cases.cpp testing/reading_cases.cpp testing/refusal_cases.cpp testing/snapshot_cases.cpp
        testing/subject.cpp testing/writing_cases.cpp)
