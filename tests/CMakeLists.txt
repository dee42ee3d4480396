# Every folder here that has a CMakeLists.txt is a group of suites; see tests/README.md.
if(NOT CAF_test_FOUND)
  message(FATAL_ERROR "The tests need CAF's own test headers (caf/test/unit_test.hpp), which Debian's libcaf-dev has. "
                      "Install them, or configure with -DKOMMANDER_TESTS=OFF.")
endif()

# Of each template and inline function, the linker takes the first copy. That of a suite is not optimized, and would make
# the library much slower. mold accepts the libraries first.
set(kommander_usual_link "${CMAKE_CXX_LINK_EXECUTABLE}")
if(KOMMANDER_MOLD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  string(REPLACE "<OBJECTS>" "<LINK_LIBRARIES> <OBJECTS>" CMAKE_CXX_LINK_EXECUTABLE "${kommander_usual_link}")
endif()

# main and the non-inline part of caf-test, compiled once for all suites.
add_library(kommander_test_main OBJECT main.cpp)
target_link_libraries(kommander_test_main PRIVATE kommander_as_core_test PUBLIC CAF::test CAF::io)

# kommander_suite(<name> SOURCES <file>... [LINK <target>...] [TIMEOUT <seconds>] [READS_CHECKOUT] [REAL_TIME] [OPTIMIZED])
# Builds test-<name> and registers it with CTest as <name>. CAF exits 0 when a suite's name matches nothing, hence the
# expression that fails a run without tests. What a suite runs besides itself becomes a dependency of test-<name>, so
# that `sh tests/run.sh <name>` builds just what it needs. READS_CHECKOUT defines KOMMANDER_SOURCE_DIR; the other suites do
# without, because ccache cannot share a file whose compilation names the checkout.
# The code of a suite is compiled without optimization, unless it says OPTIMIZED. The library is always optimized.
# LINK decides how run.sh treats a suite:
#   core       links the cores, not the actors: runs under sanitizers in every CI run
#   real_time  links the actors or the process harness, or says REAL_TIME: gets the processors first.
#              A folder of suites in virtual time sets `kommander_virtual_time`; there, only REAL_TIME counts
#   shared     the rest
function(kommander_suite name)
  cmake_parse_arguments(PARSE_ARGV 1 suite "READS_CHECKOUT;REAL_TIME;OPTIMIZED" "TIMEOUT" "SOURCES;LINK")
  if(NOT suite_LINK)
    set(suite_LINK kommander)
  endif()
  if(NOT suite_TIMEOUT)
    set(suite_TIMEOUT 300)
  endif()
  if("kommander" IN_LIST suite_LINK)
    list(APPEND suite_LINK kommander_testing)
  endif()
  add_executable(test-${name} ${suite_SOURCES})
  target_link_libraries(test-${name} PRIVATE kommander_flags kommander_test_main spdlog::spdlog ${suite_LINK})
  target_include_directories(test-${name} PRIVATE "${PROJECT_SOURCE_DIR}")
  if(suite_READS_CHECKOUT)
    target_compile_definitions(test-${name} PRIVATE KOMMANDER_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
  endif()
  if(suite_OPTIMIZED)
    kommander_compile_as(test-${name} actor)
  elseif("kommander" IN_LIST suite_LINK)
    kommander_compile_as(test-${name} actor_test)
  else()
    kommander_compile_as(test-${name} core_test)
  endif()
  add_test(NAME ${name} COMMAND test-${name} -n -v 4 -r ${suite_TIMEOUT})
  math(EXPR ctest_timeout "${suite_TIMEOUT} * 2")
  set_tests_properties(${name} PROPERTIES TIMEOUT ${ctest_timeout} FAIL_REGULAR_EXPRESSION "tests:   0")
  set(kind shared)
  if(suite_REAL_TIME OR (NOT kommander_virtual_time AND suite_LINK MATCHES "(^|;)(kommander|process_harness)(;|$)"))
    set(kind real_time)
  elseif(NOT "kommander" IN_LIST suite_LINK AND suite_LINK MATCHES "kommander_(core|sim|channel|linearizability)(;|$)")
    set(kind core)
  endif()
  set_property(GLOBAL APPEND PROPERTY kommander_suites "${name} ${kind} ${suite_TIMEOUT}")
endfunction()

file(GLOB suite_folders CONFIGURE_DEPENDS */CMakeLists.txt)
foreach(suite_file IN LISTS suite_folders)
  get_filename_component(suite_folder "${suite_file}" DIRECTORY)
  add_subdirectory("${suite_folder}")
endforeach()

# For run.sh: the suites that there are, and their kinds and their time-outs.
get_property(suites GLOBAL PROPERTY kommander_suites)
list(JOIN suites "\n" suite_lines)
file(WRITE "${PROJECT_BINARY_DIR}/suites.txt" "${suite_lines}\n")
