/** Orders of events that random faults seldom produce. They run after the load, when waiting is cheap. */
import { routerOf } from "@quorate/client";
import { RANGES_ADDRESS, rangesCommands } from "@quorate/keyed";
import { PATIENT, STUCK_MS } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { ScenarioRun } from "../scenario.ts";
import { copyDisks, type Disks, type Saved, SLOW_FREEZE_MS, tryBackup } from "./copies.ts";
import type { GroupGhost } from "../mix/group-ghost.ts";
import { drawMove } from "../mix/movers.ts";
import { TOO_LATE_MS } from "../../../world/step-traps.ts";
import type { Lists } from "../workloads/lists.ts";

/** Shorter than a request waits for a silent node. */
const SILENT_MS = 1_900;

interface Parts {
  readonly cluster: VirtualCluster;
  readonly ghost: GroupGhost;
  readonly lists: Lists;
}

/** Lets one step arrive after the participants have asked for the outcome, while its sender still waits. */
export async function arriveTooLate(run: ScenarioRun, { cluster, ghost, lists }: Parts): Promise<void> {
  const random = run.random("too late");
  const kind = random.pick(["decide", "decide", "decide", "resolve", "resolve", "reserve", "import"] as const);
  const move = kind === "import" ? drawMove(ghost, random.pick(lists.targets), random) : null;
  const client = cluster.connect();
  cluster.stepTraps.delay(kind, 1, TOO_LATE_MS);
  await (move === null ? lists.appendToAll(client) : cluster.node(1).moveSlice(move));
  await run.world.sleep(20);
  await awaitRecovery(cluster);
  await client.close();
}

/** Lets a transaction and a move commit while their drivers do not know it. */
export async function hideCommits(run: ScenarioRun, { cluster, ghost, lists }: Parts): Promise<void> {
  const random = run.random("hidden commits");
  const client = cluster.connect();
  cluster.stepTraps.hideOutcome("decide", 1);
  await lists.appendToAll(client);
  const move = drawMove(ghost, random.pick(lists.targets), random);
  const disarm = cluster.stepTraps.hideOutcome("import", random.pick([1, Infinity]));
  if (move !== null) await cluster.node(1).moveSlice(move);
  disarm();
  await awaitRecovery(cluster);
  await client.close();
}

/** Saves backups in which one group is paused or frozen late. A commit is unresolved at the start, and another follows. */
export async function staggerBackups(run: ScenarioRun, { cluster, ghost, lists }: Parts): Promise<Saved[]> {
  const groups = lists.targets.flatMap((target) => ghost.findOwner(target)?.group ?? []);
  const client = cluster.connect();
  const saved: Saved[] = [];
  for (const slowGroup of [Math.min(...groups), Math.max(...groups), null]) {
    cluster.stepTraps.delay("resolve", 1, 100);
    await lists.appendToAll(client);
    if (slowGroup === null) cluster.stepTraps.delay("pause", 1, SLOW_FREEZE_MS);
    const backup = tryBackup(cluster, slowGroup);
    await run.world.sleep(SLOW_FREEZE_MS - 50);
    await lists.appendToAll(client);
    saved.push(...(await backup));
    await awaitRecovery(cluster);
  }
  await client.close();
  return saved;
}

/** Saves a backup while a node is silent. Every group keeps its majority, so nothing may wait for that node (R7). */
export async function saveWithSilentNode(run: ScenarioRun, { cluster, lists }: Parts): Promise<Saved[]> {
  const { world } = run;
  const silent = run.random("silent node").pick(cluster.nodes);
  silent.losePower();
  await world.sleep(SILENT_MS);
  // Earlier faults may have raised the election timeout (rule 21).
  for (const { id } of cluster.groups) await cluster.leader(id);
  const client = cluster.connect();
  await lists.appendToAll(client);
  const beganMs = world.nowMs;
  const saved = await tryBackup(cluster, null, null, STUCK_MS);
  if (saved.length === 0) run.fail("R7", `no backup succeeds while node ${silent.id} is silent`);
  if (world.hasDefaultLimits && world.nowMs - beganMs > SILENT_MS)
    run.fail("R7", `a backup waits for node ${silent.id}, which is silent`);
  await Promise.all([client.close(), silent.start()]);
  return saved;
}

/** Returns the disks at a moment when a transaction has committed, and is not resolved. */
export async function stopBeforeResolve(run: ScenarioRun, { cluster, lists }: Parts): Promise<Disks[]> {
  const client = cluster.connect();
  cluster.stepTraps.delay("resolve", 1, 30);
  await lists.appendToAll(client);
  const disks = copyDisks(cluster);
  await run.world.sleep(20);
  await awaitRecovery(cluster);
  await client.close();
  return [disks];
}

/** Returns disks on which a busy source still has a slice, and its target has changed it since. */
export async function cutDuringMove(run: ScenarioRun, { cluster, ghost, lists }: Parts): Promise<Disks[]> {
  const random = run.random("cut move");
  const move = drawMove(ghost, random.pick(lists.targets), random);
  if (move === null) return [];
  const client = cluster.connect();
  cluster.stepTraps.delay("import", 1, 100);
  const moved = cluster.node(1).moveSlice(move);
  await run.world.sleep(30);
  // This raises the revision of the source far above that of the target, as a heavy load would.
  const attempt = { id: "none", coordinator: move.from, beganAt: 100_000, patienceMs: 1 };
  const source = routerOf(client.client).callerOf(move.from);
  await source.call(RANGES_ADDRESS, rangesCommands.encode({ kind: "inquire", attempt }), PATIENT);
  const before = copyDisks(cluster);
  await moved;
  await lists.appendToAll(client);
  await run.world.sleep(30);
  await awaitRecovery(cluster);
  await client.close();
  return [
    { ...before, isFor: (group) => group === move.from },
    { ...copyDisks(cluster), isFor: (group) => group !== move.from },
  ];
}

/** Restarts the only node of a restored cluster when all groups but one have followed the plan of a repair. */
export function interruptRepair(run: ScenarioRun, copy: VirtualCluster): void {
  copy.stepTraps.delay("repair", 1, 100);
  copy.stepTraps.beforeNext("repair", () =>
    run.world.time.after(30, () => {
      run.hit("repair interrupted");
      run.spawn(copy.node(1).restart());
    }),
  );
}
