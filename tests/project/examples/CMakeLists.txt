# The server's command line, and the programs as a user starts them.
kommander_tests(server_options SOURCES options_test.cpp "${PROJECT_SOURCE_DIR}/examples/server/declarations.cpp"
                "${PROJECT_SOURCE_DIR}/examples/server/options.cpp"
                LINK kommander CLI11::CLI11 READS_CHECKOUT)
target_compile_definitions(test-server_options PRIVATE KOMMANDER_VERSION="${PROJECT_VERSION}")
# The examples of the reference, as they stand there.
set(reference "${PROJECT_SOURCE_DIR}/include/reference/examples.md" "${PROJECT_SOURCE_DIR}/include/reference/test-examples.md")
set(reference_examples "${CMAKE_CURRENT_BINARY_DIR}/reference_examples.inc")
add_custom_command(
  OUTPUT "${reference_examples}"
  COMMAND awk "/^```cpp/ { on = 1; next } /^```/ { on = 0; print \"\" } on" ${reference} > "${reference_examples}"
  DEPENDS ${reference}
  VERBATIM)
kommander_tests(reference_examples SOURCES reference_test.cpp "${reference_examples}" LINK kommander SINGLE_FILES)
target_include_directories(test-reference_examples PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

set(versions_page "${PROJECT_SOURCE_DIR}/include/reference/versions.md")
set(versions_example "${CMAKE_CURRENT_BINARY_DIR}/versions_example.inc")
add_custom_command(
  OUTPUT "${versions_example}"
  COMMAND awk "/^```cpp/ { on = 1; next } /^```/ { on = 0 } on" "${versions_page}" > "${versions_example}"
  DEPENDS "${versions_page}"
  VERBATIM)
kommander_tests(versions_example SOURCES versions_test.cpp "${versions_example}" LINK kommander SINGLE_FILES)
target_include_directories(test-versions_example PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

set(workers_page "${PROJECT_SOURCE_DIR}/include/reference/workers.md")
set(workers_example "${CMAKE_CURRENT_BINARY_DIR}/workers_example.inc")
add_custom_command(
  OUTPUT "${workers_example}"
  COMMAND awk "/^```cpp/ { on = 1; next } /^```/ { on = 0 } on" "${workers_page}" > "${workers_example}"
  DEPENDS "${workers_page}"
  VERBATIM)
kommander_tests(workers_example SOURCES workers_test.cpp "${workers_example}" LINK kommander SINGLE_FILES)
target_include_directories(test-workers_example PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

set(following_page "${PROJECT_SOURCE_DIR}/include/reference/following.md")
set(following_example "${CMAKE_CURRENT_BINARY_DIR}/following_example.inc")
add_custom_command(
  OUTPUT "${following_example}"
  COMMAND awk "/^```cpp/ { on = 1; next } /^```/ { on = 0 } on" "${following_page}" > "${following_example}"
  DEPENDS "${following_page}"
  VERBATIM)
kommander_tests(following_example SOURCES following_test.cpp "${following_example}" LINK kommander SINGLE_FILES)
target_include_directories(test-following_example PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

set(time_pages "${PROJECT_SOURCE_DIR}/include/reference/time.md" "${PROJECT_SOURCE_DIR}/include/reference/encoding.md")
set(time_examples "${CMAKE_CURRENT_BINARY_DIR}/time_examples.inc")
add_custom_command(
  OUTPUT "${time_examples}"
  COMMAND awk "/^```cpp/ { on = 1; next } /^```/ { on = 0 } on" ${time_pages} > "${time_examples}"
  DEPENDS ${time_pages}
  VERBATIM)
kommander_tests(time_examples SOURCES time_test.cpp "${time_examples}" LINK kommander SINGLE_FILES)
target_include_directories(test-time_examples PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

if(NOT TARGET kommander-server)
  kommander_skip(server_program "it runs the examples, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
kommander_tests(server_program SOURCES program_test.cpp LINK kommander_flags REAL_TIME)
add_dependencies(test-server_program hello kv replicate kommander-server kommanderctl)
target_compile_definitions(test-server_program PRIVATE PROGRAMS="$<TARGET_FILE_DIR:kommander-server>")
