# Speeds up builds with ccache and the mold linker if they are installed. Neither is required.
# A subproject keeps the launcher and the linker of its parent.
if(PROJECT_IS_TOP_LEVEL)
  find_program(KOMMANDER_CCACHE ccache)
  find_program(KOMMANDER_MOLD mold)
endif()

# Let ccache hit across checkouts: paths are hashed relative to the checkout, and precompiled headers by content. Depend
# mode would defeat this, because unity build files contain absolute paths.
if(KOMMANDER_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER
      env "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1
      CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime "${KOMMANDER_CCACHE}")
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU") # ccache guesses from the file name, which fails for a script named c++
    list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 1 CCACHE_COMPILERTYPE=gcc)
  endif()
  # GCC recognizes a precompiled file with `#pragma once` by its bytes, comments included. So ccache must compare these files.
  set(kommander_header_launcher env CCACHE_DEPEND=1 CCACHE_NAMESPACE=precompiled ${CMAKE_CXX_COMPILER_LAUNCHER})
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    # Clang embeds the checkout path in a precompiled header. So the header itself is not cached, and ccache hashes a constant
    # .sum file in its place. That is safe only with the -include below, which shows ccache every precompiled file. Unlike
    # CMake's default, it names no absolute path.
    set(kommander_header_sums ON)
    set(kommander_header_launcher "")
    list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 1 CCACHE_PCH_EXTSUM=1 CCACHE_NODEPEND=1)
    set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE> -Xclang -include -Xclang cmake_pch.hxx)
  endif()
else()
  set(kommander_header_launcher ${CMAKE_CXX_COMPILER_LAUNCHER})
endif()

if(KOMMANDER_MOLD)
  # Without the second option, mold 1.10 may begin the read-only data in a gap between two segments. The program then cannot start.
  add_link_options(-fuse-ld=mold -Wl,-z,separate-loadable-segments)
endif()

# kommander_compile_together(<target> [MOST <files>] [ACROSS_DIRECTORIES]): a unity build per directory, by default in
# groups of 10 files. Headers and templates are parsed once per group, so the library builds in a fifth of the time, but
# a directory's files share one anonymous namespace. -DKOMMANDER_SINGLE_FILES=ON compiles each file separately.
option(KOMMANDER_SINGLE_FILES "Compile each source file by itself" OFF)
function(kommander_compile_together target)
  if(KOMMANDER_SINGLE_FILES)
    return()
  endif()
  cmake_parse_arguments(PARSE_ARGV 1 together "ACROSS_DIRECTORIES" "MOST" "")
  if(NOT together_MOST)
    set(together_MOST 10)
  endif()
  get_target_property(sources ${target} SOURCES)
  foreach(source IN LISTS sources)
    cmake_path(ABSOLUTE_PATH source OUTPUT_VARIABLE name)
    cmake_path(RELATIVE_PATH name BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
    get_filename_component(directory "${name}" DIRECTORY)
    string(REGEX REPLACE "^(actors/[^/]+|net/http)/.*" "\\1" directory "${directory}") # with its subdirectories
    if(together_ACROSS_DIRECTORIES)
      set(directory ${target})
    endif()
    string(MAKE_C_IDENTIFIER "${directory}" directory)
    math(EXPR count_${directory} "0${count_${directory}} + 1")
    math(EXPR number "(${count_${directory}} - 1) / ${together_MOST}")
    set_source_files_properties("${source}" PROPERTIES UNITY_GROUP "${directory}_${number}")
  endforeach()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
endfunction()
