kommander_tests(wal SOURCES conformance_test.cpp memory_faults_test.cpp LINK kommander_core TIMEOUT 900)
kommander_tests(wal_crash SOURCES crash_test.cpp disk_faults_test.cpp LINK kommander_core TIMEOUT 600)
kommander_tests(wal_parts SOURCES record_test.cpp directory_test.cpp lost_tail_test.cpp shared_memory_test.cpp damage_test.cpp
                flipped_bits_test.cpp log_files_test.cpp flush_rate_limiter_test.cpp segment_crash_test.cpp
                segment_direct_test.cpp
                segment_files_test.cpp sqlite_compaction_test.cpp sqlite_crash_test.cpp sqlite_open_test.cpp
                LINK kommander_core)
kommander_tests(record_fuzz OPTIMIZED SOURCES record_fuzz_test.cpp LINK kommander_core kommander_allocation)
kommander_tests(wal_crash_matrix SOURCES crash_matrix_test.cpp LINK kommander_core READS_CHECKOUT
                TIMEOUT 600)
