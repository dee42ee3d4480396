kommander_tests(alerts SOURCES alerts_test.cpp LINK kommander_flags nlohmann_json::nlohmann_json READS_CHECKOUT)
