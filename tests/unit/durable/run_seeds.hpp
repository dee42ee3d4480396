/// Repeats a run of bank_run.hpp. `KOMMANDER_BANK_SEEDS="1000 5000"` selects the first seed and their number.
#pragma once

#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <sstream>

#include "tests/support/noting_sink.hpp"
#include "tests/support/seeds.hpp"
#include "tests/unit/durable/bank_run.hpp"

namespace durable_test {

/// `wanted`: statistics that 30 seeds must reach. Reports each failure, and returns true if any run has finished.
inline bool run_seeds(void (*run)(std::uint64_t, bank_stats&), std::uint64_t usual, const bank_stats& wanted) {
  std::uint64_t first = 1, seeds = kommander::test::seeds_of(usual);
  if (const auto* wish = std::getenv("KOMMANDER_BANK_SEEDS"))
    std::istringstream{wish} >> first >> seeds;
  bank_stats sum;
  for (auto seed = first; seed < first + seeds; ++seed) {
    // A new host would hide a broken invariant or a wrong cache.
    auto check_line = [seed](const std::string& line) {
      if (line.find("internal error") != std::string::npos)
        CAF_ERROR("KOMMANDER_BANK_SEEDS=\"" << seed << " 1\": " << line);
    };
    kommander::test::noting_sink log{"durable", check_line};
    try {
      run(seed, sum);
    } catch (const std::exception& why) {
      CAF_ERROR("KOMMANDER_BANK_SEEDS=\"" << seed << " 1\": " << why.what());
    }
  }
  for (const auto& [name, number] : sum)
    CAF_MESSAGE(name << ": " << number);
  for (const auto& [name, least] : wanted)
    if (seeds >= 15 && sum[name] * 30 < least * seeds)
      CAF_ERROR("the runs have too few " << name);
  return !sum.empty();
}

} // namespace durable_test
