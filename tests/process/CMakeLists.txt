# Whole servers in processes of their own: they are the example server, so the examples must be built.
if(NOT TARGET kommander-server)
  kommander_skip(process_servers "the process tests run kommander-server, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()

add_executable(ledger-node ../support/ledger/ledger.cpp ../support/ledger/main.cpp)
target_link_libraries(ledger-node PRIVATE kommander_flags kommander::kommander kommander_allocator spdlog::spdlog xxHash::xxhash)
kommander_compile_as(ledger-node actor)
kommander_compile_together(ledger-node)
set_target_properties(ledger-node PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/examples")

add_library(process_harness OBJECT ../support/child.cpp harness/client.cpp harness/cluster.cpp harness/history.cpp
            harness/load.cpp harness/network.cpp harness/port.cpp harness/program.cpp harness/registers.cpp
            harness/silent_port.cpp harness/small_disk.cpp)
target_link_libraries(process_harness PRIVATE kommander_flags PUBLIC kommander_kv kommander_linearizability)
target_include_directories(process_harness PUBLIC "${PROJECT_SOURCE_DIR}")
target_compile_definitions(process_harness PRIVATE KOMMANDER_SERVER="$<TARGET_FILE:kommander-server>"
                           KOMMANDER_CTL="$<TARGET_FILE:kommanderctl>" KOMMANDER_LEDGER="$<TARGET_FILE:ledger-node>")
kommander_compile_as(process_harness actor_test)
kommander_compile_together(process_harness MOST 20 ACROSS_DIRECTORIES)
add_dependencies(process_harness ledger-node kommander-server kommanderctl)
if(NOT KOMMANDER_SANITIZE) # the sanitizers intercept the same functions
  add_library(machine_preload MODULE harness/machine_preload.cpp)
  target_link_libraries(machine_preload PRIVATE kommander_flags ${CMAKE_DL_LIBS})
  target_compile_options(machine_preload PRIVATE -U_FORTIFY_SOURCE) # it would define gethostname
  target_compile_definitions(process_harness PRIVATE KOMMANDER_MACHINE_PRELOAD="$<TARGET_FILE:machine_preload>")
  add_dependencies(process_harness machine_preload)
  set(tests_with_preload slew_test.cpp)
endif()

kommander_tests(process_checker SOURCES history_test.cpp harness/history.cpp LINK kommander_flags)
kommander_tests(process_links SOURCES links_test.cpp harness/network.cpp harness/port.cpp
                LINK kommander_flags REAL_TIME)
kommander_tests(process SOURCES identity_test.cpp network_test.cpp eviction_test.cpp pause_test.cpp crash_test.cpp
                linearizability_test.cpp store_history_test.cpp io_faults_test.cpp full_disk_test.cpp members_test.cpp disks_test.cpp split_test.cpp
                counter_test.cpp rejections_test.cpp recover_test.cpp backup_test.cpp reseed_test.cpp erasure_test.cpp page_test.cpp harness/browser.cpp security_test.cpp
                "${PROJECT_SOURCE_DIR}/tests/support/certificates.cpp" placement_test.cpp discovery_test.cpp
                store_test.cpp data_dir_test.cpp bank_test.cpp shop_test.cpp chat_test.cpp transactions_test.cpp ${tests_with_preload}
                LINK process_harness kommander kommander_linearizability OpenSSL::SSL SQLite3::SQLite3 CppHttplib::CppHttplib)
add_executable(counter-node counter_node.cpp)
target_link_libraries(counter-node PRIVATE kommander_flags kommander)
target_include_directories(counter-node PRIVATE "${PROJECT_SOURCE_DIR}")
kommander_compile_as(counter-node actor_test)
add_dependencies(test-process counter-node)
target_compile_definitions(test-process PRIVATE KOMMANDER_COUNTER_NODE="$<TARGET_FILE:counter-node>")
foreach(program next-bank faulty-bank faulty-shop journal-node mix-node)
  string(REPLACE - _ source ${program}.cpp)
  add_executable(${program} ${source})
  target_link_libraries(${program} PRIVATE kommander_flags kommander)
  target_include_directories(${program} PRIVATE "${PROJECT_SOURCE_DIR}")
  kommander_compile_as(${program} actor_test)
endforeach()
target_sources(faulty-bank PRIVATE deliberate_crashes.cpp)
target_sources(faulty-shop PRIVATE deliberate_crashes.cpp)
add_dependencies(test-process shop bank next-bank faulty-bank faulty-shop journal-node)
target_compile_definitions(test-process PRIVATE KOMMANDER_BANK="$<TARGET_FILE:bank>" KOMMANDER_SHOP="$<TARGET_FILE:shop>"
                           KOMMANDER_FAULTY_BANK="$<TARGET_FILE:faulty-bank>" KOMMANDER_NEXT_BANK="$<TARGET_FILE:next-bank>"
                           KOMMANDER_FAULTY_SHOP="$<TARGET_FILE:faulty-shop>" KOMMANDER_JOURNAL_NODE="$<TARGET_FILE:journal-node>")
add_dependencies(test-process kommander-chat)
target_compile_definitions(test-process PRIVATE KOMMANDER_CHAT="$<TARGET_FILE:kommander-chat>")
kommander_tests(process_disaster SOURCES disaster_test.cpp LINK process_harness kommander READS_CHECKOUT REAL_TIME TIMEOUT 900)
add_dependencies(test-process_disaster bank)
target_compile_definitions(test-process_disaster PRIVATE KOMMANDER_BANK="$<TARGET_FILE:bank>")
kommander_tests(process_mix SOURCES mix_test.cpp LINK process_harness kommander mix_workload REAL_TIME TIMEOUT 900)
add_dependencies(test-process_mix mix-node)
target_compile_definitions(test-process_mix PRIVATE KOMMANDER_MIX_NODE="$<TARGET_FILE:mix-node>")
if(KOMMANDER_OPENTELEMETRY)
  kommander_tests(process_tracing SOURCES tracing_test.cpp LINK process_harness kommander CppHttplib::CppHttplib)
  add_dependencies(test-process_tracing shop)
  target_compile_definitions(test-process_tracing PRIVATE KOMMANDER_SHOP="$<TARGET_FILE:shop>")
endif()
