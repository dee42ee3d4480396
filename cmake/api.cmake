# The target kommander_api writes the API reference to api/index.html in the build directory. Only this target needs Doxygen.
add_custom_target(kommander_api
  COMMAND "${CMAKE_COMMAND}" -E rm -rf "${PROJECT_BINARY_DIR}/api"
  COMMAND "${CMAKE_COMMAND}" -E env "KOMMANDER_VERSION=${PROJECT_VERSION}" "KOMMANDER_API=${PROJECT_BINARY_DIR}/api"
          doxygen cmake/Doxyfile
  WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}" COMMENT "Writing ${PROJECT_BINARY_DIR}/api/index.html" VERBATIM)
