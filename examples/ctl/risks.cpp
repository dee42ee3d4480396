#include "risks.hpp"

#include "cluster_snapshot.hpp"
#include "commands.hpp"

#include <unistd.h>

#include <iostream>

namespace ctl {

using namespace kommander;

void confirm_risks(cluster_connection& cluster, const options& opts, const planned_action& action,
                   const std::string& question) {
  if (opts.yes)
    return;
  auto diagnosed = diagnose(cluster, diagnosis_request_for(action));
  auto risk = assess_risk(action, diagnosed, cluster.read(get_partition_map{}));
  auto risks = join(risk.risks, " ");
  if (!question.empty())
    return confirm(opts, risks + " " + question);
  auto prompt = risk.effect + " " + risks + " Continue?";
  switch (risk.verdict) {
    case risk_verdict::safe: break;
    case risk_verdict::risky:
      if (isatty(STDIN_FILENO) != 0)
        confirm(opts, prompt);
      else
        std::cerr << "Warning: " << escaped(risks) << '\n';
      break;
    case risk_verdict::dangerous: confirm(opts, prompt); break;
    case risk_verdict::impossible:
      // The cluster has the last word, because the obstacle may be just an election. But this verdict hides any danger.
      if (action.kind == admin_action::replication)
        confirm(opts, prompt);
  }
}

} // namespace ctl
