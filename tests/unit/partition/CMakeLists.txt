# The parts of a partition.
kommander_tests(partition SOURCES node_pace_test.cpp crowd_log_test.cpp stale_goal_filter_test.cpp
                append_batcher_test.cpp commit_meter_test.cpp
                compaction_core_test.cpp snapshot_stream_test.cpp delivery_test.cpp delivery_batcher_test.cpp
                log_tail_test.cpp snapshot_gate_test.cpp
                LINK kommander_core)
kommander_tests(allocations SOURCES allocations_test.cpp ../../support/allocation.cpp ../../../net/codec/message_codec.cpp
                LINK kommander_core SINGLE_FILES) # the compiler must not inline the counting allocator
kommander_tests(awake_partitions SOURCES awake_partitions_test.cpp round_queues_test.cpp)
