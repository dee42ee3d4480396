kommander_tests(keyed_state SOURCES keyed_state_test.cpp state_file_test.cpp LINK kommander)
