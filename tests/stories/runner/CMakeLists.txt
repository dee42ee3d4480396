kommander_tests(stories
  SOURCES stories_test.cpp checker.cpp cluster.cpp cluster_snapshots.cpp commands.cpp disk.cpp machine.cpp story.cpp text.cpp
  LINK kommander_core READS_CHECKOUT)
