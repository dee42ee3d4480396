set(kommander_virtual_time ON) # except for the suites with REAL_TIME

kommander_tests(cluster SOURCES replication_test.cpp proposals_test.cpp reads_test.cpp balance_test.cpp bank_test.cpp
                kit_test.cpp discovery_test.cpp forwarding_test.cpp detours_test.cpp distance_test.cpp queries_test.cpp faults_test.cpp handover_test.cpp
                full_disk_test.cpp hanging_machine_test.cpp liveness_test.cpp lifecycle_test.cpp linearizability_test.cpp
                query_histories_test.cpp machine_test.cpp members_test.cpp joins_test.cpp safe_steps_test.cpp
                maintenance_test.cpp growth_test.cpp read_only_test.cpp owners_test.cpp removed_test.cpp
                moves_test.cpp moves_under_writes_test.cpp placement_test.cpp phases_test.cpp partitions_test.cpp elastic_test.cpp overload_test.cpp
                quiescence_test.cpp status_test.cpp state_test.cpp system_test.cpp state_proposals_test.cpp
                tail_test.cpp traps_test.cpp counter_test.cpp waits_test.cpp workers_test.cpp flush_test.cpp following_test.cpp responses_test.cpp reseed_test.cpp reports_test.cpp versions_test.cpp
                broken_import_test.cpp field_orders_test.cpp slow_snapshot_test.cpp
                LINK cluster_fixture kommander kommander_linearizability)
kommander_tests(cluster_rounds SOURCES rounds_test.cpp LINK cluster_fixture kommander kommander_allocation)
kommander_tests(cluster_clocks SOURCES clocks_test.cpp LINK cluster_fixture kommander)
kommander_tests(cluster_real_time SOURCES versions_tcp_test.cpp machine_names_test.cpp lone_founder_test.cpp setup_test.cpp call_test.cpp threads_test.cpp application_threads_test.cpp worker_threads_test.cpp report_threads_test.cpp
                LINK kommander cluster_fixture REAL_TIME)
kommander_tests(cluster_node_caller SOURCES node_caller_test.cpp)
