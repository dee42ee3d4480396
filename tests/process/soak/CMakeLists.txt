if(NOT TARGET kommander-server)
  kommander_skip(soak "it runs kommander-server, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
kommander_tests(soak SOURCES soak_test.cpp checks_test.cpp account.cpp events.cpp handbook.cpp life.cpp load.cpp
                greedy_client.cpp observer.cpp site.cpp stall_watch.cpp values.cpp writer.cpp
                LINK process_harness kommander kommander_linearizability CppHttplib::CppHttplib TIMEOUT 600)

add_executable(market-node market_node.cpp)
target_link_libraries(market-node PRIVATE kommander_flags kommander)
target_include_directories(market-node PRIVATE "${PROJECT_SOURCE_DIR}")
kommander_compile_as(market-node actor_test)
kommander_tests(soak_durable SOURCES market_test.cpp LINK process_harness kommander TIMEOUT 600)
add_dependencies(test-soak_durable market-node)
target_compile_definitions(test-soak_durable PRIVATE KOMMANDER_MARKET_NODE="$<TARGET_FILE:market-node>")
