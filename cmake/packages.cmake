# Debian packages, made by `cpack -G DEB` in the build directory after a complete build:
#   libkommander-dev   the static library, its headers and the CMake package
#   kommander-server   the server with its systemd service, and /etc/kommander/server.conf
#   kommanderctl       the command line tool
# A plain `cmake --install` installs the same files below its prefix, but neither the service nor a file in /etc.
if(NOT PROJECT_IS_TOP_LEVEL OR NOT TARGET kommander-server)
  return()
endif()

# The man pages and the shell completion are generated from the programs themselves.
set(documents "${PROJECT_BINARY_DIR}/documents")
set(manual sh "${PROJECT_SOURCE_DIR}/cmake/packages/manual.sh")
add_custom_command(
  OUTPUT "${documents}/kommander-server.8.gz" "${documents}/kommanderctl.1.gz" "${documents}/kommanderctl"
  COMMAND ${manual} $<TARGET_FILE:kommander-server> 8 > "${documents}/kommander-server.8"
  COMMAND ${manual} $<TARGET_FILE:kommanderctl> 1 > "${documents}/kommanderctl.1"
  COMMAND gzip -9nf "${documents}/kommander-server.8" "${documents}/kommanderctl.1"
  COMMAND kommanderctl completion > "${documents}/kommanderctl"
  DEPENDS kommander-server kommanderctl cmake/packages/manual.sh
  VERBATIM)
file(MAKE_DIRECTORY "${documents}")
add_custom_target(kommander_documents ALL
  COMMAND "${CMAKE_COMMAND}" "-DSOURCE_DIR=${PROJECT_SOURCE_DIR}" "-DOUTPUT_DIR=${documents}/handbook"
          -P "${PROJECT_SOURCE_DIR}/cmake/packages/handbook.cmake"
  DEPENDS "${documents}/kommander-server.8.gz"
  COMMENT "Collecting the handbook"
  VERBATIM)

set(server COMPONENT server)
set(tool COMPONENT tool)
set(doc "${CMAKE_INSTALL_DATADIR}/doc")
install(TARGETS kommander-server RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" ${server})
install(TARGETS kommanderctl RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" ${tool})
install(FILES "${documents}/kommander-server.8.gz" DESTINATION "${CMAKE_INSTALL_MANDIR}/man8" ${server})
install(FILES "${documents}/kommanderctl.1.gz" DESTINATION "${CMAKE_INSTALL_MANDIR}/man1" ${tool})
install(FILES "${documents}/kommanderctl" DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" ${tool})
install(FILES examples/server/deploy/kommander-server.service DESTINATION lib/systemd/system ${server} EXCLUDE_FROM_ALL)
install(FILES examples/server/deploy/server.conf DESTINATION /etc/kommander ${server} EXCLUDE_FROM_ALL)
install(PROGRAMS cmake/install_toolchain.sh DESTINATION "${CMAKE_INSTALL_DATADIR}/kommander" EXCLUDE_FROM_ALL) # for images
kommander_pkg_config(kommander "lib/${CMAKE_LIBRARY_ARCHITECTURE}/pkgconfig" EXCLUDE_FROM_ALL) # as Debian demands
install(DIRECTORY examples/server/deploy/chart DESTINATION "${doc}/kommander-server/deploy" ${server})
install(DIRECTORY "${documents}/handbook/" DESTINATION "${doc}/kommander-server" ${server})

# The programs need the runtime libraries of their compiler. Unless those are the system's, each package brings private copies,
# so that it runs on a plain Debian. Static linking would put two versions into one process, because CAF and RocksDB are shared.
# The copies are two levels below /usr/lib, or CPack would take them for public libraries and trigger ldconfig.
set(runtime_notice "")
foreach(library libstdc++.so.6 libgcc_s.so.1)
  execute_process(COMMAND "${CMAKE_CXX_COMPILER}" -print-file-name=${library} OUTPUT_VARIABLE original
                  OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  file(REAL_PATH "${original}" original)
  if(NOT EXISTS "${original}" OR original MATCHES "^(/usr)?/lib")
    continue()
  endif()
  execute_process(COMMAND "${CMAKE_STRIP}" --strip-unneeded -o "${documents}/${library}" "${original}" COMMAND_ERROR_IS_FATAL ANY)
  install(FILES "${documents}/${library}" DESTINATION lib/kommander-server/runtime ${server} EXCLUDE_FROM_ALL)
  install(FILES "${documents}/${library}" DESTINATION lib/kommanderctl/runtime ${tool} EXCLUDE_FROM_ALL)
  file(READ cmake/packages/runtime.copyright runtime_notice)
endforeach()
if(runtime_notice)
  set_property(TARGET kommander-server APPEND PROPERTY INSTALL_RPATH "$ORIGIN/../lib/kommander-server/runtime")
  set_property(TARGET kommanderctl APPEND PROPERTY INSTALL_RPATH "$ORIGIN/../lib/kommanderctl/runtime")
endif()

# Extracts the terms of an MIT licence file, indented as a Debian control field, and its copyright line.
function(kommander_read_licence file holder terms)
  file(READ "${PROJECT_SOURCE_DIR}/${file}" text)
  string(REGEX MATCH "Copyright \\(c\\) ([^\n]*)\n\n(.*[^\n])" found "${text}")
  set(${holder} "${CMAKE_MATCH_1}" PARENT_SCOPE)
  string(REPLACE "\n\n" "\n.\n" text "${CMAKE_MATCH_2}")
  string(REPLACE "\n" "\n " text "${text}")
  set(${terms} " ${text}" PARENT_SCOPE)
endfunction()

# Every package contains the console, and therefore its chart library.
set(KOMMANDER_MAINTAINER "Kommander for CAF authors <kommander@example.org>" CACHE STRING "Maintainer of the Debian packages")
kommander_read_licence(net/http/console/uplot/LICENSE chart_holder licence_terms)
kommander_read_licence(LICENSE own_holder licence_terms)
configure_file(cmake/packages/copyright.in "${documents}/copyright" @ONLY)
string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC) # follows SOURCE_DATE_EPOCH
configure_file(cmake/packages/changelog.in "${documents}/changelog" @ONLY)
execute_process(COMMAND gzip -9nf "${documents}/changelog" COMMAND_ERROR_IS_FATAL ANY)
set(notices "${documents}/copyright" "${documents}/changelog.gz")
install(FILES ${notices} DESTINATION "${doc}/kommander-server" ${server})
install(FILES ${notices} DESTINATION "${doc}/kommanderctl" ${tool})
install(FILES ${notices} DESTINATION "${doc}/libkommander-dev")

if(BUILD_SHARED_LIBS OR kommander_bundles_caf)
  file(RELATIVE_PATH libraries "${CMAKE_INSTALL_FULL_BINDIR}" "${CMAKE_INSTALL_FULL_LIBDIR}")
  set_property(TARGET kommander-server kommanderctl APPEND PROPERTY INSTALL_RPATH "$ORIGIN/${libraries}")
  if(kommander_bundles_caf)
    set_property(TARGET kommander-server kommanderctl APPEND PROPERTY INSTALL_RPATH "$ORIGIN/${libraries}/${kommander_caf_dir}/lib")
  endif()
  message(STATUS "No packages: they need BUILD_SHARED_LIBS=OFF and the system's CAF")
  return()
endif()

set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME kommander)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Replicated, partitioned log for the C++ Actor Framework")
set(CPACK_PACKAGE_CONTACT "${KOMMANDER_MAINTAINER}")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_SET_DESTDIR ON) # for /etc
set(CPACK_STRIP_FILES ON)
set(CPACK_OUTPUT_FILE_PREFIX "${PROJECT_BINARY_DIR}/packages")
set(CPACK_COMPONENTS_ALL development server tool)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libkommander-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION "The static library, its headers, and files for CMake and pkg-config.")
# Dependencies of the CMake package, and those needed to link the static library.
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "libcaf-dev (>= 0.17.6), libcaf-dev (<< 0.18), \
librocksdb-dev, libspdlog-dev, libsqlite3-dev, libssl-dev, libxxhash-dev")

set(CPACK_DEBIAN_SERVER_PACKAGE_NAME kommander-server)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION database)
set(CPACK_DEBIAN_SERVER_DESCRIPTION "A node from the command line, with its systemd service.")
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS "adduser, libsystemd0")
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS kommanderctl)
file(WRITE "${documents}/server/conffiles" "/etc/kommander/server.conf\n")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA "${documents}/server/conffiles")
foreach(script postinst prerm postrm)
  configure_file("cmake/packages/server.${script}" "${documents}/server/${script}" COPYONLY)
  list(APPEND CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA "${documents}/server/${script}")
endforeach()

set(CPACK_DEBIAN_TOOL_PACKAGE_NAME kommanderctl)
set(CPACK_DEBIAN_TOOL_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_TOOL_DESCRIPTION "A command line tool that shows and changes a cluster.")
include(CPack)
