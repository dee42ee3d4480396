# The server's command line, and the programs as a user starts them.
kommander_tests(server_options SOURCES options_test.cpp original_test.cpp watchdog_test.cpp
                LINK kommander READS_CHECKOUT)
target_compile_definitions(test-server_options PRIVATE KOMMANDER_VERSION="${PROJECT_VERSION}")

# Writes the code of the given pages of the reference into a file.
function(code_of_pages code)
  list(TRANSFORM ARGN PREPEND "${PROJECT_SOURCE_DIR}/docs/reference/" OUTPUT_VARIABLE pages)
  list(TRANSFORM pages APPEND ".md")
  add_custom_command(
    OUTPUT "${code}"
    COMMAND awk "/^```cpp/ { on = 1; next } /^```/ { on = 0; print \"\" } on" ${pages} > "${code}"
    DEPENDS ${pages}
    VERBATIM)
endfunction()

# The examples of the reference, as they stand there. `source` includes <name>.inc, which has the code of the given pages.
function(test_pages name source)
  set(code "${CMAKE_CURRENT_BINARY_DIR}/${name}.inc")
  code_of_pages("${code}" ${ARGN})
  kommander_tests(${name} SOURCES ${source} "${code}" LINK kommander SINGLE_FILES)
  target_include_directories(test-${name} PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
endfunction()

test_pages(reference_examples reference_test.cpp examples state-machines testing)
test_pages(versions_example versions_test.cpp versions)
test_pages(workers_example workers_test.cpp workers metrics)
test_pages(store_example store_test.cpp store)
test_pages(following_example following_test.cpp following)
test_pages(http_routes_example http_routes_test.cpp http-routes)
target_link_libraries(test-http_routes_example PRIVATE CppHttplib::CppHttplib nlohmann_json::nlohmann_json)
test_pages(time_examples time_test.cpp time encoding)
test_pages(durable_pages durable_pages_test.cpp durable-actors)
foreach(page workflows messages releases transactions unique-keys) # they reuse the names of structs
  code_of_pages("${CMAKE_CURRENT_BINARY_DIR}/durable_${page}_page.inc" durable-${page})
  target_sources(test-durable_pages PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/durable_${page}_page.inc")
endforeach()

if(NOT TARGET kommander-server)
  kommander_skip(server_program "it runs the examples, which KOMMANDER_EXAMPLES=ON builds")
  kommander_skip(guide "it runs the examples, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
test_pages(durable_http durable_http_test.cpp durable-http durable-operations durable-indexes)
target_link_libraries(test-durable_http PRIVATE CppHttplib::CppHttplib nlohmann_json::nlohmann_json)
add_dependencies(test-durable_http kommanderctl)
target_compile_definitions(test-durable_http PRIVATE PROGRAMS="$<TARGET_FILE_DIR:kommanderctl>"
                           KOMMANDER_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
code_of_pages("${CMAKE_CURRENT_BINARY_DIR}/first_program.cpp" durable-actors)
add_executable(first-program "${CMAKE_CURRENT_BINARY_DIR}/first_program.cpp")
target_link_libraries(first-program PRIVATE kommander_flags kommander::kommander)
kommander_compile_as(first-program cold)
set_target_properties(first-program PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/examples")
kommander_tests(server_program SOURCES program_test.cpp guide_test.cpp LINK kommander_flags REAL_TIME READS_CHECKOUT)
add_dependencies(test-server_program ledger-node first-program guide shop replicate kommander-server kommanderctl)
target_compile_definitions(test-server_program PRIVATE PROGRAMS="$<TARGET_FILE_DIR:kommander-server>"
                           SANITIZERS="${KOMMANDER_SANITIZE}")
kommander_tests(service SOURCES service_test.cpp "${PROJECT_SOURCE_DIR}/tests/support/child.cpp"
                LINK kommander_flags nlohmann_json::nlohmann_json REAL_TIME)
add_dependencies(test-service bank kommander-server kommanderctl)
target_compile_definitions(test-service PRIVATE PROGRAMS="$<TARGET_FILE_DIR:kommander-server>")
