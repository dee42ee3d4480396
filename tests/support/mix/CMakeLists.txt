# The mixed workload of durable actors and its checker, for the suites durable_mix and process_mix.
add_library(mix_workload STATIC checker.cpp delivery.cpp serial_order.cpp workload.cpp)
target_link_libraries(mix_workload PRIVATE kommander_flags spdlog::spdlog nlohmann_json::nlohmann_json PUBLIC kommander)
target_include_directories(mix_workload PUBLIC "${PROJECT_SOURCE_DIR}")
kommander_compile_as(mix_workload actor_test)
kommander_compile_together(mix_workload)
