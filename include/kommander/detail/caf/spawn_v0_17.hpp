/// Fixes a null dereference in CAF 0.17, when an actor is spawned from a function without arguments. libstdc++ aborts
/// on it if `_GLIBCXX_ASSERTIONS` is defined, which is the default in unoptimized code.
#pragma once

#include <memory>
#include <tuple>
#include <utility>

#include <caf/all.hpp>

namespace caf::detail {

/// CAF keeps the arguments in a tuple, and unpacks it even if there are none and the pointer is null.
template <class Base, class F, bool ReturnsBehavior, bool HasSelf>
class init_fun_factory_helper<Base, F, std::shared_ptr<std::tuple<>>, ReturnsBehavior, HasSelf> final
  : public init_fun_factory_helper_base {
public:
  init_fun_factory_helper(F function, std::shared_ptr<std::tuple<>> arguments)
    : function_{std::move(function)},
      arguments_{std::move(arguments)} {}

  behavior operator()(local_actor* self) final {
    if (hook_ != nullptr)
      hook_(self);
    if constexpr (ReturnsBehavior) {
      return std::move(call(self).unbox());
    } else {
      call(self);
      return {};
    }
  }

private:
  auto call(local_actor* self) {
    if constexpr (HasSelf)
      return function_(static_cast<Base*>(self));
    else
      return function_();
  }

  // These match CAF's members, because the linker may mix this class with CAF's from a file that lacks this header.
  F function_;
  std::shared_ptr<std::tuple<>> arguments_;
};

} // namespace caf::detail
