# Install rules: the library, its headers, a pkg-config file, and a CMake package with find modules for dependencies
# that ship none. The same package serves static and shared builds; the library type determines which dependencies it
# looks for (see kommanderConfig.cmake.in).
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME development)
set(kommander_package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/kommander")
set(kommander_caf_dir kommander/caf) # below the library directory, so that a fetched CAF replaces no other CAF

# kommander_pkg_config(<target> <directory> <install option>...): installs the pkg-config file into <directory>. The
# file derives the prefix from its own location.
function(kommander_pkg_config target directory)
  cmake_path(ABSOLUTE_PATH directory BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}" OUTPUT_VARIABLE place)
  cmake_path(RELATIVE_PATH CMAKE_INSTALL_PREFIX BASE_DIRECTORY "${place}" OUTPUT_VARIABLE prefix)
  cmake_path(RELATIVE_PATH CMAKE_INSTALL_FULL_LIBDIR BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}" OUTPUT_VARIABLE libdir)
  cmake_path(RELATIVE_PATH CMAKE_INSTALL_FULL_INCLUDEDIR BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}" OUTPUT_VARIABLE includedir)
  set(cflags "")
  set(libs "")
  set(requires spdlog libxxhash) # for the key-value store and the test kit, which are always static
  get_target_property(caf_is_installed CAF::core IMPORTED)
  if(kommander_bundles_caf)
    set(caf "\${libdir}/${kommander_caf_dir}")
    set(cflags "-isystem ${caf}/include")
    set(libs "-L${caf}/lib" "-Wl,-rpath,${caf}/lib")
  elseif(caf_is_installed) # CAF has no pkg-config file
    get_target_property(caf_headers CAF::core INTERFACE_INCLUDE_DIRECTORIES)
    get_target_property(caf_library CAF::core LOCATION)
    cmake_path(GET caf_library PARENT_PATH caf_libraries)
    list(REMOVE_ITEM caf_headers ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES})
    list(REMOVE_ITEM caf_libraries ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES})
    list(TRANSFORM caf_headers PREPEND -I OUTPUT_VARIABLE cflags)
    list(TRANSFORM caf_libraries PREPEND -L OUTPUT_VARIABLE libs)
  endif()
  list(APPEND libs -lcaf_io -lcaf_core -pthread)
  if(KOMMANDER_SANITIZE)
    list(APPEND libs -fsanitize=${KOMMANDER_SANITIZE})
  endif()
  if(NOT KOMMANDER_ROCKSDB)
    list(APPEND cflags -DKOMMANDER_WITHOUT_ROCKSDB)
  endif()
  get_target_property(type ${target} TYPE)
  if(type STREQUAL "STATIC_LIBRARY") # no shared library exists beside it, so `--static` must not be necessary
    list(APPEND requires libssl libcrypto)
    if(KOMMANDER_ROCKSDB)
      list(APPEND requires rocksdb)
    endif()
    if(KOMMANDER_SQLITE)
      list(APPEND requires sqlite3)
    endif()
  endif()
  foreach(words cflags libs requires)
    list(JOIN ${words} " " ${words})
  endforeach()
  set(file "${PROJECT_BINARY_DIR}/package/${target}/${directory}/kommander.pc")
  configure_file("${PROJECT_SOURCE_DIR}/cmake/kommander.pc.in" "${file}" @ONLY)
  install(FILES "${file}" DESTINATION "${directory}" ${ARGN})
endfunction()

# kommander_install(<target> [<component>] [<libraries>]): installs <target> and its package, with this list of static libraries.
# With a component it is left out of a plain `cmake --install`.
function(kommander_install target)
  set(component "")
  set(name kommander)
  if(ARGV1)
    set(component COMPONENT ${ARGV1} EXCLUDE_FROM_ALL)
    set(name ${ARGV1})
  endif()
  get_target_property(type ${target} TYPE)
  set(kommander_is_static FALSE)
  if(type STREQUAL "STATIC_LIBRARY")
    set(kommander_is_static TRUE)
  endif()
  set(kommander_has_static_parts FALSE)
  if(ARGC GREATER 2)
    set(kommander_has_static_parts TRUE)
  endif()
  if(kommander_bundles_caf)
    install(DIRECTORY "${CAF_DIR}/" DESTINATION "${CMAKE_INSTALL_LIBDIR}/${kommander_caf_dir}" ${component})
    set_property(TARGET ${target} APPEND PROPERTY INSTALL_RPATH "$ORIGIN/${kommander_caf_dir}/lib")
  endif()
  set(generated "${PROJECT_BINARY_DIR}/package/${name}")
  configure_package_config_file("${PROJECT_SOURCE_DIR}/cmake/kommanderConfig.cmake.in"
                                "${generated}/kommanderConfig.cmake" INSTALL_DESTINATION "${kommander_package_dir}")
  write_basic_package_version_file("${generated}/kommanderConfigVersion.cmake" COMPATIBILITY SameMinorVersion)
  install(TARGETS ${target} ${ARGV2} EXPORT ${name}-targets
          ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}" ${component}
          LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" ${component}
          INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
  if(NOT component) # the Debian package has this file in another directory
    kommander_pkg_config(${target} "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT pkg-config)
  else()
    kommander_pkg_config(${target} "${CMAKE_INSTALL_LIBDIR}/pkgconfig" ${component})
  endif()
  install(EXPORT ${name}-targets FILE kommanderTargets.cmake NAMESPACE kommander::
          DESTINATION "${kommander_package_dir}" ${component})
  install(FILES "${generated}/kommanderConfig.cmake" "${generated}/kommanderConfigVersion.cmake"
          "${PROJECT_SOURCE_DIR}/cmake/FindCAF.cmake" "${PROJECT_SOURCE_DIR}/cmake/FindxxHash.cmake"
          "${PROJECT_SOURCE_DIR}/cmake/standard_library.cmake"
          DESTINATION "${kommander_package_dir}" ${component})
  install(DIRECTORY "${PROJECT_SOURCE_DIR}/net/opentelemetry" DESTINATION "${kommander_package_dir}" ${component})
  install(DIRECTORY "${PROJECT_SOURCE_DIR}/include/kommander" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}"
          ${component} FILES_MATCHING PATTERN "*.hpp")
endfunction()

kommander_install(kommander "" "kommander_kv;kommander_testing")
