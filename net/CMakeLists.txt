# The transports, and their connection security. `security` does not depend on CAF, and moves no bytes over sockets.
kommander_module(security USES common LINK OpenSSL::SSL
  CORES log.cpp security/certificate.cpp security/credentials.cpp security/factory.cpp security/greeting.cpp security/keys.cpp
        security/local_users.cpp security/nested_layer.cpp security/openssl.cpp security/ownership.cpp security/records.cpp security/secret_layer.cpp
        security/secrets.cpp security/tls_layer.cpp security/tls_context.cpp security/tls_factory.cpp
        security/tls_verifier.cpp)
kommander_module(net USES security
  ACTORS codec/frame.cpp codec/message_codec.cpp link/send_queue.cpp link/link_protocol.cpp
         middleman/caf_settings.cpp middleman/client_guard.cpp middleman/doorman.cpp middleman/gateway.cpp middleman/handshake_limiter.cpp middleman/id_probe_actor.cpp
         middleman/packet_filter.cpp middleman/peer_link_actor.cpp middleman/port.cpp middleman/scribe.cpp
         middleman/socket.cpp middleman/system_module.cpp middleman/system_module_${kommander_caf}.cpp
         middleman/basp_${kommander_basp}.cpp middleman/transport.cpp)
if(KOMMANDER_SANITIZE MATCHES undefined) # the scribe asks for the size of a mailbox, where CAF 0.17 casts a list's head to a message
  set_source_files_properties(middleman/scribe.cpp PROPERTIES COMPILE_OPTIONS -fno-sanitize=vptr)
endif()
kommander_module(discovery USES net COLD
  ACTORS discovery/dns.cpp discovery/feed.cpp discovery/fixed.cpp discovery/multicast.cpp
         discovery/multicast_core.cpp discovery/multicast_socket.cpp discovery/packet.cpp discovery/resolve.cpp
         discovery/worker.cpp middleman/client_port.cpp client/find_listening.cpp client/https_client.cpp client/rejected_connections.cpp)
kommander_module(in_process USES net PART_OF testing COLD
  ACTORS in_process/link_actor.cpp in_process/network.cpp)

if(NOT KOMMANDER_HTTP)
  kommander_module(http USES common COLD ACTORS http/server/problem.cpp http/without_port.cpp) # routes of applications call http_error
  target_link_libraries(kommander_http PRIVATE nlohmann_json::nlohmann_json)
  return()
endif()
kommander_module(http USES security diagnosis COLD
  ACTORS http/server/access.cpp http/api/admin_routes.cpp http/api/cluster_monitor.cpp http/api/archive_lease.cpp http/api/backup_routes.cpp
         http/api/event_streams.cpp http/api/node_access.cpp http/open_port.cpp http/api/console_files.cpp
         http/server/port.cpp http/server/problem.cpp http/api/status_routes.cpp http/api/data_routes.cpp
         http/server/route_table.cpp http/api/routes.cpp http/api/timeline.cpp
         http/api/schemas.cpp http/api/json.cpp http/api/json_object.cpp http/server/wire.cpp)
target_link_libraries(kommander_http PRIVATE Boost::headers nlohmann_json::nlohmann_json)
# Boost is slow to compile, so its two files are built alone, without CAF. ThreadSanitizer does not support Asio's fences, and its
# mutexes make them unnecessary. Clang rejects old releases of Boost.DateTime.
set_source_files_properties(http/server/port.cpp http/server/wire.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON
                            COMPILE_DEFINITIONS "BOOST_ASIO_DISABLE_FENCED_BLOCK;BOOST_ASIO_DISABLE_BOOST_DATE_TIME")
# Old releases of Beast use std::aligned_storage, which C++23 deprecates.
set_source_files_properties(http/server/wire.cpp PROPERTIES COMPILE_OPTIONS -Wno-deprecated-declarations)
# The console's files are embedded in the library as strings.
set(console_texts "")
foreach(name index.html style.css actions.js actor.js actor_list.js actors.js repairs.js api.js charts.js dom.js events.js format.js grid.js keys.js
             main.js nodes.js overview.js partitions.js components.js uplot/LICENSE uplot/uPlot.iife.min.js uplot/uPlot.min.css)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS http/console/${name})
  file(READ http/console/${name} content)
  string(APPEND console_texts "{\"${name}\", R\"console(${content})console\"},\n")
endforeach()
file(CONFIGURE OUTPUT console_files.inc CONTENT "@console_texts@" @ONLY)
target_include_directories(kommander_http PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
