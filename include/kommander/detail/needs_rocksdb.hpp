/// Marks functions that are unavailable with `KOMMANDER_ROCKSDB=OFF`, so that calling one gives a clear compiler error.
#pragma once

#ifdef KOMMANDER_WITHOUT_ROCKSDB // from the CMake target, or from pkg-config
#  define KOMMANDER_NEEDS_ROCKSDB                                                                                      \
    __attribute__((unavailable("the library was built with KOMMANDER_ROCKSDB=OFF: build it with ON")))
#else
#  define KOMMANDER_NEEDS_ROCKSDB
#endif
