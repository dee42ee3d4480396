# The benchmark. It prints results as JSON lines and never fails on a time; see docs/internals/running-benchmarks.md.
if(NOT TARGET kommander-server) # some modes run it
  return()
endif()
set(CMAKE_CXX_LINK_EXECUTABLE "${kommander_usual_link}") # as an application does
add_executable(kommander-bench EXCLUDE_FROM_ALL main.cpp cases.cpp cluster.cpp disk.cpp failover.cpp idle.cpp large_class.cpp load.cpp
               node.cpp nodes_together.cpp process.cpp report.cpp restore.cpp
               durable/callers.cpp durable/faults.cpp durable/nodes.cpp durable/observer.cpp durable/postgres.cpp durable/rows.cpp
               durable/size.cpp durable/smallbank.cpp durable/stories.cpp durable/workload.cpp
               store/grpc.cpp store/http.cpp store/library.cpp store/relay.cpp store/rows.cpp store/sockets.cpp store/systems.cpp
               store/traffic.cpp
               ../support/certificates.cpp ../support/child.cpp)
target_link_libraries(kommander-bench PRIVATE kommander_flags kommander_allocator kommander_kv kommander_testing CLI11::CLI11 OpenSSL::SSL
                      growth_runs RocksDB::rocksdb-shared nlohmann_json::nlohmann_json CppHttplib::CppHttplib nghttp2)
target_include_directories(kommander-bench PRIVATE "${PROJECT_SOURCE_DIR}")
if(CMAKE_BUILD_TYPE STREQUAL "Development") # only its tests run it there
  kommander_compile_as(kommander-bench cold)
else()
  kommander_compile_as(kommander-bench actor)
endif()
kommander_compile_together(kommander-bench MOST 20)

kommander_tests(bench SOURCES class_test.cpp durable_test.cpp store_test.cpp ../support/child.cpp LINK nlohmann_json::nlohmann_json kommander_flags REAL_TIME)
target_compile_definitions(test-bench PRIVATE KOMMANDER_BENCH="$<TARGET_FILE:kommander-bench>")
add_dependencies(test-bench kommander-bench)
