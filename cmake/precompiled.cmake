# Precompiled headers and optimization levels, which together dominate build time.
#
# kommander_compile_as(<target> <kind>)
#   core        optimized, without CAF
#   actor       optimized, with CAF
#   cold        optimized for size, with CAF: code off the write path. The development build does not optimize it
#   core_test   not optimized, with what caf-test needs
#   actor_test  not optimized, with CAF and the public headers
# Each kind has its own precompiled header, because GCC takes the optimization level from it.
function(kommander_compile_as target kind)
  target_link_libraries(${target} PRIVATE kommander_as_${kind})
  target_precompile_headers(${target} REUSE_FROM kommander_precompiled_${kind})
endfunction()

# With Clang, precompiled headers defeat a compiler cache unless speed.cmake has set it up.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_LAUNCHER AND NOT kommander_header_sums
   AND NOT DEFINED CMAKE_DISABLE_PRECOMPILE_HEADERS)
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
endif()

# Use angle brackets: otherwise headers bring in an absolute path, and ccache misses in every other checkout.
set(headers_core <algorithm> <chrono> <deque> <filesystem> <functional> <map> <memory> <mutex> <optional> <set> <span>
    <sstream> <string> <unordered_map> <variant> <vector>)
set(headers_actor ${headers_core} <fstream> <future> <random> <caf/all.hpp> <caf/io/all.hpp>)
set(headers_cold ${headers_actor})
set(headers_core_test ${headers_core} <fstream> <iostream> <random> <caf/deep_to_string.hpp> <caf/logger.hpp>)
set(headers_actor_test ${headers_actor} <kommander/kommander.hpp> <kommander/testing/cluster.hpp>)

# Clang loads only the declarations that a file uses, so larger headers save it another quarter of its time. GCC keeps
# the small ones, and therefore still finds missing includes.
set(header_libraries "")
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(header_libraries spdlog::spdlog nlohmann_json::nlohmann_json)
  set(core_api <kommander/config.hpp> <kommander/partition_map.hpp> <kommander/wal.hpp> <kommander/detail/raft_message.hpp>)
  list(APPEND headers_core <spdlog/spdlog.h> ${core_api})
  list(APPEND headers_core_test <spdlog/spdlog.h> ${core_api})
  list(APPEND headers_actor <spdlog/spdlog.h> <kommander/kommander.hpp>)
  list(APPEND headers_cold <spdlog/spdlog.h> <nlohmann/json.hpp> <kommander/kommander.hpp>)
  list(APPEND headers_actor_test <spdlog/spdlog.h> <nlohmann/json.hpp>)
endif()

foreach(kind core actor cold core_test actor_test)
  add_library(kommander_as_${kind} INTERFACE)
  target_link_libraries(kommander_as_${kind} INTERFACE kommander_flags ${header_libraries})
  target_include_directories(kommander_as_${kind} INTERFACE include)
  add_library(kommander_precompiled_${kind} OBJECT EXCLUDE_FROM_ALL cmake/precompiled.cpp)
  target_link_libraries(kommander_precompiled_${kind} PRIVATE kommander_as_${kind})
  if(NOT kind STREQUAL "core")
    target_link_libraries(kommander_precompiled_${kind} PRIVATE CAF::core CAF::io)
    if(kommander_caf STREQUAL "v1") # `send`, `request` and `monitor` are the spellings that both generations have
      target_compile_options(kommander_as_${kind} INTERFACE -Wno-deprecated-declarations)
    endif()
  endif()
  target_precompile_headers(kommander_precompiled_${kind} PRIVATE ${headers_${kind}})
  set_property(TARGET kommander_precompiled_${kind} PROPERTY CXX_COMPILER_LAUNCHER ${kommander_header_launcher})
  if(kommander_header_sums)
    set(header_directory "${PROJECT_BINARY_DIR}/CMakeFiles/kommander_precompiled_${kind}.dir")
    file(CONFIGURE OUTPUT "${header_directory}/cmake_pch.hxx.pch.sum" CONTENT ${kind})
    target_include_directories(kommander_as_${kind} INTERFACE "${header_directory}")
  endif()
endforeach()
add_library(kommander_small INTERFACE)
target_compile_options(kommander_small INTERFACE $<$<CONFIG:Release>:-Os>)
target_link_libraries(kommander_as_cold INTERFACE kommander_small)
# The hardening flags of `dpkg-buildflags`. All optimized release code uses them, so tests run what the packages ship.
if(NOT KOMMANDER_SANITIZE)
  set(hardening -fstack-protector-strong -Wdate-time -Wformat-security)
  if(NOT CMAKE_CXX_FLAGS MATCHES _FORTIFY_SOURCE)
    list(APPEND hardening -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
  endif()
  foreach(kind core actor cold)
    target_compile_options(kommander_as_${kind} INTERFACE "$<$<CONFIG:Release>:${hardening}>")
  endforeach()
  add_link_options(-Wl,-z,relro,-z,now)
endif()
add_library(kommander_unoptimized INTERFACE)
target_compile_options(kommander_unoptimized INTERFACE -O0)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU") # no function for each use of std::move and std::forward
  target_compile_options(kommander_unoptimized INTERFACE -ffold-simple-inlines)
endif()
if(KOMMANDER_SANITIZE) # optimizing instrumented actors takes longer than their suites run
  target_link_libraries(kommander_as_actor INTERFACE kommander_unoptimized)
endif()
if(KOMMANDER_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Development")
  target_link_libraries(kommander_as_cold INTERFACE kommander_unoptimized)
endif()
target_link_libraries(kommander_as_core_test INTERFACE kommander_unoptimized)
target_link_libraries(kommander_as_actor_test INTERFACE kommander_unoptimized)
