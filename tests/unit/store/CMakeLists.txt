kommander_tests(store SOURCES cluster_test.cpp counts_test.cpp disk_test.cpp moves_test.cpp rows_test.cpp threads_test.cpp
                LINK cluster_fixture kommander RocksDB::rocksdb-shared)
