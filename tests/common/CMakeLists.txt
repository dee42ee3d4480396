# What all folders use.
kommander_suite(process SOURCES process_test.cpp LINK kommander_core)
kommander_suite(node_budget SOURCES node_budget_test.cpp LINK kommander_core)
kommander_suite(hash SOURCES hash_test.cpp LINK kommander_core)
kommander_suite(hlc SOURCES hlc_test.cpp node_clock_test.cpp LINK kommander_core)
kommander_suite(entry_line SOURCES entry_line_test.cpp LINK kommander_core)
kommander_suite(config SOURCES config_test.cpp LINK kommander_core)
kommander_suite(turn SOURCES turn_test.cpp)
