# Requests between nodes.
kommander_tests(node_request SOURCES node_request_test.cpp call_table_test.cpp LINK kommander_core)
