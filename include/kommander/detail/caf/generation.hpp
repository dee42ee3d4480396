/// Selects the header for the installed CAF version. Both define the same names, documented in v0_17.hpp.
#pragma once

#include <caf/all.hpp>

// CAF 1.1.0 writes its `CAF_VERSION` as an octal number, so only the newer macro tells the generations apart.
#if defined(CAF_VERSION_MAJOR) && CAF_VERSION_MAJOR == 1
#  include "kommander/detail/caf/v1.hpp"
#elif !defined(CAF_VERSION_MAJOR) && CAF_VERSION >= 1706 && CAF_VERSION < 1800
#  include "kommander/detail/caf/v0_17.hpp"
#else
#  error "Kommander needs CAF 0.17.6 or CAF 1.x: install one of them, and set CAF_ROOT to its directory"
#endif
