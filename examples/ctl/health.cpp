// Commands for scripts: their exit status says whether the cluster takes writes, and whether nodes can stop.
#include "commands.hpp"
#include "survey.hpp"

#include <thread>

namespace ctl {

using namespace kommander;

void show_health(const options& line) {
  session cluster{line.where};
  auto found = diagnose(cluster);
  std::vector<partition_id> closed;
  for (const auto& partition : found.partitions)
    if (!takes_writes(partition.health))
      closed.push_back(partition.partition);
  screen out;
  if (line.json) {
    out.write_json({{"takes_writes", found.takes_writes()}, {"findings", findings_json(cluster, found.findings)}});
  } else {
    if (found.takes_writes())
      out.write("All partitions take writes.", tone::good);
    else
      out.write("No writes in " + (closed.empty() ? "any partition" : partitions_text(closed)) + ".", tone::bad);
    write_findings(out, found.findings);
  }
  if (!found.takes_writes())
    throw ending{exit_status::refused, {}};
}

void can_stop(const options& line) {
  session cluster{line.where};
  get_diagnosis question;
  std::vector<std::string> names;
  for (const auto& node : line.nodes) {
    question.without.push_back(cluster.find_member(node).id);
    names.push_back(cluster.name_of(question.without.back()));
  }
  progress news;
  auto verdict = diagnose(cluster, question).without;
  auto end = std::chrono::steady_clock::now() + line.timeout;
  while (!verdict.safe && line.waits && std::chrono::steady_clock::now() < end) {
    news.show("waiting: " + verdict.reason);
    std::this_thread::sleep_for(std::chrono::milliseconds{500});
    verdict = diagnose(cluster, question).without;
  }
  news.end();
  screen out;
  if (line.json)
    out.write_json({{"can_stop", verdict.safe}, {"reason", verdict.reason}});
  else if (verdict.safe)
    out.write(listed(names) + " can be stopped: each partition keeps a majority that has caught up.", tone::good);
  else
    out.write("Do not stop " + listed(names) + " yet: " + verdict.reason + ".", tone::bad, "! ");
  if (!verdict.safe)
    throw ending{exit_status::refused, {}};
}

} // namespace ctl
