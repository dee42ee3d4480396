# OPTIMIZED, because the precompiled header of other suites includes the library before the application's types.
kommander_suite(own_types OPTIMIZED SOURCES own_types_test.cpp host.cpp)
if(kommander_caf STREQUAL "v1")
  kommander_suite(caf_registry SOURCES registry_test_v1.cpp)
endif()
