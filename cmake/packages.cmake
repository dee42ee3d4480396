# Debian packages, made by `cpack -G DEB` in the build folder after a complete build:
#   libkommander-dev   the static library, its headers and the CMake package
#   kommander-server   the server with its service for systemd, and /etc/kommander/server.conf
#   kommanderctl       the command line tool
# A plain `cmake --install` only installs the library.
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
elseif(BUILD_SHARED_LIBS OR NOT TARGET kommander-server)
  message(STATUS "No packages: they need BUILD_SHARED_LIBS=OFF and KOMMANDER_EXAMPLES=ON")
  return()
endif()

# The manual pages and the completion are made from the programs themselves.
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
add_custom_target(kommander_documents ALL DEPENDS "${documents}/kommander-server.8.gz")

set(server COMPONENT server EXCLUDE_FROM_ALL)
set(tool COMPONENT tool EXCLUDE_FROM_ALL)
install(TARGETS kommander-server RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" ${server})
install(TARGETS kommanderctl RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" ${tool})
install(FILES "${documents}/kommander-server.8.gz" DESTINATION "${CMAKE_INSTALL_MANDIR}/man8" ${server})
install(FILES "${documents}/kommanderctl.1.gz" DESTINATION "${CMAKE_INSTALL_MANDIR}/man1" ${tool})
install(FILES "${documents}/kommanderctl" DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" ${tool})
install(FILES examples/server/kommander-server.service DESTINATION lib/systemd/system ${server})
install(FILES examples/server/server.conf DESTINATION /etc/kommander ${server})
install(FILES examples/server/README.md examples/server/alerts.yml examples/server/dashboard.json
        DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/kommander-server" ${server})
install(DIRECTORY examples/server/handbook DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/kommander-server" ${server})
install(FILES LICENSE DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/kommander-server" RENAME copyright ${server})
install(FILES LICENSE DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/kommanderctl" RENAME copyright ${tool})
install(FILES LICENSE DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/libkommander-dev" RENAME copyright)

set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME kommander)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Replicated, partitioned log for the C++ Actor Framework")
set(CPACK_PACKAGE_CONTACT "Kommander for CAF")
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
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION "The static library, its headers, and a package for CMake.")
# What the CMake package looks for, and what links the static library.
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "libcaf-dev (>= 0.17.6), libcaf-dev (<< 0.18), \
librocksdb-dev, libspdlog-dev, libsqlite3-dev, libssl-dev, libxxhash-dev")

set(CPACK_DEBIAN_SERVER_PACKAGE_NAME kommander-server)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION database)
set(CPACK_DEBIAN_SERVER_DESCRIPTION "A node from the command line, with its service for systemd.")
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
