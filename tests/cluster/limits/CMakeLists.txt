set(kommander_virtual_time ON)

# Limits without a test elsewhere. docs/reference/limits/ names the test of each limit.
kommander_tests(limits SOURCES requests_test.cpp cluster_test.cpp output_test.cpp LINK cluster_fixture kommander)
