# Rejects an old compiler or standard library now, instead of with pages of errors during the build.
block()
  set(minimum_of_GNU 16)
  set(minimum_of_Clang 22)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${minimum_of_${CMAKE_CXX_COMPILER_ID}}")
    message(FATAL_ERROR "${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}, but Kommander needs GCC 16 or Clang 22. "
                        "Set CMAKE_CXX_COMPILER to one of these in a new build directory.")
  endif()

  # Clang takes the system's libstdc++, even if a newer GCC is installed elsewhere.
  try_compile(has_current_library SOURCE_FROM_CONTENT library.cpp [[
    #include <cstddef>
    #if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE < 16
    #  error "libstdc++ is too old"
    #endif
    int main() {}
  ]] NO_CACHE OUTPUT_VARIABLE output)
  if(NOT has_current_library AND output MATCHES "too old")
    message(FATAL_ERROR "${CMAKE_CXX_COMPILER} uses an older libstdc++, but Kommander needs that of GCC 16. "
                        "\"Toolchain\" in docs/reference/installing.md shows how to select it.")
  endif()
endblock()
