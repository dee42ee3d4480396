set(page "${PROJECT_SOURCE_DIR}/docs/reference/kv.md")
set(code "${CMAKE_CURRENT_BINARY_DIR}/kv_readme.inc")
add_custom_command(
  OUTPUT "${code}"
  COMMAND awk "/^```cpp/ { on = 1; next } /^```/ { on = 0 } /^## / { watches = /Watches/ } on && !watches" "${page}" > "${code}"
  DEPENDS "${page}"
  VERBATIM)
kommander_tests(kv SOURCES
                growth_test.cpp
                leases_test.cpp
                readme_test.cpp
                registers_test.cpp
                rules_test.cpp
                store_test.cpp
                watch_test.cpp
                "${PROJECT_SOURCE_DIR}/tests/support/child.cpp"
                LINK cluster_fixture kommander_linearizability kommander_kv kommander nlohmann_json::nlohmann_json REAL_TIME)
target_sources(test-kv PRIVATE "${code}")
target_include_directories(test-kv PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

# watch_test.cpp runs the example in the section on watches.
set(watches_code "${CMAKE_CURRENT_BINARY_DIR}/watches_example.inc")
add_custom_command(
  OUTPUT "${watches_code}"
  COMMAND awk "BEGIN { print \"\\043pragma once\" } /^```cpp/ { on = 1; next } /^```/ { on = 0 } /^## / { watches = /Watches/ } on && watches"
          "${page}" > "${watches_code}"
  DEPENDS "${page}"
  VERBATIM)
target_sources(test-kv PRIVATE "${watches_code}")
target_include_directories(test-kv PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
