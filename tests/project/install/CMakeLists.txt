# The shared library from the objects of the static one, as a package of its own that only this suite installs.
kommander_library(kommander_shared SHARED)
kommander_install(kommander_shared shared)

kommander_tests(install SOURCES install_test.cpp LINK kommander_flags TIMEOUT 600 READS_CHECKOUT)
# It compiles the library again, with a low priority and beside all other suites.
kommander_tests(subproject SOURCES subproject_test.cpp LINK kommander_flags TIMEOUT 4800 READS_CHECKOUT)
add_dependencies(test-install kommander kommander_kv kommander_testing kommander_shared)
foreach(program test-install test-subproject)
  target_compile_definitions(${program} PRIVATE CMAKE_PROGRAM="${CMAKE_COMMAND}" CXX_COMPILER="${CMAKE_CXX_COMPILER}"
                             SCRATCH_DIR="${CMAKE_CURRENT_BINARY_DIR}/scratch" KOMMANDER_VERSION="${PROJECT_VERSION}"
                             MINOR_VERSION="${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}")
endforeach()
target_compile_definitions(test-install PRIVATE BUILT_TREE="${PROJECT_BINARY_DIR}")
if(TARGET kommander_documents)
  add_dependencies(test-install kommander_documents)
  target_compile_definitions(test-install PRIVATE INSTALLS_PROGRAMS)
  kommander_tests(starter SOURCES starter_test.cpp embedded_test.cpp LINK kommander_flags TIMEOUT 900 READS_CHECKOUT REAL_TIME)
  add_dependencies(test-starter kommander kommander_kv kommander_testing kommander_documents)
  target_compile_definitions(test-starter PRIVATE CMAKE_PROGRAM="${CMAKE_COMMAND}" CXX_COMPILER="${CMAKE_CXX_COMPILER}"
                             BUILT_TREE="${PROJECT_BINARY_DIR}")
  set(starter starter embedded)
endif()
if(KOMMANDER_CCACHE) # for the applications that the suites compile
  set_tests_properties(install PROPERTIES ENVIRONMENT "CMAKE_CXX_COMPILER_LAUNCHER=${KOMMANDER_CCACHE}")
  set(sloppiness pch_defines,time_macros,include_file_mtime,include_file_ctime) # as in speed.cmake
  set_property(TEST subproject PROPERTY ENVIRONMENT "CMAKE_CXX_COMPILER_LAUNCHER=${KOMMANDER_CCACHE}"
               "CCACHE_BASEDIR=${PROJECT_BINARY_DIR}" CCACHE_NOHASHDIR=1 CCACHE_SLOPPINESS=${sloppiness})
endif()
if(kommander_header_launcher MATCHES CCACHE_BASEDIR AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  list(JOIN kommander_header_launcher "' '" launcher)
  target_compile_definitions(test-install PRIVATE CXX_LAUNCHER="'${launcher}'")
endif()
if(TARGET kommander_caf_order) # an application outside of this tree lacks it, so each of its messages would look like a race
  set_property(TEST install ${starter} PROPERTY ENVIRONMENT_MODIFICATION "TSAN_OPTIONS=string_append::report_bugs=0")
endif()
