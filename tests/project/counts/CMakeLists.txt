if(NOT KOMMANDER_SINGLE_FILES) # only joined files get the corrected comparisons
  set(checks checks_test.cpp)
endif()
kommander_tests(counts SOURCES counts_test.cpp ${checks} LINK kommander_flags READS_CHECKOUT)
