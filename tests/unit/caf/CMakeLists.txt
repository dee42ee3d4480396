kommander_tests(blocking_pool SOURCES blocking_pool_test.cpp)
# With the alias, no precompiled header includes the library before the application's types. The two files include
# both in different orders.
kommander_tests(own_types SOURCES own_types_test.cpp host.cpp LINK kommander::kommander REAL_TIME SINGLE_FILES)
if(kommander_caf STREQUAL "v1")
  kommander_tests(caf_registry SOURCES registry_test_v1.cpp)
else()
  target_sources(test-own_types PRIVATE containers_v0_17.cpp)
  kommander_skip(caf_registry "it tests a part of CAF 1.x")
endif()
