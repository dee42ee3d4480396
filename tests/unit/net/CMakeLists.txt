kommander_tests(net SOURCES codec_test.cpp link_test.cpp middleman_test.cpp hostile_test.cpp unknown_peers_test.cpp
                identities_test.cpp gateway_test.cpp host_names_test.cpp stalled_peer_test.cpp in_process_test.cpp
                client_test.cpp client_limits_test.cpp layer/records_test.cpp layer/secret_layer_test.cpp layer/secrets_test.cpp
                layer/nested_layer_test.cpp handshake_limiter_test.cpp secret/nodes_test.cpp tls_sockets_test.cpp
                ../../support/certificates.cpp secret/within_tls_test.cpp
                LINK kommander spdlog::spdlog OpenSSL::SSL)
kommander_tests(net_tls SOURCES credentials_test.cpp tls_test.cpp tls_wire_test.cpp tls_reload_test.cpp certificates_test.cpp ../../support/certificates.cpp
                LINK kommander_security_core READS_CHECKOUT)
