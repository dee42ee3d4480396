if(NOT TARGET kommanderctl)
  kommander_skip(process_kv "it runs kommander-server and kommanderctl, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
kommander_tests(process_kv SOURCES http_test.cpp shell_test.cpp lock_test.cpp prefixes_test.cpp pages_test.cpp permissions_test.cpp
                ../../support/certificates.cpp READS_CHECKOUT
                LINK process_harness kommander CppHttplib::CppHttplib nlohmann_json::nlohmann_json OpenSSL::SSL spdlog::spdlog)
