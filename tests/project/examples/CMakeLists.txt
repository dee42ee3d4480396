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

if(NOT TARGET kommander-server)
  kommander_skip(server_program "it runs the examples, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
kommander_tests(server_program SOURCES program_test.cpp LINK kommander_flags REAL_TIME)
add_dependencies(test-server_program hello kv replicate kommander-server kommanderctl)
target_compile_definitions(test-server_program PRIVATE PROGRAMS="$<TARGET_FILE_DIR:kommander-server>")
