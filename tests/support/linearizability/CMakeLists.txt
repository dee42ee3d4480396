# The checker of histories; the simulator, the clusters and the processes use it.
add_library(kommander_linearizability STATIC checker.cpp history.cpp)
target_include_directories(kommander_linearizability PUBLIC "${PROJECT_SOURCE_DIR}")
target_link_libraries(kommander_linearizability PRIVATE kommander_flags)

kommander_tests(linearizability SOURCES checker_test.cpp LINK kommander_linearizability)
