# Durable actors in virtual time. Each file has the types of its application in a namespace of its own.
set(kommander_virtual_time ON)
add_library(durable_bank OBJECT bank_run.cpp index_run.cpp mix_run.cpp orders_run.cpp races_run.cpp transaction_run.cpp unique_run.cpp)
target_link_libraries(durable_bank PRIVATE kommander_flags PUBLIC kommander kommander_linearizability mix_workload)
target_include_directories(durable_bank PRIVATE "${PROJECT_SOURCE_DIR}")
kommander_compile_as(durable_bank actor_test)
kommander_tests(durable SOURCES asks_test.cpp effects_test.cpp batcher_test.cpp batcher_actor_test.cpp bank_test.cpp orders_test.cpp bounds_test.cpp kit_test.cpp limits_test.cpp messages_test.cpp releases_test.cpp
                requests_test.cpp scaling_test.cpp timers_test.cpp tracing_test.cpp waits_test.cpp json_test.cpp schema_test.cpp inspection_test.cpp processor_test.cpp history_test.cpp delivery_test.cpp backlog_test.cpp supervision_test.cpp examples_test.cpp
                commits_test.cpp receipts_test.cpp local_delivery_test.cpp staging_test.cpp allocations_test.cpp promises_test.cpp races_test.cpp pause_test.cpp salvage_test.cpp
                indexes_test.cpp index_builder_test.cpp index_model_test.cpp transactions_test.cpp transaction_model_test.cpp
                unique_keys_test.cpp unique_model_test.cpp mix_test.cpp mix_checker_test.cpp rejected_steps_test.cpp effect_ids_test.cpp
                LINK durable_bank kommander kommander_allocation)

# kit_test.cpp runs the examples of this page.
set(kit_page "${PROJECT_SOURCE_DIR}/docs/reference/durable-testing.md")
set(kit_code "${CMAKE_CURRENT_BINARY_DIR}/durable_testing.inc")
add_custom_command(
  OUTPUT "${kit_code}"
  COMMAND awk "BEGIN { print \"\\043pragma once\\nnamespace kit_page {\" } /^```cpp/ { on = 1; next } /^```/ { on = 0 } on; END { print \"}\" }"
          "${kit_page}" > "${kit_code}"
  DEPENDS "${kit_page}"
  VERBATIM)
target_sources(test-durable PRIVATE "${kit_code}")
target_include_directories(test-durable PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

# Copies of the host and the store with the bugs of durable.bugs. They have all files of both libraries, so the linker takes
# none from there.
set(seeded "${CMAKE_CURRENT_BINARY_DIR}/seeded")
get_target_property(host_names kommander_durable SOURCES)
get_target_property(store_names kommander_store SOURCES)
set(seeded_names ${host_names} ${store_names})
list(TRANSFORM seeded_names PREPEND "${PROJECT_SOURCE_DIR}/actors/" OUTPUT_VARIABLE seeded_inputs)
list(TRANSFORM seeded_names PREPEND "${seeded}/" OUTPUT_VARIABLE seeded_copies)
set(apply_bugs "${PROJECT_SOURCE_DIR}/tests/sim/bugs/apply.cmake")
add_custom_command(
  OUTPUT ${seeded_copies}
  COMMAND ${CMAKE_COMMAND} "-DSOURCE_DIR=${PROJECT_SOURCE_DIR}/actors" "-DOUTPUT_DIR=${seeded}"
          "-DBUGS=${CMAKE_CURRENT_SOURCE_DIR}/durable.bugs" "-DSOURCES=${seeded_names}" -P "${apply_bugs}"
  DEPENDS ${seeded_inputs} durable.bugs "${apply_bugs}"
  COMMENT "Seeding bugs into copies of the host and the store"
  VERBATIM)
add_library(durable_seeded OBJECT ${seeded_copies})
target_include_directories(durable_seeded PRIVATE "${PROJECT_SOURCE_DIR}")
target_link_libraries(durable_seeded PRIVATE kommander_flags kommander_store_core spdlog::spdlog xxHash::xxhash PUBLIC kommander)
kommander_compile_as(durable_seeded cold)
kommander_compile_together(durable_seeded MOST 20)
kommander_tests(durable_bugs SOURCES bugs_test.cpp LINK durable_seeded durable_bank kommander kommander_allocation)
target_sources(test-durable_bugs PRIVATE $<TARGET_OBJECTS:test-durable>)
# Its block of type ids needs the global namespace.
kommander_tests(durable_handles SOURCES handles_test.cpp permissions_test.cpp LINK kommander CppHttplib::CppHttplib SINGLE_FILES REAL_TIME)
