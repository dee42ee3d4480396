add_library(net_cluster OBJECT raft_cluster.cpp ../../../support/certificates.cpp)
target_link_libraries(net_cluster PRIVATE kommander_flags PUBLIC kommander OpenSSL::SSL spdlog::spdlog)
target_include_directories(net_cluster PUBLIC "${PROJECT_SOURCE_DIR}")
kommander_compile_as(net_cluster actor_test)

kommander_tests(net_cluster SOURCES flood_test.cpp replay_test.cpp identities_test.cpp caf_settings_test.cpp following_test.cpp
                LINK net_cluster cluster_fixture kommander)

# Debian's CAF has its OpenSSL module. Other installations may lack it.
find_library(CAF_openssl_LIBRARY caf_openssl)
if(kommander_caf STREQUAL "v0_17" AND CAF_openssl_LIBRARY)
  target_link_libraries(test-net_cluster PRIVATE "${CAF_openssl_LIBRARY}")
  set_property(SOURCE caf_settings_test.cpp APPEND PROPERTY COMPILE_DEFINITIONS KOMMANDER_HAS_CAF_OPENSSL)
endif()
