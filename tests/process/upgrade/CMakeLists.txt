# From one release to the next. `formats` compares all formats with samples of this release. `upgrade` runs servers of this
# release and of the next one, which next_release.patches makes from the current sources. `stored_data` starts nodes with
# the files of a release.
kommander_tests(formats SOURCES formats_test.cpp samples.cpp LINK kommander_kv kommander READS_CHECKOUT)

if(NOT TARGET kommander-server)
  kommander_skip(upgrade "it runs kommander-server, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
set(next "${CMAKE_CURRENT_BINARY_DIR}/next")
set(names actors/common/encoding.cpp actors/replicated/map_command.cpp actors/replicated/replicated_state.cpp
    net/codec/message_codec.cpp)
list(TRANSFORM names PREPEND "${PROJECT_SOURCE_DIR}/" OUTPUT_VARIABLE inputs)
list(TRANSFORM names PREPEND "${next}/" OUTPUT_VARIABLE copies)
add_custom_command(
  OUTPUT ${copies}
  COMMAND ${CMAKE_COMMAND} "-DSOURCE_DIR=${PROJECT_SOURCE_DIR}" "-DOUTPUT_DIR=${next}" "-DTABLE=patches.inc"
          "-DBUGS=${CMAKE_CURRENT_SOURCE_DIR}/next_release.patches" "-DSOURCES=${names}"
          -P "${PROJECT_SOURCE_DIR}/tests/sim/bugs/apply.cmake"
  DEPENDS ${inputs} next_release.patches "${PROJECT_SOURCE_DIR}/tests/sim/bugs/apply.cmake"
  COMMENT "Making the next release for the test of upgrades"
  VERBATIM)

# The linker takes the first definition of each function: that of the copy, not that of the library.
set(CMAKE_CXX_LINK_EXECUTABLE "${kommander_usual_link}")
add_executable(kommander-server-next ${copies} $<TARGET_OBJECTS:ledger-node>)
target_include_directories(kommander-server-next PRIVATE "${PROJECT_SOURCE_DIR}")
get_target_property(libraries ledger-node LINK_LIBRARIES)
list(REMOVE_ITEM libraries kommander_as_actor)
target_link_libraries(kommander-server-next PRIVATE ${libraries})
kommander_compile_as(kommander-server-next core)
target_link_options(kommander-server-next PRIVATE -Wl,--allow-multiple-definition)

kommander_tests(upgrade SOURCES upgrade_test.cpp stored_data_test.cpp stored_actors_test.cpp stored_transactions_test.cpp
                LINK process_harness kommander RocksDB::rocksdb-shared READS_CHECKOUT)
target_compile_definitions(test-upgrade PRIVATE KOMMANDER_NEXT_SERVER="$<TARGET_FILE:kommander-server-next>")
add_dependencies(test-upgrade kommander-server-next)
# Only from_previous.sh runs this suite, because it needs a build of the previous release.
target_sources(test-upgrade PRIVATE previous_release_test.cpp)
