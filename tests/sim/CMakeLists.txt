# The simulator: the program kommander-sim (see run), the suite `sim`, and the suite `sim_bugs`, which uses copies of the
# cores with seeded bugs.
file(GLOB sim_sources CONFIGURE_DEPENDS *.cpp checker/*.cpp elastic/*.cpp)
list(FILTER sim_sources EXCLUDE REGEX "(main|_test)\\.cpp$")

add_library(kommander_sim STATIC ${sim_sources})
target_include_directories(kommander_sim PUBLIC "${PROJECT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/include")
target_link_libraries(kommander_sim PRIVATE kommander_flags kommander_linearizability PUBLIC kommander_core)
kommander_compile_as(kommander_sim core)
kommander_compile_together(kommander_sim MOST 50 ACROSS_DIRECTORIES)

add_executable(kommander-sim main.cpp)
target_link_libraries(kommander-sim PRIVATE kommander_flags kommander_sim)

kommander_tests(sim SOURCES sim_test.cpp short_test.cpp disk_test.cpp checker/checker_test.cpp LINK kommander_sim TIMEOUT 600 READS_CHECKOUT)

set(core "${PROJECT_SOURCE_DIR}/actors/raft")
set(seeded "${CMAKE_CURRENT_BINARY_DIR}/seeded")
set(core_names raft_core.cpp raft_core_configuration.cpp raft_core_stalls.cpp raft_core_election.cpp
    raft_core_quarantine.cpp raft_core_quiescence.cpp raft_core_reads.cpp raft_core_replication.cpp
    raft_core_snapshots.cpp configuration.cpp raft_log.cpp progress.cpp quorum.cpp read_queue.cpp snapshot_receiver.cpp
    snapshot_sender.cpp)
list(TRANSFORM core_names PREPEND "${core}/" OUTPUT_VARIABLE core_inputs)
list(TRANSFORM core_names PREPEND "${seeded}/" OUTPUT_VARIABLE core_copies)
add_custom_command(
  OUTPUT ${core_copies} "${seeded}/core_bugs.inc"
  COMMAND ${CMAKE_COMMAND} "-DSOURCE_DIR=${core}" "-DOUTPUT_DIR=${seeded}"
          "-DBUGS=${CMAKE_CURRENT_SOURCE_DIR}/bugs/core.bugs" "-DSOURCES=${core_names}"
          -P "${CMAKE_CURRENT_SOURCE_DIR}/bugs/apply.cmake"
  DEPENDS ${core_inputs} bugs/core.bugs bugs/apply.cmake
  COMMENT "Seeding bugs into copies of the core"
  VERBATIM)

# The same for changing partitions. Files that are in neither list are compiled without bugs.
set(actors "${PROJECT_SOURCE_DIR}/actors")
set(map_names coordinator/split_merge/driver.cpp replicated/map_state.cpp coordinator/members/roster_manager.cpp
    replicated/operation_steps.cpp coordinator/placement/placement_core.cpp
    replicated/ownership.cpp replicated/replicated_state.cpp replicated/result_table.cpp replicated/session_table.cpp node/hosting_core.cpp)
list(TRANSFORM map_names PREPEND "${actors}/" OUTPUT_VARIABLE map_inputs)
list(TRANSFORM map_names PREPEND "${seeded}/map/" OUTPUT_VARIABLE map_copies)
add_custom_command(
  OUTPUT ${map_copies} "${seeded}/map/map_bugs.inc"
  COMMAND ${CMAKE_COMMAND} "-DSOURCE_DIR=${actors}" "-DOUTPUT_DIR=${seeded}/map" "-DTABLE=map_bugs.inc"
          "-DBUGS=${CMAKE_CURRENT_SOURCE_DIR}/bugs/map.bugs" "-DSOURCES=${map_names}"
          -P "${CMAKE_CURRENT_SOURCE_DIR}/bugs/apply.cmake"
  DEPENDS ${map_inputs} bugs/map.bugs bugs/apply.cmake
  COMMENT "Seeding bugs into copies of the code that changes partitions"
  VERBATIM)

# The other files of these directories are compiled again, so that the linker uses no file of them from the library.
set(sound_sources "")
foreach(directory raft replicated coordinator node)
  get_target_property(names kommander_${directory}_core SOURCES)
  list(REMOVE_ITEM names ${map_names})
  list(APPEND sound_sources ${names})
endforeach()
list(TRANSFORM sound_sources PREPEND "${actors}/")
list(REMOVE_ITEM sound_sources ${core_inputs})
add_library(kommander_sim_seeded OBJECT bugs/seeded_bugs.cpp ${core_copies} "${seeded}/core_bugs.inc" ${map_copies}
            "${seeded}/map/map_bugs.inc" ${sound_sources})
kommander_compile_as(kommander_sim_seeded core)
kommander_compile_together(kommander_sim_seeded MOST 50 ACROSS_DIRECTORIES)
target_include_directories(kommander_sim_seeded PRIVATE "${seeded}" "${seeded}/map")
target_link_libraries(kommander_sim_seeded PRIVATE kommander_flags PUBLIC kommander_sim)

kommander_tests(sim_bugs SOURCES bugs/bugs_test.cpp LINK kommander_sim_seeded TIMEOUT 900 READS_CHECKOUT)
