/// Chapter 12: a chat room, with a waiting read for its lines and a watch for their
/// number.
#include <kommander/service.hpp>

#include <cstdint>
#include <iostream>
#include <string>

struct say {
  std::string text;
};
KOMMANDER_FIELDS(say, text)

struct get_lines {
  std::uint64_t after = 0;
};
KOMMANDER_FIELDS(get_lines, after)

struct get_count {};
KOMMANDER_FIELDS(get_count)

struct room {
  kommander::table<std::uint64_t, std::string> lines;

  void on(const say& request) {
    lines.put(lines.size() + 1, request.text);
  }

  std::uint64_t on(const get_count&) const {
    return lines.size();
  }

  auto on(const get_lines& request) const {
    if (request.after >= lines.size())
      throw kommander::not_yet{};
    return lines.list(100, request.after + 1);
  }
};
KOMMANDER_FIELDS(room, lines)
KOMMANDER_DURABLE(room, say, get_lines, get_count)

void run(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<room, say, get_lines, get_count>();
  auto chat = app.start_durable<room>(options);
  auto print_count = [](const kommander::failure_or<std::uint64_t>& count) {
    if (count)
      std::cout << *count << " lines" << std::endl;
    else
      std::cout << count.error().message << std::endl;
  };
  auto watch = chat.watch<room>("lobby", get_count{}, print_count);
  app.serve();
}

KOMMANDER_MAIN(run)
