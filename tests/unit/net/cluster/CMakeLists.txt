add_library(net_cluster OBJECT raft_cluster.cpp ../certificates.cpp ../../../process/harness/child.cpp)
target_link_libraries(net_cluster PRIVATE kommander_flags PUBLIC kommander OpenSSL::SSL spdlog::spdlog)
target_include_directories(net_cluster PUBLIC "${PROJECT_SOURCE_DIR}")
kommander_compile_as(net_cluster actor_test)

kommander_tests(net_cluster SOURCES crowd_test.cpp replay_test.cpp identities_test.cpp LINK net_cluster kommander)
