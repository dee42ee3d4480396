cmake_minimum_required(VERSION 4.4)
project(warehouse LANGUAGES CXX)

find_package(kommander REQUIRED)

add_executable(warehouse main.cpp)
target_link_libraries(warehouse PRIVATE kommander::kommander)

add_executable(stock_test stock_test.cpp)
target_link_libraries(stock_test PRIVATE kommander::testing)

enable_testing()
add_test(NAME stock COMMAND stock_test)
