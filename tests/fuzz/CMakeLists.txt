kommander_tests(fuzz_network OPTIMIZED SOURCES network_fuzz_test.cpp LINK kommander kommander_allocation TIMEOUT 900)

# kommander_fuzzer(<name> SOURCES <file>... [LINK <target>...])
# A libFuzzer program fuzz-<name> of targets/<name>.cpp and just the sources that it tests, so that all of them are
# instrumented. Clang only; `sh tests/fuzz/run.sh` builds and runs them in a build directory of their own.
function(kommander_fuzzer name)
  cmake_parse_arguments(PARSE_ARGV 1 fuzzer "" "" "SOURCES;LINK")
  list(TRANSFORM fuzzer_SOURCES PREPEND "${PROJECT_SOURCE_DIR}/")
  add_executable(fuzz-${name} EXCLUDE_FROM_ALL targets/${name}.cpp ${fuzzer_SOURCES})
  target_compile_features(fuzz-${name} PRIVATE cxx_std_23)
  target_include_directories(fuzz-${name} PRIVATE "${PROJECT_SOURCE_DIR}/include" "${PROJECT_SOURCE_DIR}")
  target_compile_options(fuzz-${name} PRIVATE -O1 -g1 -fno-omit-frame-pointer -fsanitize=fuzzer,address,undefined
                         -fno-sanitize=null,vptr,function -fno-sanitize-recover=all -Wno-deprecated-declarations)
  target_link_options(fuzz-${name} PRIVATE -fsanitize=fuzzer,address,undefined)
  target_link_libraries(fuzz-${name} PRIVATE ${fuzzer_LINK})
endfunction()

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(CMAKE_CXX_LINK_EXECUTABLE "${kommander_usual_link}") # the instrumented copies of templates come first
  set(encoding actors/common/encoding.cpp actors/common/hash.cpp actors/common/types.cpp
      actors/common/status.cpp)
  set(vocabulary caf/caf_compat.cpp caf/caf_${kommander_caf}.cpp common/text_encoding.cpp common/log.cpp)
  list(TRANSFORM vocabulary PREPEND "${PROJECT_SOURCE_DIR}/actors/")
  add_library(fuzz_caf STATIC EXCLUDE_FROM_ALL ${vocabulary})
  target_include_directories(fuzz_caf PRIVATE "${PROJECT_SOURCE_DIR}/include" "${PROJECT_SOURCE_DIR}")
  target_compile_options(fuzz_caf PRIVATE -g1 -Wno-deprecated-declarations)
  target_link_libraries(fuzz_caf PUBLIC CAF::core CAF::io OpenSSL::Crypto spdlog::spdlog)
  kommander_fuzzer(records SOURCES wal/format/record.cpp ${encoding} LINK xxHash::xxhash)
  kommander_fuzzer(values SOURCES actors/common/value_encoding.cpp ${encoding} LINK spdlog::spdlog xxHash::xxhash)
  kommander_fuzzer(frames SOURCES net/codec/frame.cpp net/codec/message_codec.cpp net/middleman/packet_filter.cpp
                   net/middleman/basp_${kommander_basp}.cpp ${encoding}
                   LINK fuzz_caf OpenSSL::Crypto xxHash::xxhash)
  kommander_fuzzer(http SOURCES net/http/server/access.cpp net/http/server/problem.cpp net/http/server/route_table.cpp net/http/api/schemas.cpp
                   net/http/api/json.cpp net/http/server/wire.cpp net/security/credentials.cpp net/security/certificate.cpp
                   net/security/openssl.cpp actors/common/audit.cpp
                   net/security/keys.cpp actors/caf/messages.cpp actors/common/address.cpp actors/common/text_encoding.cpp
                   actors/common/config.cpp actors/common/config_text.cpp actors/common/text_input.cpp actors/common/diagnosis.cpp actors/common/partition_map.cpp
                   actors/common/node_clock.cpp ${encoding}
                   LINK Boost::headers nlohmann_json::nlohmann_json fuzz_caf OpenSSL::SSL OpenSSL::Crypto
                   xxHash::xxhash)
  kommander_fuzzer(handshake SOURCES net/security/openssl.cpp net/security/certificate.cpp net/security/tls_verifier.cpp
                   net/security/tls_context.cpp net/security/tls_layer.cpp net/security/tls_factory.cpp
                   net/security/secret_layer.cpp net/security/keys.cpp net/security/records.cpp net/security/greeting.cpp
                   net/log.cpp actors/common/address.cpp actors/common/config.cpp actors/common/config_text.cpp actors/common/node_name_cache.cpp
                   actors/common/text_encoding.cpp actors/common/text_input.cpp actors/common/log.cpp
                   tests/support/certificates.cpp ${encoding}
                   LINK OpenSSL::SSL spdlog::spdlog xxHash::xxhash)
endif()
