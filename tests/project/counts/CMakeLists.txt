kommander_tests(counts SOURCES counts_test.cpp LINK kommander_flags READS_CHECKOUT)
