kommander_tests(lint SOURCES lint_test.cpp LINK kommander_flags READS_CHECKOUT)
