/// Field inspection for both CAF versions. Includes no CAF header, so pure types can use it.
#pragma once

namespace kommander::cafx {

/// Saves, loads or prints `fields` in order. Return its result from `inspect`.
template <class Inspector, class... Fields>
auto inspect_each(Inspector& f, Fields&... fields) {
  if constexpr (!requires { f.has_human_readable_format(); })
    return f(fields...);
  else if constexpr (sizeof...(Fields) == 1)
    return f.apply(fields...);
  else
    return f.begin_tuple(sizeof...(Fields)) && (f.apply(fields) && ...) && f.end_tuple();
}

} // namespace kommander::cafx
