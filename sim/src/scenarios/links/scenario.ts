/**
 * A network that is slow or partial, but good enough. Each run tells one story without other faults, so that nothing
 * excuses a failed call or a lost lock.
 */
import { runDensePhase } from "../dense.ts";
import { ledger } from "../overload/caller.ts";
import { awaitRecovery } from "../recovery.ts";
import type { Scenario } from "../scenario.ts";
import { catchUpFromAfar, FAR_OPTIONS } from "./far-follower.ts";
import { callThroughFollowers } from "./only-followers.ts";
import { sendOverSlowClientLink, sendOverSlowRelay } from "./slow-link.ts";

const STORIES = [
  { name: "a client that reaches only followers", tell: callThroughFollowers, options: { machines: [ledger] } },
  { name: "a slow link of a client", tell: sendOverSlowClientLink, options: {} },
  { name: "a slow link of a relay", tell: sendOverSlowRelay, options: {} },
  { name: "a far follower", tell: catchUpFromAfar, options: FAR_OPTIONS },
] as const;
const FAULTS_MS = 500;

export const links: Scenario = {
  name: "links",
  // Only sockets have a bandwidth.
  needsSockets: true,
  steps: [],
  // Every name starts with this, so all limits keep their defaults.
  keeps: [""],
  events: STORIES.map(({ name }) => name),
  async run(run) {
    const { name, tell, options } = STORIES[run.plan.turn % STORIES.length]!;
    const cluster = await run.startCluster(options);
    await runDensePhase(run, cluster);
    await tell(run, cluster);
    run.hit(name);
    await run.disturb({ ms: FAULTS_MS, clusters: [cluster] });
    await awaitRecovery(cluster);
  },
};
