# Which suites run in which tier, and how CTest schedules them. README.md explains the labels.

# The quick tier has the suites of these programs, except the slow ones. All others form the extended tier. It covers each
# layer, and selects whole programs because compiling one takes longer than running it.
set(quick_programs
    common raft stories replicated swim coordinator partition partition_parts hosting node node_request client_core
    wal_parts wal_scheduler net http cluster class_machine diagnosis recovery store kv durable)
list(TRANSFORM quick_programs PREPEND test-)
set(quick_suites demo sim_short)

# Slow suites: long seeded runs, fault matrices and load tests. CTest starts them in this order and before all others, so
# that no long suite is left running alone at the end.
set(slow_suites
    subproject starter embedded sim_bugs wal_crash_matrix wal cluster_linearizability cluster_phases install sim models cluster_elastic
    wal_crash net_identities process_pause durable_bank packages soak process_page cluster_members swim_sim ctl
    http_permissions process_growth cluster_faults headers process_identity cluster_clocks mistakes process_network
    process_faults guide process_disks process_security process_bank process_disaster process_store cluster_counter http_load overload
    damage_matrix durable_bugs identity_sim kv_histories store_history coordinator_sim roster_sim
    net_flood net_replay net_caf_settings net_following durable_orders net_tls wal_sqlite wal_damage cluster_following kv_watch)

# Tests that `run.sh --short`, and therefore CI, leaves to release.sh. Each suite keeps cheaper tests of the same kind.
set(long_tests_of_subproject # it compiles the library a second time
    "a fetched library without its optional parts runs three nodes and names the option of each missing part")
set(long_tests_of_install # each compiles a program again, to link or to cache it in another way
    "the same application builds against the shared library and runs"
    "the command with pkg config builds the application against both libraries in a prefix that has moved"
    "a precompiled header follows a changed comment and is found again in the cache")
set(long_tests_of_durable_bugs # each tries seed after seed until it meets its bug
    "the bank finds receipts that a split has not copied"
    "the bank finds a receipt of a message that is dropped early"
    "the bank finds inherited staging rows that are not spilled"
    "the bank finds a receipt check that ignores staged messages"
    "the bank finds a staged receipt that is ignored"
    "the bank finds a staged message that overtakes a stored one"
    "the bank finds a copy of a staging row that ignores its lower bound"
    "the bank finds a receipt of a batch that is dropped early"
    "the bank finds a host that outlives its generation"
    "a backup finds a message with an earlier time than its cause"
    "a backup finds a message that is removed before it is handled"
    "the orders find bugs in effects and waits"
    "the model finds bugs in indexes and queries"
    "the histories show bugs in transactions"
    "the mixed workload finds bugs where features meet"
    "tests find bugs in unique keys")

# Suites with actors that `run.sh --sanitize` and `--races` select: see README.md. The second list must build quickly, so it avoids
# test-process, which needs most of the examples built again. ctl_send_all runs whole servers.
set(threaded_suites class_threads cluster_threads cluster_call cluster_worker_threads application_threads store_threads store_disk
    blocking_pool cluster_report_threads durable_handles wal_scheduler)
set(sanitize_suites ${threaded_suites} process_crash process_split)
set(races_suites ${threaded_suites} log net_middleman net_link net_client net_secret net_tls_sockets ctl_send_all)

# Debian packages that run.sh installs only for these suites.
set(packages_of_alerts prometheus)
set(packages_of_ctl_export sqlite3)
set(packages_of_ctl_send_all sqlite3)
set(packages_of_headers doxygen)
set(packages_of_lint clang-tidy-22 git python3)
set(packages_of_manual mkdocs mkdocs-material python3-markdown-it)
set(packages_of_models spin)
set(packages_of_packages adduser lintian prometheus)
set(packages_of_process_chat chromium)
set(packages_of_process_disaster age curl rclone zstd)
set(packages_of_process_page chromium)
set(packages_of_starter libcurl4-openssl-dev python3)
set(packages_of_tidy clang-format)

# Real-time and computing suites have separate slots, so that neither kind crowds out the other. Both also wait for the
# disk, hence more slots than CPUs.
execute_process(COMMAND nproc OUTPUT_VARIABLE cpus COMMAND_ERROR_IS_FATAL ANY)
math(EXPR slots "${cpus} + 2")
file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/test-slots.json" CONTENT [[{
  "version": {"major": 1, "minor": 0},
  "local": [{"real_time": [{"id": "0", "slots": @slots@}], "computing": [{"id": "0", "slots": @slots@}]}]
}]])
set(CTEST_RESOURCE_SPEC_FILE "${PROJECT_BINARY_DIR}/test-slots.json" PARENT_SCOPE)

# kommander_add_suite(<suite> <real_time | core | shared> <target> <command>...): registers a suite with CTest.
function(kommander_add_suite suite kind target)
  file(RELATIVE_PATH directory "${CMAKE_CURRENT_FUNCTION_LIST_DIR}" "${CMAKE_CURRENT_SOURCE_DIR}")
  string(REGEX REPLACE "/.*" "" directory "${directory}")
  set(labels extended)
  set(cost 0) # CTest then uses the durations of earlier runs
  list(FIND slow_suites ${suite} rank)
  if(rank GREATER_EQUAL 0)
    math(EXPR cost "10000 - ${rank}")
  elseif(target IN_LIST quick_programs OR suite IN_LIST quick_suites)
    set(labels quick)
  endif()
  set(slot computing)
  if(kind STREQUAL "real_time")
    set(slot real_time)
  endif()
  list(APPEND labels ${slot})
  if(kind STREQUAL "core" OR suite IN_LIST sanitize_suites)
    list(APPEND labels sanitize)
  endif()
  if(suite IN_LIST races_suites)
    list(APPEND labels races)
  endif()
  add_test(NAME ${suite} COMMAND sh "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/support/run_suite.sh"
                                 "${PROJECT_BINARY_DIR}/test-logs/${suite}" ${slot} ${ARGN})
  set_tests_properties(${suite} PROPERTIES LABELS "${labels}" COST ${cost} RESOURCE_GROUPS ${slot}:1)
  if(long_tests_of_${suite})
    list(JOIN long_tests_of_${suite} "|" long_tests)
    set_property(TEST ${suite} PROPERTY ENVIRONMENT_MODIFICATION "KOMMANDER_LONG_TESTS=set:${long_tests}")
  endif()
  string(REPLACE ";" "," line "${suite} ${labels} ${directory} ${target} ${packages_of_${suite}}")
  set_property(GLOBAL APPEND_STRING PROPERTY kommander_suites "${line}\n")
endfunction()

# Writes suites.txt for run.sh: each suite with its labels, directory, program and packages.
function(kommander_write_suites)
  get_property(lines GLOBAL PROPERTY kommander_suites)
  file(WRITE "${PROJECT_BINARY_DIR}/suites.txt" "${lines}")
  foreach(suite IN LISTS quick_suites slow_suites sanitize_suites races_suites)
    # A renamed suite must not drop out of its list unnoticed. Without the server, many suites do not exist.
    if(TARGET kommander-server AND NOT lines MATCHES "(^|\n)${suite} ")
      message(WARNING "tests/tiers.cmake lists the suite ${suite}, which does not exist. Rename or remove it there.")
    endif()
  endforeach()
  foreach(program IN LISTS quick_programs)
    if(NOT TARGET ${program})
      message(WARNING "tests/tiers.cmake lists the program ${program}, which does not exist. Rename or remove it there.")
    endif()
  endforeach()
endfunction()
