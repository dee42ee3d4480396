if(NOT TARGET kommander-server)
  kommander_skip(soak "it runs kommander-server, which KOMMANDER_EXAMPLES=ON builds")
  return()
endif()
kommander_tests(soak SOURCES soak_test.cpp checks_test.cpp account.cpp events.cpp handbook.cpp life.cpp load.cpp
                greedy_client.cpp observer.cpp site.cpp stall_watch.cpp values.cpp writer.cpp
                LINK process_harness kommander kommander_linearizability CppHttplib::CppHttplib TIMEOUT 600)
