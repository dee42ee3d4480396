kommander_tests(swim SOURCES parts_test.cpp swim_core_test.cpp LINK kommander_core)
kommander_tests(swim_sim OPTIMIZED SOURCES swim_sim_test.cpp swim_faults_test.cpp swim_world.cpp LINK kommander_core TIMEOUT 600)
