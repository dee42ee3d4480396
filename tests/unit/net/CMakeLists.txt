kommander_tests(net SOURCES codec_test.cpp link_test.cpp middleman_test.cpp hostile_test.cpp unknown_peers_test.cpp
                identities_test.cpp gateway_test.cpp host_names_test.cpp stalled_peer_test.cpp in_process_test.cpp
                client_test.cpp client_limits_test.cpp channel/records_test.cpp channel/secret_channel_test.cpp channel/secrets_test.cpp
                channel/layered_channel_test.cpp handshake_limiter_test.cpp secret/nodes_test.cpp tls_sockets_test.cpp
                ../../support/certificates.cpp secret/within_tls_test.cpp
                LINK kommander spdlog::spdlog OpenSSL::SSL)
kommander_tests(net_tls SOURCES credentials_test.cpp tls_test.cpp tls_wire_test.cpp tls_reload_test.cpp certificates_test.cpp ../../support/certificates.cpp
                LINK kommander_security_core READS_CHECKOUT)
