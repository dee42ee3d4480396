cmake_minimum_required(VERSION 4.4)
project(billing LANGUAGES CXX)

find_package(kommander 0.11 REQUIRED)
find_package(CURL REQUIRED)

add_executable(billing main.cpp)
target_link_libraries(billing PRIVATE kommander::kommander CURL::libcurl)
# Precompile only headers that you do not edit: any change rebuilds them all.
target_precompile_headers(billing PRIVATE <kommander/service.hpp>)
install(TARGETS billing)

add_executable(invoice_test invoice_test.cpp)
target_link_libraries(invoice_test PRIVATE kommander::testing)
target_precompile_headers(invoice_test REUSE_FROM billing)

enable_testing()
add_test(NAME invoice COMMAND invoice_test)
add_test(NAME schema COMMAND billing --check-schema "${PROJECT_SOURCE_DIR}/billing.schema")
