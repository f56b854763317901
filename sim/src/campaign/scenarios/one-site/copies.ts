import { QuorateError } from "@quorate/base";
import { FREEZE_TOPIC, freezeCodec, GroupMachines, promiseOf } from "@quorate/cluster";
import { MemoryDisk, openSalvage, type Salvaged, type SalvagedFolder, salvageGroup } from "@quorate/log";
import type { Composite, MachineDefinition, Shape } from "@quorate/machine";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import { planSalvage, restoreFolders } from "@quorate/server/portable";
import { openBackup, saveBackup, writeBackup } from "../../clients/backup-file.ts";
import type { Observer } from "../../../world/facts/observer.ts";
import type { ClusterOptions, VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { GroupGhost } from "../mix/group-ghost.ts";
import type { Copy } from "../workloads/workload.ts";

/** Long enough for a coordinator to forget a commit. */
export const SLOW_FREEZE_MS = 500;

/** A saved file, with what it must have. */
export interface Saved extends Copy {
  readonly bytes: Uint8Array;
}

/** The disks of all nodes at one moment. */
export interface Disks {
  readonly atMs: number;
  readonly disks: readonly MemoryDisk[];
  /** Whether a group may continue from these disks. By default, all may. */
  readonly isFor?: (group: number) => boolean;
}

/**
 * Saves a backup, unless faults prevent it. The request to freeze `slowGroup` is held back for `SLOW_FREEZE_MS`.
 *
 * @param silentGroup - makes the backup partial. This group keeps working, but gets no request of the backup.
 */
export async function tryBackup(
  cluster: VirtualCluster,
  slowGroup: number | null,
  silentGroup: number | null = null,
  timeoutMs: number = silentGroup === null ? 3_000 : 1_000,
): Promise<Saved[]> {
  const { world, endpoints } = cluster;
  const client = cluster.connect();
  const wholeAtMs = world.nowMs;
  const held = world.hold((packet) => {
    if (packet.from !== client || packet.kind !== "request" || packet.frame.kind !== "node-request") return false;
    if (packet.frame.topic !== FREEZE_TOPIC) return false;
    const isSlow = freezeCodec.decode(packet.frame.content) === slowGroup;
    if (isSlow) world.time.after(SLOW_FREEZE_MS, () => held.end());
    return isSlow;
  });
  if (slowGroup === null) held.end();
  const isWhole = silentGroup === null;
  const dropped = world.drop(
    (packet) =>
      packet.from === client &&
      packet.kind === "request" &&
      "group" in packet.frame &&
      packet.frame.group === silentGroup,
  );
  try {
    const bytes = await saveBackup(client, client.process.clock, endpoints, timeoutMs, !isWhole);
    return [{ bytes, isBackup: isWhole, wholeAtMs: isWhole ? wholeAtMs : null, survivors: [] }];
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return [];
  } finally {
    held.end();
    dropped.end();
    await client.close();
  }
}

/** Adds the states of the keyed groups in a partial backup, all of which its restore must keep. */
export async function withSurvivors(
  cluster: VirtualCluster,
  saved: Saved,
  machines: readonly MachineDefinition<Shape>[],
): Promise<Saved> {
  const known = cluster.node(1).assembled.keyedGroups.known!;
  const groupMachines = new GroupMachines({ machines, skippedRequests: [], onFault: () => undefined });
  const { process } = cluster.connect();
  const read = await openBackup(saved.bytes, process.clock);
  const survivors: Composite[] = [];
  await read(async ({ head: { group } }, chunks) => {
    if (group < FIRST_KEYED_GROUP) return;
    const restore = groupMachines.composeKeyedGroup(group, known).restore();
    for (const chunk of chunks) restore.push(chunk);
    survivors.push(restore.end());
  });
  process.end();
  return { ...saved, survivors };
}

/** Returns the disks as they would be if all nodes were killed now. */
export function copyDisks({ world, nodes }: VirtualCluster): Disks {
  const disks = nodes.map(({ disk }) => disk.memory.copy((run) => world.time.after(0, run)));
  for (const disk of disks) disk.kill();
  return { atMs: world.nowMs, disks };
}

/** Does what `quorate snapshot save --data` does. Of several moments, each group gets one disk of one moment. */
export async function saveDisks(
  run: ScenarioRun,
  cluster: VirtualCluster,
  ghost: GroupGhost,
  moments: readonly Disks[],
  machines: readonly MachineDefinition<Shape>[],
): Promise<Saved> {
  const open = (disk: MemoryDisk): Promise<SalvagedFolder> => promiseOf((done) => openSalvage(disk, done));
  const opened = await Promise.all(moments.map(({ disks }) => Promise.all(disks.map(open))));
  const all = opened.flat();
  const ofGroup = (group: number): SalvagedFolder =>
    run.random(`disk of ${group}`).pick(opened.filter((_, index) => moments[index]!.isFor?.(group) ?? true).flat());
  const mixed: SalvagedFolder = {
    identity: all[0]!.identity,
    find: (group) => ofGroup(group).find(group),
    readSnapshot: (group, push, done) => ofGroup(group).readSnapshot(group, push, done),
  };
  const folders = moments.length === 1 ? all : [mixed];
  const plan = (await planSalvage(folders, { machines, skippedSteps: [], savedAt: "" }))!;
  const bytes = await writeBackup(plan.snapshots);
  const isWhole = moments.length === 1 && plan.incompleteGroups.length + plan.missingGroups.length === 0;
  const survivors = await readSurvivors(cluster, ghost, folders, plan.snapshots.length - 1, machines);
  if (survivors.length > 0 && !isWhole) run.hit("logs cut at known states");
  return { bytes, isBackup: false, wholeAtMs: isWhole ? moments[0]!.atMs : null, survivors };
}

async function readSurvivors(
  cluster: VirtualCluster,
  ghost: GroupGhost,
  folders: readonly SalvagedFolder[],
  groupCount: number,
  machines: readonly MachineDefinition<Shape>[],
): Promise<Composite[]> {
  const known = cluster.node(1).assembled.keyedGroups.known!;
  const groupMachines = new GroupMachines({ machines, skippedRequests: [], onFault: () => undefined });
  const survivors: Composite[] = [];
  for (const [index, { firstMembers }] of known.groups.slice(0, groupCount).entries()) {
    const group = FIRST_KEYED_GROUP + index;
    const empty = groupMachines.composeKeyedGroup(group, known);
    const salvaged = await promiseOf<Salvaged | null>((done) =>
      salvageGroup(folders, group, empty, firstMembers, done),
    );
    if (salvaged === null) continue;
    // A disk may have entries that were never chosen.
    if (!ghost.hasReached(group, salvaged.head.slot, salvaged.head.digest)) return [];
    survivors.push(salvaged.composite);
  }
  return survivors;
}

/** Restores a saved file into a new cluster of one node. */
export async function startCopy(
  run: ScenarioRun,
  { bytes }: Saved,
  options: ClusterOptions,
  observers: readonly Observer[],
): Promise<VirtualCluster> {
  const { world } = run;
  // The checks of the log need its whole history.
  const copy = run.createCluster({ ...options, nodes: 1, setup: { createChecker: null, wire: true } });
  for (const observer of observers) copy.observe(observer);
  const node = copy.node(1);
  const reader = copy.connect();
  const read = await openBackup(bytes, reader.process.clock);
  const nowMs = Math.floor(node.clocks.wallMs());
  const disk = new MemoryDisk({ runLater: (later) => world.time.after(0, later) });
  const groupCount = (await read()).length - 1;
  const members = [{ node: 1, incarnation: nowMs }];
  await restoreFolders({ cluster: copy.name, members, groupCount, nowMs, diskOf: () => disk, read });
  reader.process.end();
  node.disk.replaceBy(disk);
  return copy.start();
}
