# Every directory here that has a CMakeLists.txt is a group of suites; see docs/internals/writing-tests.md.
if(NOT CAF_test_FOUND)
  message(FATAL_ERROR "The tests need CAF's own test headers (caf/test/unit_test.hpp), which Debian's libcaf-dev has. "
                      "Install them, or configure with -DKOMMANDER_TESTS=OFF.")
endif()

include(tiers.cmake)

# The linker takes the first copy of each template and inline function. A suite's copy is not optimized and would make
# the library much slower. mold accepts the libraries first.
set(kommander_usual_link "${CMAKE_CXX_LINK_EXECUTABLE}")
if(KOMMANDER_MOLD)
  string(REPLACE "<OBJECTS>" "<LINK_LIBRARIES> <OBJECTS>" CMAKE_CXX_LINK_EXECUTABLE "${kommander_usual_link}")
endif()

# main and the non-inline part of caf-test, compiled once for all suites.
add_library(kommander_test_main OBJECT support/main.cpp)
target_link_libraries(kommander_test_main PRIVATE kommander_as_core_test PUBLIC CAF::test CAF::io)
target_include_directories(kommander_test_main PRIVATE "${PROJECT_SOURCE_DIR}")

# An operator new that counts. In a file of its own, the compiler cannot inline it.
add_library(kommander_allocation OBJECT support/allocation.cpp)
target_link_libraries(kommander_allocation PRIVATE kommander_flags)
target_include_directories(kommander_allocation PRIVATE "${PROJECT_SOURCE_DIR}")
if(KOMMANDER_SANITIZE STREQUAL "thread")
  target_compile_definitions(kommander_allocation PRIVATE KOMMANDER_THREAD_SANITIZER)
endif()

if(KOMMANDER_SANITIZE STREQUAL "thread" AND kommander_caf STREQUAL "v0_17") # see README.md
  add_library(kommander_caf_order OBJECT support/races/caf_order_v0_17.cpp)
  target_link_libraries(kommander_caf_order PRIVATE kommander_flags CAF::core)
  target_sources(kommander INTERFACE "$<BUILD_INTERFACE:$<TARGET_OBJECTS:kommander_caf_order>>")
endif()

# kommander_join(<variable> <program> <helpers> <file>...): returns sources that include these test files, 32 each. The compiler
# then instantiates their common templates once, which halves its time. Each test file gets a namespace of its own, so all their
# headers come first. The last source ends with the list <helpers>: the program's files without tests.
function(kommander_join result program helpers)
  set(joined "")
  while(ARGN OR helpers)
    list(SUBLIST ARGN 0 32 files)
    list(REMOVE_ITEM ARGN ${files})
    set(headers "")
    set(bodies "")
    foreach(file IN LISTS files)
      file(STRINGS "${file}" includes REGEX "^#include")
      list(JOIN includes "\n" includes)
      string(APPEND headers "${includes}\n")
      cmake_path(ABSOLUTE_PATH file)
      cmake_path(RELATIVE_PATH file BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
      string(MAKE_C_IDENTIFIER "${file}" scope)
      string(APPEND bodies "#undef CAF_SUITE\nnamespace ${scope} {\n#include \"${file}\"\n}\n")
    endforeach()
    string(APPEND headers "#include \"tests/support/test_case.hpp\"\n")
    if(kommander_caf STREQUAL "v0_17")
      string(APPEND headers "#include \"tests/support/comparisons_v0_17.hpp\"\n")
    endif()
    while(helpers AND NOT ARGN)
      list(POP_FRONT helpers file)
      cmake_path(ABSOLUTE_PATH file NORMALIZE)
      cmake_path(RELATIVE_PATH file BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
      string(APPEND bodies "#include \"${file}\"\n")
    endwhile()
    list(LENGTH joined number)
    file(CONFIGURE OUTPUT "${program}_${number}.cpp" CONTENT "@headers@@bodies@" @ONLY)
    list(APPEND joined "${CMAKE_CURRENT_BINARY_DIR}/${program}_${number}.cpp")
  endwhile()
  set(${result} ${joined} PARENT_SCOPE)
endfunction()

# kommander_tests(<name> SOURCES <file>... [LINK <target>...] [TIMEOUT <seconds>] [READS_CHECKOUT] [REAL_TIME] [OPTIMIZED]
#                 [SINGLE_FILES])
# Builds the program test-<name>, and registers each CAF_SUITE of its sources with CTest. CAF exits 0 when a suite's name
# matches nothing, hence the expression that fails a run without tests. What a program runs besides itself becomes its
# dependency, so that `sh tests/run.sh <suite>` builds just what it needs. READS_CHECKOUT defines KOMMANDER_SOURCE_DIR; the other
# programs do without, because ccache cannot share a file whose compilation names the checkout.
# The tests are compiled without optimization, unless they say OPTIMIZED.
# The files are compiled together, unless they say SINGLE_FILES.
# LINK decides how CTest treats the suites (tiers.cmake):
#   core       links the cores, not the actors: `run.sh --sanitize` selects it
#   real_time  links the actors or the process harness, or says REAL_TIME: gets the processors first.
#              A directory of suites in virtual time sets `kommander_virtual_time`; there, only REAL_TIME counts
#   shared     the rest
function(kommander_tests name)
  cmake_parse_arguments(PARSE_ARGV 1 tests "READS_CHECKOUT;REAL_TIME;OPTIMIZED;SINGLE_FILES" "TIMEOUT" "SOURCES;LINK")
  if(NOT tests_LINK)
    set(tests_LINK kommander)
  endif()
  if(NOT tests_TIMEOUT AND tests_REAL_TIME)
    set(tests_TIMEOUT 300)
  elseif(NOT tests_TIMEOUT) # these run at a low priority, and get little CPU time beside the real-time suites
    set(tests_TIMEOUT 600)
  endif()
  if("kommander" IN_LIST tests_LINK)
    list(APPEND tests_LINK kommander_testing)
  endif()

  set(suites "")
  set(joinable "")
  set(helpers "")
  set(test_files ${tests_SOURCES})
  list(FILTER test_files INCLUDE REGEX "\\.cpp$")
  foreach(file IN LISTS test_files)
    file(STRINGS "${file}" suite REGEX "^#define CAF_SUITE ")
    if(NOT suite AND NOT file MATCHES "_test\\.cpp$")
      list(APPEND helpers "${file}")
      continue()
    elseif(NOT suite MATCHES "^#define CAF_SUITE ([a-z0-9_]+)$")
      message(FATAL_ERROR "${file} must name its suite in one line: #define CAF_SUITE name")
    endif()
    list(APPEND suites ${CMAKE_MATCH_1})
    cmake_path(ABSOLUTE_PATH file NORMALIZE OUTPUT_VARIABLE normal_path) # Ninja rejects two spellings of one file
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${normal_path}")
    file(STRINGS "${file}" global_parts REGEX "^(#if|extern \"C\"|KOMMANDER_LOCAL_MESSAGE)")
    if(NOT global_parts)
      list(APPEND joinable "${file}")
    endif()
  endforeach()
  set(together ${joinable} ${helpers})
  if(together AND NOT KOMMANDER_SINGLE_FILES AND NOT tests_SINGLE_FILES)
    list(REMOVE_ITEM tests_SOURCES ${together})
    kommander_join(joined ${name} "${helpers}" ${joinable})
    list(PREPEND tests_SOURCES ${joined})
  endif()

  add_executable(test-${name} ${tests_SOURCES})
  target_link_libraries(test-${name} PRIVATE kommander_flags kommander_test_main spdlog::spdlog ${tests_LINK})
  target_include_directories(test-${name} PRIVATE "${PROJECT_SOURCE_DIR}")
  if("process_harness" IN_LIST tests_LINK) # Ninja does not build what an object library depends on
    get_target_property(harness_programs process_harness MANUALLY_ADDED_DEPENDENCIES)
    add_dependencies(test-${name} ${harness_programs})
  endif()
  if(tests_READS_CHECKOUT)
    target_compile_definitions(test-${name} PRIVATE KOMMANDER_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
  endif()
  # Actors are not optimized under sanitizers. With CAF 1.x, their precompiled header also needs the whole library.
  if(tests_OPTIMIZED AND (KOMMANDER_SANITIZE OR NOT "kommander" IN_LIST tests_LINK))
    kommander_compile_as(test-${name} core)
    if("kommander" IN_LIST tests_LINK AND kommander_caf STREQUAL "v1") # as for the other code that uses CAF
      target_compile_options(test-${name} PRIVATE -Wno-deprecated-declarations)
    endif()
  elseif(tests_OPTIMIZED)
    kommander_compile_as(test-${name} actor)
  elseif("kommander" IN_LIST tests_LINK)
    kommander_compile_as(test-${name} actor_test)
  else()
    kommander_compile_as(test-${name} core_test)
  endif()

  set(kind shared)
  if(tests_REAL_TIME OR (NOT kommander_virtual_time AND tests_LINK MATCHES "(^|;)(kommander|process_harness)(;|$)"))
    set(kind real_time)
  elseif(NOT "kommander" IN_LIST tests_LINK AND tests_LINK MATCHES "kommander_(core|sim|linearizability)(;|$)")
    set(kind core)
  endif()
  if(KOMMANDER_SANITIZE AND kind STREQUAL "shared") # clusters in virtual time then take fifteen times as long
    math(EXPR tests_TIMEOUT "${tests_TIMEOUT} * 6")
  elseif(NOT kind STREQUAL "real_time") # on a slow machine, the real-time suites leave these a tenth of a core for a while
    math(EXPR tests_TIMEOUT "${tests_TIMEOUT} * 3")
  endif()
  math(EXPR ctest_timeout "${tests_TIMEOUT} * 2")
  list(REMOVE_DUPLICATES suites)
  foreach(suite IN LISTS suites)
    set(pattern "^${suite}$")
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND kommander_caf STREQUAL "v0_17") # caf-test then takes whole names
      set(pattern ${suite})
    endif()
    kommander_add_suite(${suite} ${kind} test-${name} $<TARGET_FILE:test-${name}> -n -v 4 -r ${tests_TIMEOUT} -s "${pattern}")
    set_tests_properties(${suite} PROPERTIES TIMEOUT ${ctest_timeout} FAIL_REGULAR_EXPRESSION "tests:   0")
  endforeach()
endfunction()

# kommander_skip(<name> <reason>): stands for the suites that this configuration does not build. It counts as one skipped test.
function(kommander_skip name reason)
  message(STATUS "The suite ${name} is skipped: ${reason}")
  kommander_add_suite(${name} shared kommander_test_main "${CMAKE_COMMAND}" -E echo "SKIPPED: ${reason}")
  set_tests_properties(${name} PROPERTIES SKIP_REGULAR_EXPRESSION "SKIPPED: ")
endfunction()

file(GLOB_RECURSE suite_directories CONFIGURE_DEPENDS CMakeLists.txt)
list(REMOVE_ITEM suite_directories "${CMAKE_CURRENT_LIST_FILE}")
foreach(suite_file IN LISTS suite_directories)
  get_filename_component(suite_directory "${suite_file}" DIRECTORY)
  add_subdirectory("${suite_directory}")
endforeach()

kommander_write_suites()
