/// Chapter 9: the ticket shop as a service, with an option of its own, a real effect and
/// an exit status.
#include "tickets.hpp"

#include <kommander/service.hpp>

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>

using namespace tickets;

void sync_to_disk(const std::filesystem::path& path) {
  auto file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  auto is_synced = ::fsync(file) == 0;
  ::close(file);
  if (!is_synced)
    throw std::runtime_error{"cannot sync " + path.string() + ": check its disk"};
}

/// Syncs the mail to disk before returning. If this throws, the library retries the call.
void write_ticket(const std::filesystem::path& directory, const mail& ticket,
                  const kommander::effect_info& info) {
  auto draft = directory / ("." + info.id);
  std::ofstream file{draft};
  file << "To " << ticket.customer << ": " << info.actor.name << ", seat " << ticket.seat
       << "\n";
  if (!file.flush())
    throw std::runtime_error{"cannot write into " + directory.string()
                             + ": create this directory, or change --mail-dir"};
  sync_to_disk(draft);
  std::filesystem::rename(draft, directory / info.id);
  sync_to_disk(directory);
}

void run(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<concert, reserve, pay, get_seat, await_seat>();
  options.offer_http<wallet, deposit, get_balance>();
  options.on_effect<mail>(std::bind_front(write_ticket, app.option("mail-dir")));
  app.start_durable<concert, wallet>(options);
  app.serve();
}

KOMMANDER_MAIN(run, .options = {{"mail-dir", "DIRECTORY",
                                 "Spool directory of the mail server.", "mails"}})
