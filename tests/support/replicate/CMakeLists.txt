# A client process for tests of the ledger. They look for it next to the server.
add_executable(replicate replicate.cpp)
target_link_libraries(replicate PRIVATE kommander_flags kommander CLI11::CLI11)
kommander_compile_as(replicate actor_test)
set_target_properties(replicate PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/examples")
