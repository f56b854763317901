import { MAIN_GROUP } from "@quorate/ranges";
import { runnerFaultsOf } from "../../../world/runners.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import { KEYED_GROUPS, type Slowness, type Stage } from "./stage.ts";

const STARVED: Slowness = { stopped: 0.88, busy: 0.02 };
/** A stalled disk or runner is noticed within the first time, and a slow node within the second. */
const STALL_MS = 9_000;
const SLOW_MS = 18_000;
/** Long enough for the placement to balance the leaders. */
const BALANCE_MS = 12_000;
const FAR_MS = 40;

export const STORIES: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  "a starved leader": starveLeader,
  "runners that stand still": freezeRunners,
  "a disk that hangs": hangDisk,
  "a slowness that follows the leader": chaseLeader,
  "an overloaded leader": (stage) => keepLeader(stage, { stopped: 0, busy: 0.9 }, null),
  "a leader with starved followers": (stage) => keepLeader(stage, STARVED, { stopped: 0.7, busy: 0.15 }),
  // Each process waits nine times as long as it computes.
  "an overloaded leader on a busy machine": (stage) =>
    keepLeader(stage, { stopped: 0.81, busy: 0.09 }, { stopped: 0.135, busy: 0.015 }),
};

async function starveLeader(stage: Stage): Promise<void> {
  const leader = await stage.cluster.leader();
  const recover = stage.slowDown((node) => (node === leader ? STARVED : null));
  await stage.within("K21", SLOW_MS, () => stage.findLeadership(leader));
  recover();
  await stage.throughout("K22", BALANCE_MS, () => stage.findLeadership(leader));
}

async function freezeRunners(stage: Stage): Promise<void> {
  // Otherwise the placement might move the room's group between the two stalls.
  await stage.cluster.world.sleep(BALANCE_MS);
  await stage.callRoom();
  const leader = await stage.findRoomLeader();
  for (const limitMs of [STALL_MS, 2 * STALL_MS]) {
    for (const runner of runnerFaultsOf(leader.process!.clock).living) runner.freeze();
    await stage.finishes("K21", limitMs, "a call of a room", stage.callRoom());
  }
  await stage.within("K21", STALL_MS, () => stage.findLeadership(leader, KEYED_GROUPS));
  await stage.within("K20", 0, () => (isReady(leader) ? `node ${leader.id} is ready` : ""));
  await stage.throughout("K22", BALANCE_MS, () => stage.findLeadership(leader, KEYED_GROUPS));
}

async function hangDisk(stage: Stage): Promise<void> {
  const { nodes } = stage.cluster;
  const sick = stage.random.pick(nodes);
  const findWrongReport = (hangs: boolean): string => {
    const disk = `the disk of node ${sick.id} ${hangs ? "hangs" : "works"}`;
    const wrong = nodes.find((node) => node.assembled.health.report.isDiskStalled !== (hangs && node === sick));
    if (wrong !== undefined) return `${disk}, but node ${wrong.id} reports its own disk wrongly`;
    if (isReady(sick) === hangs) return `${disk}, but its readiness says otherwise`;
    const lacksVote = nodes.some((node) => node.replica()!.state().voterLag === Infinity);
    return lacksVote === hangs ? "" : `${disk}, but the leader says otherwise`;
  };
  const resume = sick.disk.stall();
  await stage.within("K20", STALL_MS, () => findWrongReport(true));
  resume();
  await stage.within("K20", STALL_MS, () => findWrongReport(false));
  await stage.throughout("K20", STALL_MS, () => findWrongReport(false));
}

/** As with equal CPU limits that suffice only for a follower. No node may get the leadership a second time. */
async function chaseLeader(stage: Stage): Promise<void> {
  const { nodes } = stage.cluster;
  const leaders: number[] = [];
  const recover = stage.slowDown((node) => (leads(node) ? STARVED : null));
  await stage.throughout("K22", 2 * SLOW_MS, () => {
    const id = nodes.find(leads)?.id;
    if (id !== undefined && id !== leaders.at(-1)) leaders.push(id);
    return new Set(leaders).size < leaders.length ? `the leaders were ${leaders.join(", ")}` : "";
  });
  recover();
}

/** No other node would lead better. In some runs, the followers are also far away. */
async function keepLeader(stage: Stage, ofLeader: Slowness, ofFollowers: Slowness | null): Promise<void> {
  const { cluster } = stage;
  const leader = await cluster.leader();
  const moveCloser = cluster.world.delay(leader, cluster.others(leader), stage.random.pick([0, FAR_MS]));
  const recover = stage.slowDown((node) => (node === leader ? ofLeader : ofFollowers));
  await stage.throughout("K22", SLOW_MS, () => {
    const shy = cluster.nodes.find(({ assembled }) => assembled.health.report.avoidsLeading);
    return shy && `node ${shy.id} avoids leading`;
  });
  recover();
  moveCloser();
}

function leads(node: VirtualNode): boolean {
  return node.openBallotIn(MAIN_GROUP) > 0;
}

function isReady({ assembled }: VirtualNode): boolean {
  return assembled.whyNotReady() === "";
}
