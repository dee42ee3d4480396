# One Raft group: its core and the parts of it.
kommander_tests(raft SOURCES raft_log_test.cpp progress_test.cpp quorum_test.cpp disk_stall_detector_test.cpp
                apply_stall_detector_test.cpp read_queue_test.cpp raft_core_test.cpp raft_core_output_test.cpp
                raft_core_quiescence_test.cpp raft_core_stalls_test.cpp raft_core_maintenance_test.cpp
                raft_core_quarantine_test.cpp raft_core_unknown_senders_test.cpp configuration_test.cpp
                snapshots_test.cpp boundaries_test.cpp raft_core_overlap_test.cpp LINK kommander_core)
