kommander_tests(tidy OPTIMIZED SOURCES tidy_test.cpp documents.cpp limits.cpp rules.cpp scan.cpp LINK kommander_common_core READS_CHECKOUT)
