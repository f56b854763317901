import { stepCodec, TOPICS } from "@quorate/placement";
import { connect, type Quorate, startTestCluster } from "quorate";
import { createAskNode } from "../packages/cluster/src/groups/cluster-view.ts";
import { pause } from "../packages/cli/src/load.ts";
import { waitForGroups } from "./keyed-groups.ts";
import { keyedTimers } from "./timers-machine.mjs";

/** How late timers fire in an idle group whose leader changes again and again. */
export interface TimerDelays {
  readonly timers: number;
  readonly timerSeconds: number;
  /** The leader changes after each of these intervals. */
  readonly leaderChangeSeconds: number;
  readonly leaderChanges: number;
  /** The shortest and the longest time from the start of a timer until a client saw that it fired. */
  readonly shortestSeconds: number;
  readonly longestSeconds: number;
}

const KEYED_TIMERS_FILE = new URL("timers-machine.mjs", import.meta.url);
/** Number of timers. They are started one after the other, during the first interval. */
const TIMERS = 10;
/** The leader changes a little earlier than a timer needs. */
const CHANGES_PER_TIMER = 6 / 5;

/** Measures timers of `timerSeconds` in the only group of a cluster. Nothing else uses the group. */
export async function measureTimers(folder: string, timerSeconds: number): Promise<TimerDelays> {
  await using cluster = await startTestCluster({ folder, groups: 1, machines: [KEYED_TIMERS_FILE] });
  await using quorate = connect(cluster.endpoints);
  const leaderChangeSeconds = timerSeconds / CHANGES_PER_TIMER;
  const startAndWait = async (_: unknown, index: number): Promise<number> => {
    const timer = quorate.keyed(keyedTimers).at(`timer-${index}`);
    await pause((index * leaderChangeSeconds * 1_000) / TIMERS);
    await timer.call(timerSeconds * 1_000);
    const startedMs = performance.now();
    for await (const { fired } of timer.watch()) if (fired > 0) break;
    return (performance.now() - startedMs) / 1_000;
  };
  let isOver = false;
  const fired = Promise.all(Array.from({ length: TIMERS }, startAndWait)).finally(() => (isOver = true));
  let leaderChanges = 0;
  const changeLeaders = async (): Promise<void> => {
    for (;;) {
      await Promise.race([pause(leaderChangeSeconds * 1_000), fired]);
      if (isOver) return;
      await changeLeader(quorate);
      leaderChanges += 1;
    }
  };
  const [seconds] = await Promise.all([fired, changeLeaders()]);
  const rounded = (value: number): number => Math.round(10 * value) / 10;
  return {
    timers: TIMERS,
    timerSeconds,
    leaderChangeSeconds: rounded(leaderChangeSeconds),
    leaderChanges,
    shortestSeconds: rounded(Math.min(...seconds)),
    longestSeconds: rounded(Math.max(...seconds)),
  };
}

/** Hands over the leadership of the only keyed group, as the placement controller does it. */
async function changeLeader(quorate: Quorate): Promise<void> {
  const { groups } = await waitForGroups(quorate, (keyed) => (keyed.groups[0]?.leader ?? 0) !== 0);
  const { group, leader, membership, voters } = groups[0]!;
  const to = voters.find(({ member, hasCaughtUp }) => hasCaughtUp && member.node !== leader)!.member.node;
  const step = { kind: "hand-over", group, leader, slot: membership.slot, why: "a benchmark", to } as const;
  await createAskNode(quorate.client)(leader, TOPICS.step, stepCodec.encode(step));
}
