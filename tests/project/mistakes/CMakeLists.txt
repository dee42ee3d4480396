# The compiler's errors for wrong types and ambiguous names, and Doxygen's warnings.
# mistakes.inc is compiled only by the test, with the flags of an application.
kommander_tests(mistakes SOURCES headers_test.cpp mistakes_test.cpp LINK kommander_flags TIMEOUT 600 READS_CHECKOUT)
set(directories "$<TARGET_PROPERTY:kommander,INTERFACE_INCLUDE_DIRECTORIES>")
set(macros "$<TARGET_PROPERTY:kommander,INTERFACE_COMPILE_DEFINITIONS>")
set(flags_file "${CMAKE_CURRENT_BINARY_DIR}/application_flags")
file(GENERATE OUTPUT "${flags_file}"
     CONTENT "-std=c++23 '-I$<JOIN:${directories},' '-I>' $<$<BOOL:${macros}>:-D$<JOIN:${macros}, -D>>")
target_compile_definitions(test-mistakes PRIVATE CXX_COMPILER="${CMAKE_CXX_COMPILER}" FLAGS_FILE="${flags_file}")
