#include "net/log.hpp"
#include "net/security/security_layer.hpp"

namespace kommander::net {

namespace {

class nested_layer final : public security_layer {
public:
  nested_layer(layer_ptr outer, inner_layer_maker make_inner)
    : outer_{std::move(outer)},
      make_inner_{std::move(make_inner)} {
    // nop
  }

  failure_or<done> start(layer_bytes& out) override {
    return outer_->start(out);
  }

  failure_or<done> receive(std::span<const char> wire, layer_bytes& plain, layer_bytes& out) override;

  failure_or<done> send(std::span<const char> plain, layer_bytes& out) override {
    if (!is_open())
      return failure{status::unauthorized, "the peer is not authenticated yet"};
    layer_bytes signed_bytes;
    if (auto sent = inner_->send(plain, signed_bytes); !sent)
      return sent;
    return outer_->send(signed_bytes, out);
  }

  [[nodiscard]] bool is_open() const noexcept override {
    return open_;
  }

  [[nodiscard]] const layer_peer& peer() const noexcept override {
    return peer_;
  }

  [[nodiscard]] std::string binding() const override {
    return outer_->binding();
  }

private:
  failure_or<done> receive_inner(std::span<const char> wire, layer_bytes& plain, layer_bytes& reply);
  failure_or<done> accept_peer();

  layer_ptr outer_;
  inner_layer_maker make_inner_;
  layer_ptr inner_; ///< Null until the outer layer is open.
  layer_peer peer_;
  bool open_ = false;
};

failure_or<done> nested_layer::receive(std::span<const char> wire, layer_bytes& plain, layer_bytes& out) {
  layer_bytes inner_wire;
  if (auto received = outer_->receive(wire, inner_wire, out); !received)
    return received;
  if (!outer_->is_open())
    return inner_wire.empty() ? failure_or<done>{done{}}
                              : failure{status::errored, "the outer layer has decoded data before it was open"};
  layer_bytes reply;
  auto received = receive_inner(inner_wire, plain, reply);
  if (!received || reply.empty())
    return received;
  return outer_->send(reply, out);
}

failure_or<done> nested_layer::receive_inner(std::span<const char> wire, layer_bytes& plain, layer_bytes& reply) {
  if (!inner_) {
    auto binding = outer_->binding();
    // Without a binding, a man in the middle could relay the proofs between two TLS connections of its own.
    if (binding.empty())
      return failure{status::errored, "the outer layer has no binding"};
    inner_ = make_inner_(binding);
    if (auto started = inner_->start(reply); !started)
      return started;
  }
  if (!wire.empty())
    if (auto received = inner_->receive(wire, plain, reply); !received)
      return received;
  return !open_ && inner_->is_open() ? accept_peer() : done{};
}

failure_or<done> nested_layer::accept_peer() {
  peer_ = inner_->peer();
  const auto& outside = outer_->peer();
  if (outside.authenticated && outside.node && peer_.node && outside.node != peer_.node)
    return failure{status::unauthorized, "its certificate belongs to " + node_label(outside.node)
                                           + ", but it claims to be " + node_label(peer_.node)};
  peer_.name = outside.name;
  peer_.common_name = outside.common_name;
  peer_.fingerprint = outside.fingerprint;
  open_ = true;
  return done{};
}

} // namespace

layer_ptr make_nested_layer(layer_ptr outer, inner_layer_maker make_inner) {
  return std::make_unique<nested_layer>(std::move(outer), std::move(make_inner));
}

} // namespace kommander::net
