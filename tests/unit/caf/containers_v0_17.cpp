/// Which message types get the containers of messages_v0_17.hpp. A file that does not see a type's `KOMMANDER_FIELDS` can
/// still send it if CAF can serialize it, and two layouts of one container would corrupt memory.
#include "kommander/durable.hpp"

namespace container_types {

struct plain {
  int number = 0;
};
KOMMANDER_FIELDS(plain, number)

struct inspected {
  int number = 0;
};
KOMMANDER_FIELDS(inspected, number)

template <class Inspector>
auto inspect(Inspector& f, inspected& x) {
  return f(x.number);
}

struct unsafe {
  int number = 0;
};
KOMMANDER_FIELDS(unsafe, number)

} // namespace container_types

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(container_types::unsafe)

static_assert(kommander::cafx::declared_message<container_types::plain>);
static_assert(!kommander::cafx::declared_message<container_types::inspected>);
static_assert(!kommander::cafx::declared_message<container_types::unsafe>);
