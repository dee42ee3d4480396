# The fixture for whole nodes in one process, and its state machines.
add_library(cluster_fixture OBJECT journal.cpp keyed_cluster.cpp keyed_store.cpp test_cluster.cpp vault.cpp virtual_cluster.cpp)
target_link_libraries(cluster_fixture PRIVATE kommander_flags PUBLIC kommander)
target_include_directories(cluster_fixture PUBLIC "${PROJECT_SOURCE_DIR}")
kommander_compile_as(cluster_fixture actor_test)
kommander_compile_together(cluster_fixture)
