// Fuzz target: the encoding of an application's types.
#include "tests/fuzz/targets/check.hpp"
#include "tests/unit/common/encoding_samples.hpp"

using namespace kommander;
using namespace kommander::test;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  auto found = decode<specimen>(std::string_view{reinterpret_cast<const char*>(data), size});
  if (!found)
    return 0;
  auto written = encode(*found); // with the fields that the input lacks
  auto again = decode<specimen>(written);
  demand(again && encode(*again) == written, "an accepted value keeps its bytes");
  return 0;
}
