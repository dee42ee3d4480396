# Rejects an old compiler or standard library now, instead of with pages of errors during the build.
block()
  set(minimum_of_GNU 16)
  set(minimum_of_Clang 22)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${minimum_of_${CMAKE_CXX_COMPILER_ID}}")
    message(FATAL_ERROR "${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}, but Kommander needs GCC 16 or Clang 22. "
                        "Set CMAKE_CXX_COMPILER to one of these in a new build directory.")
  endif()

  include("${CMAKE_CURRENT_LIST_DIR}/standard_library.cmake")
  kommander_check_standard_library(problem)
  if(problem)
    message(FATAL_ERROR "${problem}")
  endif()
endblock()
