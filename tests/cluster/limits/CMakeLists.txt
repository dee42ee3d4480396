set(kommander_virtual_time ON)

# Tests that exceed the limits which no other suite covers.
kommander_tests(limits SOURCES requests_test.cpp cluster_test.cpp output_test.cpp LINK cluster_fixture kommander)
