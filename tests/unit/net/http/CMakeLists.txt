kommander_tests(http SOURCES access_test.cpp audit_test.cpp cluster_test.cpp endpoints_test.cpp input_test.cpp limits_test.cpp load_test.cpp
                openapi_test.cpp page_test.cpp other_software_test.cpp routes_test.cpp ../../../support/certificates.cpp
                LINK kommander CppHttplib::CppHttplib nlohmann_json::nlohmann_json OpenSSL::SSL spdlog::spdlog READS_CHECKOUT)
