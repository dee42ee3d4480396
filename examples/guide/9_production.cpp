/// Chapter 9: the ticket shop as a service, with an option of its own, a real effect and an exit status.
#include "tickets.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>

using namespace tickets;

struct service_config : kommander::application_config {
  service_config() {
    opt_group{custom_options_, "global"}.add(mail_dir, "mail-dir", "directory from which the mail server takes mails");
  }

  std::string mail_dir = "mails";
};

void sync_to_disk(const std::filesystem::path& path) {
  auto file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  auto is_synced = ::fsync(file) == 0;
  ::close(file);
  if (!is_synced)
    throw std::runtime_error{"cannot sync " + path.string() + ": check its disk"};
}

/// The mail is on the disk before the handler returns. After an exception, the library repeats the call.
void write_ticket(const std::filesystem::path& directory, const mail& ticket, const kommander::effect_info& about) {
  auto draft = directory / ("." + about.id);
  std::ofstream file{draft};
  file << "To " << ticket.customer << ": " << about.actor.name << ", seat " << ticket.seat << "\n";
  if (!file.flush())
    throw std::runtime_error{"cannot write into " + directory.string()
                             + ": create this directory, or change --mail-dir"};
  sync_to_disk(draft);
  std::filesystem::rename(draft, directory / about.id);
  sync_to_disk(directory);
}

int exit_status = EXIT_SUCCESS; // CAF 0.17 ignores the result of `serve`

void fail(const kommander::failure& why) {
  std::cerr << why.message << std::endl;
  exit_status = EXIT_FAILURE;
}

void serve(caf::actor_system& system, const service_config& config) {
  kommander::durable_options options;
  options.offer_http<concert, reserve, pay, get_seat>();
  options.offer_http<wallet, deposit, get_balance>();
  options.on_effect<mail>(std::bind_front(write_ticket, config.mail_dir));
  auto shop = kommander::spawn_durable<concert, wallet>(system, config.raft, options);
  if (!shop)
    fail(shop.error());
  else if (auto stopped = shop->serve_until_signal(); !stopped)
    fail(stopped.error());
}

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  return caf::exec_main(serve, argc, argv) == EXIT_SUCCESS ? exit_status : EXIT_FAILURE;
}
