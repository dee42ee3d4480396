if(NOT TARGET kommander-server)
  kommander_skip(kv "it tests an example, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
kommander_tests(kv SOURCES disk_test.cpp machine_test.cpp registers_test.cpp server_test.cpp short_log_test.cpp store_test.cpp
                "${PROJECT_SOURCE_DIR}/tests/support/child.cpp"
                LINK cluster_fixture kommander_kv kommander_linearizability kommander REAL_TIME)
target_compile_definitions(test-kv PRIVATE KOMMANDER_SERVER="$<TARGET_FILE:kommander-server>")
add_dependencies(test-kv kommander-server)
