// Fuzz target: two layers and a man in the middle that alters, drops, replays, reflects and injects bytes.
//
// The first byte selects the kind of layer. Commands of three bytes follow: an action and two numbers.
#include <memory>
#include <vector>

#include "net/security/secret_layer.hpp"
#include "net/security/tls_factory.hpp"
#include "tests/fuzz/targets/check.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;

namespace {

/// Both ends of one kind of layer. The connecting side is node 1 and the accepting side is node 2, if the layer
/// proves identities.
struct kind {
  layer_factory_ptr dialing;
  layer_factory_ptr accepting;
  bool dialing_is_proved = true; ///< True if the accepting side knows the identity of the other one.
  bool proves_nodes = true;
};

kind make_tls(bool mutual) {
  temporary_directory files; // read once
  auto test_ca = make_ca();
  auto factory = [&](std::uint64_t id) {
    auto settings = write_settings(files.path(), std::to_string(id), issue(node_request(id), &test_ca), {&test_ca});
    auto made = tls_factory::load(settings, mutual);
    demand(made.ok(), "certificates are loaded");
    return *made;
  };
  return {factory(1), factory(2), mutual, true};
}

/// Both ends know the secret. For the accepting side, it may be the second one.
class secret_factory : public layer_factory {
public:
  secret_factory(raft_id self, std::string secret, std::string accepted) {
    auto x = std::make_shared<secret_settings>();
    x->self = self;
    x->cluster = "fuzzed";
    x->secret = std::move(secret);
    x->accepted = std::move(accepted);
    settings_ = std::move(x);
  }

  [[nodiscard]] layer_ptr make(layer_side side, raft_id expected, const std::string& host) const override {
    return make_secret_layer(settings_, {side, expected, host, {}, {}});
  }

  [[nodiscard]] std::string describe() const override {
    return "a shared secret";
  }

private:
  secret_settings_ptr settings_;
};

kind make_secret(const std::string& accepting, const std::string& accepted) {
  auto make = [](std::uint64_t id, const std::string& secret, const std::string& other) {
    return std::make_shared<const secret_factory>(raft_id{id}, secret, other);
  };
  return {make(1, std::string(32, 's'), ""), make(2, accepting, accepted), true, true};
}

const std::vector<kind>& kinds() {
  static const std::vector<kind> all{make_tls(true), make_tls(false), make_secret(std::string(32, 's'), ""),
                                     make_secret(std::string(32, 't'), std::string(32, 's'))};
  return all;
}

struct end {
  layer_ptr layer;
  raft_id self;
  layer_bytes out;   ///< Bytes that the attacker has not taken yet.
  layer_bytes taken; ///< Earlier bytes, for replays.
  layer_bytes plain;
  std::string said;
  bool failed = false;
};

class game {
public:
  explicit game(const kind& x) : kind_{x} {
    dialing_.layer = x.dialing->make(layer_side::dialing, raft_id{2}, "127.0.0.1");
    dialing_.self = raft_id{1};
    accepting_.layer = x.accepting->make(layer_side::accepting, raft_id{}, "127.0.0.1");
    accepting_.self = raft_id{2};
    note(dialing_, dialing_.layer->start(dialing_.out));
    note(accepting_, accepting_.layer->start(accepting_.out));
  }

  /// Returns the number of used bytes in `rest`, which follow the command.
  std::size_t play(std::uint8_t what, std::uint8_t x, std::uint8_t y, std::span<const char> rest) {
    auto& from = (what & 1) == 0 ? dialing_ : accepting_;
    auto& to = (what & 1) == 0 ? accepting_ : dialing_;
    auto at = static_cast<std::size_t>(x) << 8 | y;
    switch (what >> 1 & 7) {
      case 0: deliver(from, to, from.out.size()); break;
      case 1: deliver(from, to, at); break;
      case 2: // changes a byte
        if (!from.out.empty())
          from.out[at % from.out.size()] ^= static_cast<char>(what >> 4 | 1);
        break;
      case 3: say(from, "something to keep secret " + std::to_string(at)); break;
      case 4: // replays earlier bytes
        receive(to, from.taken);
        break;
      case 5: // reflects bytes to their sender
        receive(from, from.out);
        break;
      case 6: // removes bytes
        from.out.resize(std::min(from.out.size(), at));
        break;
      default: // inserts random bytes
        rest = rest.first(std::min<std::size_t>(rest.size(), at % 512));
        receive(to, {rest.begin(), rest.end()});
        return rest.size();
    }
    return 0;
  }

private:
  void note(end& x, const failure_or<done>& good) {
    if (!good) {
      demand(!good.error().message.empty(), "a rejection has a reason");
      x.failed = true;
    }
    check(x);
  }

  void check(const end& x) const {
    const auto& other = &x == &dialing_ ? accepting_ : dialing_;
    demand(!x.failed || !x.layer->is_open(), "a failed layer is not open");
    if (!x.layer->is_open())
      demand(x.plain.size() <= other.said.size(), "a closed layer delivers no additional bytes");
    auto must_be_proved = &x == &dialing_ || kind_.dialing_is_proved;
    if (x.layer->is_open() && must_be_proved)
      demand(x.layer->peer().authenticated && (!kind_.proves_nodes || x.layer->peer().node == other.self),
             "the peer has the proven identity");
    std::string_view heard{x.plain.data(), x.plain.size()};
    demand(other.said.starts_with(heard), "the received bytes were sent, once and in order");
  }

  void receive(end& x, const layer_bytes& wire) {
    auto before = x.out.size();
    note(x, x.layer->receive(wire, x.plain, x.out));
    demand(x.out.size() - before <= 64 * 1024, "a response is short");
  }

  void deliver(end& from, end& to, std::size_t n) {
    n = std::min(n, from.out.size());
    layer_bytes wire(from.out.begin(), from.out.begin() + static_cast<std::ptrdiff_t>(n));
    from.out.erase(from.out.begin(), from.out.begin() + static_cast<std::ptrdiff_t>(n));
    from.taken = wire;
    receive(to, wire);
  }

  void say(end& x, const std::string& text) {
    auto open = x.layer->is_open();
    auto good = x.layer->send(text, x.out);
    demand(good.ok() == open, "exactly the open layers can send");
    if (!good)
      return; // an error of the owner, after which a layer may continue
    x.said += text;
    note(x, good);
  }

  const kind& kind_;
  end dialing_;
  end accepting_;
};

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0)
    return 0;
  game play{kinds()[*data % kinds().size()]};
  std::span<const char> input{reinterpret_cast<const char*>(data) + 1, size - 1};
  while (input.size() >= 3) {
    auto number = [&](std::size_t i) { return static_cast<std::uint8_t>(input[i]); };
    auto what = number(0), x = number(1), y = number(2);
    input = input.subspan(3);
    input = input.subspan(play.play(what, x, y, input));
  }
  return 0;
}
