# The shared library from the objects of the static one, as a package of its own that only this suite installs.
kommander_library(kommander_shared SHARED)
kommander_install(kommander_shared shared)

kommander_tests(install SOURCES install_test.cpp LINK kommander_flags TIMEOUT 600 READS_CHECKOUT)
add_dependencies(test-install kommander kommander_shared)
target_compile_definitions(test-install PRIVATE CMAKE_PROGRAM="${CMAKE_COMMAND}" CXX_COMPILER="${CMAKE_CXX_COMPILER}"
                           BUILT_TREE="${PROJECT_BINARY_DIR}" SCRATCH_DIR="${CMAKE_CURRENT_BINARY_DIR}/scratch"
                           LISTS_ALL_OPTIONS=$<STREQUAL:${kommander_caf},v1>)
if(KOMMANDER_CCACHE) # for the application that the suite compiles
  set_tests_properties(install PROPERTIES ENVIRONMENT "CMAKE_CXX_COMPILER_LAUNCHER=${KOMMANDER_CCACHE}")
endif()
if(CMAKE_CXX_COMPILER_LAUNCHER MATCHES CCACHE_BASEDIR AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  list(JOIN kommander_header_launcher "' '" launcher)
  target_compile_definitions(test-install PRIVATE CXX_LAUNCHER="'${launcher}'")
endif()
