# The client's core against partitions that the tests keep in memory.
kommander_tests(client_core SOURCES routing_table_test.cpp client_sessions_test.cpp client_core_test.cpp client_sim_test.cpp
                feed_core_test.cpp retry_test.cpp
                LINK kommander_core)
kommander_tests(client_actor SOURCES client_actor_test.cpp overload_test.cpp forwarder_test.cpp LINK cluster_fixture kommander)
