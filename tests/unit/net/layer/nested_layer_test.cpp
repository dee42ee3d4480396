/// Secret within another layer. Here, the outer layer uses a second secret; like TLS, it has a binding.
#define CAF_SUITE net_nested_layer

#include "net/security/security_layer.hpp"
#include "tests/unit/net/layer/secret_ends.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;

namespace {

/// Secret layer with a binding, so that it can be the outer one.
class bound_layer final : public security_layer {
public:
  bound_layer(layer_ptr inner, std::string binding) : inner_{std::move(inner)}, binding_{std::move(binding)} {
    // nop
  }

  failure_or<done> start(layer_bytes& out) override {
    return inner_->start(out);
  }
  failure_or<done> receive(std::span<const char> wire, layer_bytes& plain, layer_bytes& out) override {
    return inner_->receive(wire, plain, out);
  }
  failure_or<done> send(std::span<const char> plain, layer_bytes& out) override {
    return inner_->send(plain, out);
  }
  [[nodiscard]] bool is_open() const noexcept override {
    return inner_->is_open();
  }
  [[nodiscard]] const layer_peer& peer() const noexcept override {
    return inner_->peer();
  }
  [[nodiscard]] std::string binding() const override {
    return binding_;
  }

private:
  layer_ptr inner_;
  std::string binding_;
};

layer_ptr make_end(layer_side side, std::uint64_t outer_id, std::uint64_t inner_id, const std::string& binding,
                   const std::string& secret = long_secret) {
  auto own = [side](std::uint64_t id, const std::string& with, const std::string& around) {
    return make_secret_layer(std::make_shared<const secret_settings>(settings_of(id, with)),
                             {side, raft_id{}, "somewhere", around, {}});
  };
  auto outer = std::make_unique<bound_layer>(own(outer_id, other_secret, {}), binding);
  return make_nested_layer(std::move(outer), [=](const std::string& x) { return own(inner_id, secret, x); });
}

} // namespace

CAF_TEST(the inner layer opens within the outer one and carries data) {
  layer_end dialing{make_end(layer_side::dialing, 1, 1, "same")};
  layer_end accepting{make_end(layer_side::accepting, 2, 2, "same")};
  CAF_CHECK(!dialing.say("too early"));
  dialing.error.clear();
  CAF_REQUIRE(talk(dialing, accepting));
  CAF_REQUIRE(dialing.is_open() && accepting.is_open());
  CAF_CHECK(dialing.layer->peer().node == raft_id{2});
  CAF_CHECK(accepting.layer->peer().node == raft_id{1});
  auto large = std::string(200'000, 'x');
  CAF_CHECK(dialing.say(large) && accepting.say("back"));
  CAF_CHECK(talk(dialing, accepting));
  CAF_CHECK_EQUAL(text_of(accepting.plain), large);
  CAF_CHECK_EQUAL(text_of(dialing.plain), "back");
}

CAF_TEST(an attacker between two outer layers is detected) {
  layer_end dialing{make_end(layer_side::dialing, 1, 1, "one")};
  layer_end accepting{make_end(layer_side::accepting, 2, 2, "another")};
  CAF_CHECK(!talk(dialing, accepting));
  CAF_CHECK_EQUAL(accepting.error, "it does not know the secret of this cluster");
}

CAF_TEST(an outer layer without a binding is not enough) {
  layer_end dialing{make_end(layer_side::dialing, 1, 1, "")};
  layer_end accepting{make_end(layer_side::accepting, 2, 2, "")};
  CAF_CHECK(!talk(dialing, accepting));
  CAF_CHECK_EQUAL(accepting.error, "the outer layer has no binding");
}

CAF_TEST(both layers must authenticate the same node) {
  layer_end dialing{make_end(layer_side::dialing, 1, 3, "same")};
  layer_end accepting{make_end(layer_side::accepting, 2, 2, "same")};
  CAF_CHECK(!talk(dialing, accepting));
  CAF_CHECK_EQUAL(accepting.error, "its certificate belongs to node 1, but it claims to be node 3");
}
