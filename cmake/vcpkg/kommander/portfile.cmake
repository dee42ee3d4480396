# An overlay port for vcpkg. It builds the checkout around it; see docs/reference/installing.md.
get_filename_component(SOURCE_PATH "${CMAKE_CURRENT_LIST_DIR}/../../.." ABSOLUTE)

vcpkg_check_features(OUT_FEATURE_OPTIONS parts FEATURES http KOMMANDER_HTTP rocksdb KOMMANDER_ROCKSDB sqlite KOMMANDER_SQLITE)
vcpkg_cmake_configure(SOURCE_PATH "${SOURCE_PATH}"
                      OPTIONS ${parts} -DKOMMANDER_TESTS=OFF -DKOMMANDER_EXAMPLES=OFF)
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(CONFIG_PATH lib/cmake/kommander)
vcpkg_fixup_pkgconfig()
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/debug/include" "${CURRENT_PACKAGES_DIR}/debug/share")
file(WRITE "${CURRENT_PACKAGES_DIR}/share/kommander/usage"
     "find_package(kommander REQUIRED)\ntarget_link_libraries(app PRIVATE kommander::kommander)\n")
vcpkg_install_copyright(FILE_LIST "${SOURCE_PATH}/LICENSE" "${SOURCE_PATH}/net/http/console/uplot/LICENSE")
