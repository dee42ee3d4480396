# What a node hosts, and its start. On real servers: tests/process/.
kommander_tests(node SOURCES leadership_test.cpp node_identity_test.cpp node_log_test.cpp log_guard_test.cpp copies_test.cpp)
kommander_tests(hosting SOURCES hosting_test.cpp hosted_record_test.cpp indexed_map_test.cpp LINK kommander_core)
set(kommander_virtual_time ON)
kommander_tests(identity_sim OPTIMIZED SOURCES identity/identity_sim_test.cpp identity/world.cpp)
