/**
 * A network that is slow, partial or behind a balancer, but good enough. Each run tells one story without other faults, so that nothing
 * excuses a failed call or a lost lock.
 */
import { runDensePhase } from "../dense.ts";
import { ledger } from "../overload/caller.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { Scenario } from "../scenario.ts";
import { holdBehindBalancer } from "./behind-balancer.ts";
import { catchUpFromAfar, FAR_OPTIONS } from "./far-follower.ts";
import { callThroughFollowers } from "./only-followers.ts";
import { sendOverSlowClientLink, sendOverSlowRelay } from "./slow-link.ts";

const STORIES = [
  { name: "a client that reaches only followers", tell: callThroughFollowers, options: { machines: [ledger] } },
  { name: "a slow link of a client", tell: sendOverSlowClientLink, options: {} },
  { name: "a slow link of a relay", tell: sendOverSlowRelay, options: {} },
  { name: "a far follower", tell: catchUpFromAfar, options: FAR_OPTIONS },
] as const;
const BALANCER_STORY = { name: "holders behind a balancer", tell: holdBehindBalancer, options: { machines: [ledger] } };
/** It has many variants, so it takes every third turn. That number must be coprime to the number of the other stories. */
const BALANCER_EVERY = 3;
const FAULTS_MS = 500;

export const links: Scenario = {
  name: "links",
  // Only sockets have a bandwidth.
  needsSockets: true,
  steps: [],
  // Every name starts with this, so all limits keep their defaults.
  keeps: [""],
  events: [...STORIES, BALANCER_STORY].map(({ name }) => name),
  async run(run) {
    const { turn } = run.plan;
    const hasBalancer = turn % BALANCER_EVERY === 1;
    const { name, tell, options } = hasBalancer ? BALANCER_STORY : STORIES[turn % STORIES.length]!;
    const cluster = await run.startCluster(options);
    await runDensePhase(run, cluster);
    await tell(run, cluster);
    run.hit(name);
    await run.disturb({ ms: FAULTS_MS, clusters: [cluster] });
    await awaitRecovery(cluster);
  },
};
