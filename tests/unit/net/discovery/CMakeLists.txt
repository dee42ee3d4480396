# How nodes find their first contacts.
kommander_tests(discovery SOURCES packet_test.cpp multicast_core_test.cpp contacts_test.cpp dns_test.cpp
                multicast_test.cpp namespaces_test.cpp)
