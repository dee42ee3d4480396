#include "net/http/server.hpp"

#include <algorithm>
#include <csignal>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/caf/http_port.hpp"
#include "net/http/page.hpp"
#include "net/http/process_request.hpp"
#include "net/log.hpp"
#include "net/middleman/socket.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

/// Time until the first request of a connection, and between two requests.
constexpr auto greeting_time_max = 5s;
constexpr auto idle_time_max = 15s;

/// Connections above `http_connections_max` while an idle one is being closed.
constexpr std::size_t surplus_max = 16;

/// Bytes of a body besides its payloads. Base64 adds a third.
constexpr std::size_t body_slack_bytes = std::size_t{64} << 10;

/// State of the request that this thread serves. httplib passes no context to its handlers.
struct visit {
  http_connection& connection;
  found_route route;
  bool wants_events = false;
};

thread_local visit* present_visit = nullptr;

void refuse(httplib::Response& answer, const problem& why) {
  answer.status = why.http;
  answer.set_content(problem_text(why), "application/problem+json");
  answer.set_header("Connection", "close"); // the body may not have been read
  if (why.http == 401)
    answer.set_header("WWW-Authenticate", "Bearer");
  if (why.http == 503)
    answer.set_header("Retry-After", "1");
}

/// Carries out `action`, and turns everything that it throws into an answer.
template <class Action>
bool guarded(httplib::Response& answer, Action action) {
  try {
    action();
    return true;
  } catch (const problem& why) {
    refuse(answer, why);
  } catch (const std::exception& e) {
    network_log()->error("HTTP: a request has failed: {}", e.what());
    refuse(answer, {500, status::errored, e.what()});
  }
  return false;
}

/// Returns the function with which httplib gets a body piece by piece.
auto pieces_of(std::function<std::optional<std::string>()> next) {
  return [next = std::move(next)](std::size_t, httplib::DataSink& sink) {
    try {
      auto piece = next();
      if (!piece)
        sink.done();
      else if (!piece->empty())
        return sink.write(piece->data(), piece->size());
      return true;
    } catch (const problem& why) {
      network_log()->warn("HTTP: an answer is incomplete: {}", why.reason);
    } catch (const std::exception& e) {
      network_log()->error("HTTP: an answer is incomplete: {}", e.what());
    }
    return false;
  };
}

} // namespace

http_server::http_server(const node_access& node, http_port port)
  : node_{node},
    port_{std::move(port)},
    body_bytes_max_{port_.config.payload_bytes_max / 3 * 4 + body_slack_bytes},
    watch_{node, port_.rules.rights == client_rights::administration},
    events_{node} {
  prepare_engine();
}

http_server::~http_server() {
  ::close(port_.socket);
}

void http_server::prepare_engine() {
  struct sigaction before {};
  ::sigaction(SIGPIPE, nullptr, &before);
  engine_ = std::make_unique<http_engine>(); // sets the handler of SIGPIPE, which belongs to the application
  ::sigaction(SIGPIPE, &before, nullptr);
  engine_->set_payload_max_length(body_bytes_max_);
  engine_->set_default_headers({{"Cache-Control", "no-store"},
                                {"X-Content-Type-Options", "nosniff"},
                                {"Referrer-Policy", "no-referrer"},
                                {"Cross-Origin-Resource-Policy", "same-origin"}});
  engine_->set_pre_routing_handler([this](const httplib::Request& request, httplib::Response& result) {
    return admit(request, result) ? httplib::Server::HandlerResponse::Unhandled
                                  : httplib::Server::HandlerResponse::Handled;
  });
  auto handler = [this](const httplib::Request& request, httplib::Response& result) { answer(request, result); };
  engine_->Get("/.*", handler);
  engine_->Post("/.*", handler);
  engine_->set_error_handler([](const httplib::Request&, httplib::Response& result) {
    if (result.body.empty())
      refuse(result, bad_input("the request cannot be read", result.status));
  });
}

// -- requests ---------------------------------------------------------------------------------------------------------

/// Called before the body is read.
bool http_server::admit(const httplib::Request& request, httplib::Response& result) {
  return guarded(result, [&] {
    auto& now = *present_visit;
    now.route = find_route(request.method, request.path);
    if (auto refused = refuse_request(request, now.route.route->right, port_.rules, now.connection.has_certificate()))
      throw problem{*std::move(refused)};
  });
}

void http_server::answer(const httplib::Request& request, httplib::Response& result) {
  guarded(result, [&] {
    auto& now = *present_visit;
    const auto& route = *now.route.route;
    if (route.answer == nullptr) {
      if (events_.is_full())
        throw problem{503, status::errored,
                      "this node has " + std::to_string(event_streams::streams_max) + " event streams: close one"};
      now.wants_events = request.method == "GET";
      if (now.wants_events)
        now.connection.drop_answers();
      return;
    }
    http_question question{request, std::move(now.route.path), {request.body, route.fields}};
    auto found = route.answer({node_, ready_, watch_, copies_, port_.config}, question);
    result.status = found.status;
    for (const auto& [name, value] : found.headers)
      result.set_header(name, value);
    if (found.next)
      return result.set_chunked_content_provider(found.type, pieces_of(std::move(found.next)));
    result.set_content(found.content, found.type);
    if (found.type.starts_with("text/html"))
      result.set_header("Content-Security-Policy", page_policy());
  });
}

bool http_server::serve(const std::shared_ptr<http_connection>& connection) {
  for (auto patience = std::chrono::milliseconds{greeting_time_max}; !stops_; patience = idle_time_max) {
    auto raw = connection->read_head(patience);
    if (!raw)
      return false;
    request_head head;
    if (auto refused = read_request_head(*raw, body_bytes_max_, head)) {
      auto text = answer_with(*refused);
      connection->write(text.data(), text.size());
      return false;
    }
    connection->begin(std::move(head.text), head.body_bytes);
    visit now{*connection, {}};
    present_visit = &now;
    auto closes = !head.keeps_alive || count_ > http_connections_max / 2; // others may wait for a thread
    auto is_good = process_request(*engine_, *connection, closes);
    present_visit = nullptr;
    if (now.wants_events) {
      events_.add(connection);
      return true;
    }
    if (!is_good || closes || connection->has_unread_body())
      return false;
  }
  return false;
}

void http_server::attend(connection_thread& one) noexcept {
  auto is_stream = false;
  try {
    is_stream = serve(one.connection);
  } catch (const problem&) { // the node has stopped
  } catch (const std::exception& e) {
    network_log()->error("HTTP: a connection ends: {}", e.what());
  }
  if (!is_stream)
    one.connection->end();
  --count_;
  one.has_ended = true;
}

// -- connections ------------------------------------------------------------------------------------------------------

void http_server::run() noexcept {
  try {
    std::thread watching{[this] { watch_.run(); }};
    std::thread streaming{[this] { events_.run(); }};
    while (!stops_)
      try {
        accept_next();
      } catch (const std::exception& e) { // no memory, or no thread
        network_log()->error("HTTP: a connection is refused: {}", e.what());
        std::this_thread::sleep_for(100ms);
      }
    watch_.stop();
    events_.stop();
    for (auto& one : threads_)
      one.connection->cut();
    for (auto& one : threads_)
      one.thread.join();
    threads_.clear();
    watching.join();
    streaming.join();
  } catch (const std::exception& e) {
    network_log()->error("HTTP: the port at {} does not work: {}", to_string(port_.where), e.what());
  }
}

void http_server::stop() noexcept {
  stops_ = true;
  ::shutdown(port_.socket, SHUT_RDWR);
}

void http_server::accept_next() {
  pollfd entry{port_.socket, POLLIN, 0};
  auto ready = ::poll(&entry, 1, 1000);
  reap();
  if (ready <= 0 || stops_)
    return;
  auto socket = ::accept4(port_.socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (socket < 0) {
    std::this_thread::sleep_for(20ms); // perhaps no descriptor is left
    return;
  }
  tune(socket, {});
  auto connection =
    std::make_shared<http_connection>(socket, port_.tls ? port_.tls->make(channel_side::accepting, {}, {}) : nullptr);
  if (count_ >= http_connections_max)
    make_room();
  if (count_ >= http_connections_max + surplus_max)
    return; // closes it
  auto& next = threads_.emplace_back();
  next.connection = std::move(connection);
  ++count_;
  try {
    next.thread = std::thread{[this, &next] { attend(next); }};
  } catch (...) {
    threads_.pop_back();
    --count_;
    throw;
  }
}

/// Closes the oldest connection without a request, so that silent clients do not keep others out.
void http_server::make_room() {
  auto idle = std::ranges::find_if(
    threads_, [](const connection_thread& one) { return !one.has_ended && one.connection->is_waiting(); });
  if (idle != threads_.end())
    idle->connection->cut();
}

void http_server::reap() {
  for (auto one = threads_.begin(); one != threads_.end();)
    if (one->has_ended) {
      one->thread.join();
      one = threads_.erase(one);
    } else {
      ++one;
    }
}

} // namespace kommander::net
