# What all directories use.
kommander_tests(common SOURCES admission_test.cpp audit_test.cpp process_test.cpp node_budget_test.cpp hash_test.cpp hlc_test.cpp node_clock_test.cpp
                encoding_test.cpp entry_line_test.cpp entry_type_test.cpp node_counters_test.cpp
                config_test.cpp config_text_test.cpp text_input_test.cpp log_test.cpp byte_order_test.cpp ring_queue_test.cpp overload_gate_test.cpp LINK kommander_core)
kommander_tests(status READS_CHECKOUT SOURCES status_test.cpp LINK kommander_core)
