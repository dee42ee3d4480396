kommander_tests(wal_scheduler SOURCES writer_test.cpp slow_operation_test.cpp reader_test.cpp
                collector_test.cpp full_disk_test.cpp LINK kommander spdlog::spdlog)
