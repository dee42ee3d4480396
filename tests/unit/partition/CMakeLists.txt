# The parts of a partition.
kommander_tests(partition SOURCES election_limiter_test.cpp throttled_logger_test.cpp stale_target_filter_test.cpp
                append_batcher_test.cpp round_pacer_test.cpp commit_meter_test.cpp term_check_test.cpp
                compaction_core_test.cpp snapshot_stream_test.cpp delivery_test.cpp results_test.cpp delivery_batcher_test.cpp
                export_core_test.cpp log_tail_test.cpp page_reader_test.cpp snapshot_limiter_test.cpp versions_test.cpp
                LINK kommander_core)
kommander_tests(allocations SOURCES allocations_test.cpp ../../../net/codec/message_codec.cpp
                LINK kommander_core kommander_allocation)
kommander_tests(partition_parts SOURCES active_partitions_test.cpp local_replica_test.cpp raft_storage_test.cpp
                machine_driver_test.cpp machine_recovery_test.cpp pending_replies_test.cpp read_service_test.cpp range_mover_test.cpp
                proposal_admission_test.cpp group_changes_test.cpp copy_service_test.cpp commit_queue_test.cpp
                snapshot_transfer_test.cpp log_compactor_test.cpp replica_reporter_test.cpp)
