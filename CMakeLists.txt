cmake_minimum_required(VERSION 4.4)
foreach(part "" _MAJOR _MINOR _PATCH _TWEAK) # otherwise a parent project without a version gets ours
  set(CMAKE_PROJECT_VERSION${part} "")
endforeach()
project(kommander VERSION 0.11.0 LANGUAGES CXX
        DESCRIPTION "A replicated, partitioned log for applications on the C++ Actor Framework")

# See docs/reference/installing.md.
option(KOMMANDER_HTTP "Build the HTTP port, which needs Boost" ON)
option(KOMMANDER_SQLITE "Build the log on SQLite" ON)
option(KOMMANDER_ROCKSDB "Build durable actors, the row store and the log on RocksDB" ON)
option(KOMMANDER_OPENTELEMETRY "Define kommander::opentelemetry, which needs opentelemetry-cpp" OFF)
option(KOMMANDER_INSTALL "Install the library with `cmake --install`" ${PROJECT_IS_TOP_LEVEL})
option(KOMMANDER_WERROR "Treat warnings as errors" OFF)
option(KOMMANDER_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(KOMMANDER_EXAMPLES "Build the examples" ${PROJECT_IS_TOP_LEVEL})
option(KOMMANDER_SERVER "Build kommander-server and kommanderctl with the examples" ON)
set(KOMMANDER_FETCH_CAF "" CACHE STRING "URL of a Debian mirror from which to download a prebuilt CAF 0.17.6")
set(KOMMANDER_SANITIZE "" CACHE STRING "Sanitizers to build with: address,undefined or thread")

foreach(part KOMMANDER_HTTP KOMMANDER_SQLITE KOMMANDER_ROCKSDB KOMMANDER_INSTALL)
  if(NOT ${part} AND (KOMMANDER_TESTS OR KOMMANDER_EXAMPLES))
    message(FATAL_ERROR "${part} is OFF, but the tests and the examples need the full build. "
                        "Add -DKOMMANDER_TESTS=OFF -DKOMMANDER_EXAMPLES=OFF, or set -D${part}=ON.")
  endif()
endforeach()

# The cache and the build directory belong to the top-level project.
if(PROJECT_IS_TOP_LEVEL)
  option(BUILD_SHARED_LIBS "Build kommander as a shared library" OFF)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Debug, Release, RelWithDebInfo or MinSizeRel" FORCE)
  endif()
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
elseif(NOT KOMMANDER_INSTALL)
  set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL ON) # the parent builds only the libraries that it links
endif()
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # there are no modules, and scanning would preprocess every file twice
if(CMAKE_CXX_VISIBILITY_PRESET) # the headers have no export annotations
  set(CMAKE_CXX_VISIBILITY_PRESET default)
endif()
if(NOT DEFINED CMAKE_INSTALL_RPATH_USE_LINK_PATH)
  set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON) # installed files find a shared CAF outside the system directories
endif()
list(PREPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/cmake")

include(cmake/check_compiler.cmake)
include(cmake/speed.cmake)
include(cmake/module.cmake)
set(kommander_bundles_caf FALSE)
if(KOMMANDER_FETCH_CAF AND NOT TARGET CAF::io)
  include(cmake/fetch_caf.cmake)
endif()
if(NOT TARGET CAF::io OR NOT CAF_VERSION) # a parent project may have found or built its CAF already
  find_package(CAF 0.17.6 REQUIRED COMPONENTS core io OPTIONAL_COMPONENTS test)
endif()
# Suffixes of the source files that are specific to a CAF generation or a wire protocol version.
if(CAF_VERSION VERSION_LESS 0.18)
  set(kommander_caf v0_17)
  set(kommander_basp v3)
elseif(CAF_VERSION VERSION_LESS 1 OR CAF_VERSION VERSION_GREATER_EQUAL 2)
  message(FATAL_ERROR "CAF is ${CAF_VERSION}, but must be 0.17.6 or 1.x. Set CAF_ROOT to one of these in a new build directory.")
else()
  set(kommander_caf v1)
  set(kommander_basp v8)
endif()
foreach(target nlohmann_json::nlohmann_json OpenSSL::SSL spdlog::spdlog xxHash::xxhash)
  if(NOT TARGET ${target}) # the same holds for these
    string(REGEX REPLACE "::.*" "" package ${target})
    find_package(${package} REQUIRED)
  endif()
endforeach()
if(KOMMANDER_HTTP)
  find_package(Boost 1.74 CONFIG REQUIRED) # only headers
endif()
set(kommander_databases "")
if(KOMMANDER_ROCKSDB)
  find_package(RocksDB REQUIRED)
  set(kommander_rocksdb RocksDB::rocksdb-shared) # picks up system updates
  if(NOT TARGET ${kommander_rocksdb})
    set(kommander_rocksdb RocksDB::rocksdb)
  endif()
  list(APPEND kommander_databases ${kommander_rocksdb})
endif()
if(KOMMANDER_SQLITE)
  find_package(SQLite3 REQUIRED)
  list(APPEND kommander_databases SQLite3::SQLite3)
endif()
if(KOMMANDER_TESTS OR (KOMMANDER_EXAMPLES AND KOMMANDER_SERVER))
  find_package(CLI11 REQUIRED)
  find_package(CppHttplib 0.11 REQUIRED) # as a client
endif()

# These flags apply only to our own code. CAF binds null references on purpose, hence no `null` check. Everything is
# compiled as PIC with the same flags, so that all targets share one precompiled header, and the static and shared
# libraries share their objects. -O3 costs compile time and gains nothing here.
add_library(kommander_flags INTERFACE)
target_compile_options(kommander_flags INTERFACE -fPIC -fno-semantic-interposition -ffunction-sections $<$<CONFIG:Release>:-O2>
                       -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor $<$<BOOL:${KOMMANDER_WERROR}>:-Werror>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # Files in a unity build may use types from their anonymous namespaces as members.
  target_compile_options(kommander_flags INTERFACE -Wno-subobject-linkage)
  # Run GCC's garbage collector only above 512 MiB.
  target_compile_options(kommander_flags INTERFACE --param=ggc-min-heapsize=524288)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # Generic lambdas may need a capture in only one branch. CAF numbers its type ids with __COUNTER__.
  target_compile_options(kommander_flags INTERFACE -Wno-unused-lambda-capture -Wno-c2y-extensions)
endif()
if(KOMMANDER_SANITIZE)
  target_compile_options(kommander_flags INTERFACE -fsanitize=${KOMMANDER_SANITIZE} -fno-sanitize=null
                         -fno-sanitize-recover=all -fno-omit-frame-pointer)
  target_link_options(kommander_flags INTERFACE -fsanitize=${KOMMANDER_SANITIZE})
endif()

# The programs use mimalloc where it is installed: under load, glibc's allocator takes a fifth of the CPU time.
# They avoid version 3: with 3.0.1, the leader in the suite `process_pause` kept 130 MiB instead of 30.
add_library(kommander_allocator INTERFACE)
if(KOMMANDER_TESTS OR KOMMANDER_EXAMPLES)
  find_package(mimalloc QUIET)
endif()
if(mimalloc_FOUND AND mimalloc_VERSION VERSION_LESS 3 AND NOT KOMMANDER_SANITIZE)
  target_link_libraries(kommander_allocator INTERFACE -Wl,--no-as-needed mimalloc -Wl,--as-needed)
endif()

include(cmake/precompiled.cmake)

add_subdirectory(actors)
add_subdirectory(wal)
add_subdirectory(net)

# Everything that is independent of CAF, for the core tests and the simulator.
add_library(kommander_core INTERFACE)
get_property(kommander_cores GLOBAL PROPERTY kommander_cores)
target_link_libraries(kommander_core INTERFACE ${kommander_cores})

# kommander_library(<target> [STATIC|SHARED]): the library that users link, from the objects above.
function(kommander_library target)
  get_property(objects GLOBAL PROPERTY kommander_objects)
  get_property(cold_objects GLOBAL PROPERTY kommander_cold_objects) # last: the linker takes the first copy of a template
  add_library(${target} ${ARGN} ${objects} ${cold_objects})
  target_compile_features(${target} PUBLIC cxx_std_23)
  set_target_properties(${target} PROPERTIES OUTPUT_NAME kommander EXPORT_NAME kommander
                        VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  target_include_directories(${target} PUBLIC "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>")
  target_link_libraries(${target} PUBLIC CAF::core CAF::io
                        PRIVATE OpenSSL::SSL spdlog::spdlog xxHash::xxhash ${kommander_databases} ${CMAKE_DL_LIBS})
  if(NOT KOMMANDER_ROCKSDB)
    target_compile_definitions(${target} INTERFACE KOMMANDER_WITHOUT_ROCKSDB)
  endif()
  if(KOMMANDER_SANITIZE)
    target_link_options(${target} PUBLIC -fsanitize=${KOMMANDER_SANITIZE})
  endif()
endfunction()

kommander_library(kommander)
add_library(kommander::kommander ALIAS kommander)

# Libraries that only some applications need: the key-value store with its client, and the test kit.
foreach(name kv testing)
  get_property(objects GLOBAL PROPERTY kommander_${name}_objects)
  add_library(kommander_${name} STATIC ${objects})
  set_target_properties(kommander_${name} PROPERTIES EXPORT_NAME ${name})
  target_link_libraries(kommander_${name} PUBLIC kommander PRIVATE spdlog::spdlog xxHash::xxhash)
  add_library(kommander::${name} ALIAS kommander_${name})
endforeach()

if(KOMMANDER_OPENTELEMETRY)
  include(net/opentelemetry/target.cmake)
  if(NOT kommander_opentelemetry_FOUND)
    message(FATAL_ERROR "${kommander_NOT_FOUND_MESSAGE}")
  endif()
endif()
if(KOMMANDER_INSTALL)
  include(cmake/install.cmake)
endif()
if(KOMMANDER_EXAMPLES)
  add_subdirectory(examples)
endif()
include(cmake/packages.cmake)
if(PROJECT_IS_TOP_LEVEL)
  include(cmake/api.cmake)
endif()
if(KOMMANDER_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
