if(NOT TARGET kommanderctl)
  kommander_skip(ctl "it runs kommanderctl, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
kommander_tests(ctl SOURCES ctl_test.cpp usage_test.cpp responses_test.cpp help_test.cpp configuration_test.cpp
                init_test.cpp "${PROJECT_SOURCE_DIR}/tests/bench/store/relay.cpp" "${PROJECT_SOURCE_DIR}/tests/bench/store/sockets.cpp"
                READS_CHECKOUT LINK process_harness kommander OpenSSL::SSL CppHttplib::CppHttplib SQLite3::SQLite3)
kommander_tests(ctl_actors SOURCES check_test.cpp export_test.cpp send_all_test.cpp find_test.cpp READS_CHECKOUT REAL_TIME
                LINK process_harness kommander RocksDB::rocksdb-shared)
