kommander_tests(store SOURCES cluster_test.cpp counts_test.cpp disk_test.cpp history_test.cpp moves_test.cpp
                              partition_access_test.cpp rows_test.cpp threads_test.cpp
                LINK cluster_fixture kommander kommander_allocation RocksDB::rocksdb-shared)
kommander_tests(damage_matrix SOURCES damage_matrix_test.cpp LINK kommander RocksDB::rocksdb-shared)
kommander_tests(store_failure SOURCES failure_test.cpp LINK cluster_fixture kommander RocksDB::rocksdb-shared)
kommander_tests(erasure SOURCES erasure_test.cpp LINK cluster_fixture kommander)
