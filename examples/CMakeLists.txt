# Each example sees what a user sees: the library and its public headers.
# kommander_example(<program> <source>... [COLD] [LINK <target>...])
function(kommander_example name)
  cmake_parse_arguments(PARSE_ARGV 1 example "COLD" "" "LINK")
  add_executable(${name} ${example_UNPARSED_ARGUMENTS})
  target_link_libraries(${name} PRIVATE kommander_flags kommander::kommander ${example_LINK})
  target_compile_definitions(${name} PRIVATE KOMMANDER_VERSION="${PROJECT_VERSION}")
  if(example_COLD)
    kommander_compile_as(${name} cold)
  else()
    kommander_compile_as(${name} actor)
  endif()
  kommander_compile_together(${name} MOST 20)
endfunction()

# The guide's chapters. Readers build them in their own project, so here they are only built for their tests.
add_custom_target(guide)
foreach(chapter 1_one_node 2_three_nodes 3_durable_actors 4_timers_and_messages 5_testing 6_state_machine 7_partitions
        8_second_release 9_production 10_workflows 12_live_data 13_search_test 14_transactions)
  add_executable(${chapter} EXCLUDE_FROM_ALL guide/${chapter}.cpp)
  target_link_libraries(${chapter} PRIVATE kommander_flags kommander::testing)
  kommander_compile_as(${chapter} actor_test)
  add_dependencies(guide ${chapter})
endforeach()

kommander_example(bank durable/bank.cpp COLD LINK kommander_allocator)

kommander_example(kommander-chat durable/chat.cpp COLD LINK kommander_allocator)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS durable/chat.html)
file(READ durable/chat.html chat_page)
file(CONFIGURE OUTPUT chat_page.inc CONTENT [[R"page(@chat_page@)page"]] @ONLY)
target_include_directories(kommander-chat PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")

if(NOT KOMMANDER_SERVER)
  return()
endif()

# This chapter needs cpp-httplib, which only a build with the server looks for.
add_executable(13_search EXCLUDE_FROM_ALL guide/13_search.cpp)
target_link_libraries(13_search PRIVATE kommander_flags kommander::kommander CppHttplib::CppHttplib)
kommander_compile_as(13_search cold)
add_dependencies(guide 13_search)

kommander_example(shop durable/shop.cpp COLD LINK CppHttplib::CppHttplib SQLite3::SQLite3 nlohmann_json::nlohmann_json)
if(KOMMANDER_OPENTELEMETRY)
  target_link_libraries(shop PRIVATE kommander::opentelemetry)
endif()

kommander_example(kommanderctl ctl/main.cpp ctl/options.cpp ctl/declarations.cpp ctl/help.cpp
                  ctl/configuration.cpp ctl/cluster_connection.cpp ctl/cluster_snapshot.cpp
                  ctl/health.cpp ctl/output.cpp ctl/status.cpp ctl/top.cpp ctl/members.cpp ctl/partitions.cpp ctl/log.cpp
                  ctl/recover.cpp ctl/backup_copier.cpp ctl/backup.cpp ctl/archive.cpp ctl/salvage.cpp ctl/check.cpp
                  ctl/http_client.cpp ctl/streams.cpp ctl/store.cpp ctl/lock.cpp ctl/command_guard.cpp
                  ctl/certificate_authority.cpp ctl/cluster_directory.cpp ctl/init.cpp ctl/credentials.cpp
                  ctl/actors.cpp ctl/actor_lists.cpp ctl/index_check.cpp
                  ctl/risks.cpp ctl/sqlite.cpp ctl/export.cpp ctl/send_job.cpp ctl/send_list.cpp ctl/send_all.cpp COLD
                  LINK kommander::kv CLI11::CLI11 CppHttplib::CppHttplib OpenSSL::Crypto nlohmann_json::nlohmann_json spdlog::spdlog
                       SQLite3::SQLite3)

kommander_example(kommander-server server/main.cpp LINK kommander::kv kommander_allocator)
