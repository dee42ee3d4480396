set(kommander_virtual_time ON) # except for the suites with REAL_TIME

kommander_tests(class_machine SOURCES saves_test.cpp features_test.cpp faults_test.cpp seeds_test.cpp LINK kommander)
kommander_tests(class_machine_threads SOURCES threads_test.cpp ports_test.cpp LINK kommander CppHttplib::CppHttplib REAL_TIME)
