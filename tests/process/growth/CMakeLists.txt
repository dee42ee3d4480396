if(NOT TARGET kommander-server)
  kommander_skip(process_growth "it runs kommander-server, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
# The runs are a library, because the benchmark has them as modes.
add_library(growth_runs STATIC runs.cpp servers.cpp writers.cpp)
target_link_libraries(growth_runs PRIVATE kommander_flags CppHttplib::CppHttplib nlohmann_json::nlohmann_json)
target_include_directories(growth_runs PUBLIC "${PROJECT_SOURCE_DIR}")
target_compile_definitions(growth_runs PRIVATE KOMMANDER_SERVER="$<TARGET_FILE:kommander-server>"
                           KOMMANDER_CTL="$<TARGET_FILE:kommanderctl>")
kommander_compile_together(growth_runs)
add_dependencies(growth_runs kommander-server kommanderctl)
kommander_tests(growth SOURCES growth_test.cpp ../../support/child.cpp LINK growth_runs kommander_flags REAL_TIME)
