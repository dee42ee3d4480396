kommander_tests(coordinator SOURCES split_merge_driver_test.cpp roster_manager_test.cpp eviction_test.cpp
                balance_planner_test.cpp balance_core_test.cpp bootstrap_core_test.cpp join_tracker_test.cpp
                last_copy_check_test.cpp leave_check_test.cpp stall_monitor_test.cpp growth_test.cpp
                local_membership_test.cpp placement_core_test.cpp LINK kommander_core)
kommander_tests(coordinator_sim SOURCES sim_test.cpp model_cluster.cpp model_partition.cpp roster_sim_test.cpp
                model_roster.cpp LINK kommander_core OPTIMIZED)
