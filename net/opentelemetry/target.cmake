# Defines kommander::opentelemetry. This directory is installed as source, and compiled in the application's project, because
# the ABI of opentelemetry-cpp differs between its versions and builds.
if(NOT TARGET opentelemetry-cpp::otlp_http_exporter)
  find_package(opentelemetry-cpp CONFIG QUIET)
endif()
if(TARGET opentelemetry-cpp::otlp_http_exporter AND NOT TARGET kommander::opentelemetry)
  add_library(kommander_opentelemetry STATIC EXCLUDE_FROM_ALL "${CMAKE_CURRENT_LIST_DIR}/opentelemetry_sink.cpp")
  set_target_properties(kommander_opentelemetry PROPERTIES POSITION_INDEPENDENT_CODE ON)
  target_compile_definitions(kommander_opentelemetry INTERFACE KOMMANDER_WITH_OPENTELEMETRY)
  target_link_libraries(kommander_opentelemetry PUBLIC kommander::kommander PRIVATE opentelemetry-cpp::otlp_http_exporter)
  add_library(kommander::opentelemetry ALIAS kommander_opentelemetry)
endif()
if(TARGET kommander::opentelemetry)
  set(kommander_opentelemetry_FOUND TRUE)
else()
  set(kommander_NOT_FOUND_MESSAGE "kommander::opentelemetry needs opentelemetry-cpp with its OTLP/HTTP exporter. Install the \
packages in docs/reference/durable-tracing.md, or add their prefix to CMAKE_PREFIX_PATH.")
endif()
