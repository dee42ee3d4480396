/// Common includes of the tests of whole nodes. Include it after caf-test.
#pragma once

#include "tests/support/cluster/virtual_cluster.hpp"

namespace cluster_test {

using namespace kommander;
using namespace std::chrono_literals;

/// The partition that tests use.
inline constexpr partition_id p{1};

} // namespace cluster_test
