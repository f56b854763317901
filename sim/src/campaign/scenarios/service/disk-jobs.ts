/** Jobs that inspect, damage, restore and replace disks. */
import { findNode, groupsOn, promiseOf, readClusterView } from "@quorate/cluster";
import { type FolderReport, inspectFolder, MemoryDisk, type UnitReport } from "@quorate/log";
import { MAIN_GROUP } from "@quorate/ranges";
import { restoreFolders } from "@quorate/server/portable";
import { openBackup, saveBackup } from "../../clients/backup-file.ts";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import { codeOf, insist } from "../patience.ts";
import { type Desk, type Job, restart, waitFor } from "./desk.ts";

const SMALL_DISK_BYTES = 4 << 20;
const BALLAST = new Uint8Array(50_000);

function copyDisk({ run }: Desk, { disk }: VirtualNode): MemoryDisk {
  return disk.memory.copy((step) => run.world.time.after(0, step));
}

function inspect(disk: MemoryDisk, onUnit: (unit: UnitReport) => void = () => undefined): Promise<FolderReport> {
  return promiseOf((done) => inspectFolder(disk, onUnit, done));
}

export const inspectDisk: Job = async (desk) => {
  const node = desk.random.pick(desk.cluster.nodes);
  const { durableTo } = node.replica()!.state();
  if (desk.random.below(2) === 0) await node.stop();
  else node.losePower();
  const { faults, groups, snapshots } = await inspect(copyDisk(desk, node));
  await restart(desk, node);
  if (faults.length > 0) return `node ${node.id} has an intact disk, but the inspection says: ${faults[0]!.why}`;
  const { slotTo, chosenTo } = groups.find(({ group }) => group === MAIN_GROUP)!;
  const slots = [slotTo, chosenTo, ...snapshots.map(({ group, slot }) => (group === MAIN_GROUP ? slot : 0))];
  return Math.max(...slots) < durableTo ? `the disk of node ${node.id} lacks slot ${durableTo}` : undefined;
};

/** The inspection must find damage in each kind of file. The node must repair its identity and its snapshots. */
export const damageDisk: Job = async (desk) => {
  const { random } = desk;
  const node = random.pick(desk.cluster.nodes);
  await node.stop();
  const units: UnitReport[] = [];
  const { snapshots } = await inspect(copyDisk(desk, node), (unit) => units.push(unit));
  // Damage in the last unit looks like a power loss.
  const unit = random.pick(units.filter(({ records }) => records.length > 0).slice(0, -2));
  const repairable = [
    ["identity", 30] as const,
    ...snapshots.map(({ file, bytes }) => [file, random.pick([20, bytes >> 1])] as const),
  ];
  const places = [...repairable, [unit.file, random.pick(unit.records).offset] as const, [unit.file, 20] as const];
  for (let count = 0; count < 4; count++) places.push([unit.file, random.below(unit.offset)]);
  for (const [file, position] of places) {
    const disk = copyDisk(desk, node);
    disk.flipBit(file, position, 0);
    const { faults, harmless } = await inspect(disk);
    if (faults.length + harmless.length === 0) return `the inspection misses damage at byte ${position} of ${file}`;
  }
  const bare = copyDisk(desk, node);
  const identities = ["identity", "identity.copy"];
  for (const file of identities) bare.overwrite(file, 0, new Uint8Array(8));
  if ((await inspect(bare)).faults[0]?.code !== "LOG_CORRUPT") return "the inspection misses damage in both identities";
  for (const file of identities) bare.deleteDurably(file);
  if ((await inspect(bare)).faults[0]?.code !== "WIPED") return "the inspection misses the loss of the identity";
  desk.cluster.observer.diskDamaged(node.id);
  for (const [file, position] of random.some(repairable)) node.disk.memory.flipBit(file, position, 0);
  await restart(desk, node);
  return undefined;
};

/** A restore must refuse a damaged file, and a folder that has data. */
export const misuseBackup: Job = async (desk) => {
  const { run, cluster, admin, random } = desk;
  const { clock } = admin.process;
  const bytes = await insist(run, () => saveBackup(admin, clock, cluster.endpoints, PATIENT.timeoutMs));
  const groupCount = (await (await openBackup(bytes, clock))()).length - MAIN_GROUP;
  const target = { cluster: "copy", members: [{ node: 1, incarnation: 1 }], groupCount, nowMs: 2e12 };
  const restore = async (file: Uint8Array, disk: MemoryDisk): Promise<string> =>
    codeOf(restoreFolders({ ...target, diskOf: () => disk, read: await openBackup(file, clock) }));
  const position = random.below(bytes.length);
  for (const damaged of [bytes.with(position, bytes[position]! ^ 1), bytes.slice(0, position)]) {
    const empty = new MemoryDisk({ runLater: (step) => run.world.time.after(0, step) });
    if ((await restore(damaged, empty)) === "" || empty.paths().includes("identity"))
      return `a backup of ${bytes.length} bytes was restored with damage at byte ${position}`;
  }
  const used = copyDisk(desk, random.pick(cluster.nodes));
  used.kill();
  const paths = used.paths().join();
  const code = await restore(bytes, used);
  return code === "BAD_OPTION" && used.paths().join() === paths ? undefined : `a restore over data got "${code}"`;
};

export const replaceDisk: Job = async (desk) => {
  const { cluster, admin, random } = desk;
  const node = random.pick(cluster.nodes);
  node.wipe();
  await cluster.join(node);
  const incarnation = node.assembled.incarnation();
  await waitFor(desk, async () => {
    const { catalog, groups } = await readClusterView(admin, PATIENT);
    const voters = groupsOn(groups, node.id).flatMap((group) => group.voters.map(({ member }) => member));
    const own = voters.filter((member) => member.node === node.id && member.incarnation === incarnation);
    return findNode(catalog, node.id).incarnation === incarnation && own.length === MAIN_GROUP + catalog.groups.length;
  });
  await waitFor(desk, () => node.assembled.placement.hasCaughtUp());
  await cluster.changeMembers("transfer", node);
  const shown = node.assembled.placement.liveReplicas().map(({ group }) => group);
  return shown.includes(MAIN_GROUP) ? undefined : `node ${node.id} shows the groups ${shown.join(", ")}`;
};

/** On small disks, overwrites must go on. Once data has filled them, deletes must get through, and end the refusals. */
export const shrinkDisks: Job = async (desk) => {
  const { cluster, admin } = desk;
  const store = admin.keyspace("spare");
  const put = (key: number): Promise<string> => codeOf(store.put(`ballast/${key}`, BALLAST, PATIENT));
  const undos = cluster.nodes.map(({ disk }) => disk.fill({ freeBytes: SMALL_DISK_BYTES, copiesOnWrite: false }));
  try {
    for (let bytes = 0; bytes < SMALL_DISK_BYTES; bytes += BALLAST.length)
      if ((await put(0)) !== "") return `overwrites of ${bytes} bytes have filled the disks`;
    let code = "";
    for (let key = 1; code === ""; key++) code = await put(key);
    if (code !== "DISK_FULL") return `a write to full disks got ${code}`;
    // A follower that catches up uses the reserve of its log until its next checkpoint.
    let answer = "";
    const deleteAll = (): Promise<string> => codeOf(store.deleteRange({ prefix: "ballast/" }, PATIENT));
    await waitFor(desk, async () => (answer = await deleteAll()) !== "DISK_FULL");
    if (answer !== "") return `a delete on full disks got ${answer}`;
    await waitFor(desk, async () => (await put(0)) === "");
    return undefined;
  } finally {
    for (const undo of undos) undo();
  }
};
