/// The code of docs/reference/http-routes.md, on three nodes with a failover.
#define CAF_SUITE http_routes_example
#include <caf/test/unit_test.hpp>

#include "tests/support/eventually.hpp"
#include "tests/unit/net/http/support.hpp"

#include "http_routes_example.inc"

using namespace http_test;

CAF_TEST(a route writes at each node before and after a failover and shows a rejection) {
  std::array<std::promise<caf::weak_actor_ptr>, 3> handles;
  auto nodes = three_nodes([&, i = std::size_t{0}](caf::actor_system& system) mutable {
    auto node = [handle = handles[i++].get_future().share()] {
      return caf::actor_cast<raft_actor>(caf::actor_cast<caf::strong_actor_ptr>(handle.get()));
    };
    return std::vector{note_route(system, node)};
  });
  for (std::size_t i = 0; i < 3; ++i) {
    handles[i].set_value(caf::actor_cast<caf::weak_actor_ptr>(nodes[i]->node));
    CAF_REQUIRE(nodes[i]->is_up());
  }
  auto put = [&](std::size_t at, const std::string& text) {
    return read_response(httplib::Client{"127.0.0.1", nodes[at]->port}.Put("/notes/for/ann", text, "text/plain"))
      .status;
  };
  CAF_REQUIRE(test::eventually([&] {
    return call(nodes[0]->node, transfer_leadership{partition_id{1}, call(nodes[0]->node, get_membership{})->self.id})
      .ok();
  }));
  for (std::size_t i = 0; i < 3; ++i)
    CAF_CHECK(test::eventually([&] { return put(i, "Hello") == 204; }));
  nodes[0]->stop_now();
  CAF_CHECK(test::eventually([&] { return put(1, "Bye") == 204; }));
  CAF_CHECK(test::eventually([&] { return put(2, "forbidden") == 422; }));
  auto note = call(nodes[2]->node, query{.payload = bytes::copy("for/ann"), .key = "for/ann"});
  CAF_CHECK(note && note->response.view() == "Bye");
}
