# What a node hosts, and its start. On real servers: tests/process/.
kommander_tests(node SOURCES leadership_test.cpp node_identity_test.cpp node_log_test.cpp log_guard_test.cpp copies_test.cpp)
kommander_tests(hosting SOURCES cpu_counters_test.cpp hosting_test.cpp hosted_record_test.cpp worker_core_test.cpp LINK kommander_core)
set(kommander_virtual_time ON)
kommander_tests(node_parts SOURCES leader_waits_test.cpp log_actors_test.cpp members_test.cpp replicas_test.cpp requests_test.cpp
                status_test.cpp shutdown_sequence_test.cpp)
kommander_tests(identity_sim OPTIMIZED SOURCES identity/identity_sim_test.cpp identity/world.cpp)
