/// ledger-node: a node with the ledger as its state machine, and otherwise the options of kommander-server.
#include "ledger.hpp"

#include <kommander/service.hpp>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iostream>

namespace {

using namespace kommander;
using namespace test_ledger;

/// Writes one line "partition last entries hash" per partition. The final rename makes the file appear atomically.
void write_digests(const digests& all, const std::string& path) {
  auto temporary = path + ".new";
  std::ofstream out{temporary, std::ios::trunc};
  for (const auto& next : all)
    out << to_string(next.partition) << ' ' << to_string(next.last) << ' ' << next.entries << ' ' << std::hex
        << next.hash << std::dec << '\n';
  out.close();
  if (!out.good() || std::rename(temporary.c_str(), path.c_str()) != 0)
    std::cerr << "cannot write the digest file " << path << '\n';
}

void run(service& app) {
  if (!app.option("apply-log").empty())
    std::filesystem::create_directories(app.option("apply-log"));
  auto actor = spawn_ledger(app.system(), app.option("apply-log"));
  auto report = [&] {
    caf::scoped_actor self{app.system()};
    if (const auto& path = app.option("digest-file"); !path.empty())
      self->request(actor, caf::infinite, get_digests{})
        .receive([&](const digests& all) { write_digests(all, path); },
                 [](const caf::error&) { std::cerr << "the ledger has ended, and has no digests\n"; });
  };
  machine_handle machine{actor};
  machine.name = "ledger";
  app.start(machine);
  app.serve(report);
  report();
  caf::anon_send_exit(actor, caf::exit_reason::user_shutdown); // the ledger may be retrying a write
}

} // namespace

KOMMANDER_MAIN(run,
               .options = {{"apply-log", "DIRECTORY",
                            "One file per partition, with the entries applied since the start."},
                           {"digest-file", "FILE", "A hash of each partition, written on SIGUSR1 and at the end."}},
               .machine = service_machine{"ledger"}, .logs_to_stdout = true)
