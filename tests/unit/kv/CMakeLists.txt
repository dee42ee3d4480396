set(page "${PROJECT_SOURCE_DIR}/include/reference/kv.md")
set(code "${CMAKE_CURRENT_BINARY_DIR}/kv_readme.inc")
add_custom_command(
  OUTPUT "${code}"
  COMMAND awk "/^```cpp/ { on = 1; next } /^```/ { on = 0 } on" "${page}" > "${code}"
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
                LINK cluster_fixture kommander_linearizability kommander REAL_TIME)
target_sources(test-kv PRIVATE "${code}")
target_include_directories(test-kv PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

# watch_test.cpp runs the example of this page.
set(watches_page "${PROJECT_SOURCE_DIR}/include/reference/kv-watches.md")
set(watches_code "${CMAKE_CURRENT_BINARY_DIR}/watches_example.inc")
add_custom_command(
  OUTPUT "${watches_code}"
  COMMAND awk "BEGIN { print \"\\043pragma once\" } /^```cpp/ { on = 1; next } /^```/ { on = 0 } on" "${watches_page}" > "${watches_code}"
  DEPENDS "${watches_page}"
  VERBATIM)
target_sources(test-kv PRIVATE "${watches_code}")
target_include_directories(test-kv PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
