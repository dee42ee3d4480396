# Whole servers in processes of their own: they are the example server, so the examples must be built.
if(NOT TARGET kommander-server)
  message(STATUS "No process tests: they run kommander-server, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()

add_library(process_harness OBJECT harness/child.cpp harness/client.cpp harness/cluster.cpp harness/history.cpp
            harness/load.cpp harness/network.cpp harness/port.cpp harness/program.cpp harness/registers.cpp
            harness/silent_port.cpp harness/small_disk.cpp)
target_link_libraries(process_harness PRIVATE kommander_flags PUBLIC kommander kommander_linearizability)
target_include_directories(process_harness PUBLIC "${PROJECT_SOURCE_DIR}")
target_compile_definitions(process_harness PRIVATE KOMMANDER_SERVER="$<TARGET_FILE:kommander-server>"
                           KOMMANDER_CTL="$<TARGET_FILE:kommanderctl>")
kommander_compile_as(process_harness actor_test)
add_dependencies(process_harness kommander-server kommanderctl)

kommander_suite(process_checker SOURCES history_test.cpp harness/history.cpp LINK kommander_flags)
kommander_suite(process_links SOURCES links_test.cpp harness/child.cpp harness/network.cpp harness/port.cpp
                LINK kommander_flags REAL_TIME)
kommander_suite(process_crash SOURCES crash_test.cpp LINK process_harness kommander)
kommander_suite(process_linearizability SOURCES linearizability_test.cpp LINK process_harness kommander
                kommander_linearizability)
kommander_suite(process_pause SOURCES pause_test.cpp LINK process_harness kommander)
kommander_suite(process_trouble SOURCES trouble_test.cpp LINK process_harness kommander)
kommander_suite(process_members SOURCES members_test.cpp LINK process_harness kommander)
kommander_suite(process_identity SOURCES identity_test.cpp LINK process_harness kommander)
kommander_suite(process_disks SOURCES disks_test.cpp LINK process_harness kommander)
kommander_suite(process_split SOURCES split_test.cpp LINK process_harness kommander)
kommander_suite(process_refusals SOURCES refusals_test.cpp LINK process_harness kommander)
kommander_suite(process_recover SOURCES recover_test.cpp LINK process_harness kommander)
kommander_suite(process_backup SOURCES backup_test.cpp LINK process_harness kommander)
kommander_suite(process_page SOURCES page_test.cpp LINK process_harness kommander)
kommander_suite(process_security SOURCES security_test.cpp "${PROJECT_SOURCE_DIR}/tests/net/certificates.cpp"
                LINK process_harness kommander OpenSSL::SSL)
kommander_suite(process_placement SOURCES placement_test.cpp LINK process_harness kommander)
kommander_suite(process_eviction SOURCES eviction_test.cpp LINK process_harness kommander)
kommander_suite(process_discovery SOURCES discovery_test.cpp LINK process_harness kommander)
kommander_suite(process_network SOURCES network_test.cpp LINK process_harness kommander)
