kommander_tests(models SOURCES models_test.cpp LINK kommander_flags TIMEOUT 1500 READS_CHECKOUT)
