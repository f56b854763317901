import type { Core } from "./core.ts";
import type { Election } from "./election/election.ts";
import type { EngineActions } from "./engine-actions.ts";
import type { NodeReport } from "./node-report.ts";

/** Handles the reports of the host about other nodes (rule 27). */
export function hearNodes(
  core: Core,
  election: Election,
  actions: EngineActions,
  reports: readonly NodeReport[],
): void {
  for (const report of reports) {
    const { node, incarnation, isAlive, claimedBallot } = report;
    const { leadership } = actions;
    if (leadership !== null && core.isMember(node, incarnation)) {
      core.peers.recordReport(report);
      // A quorum has promised the higher ballot. So nothing more can be chosen in the ballot of
      // this node.
      if (isAlive && claimedBallot > leadership.ballot) actions.resign("another node leads in a higher ballot", 0);
    }
    election.hear(report);
  }
}
