# What committed entries mean.
kommander_tests(replicated SOURCES restored_test.cpp replicated_state_test.cpp map_state_test.cpp map_command_test.cpp
                map_random_test.cpp roster_test.cpp ownership_test.cpp placement_test.cpp session_table_test.cpp
                LINK kommander_core)
