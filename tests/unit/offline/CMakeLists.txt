# Copies of partitions, backups and their restore. Through kommanderctl and real servers: tests/process/.
kommander_tests(backup_copies SOURCES copies_test.cpp LINK cluster_fixture kommander)
kommander_tests(backup SOURCES backup_test.cpp LINK kommander xxHash::xxhash spdlog::spdlog CppHttplib::CppHttplib nlohmann_json::nlohmann_json)
kommander_tests(recovery SOURCES recover_test.cpp copy_test.cpp READS_CHECKOUT)
