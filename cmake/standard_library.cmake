# kommander_check_standard_library(<variable>): returns an error text if the C++ compiler uses a libstdc++ older than that of
# GCC 16, and otherwise an empty text. Clang takes the system's libstdc++, even if a newer GCC is installed elsewhere.
# Kommander's own build and its installed package share this check.
function(kommander_check_standard_library result)
  set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
  # Since GCC 16, waiting on an atomic calls into the library. So the program also fails if only the linker finds an older one.
  try_compile(kommander_has_current_library SOURCE_FROM_CONTENT library.cpp [[
    #include <cstddef>
    #if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE < 16
    #  error "libstdc++ is too old"
    #endif
    #include <atomic>
    int main(int count, char**) {
      std::atomic<int>{count}.wait(0);
    }
  ]] CXX_STANDARD 20 NO_CACHE OUTPUT_VARIABLE output)
  set(${result} "" PARENT_SCOPE)
  if(NOT kommander_has_current_library AND output MATCHES "too old|undefined [^\n]*std::")
    set(${result} "${CMAKE_CXX_COMPILER} uses an older libstdc++, but Kommander needs that of GCC 16. In a new build \
directory, set CMAKE_CXX_COMPILER to GCC 16, or give Clang the option --gcc-install-dir. \"Toolchain\" in \
docs/reference/installing.md shows how." PARENT_SCOPE)
  endif()
endfunction()
