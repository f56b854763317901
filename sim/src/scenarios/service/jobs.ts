import { routerOf } from "@quorate/client";
import {
  ACTIVATE_TOPIC,
  activationCodecs,
  findNode,
  groupsOn,
  RangeOperator,
  rangesByMachine,
  readClusterView,
} from "@quorate/cluster";
import { type FolderReport, inspectFolder } from "@quorate/log";
import { decodeCbor, encodeCbor, type KeyedOutdatedAnswer, SESSION_MACHINE, sessionListQuery } from "@quorate/machine";
import { hasKey, KEYSPACE_MACHINE, MAIN_GROUP, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import type { VirtualCluster } from "../../virtual/virtual-cluster.ts";
import type { VirtualNode } from "../../virtual/virtual-node.ts";
import type { VirtualClient } from "../../virtual/virtual-world.ts";
import type { Random } from "../random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { BOXES } from "./boxes.ts";
import { codeOf, insist, PATIENT } from "./patience.ts";
import { TWIN_KEYS, TWIN_KEYSPACE } from "./twins.ts";

/** What the operator works with. */
export interface Desk {
  readonly run: ScenarioRun;
  readonly cluster: VirtualCluster;
  readonly admin: VirtualClient;
  readonly random: Random;
  /** The nodes whose memory is full. */
  readonly fullNodes: Set<number>;
  /** The version of the rooms that the nodes run. */
  version: number;
}

/** Each job leaves all nodes running, and returns what is wrong; nothing if all is well. */
type Job = (desk: Desk) => Promise<string | undefined>;

const TWIN_PREFIX = tenantPrefix(TWIN_KEYSPACE, "");
const TWIN_RANGE = { machine: KEYSPACE_MACHINE, ...spanOfPrefix(TWIN_PREFIX) };

/** Resolves once `isMet` does with true. */
async function waitFor({ run }: Desk, isMet: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await insist(run, async () => isMet()))) await run.world.sleep(200);
}

async function restart(desk: Desk, node: VirtualNode): Promise<void> {
  await node.start();
  await waitFor(desk, () => node.assembled.placement.hasCaughtUp());
}

const inspectDisk: Job = async (desk) => {
  const node = desk.random.pick(desk.cluster.nodes);
  const { durableTo } = node.replica()!.state();
  if (desk.random.below(2) === 0) await node.stop();
  else node.losePower();
  const disk = node.disk.memory.copy((step) => desk.run.world.time.after(0, step));
  const { faults, groups, snapshots } = await new Promise<FolderReport>((resolve, reject) =>
    inspectFolder(
      disk,
      () => undefined,
      (error, report) => (error === null ? resolve(report) : reject(error)),
    ),
  );
  await restart(desk, node);
  if (faults.length > 0) return `node ${node.id} has an intact disk, but the inspection says: ${faults[0]!.why}`;
  const { slotTo, chosenTo } = groups.find(({ group }) => group === MAIN_GROUP)!;
  const slots = [slotTo, chosenTo, ...snapshots.map(({ group, slot }) => (group === MAIN_GROUP ? slot : 0))];
  return Math.max(...slots) < durableTo ? `the disk of node ${node.id} lacks slot ${durableTo}` : undefined;
};

const nameWrongCluster: Job = async (desk) => {
  const { cluster, random } = desk;
  const node = random.pick(cluster.nodes);
  const stranger = cluster.connect({ cluster: "other" });
  const codes = [await codeOf(stranger.kv.get("a", PATIENT))];
  await stranger.close();
  node.kill();
  codes.push(await codeOf(node.start({ cluster: "other" })));
  await node.start({ cluster: cluster.name });
  await waitFor(desk, () => node.assembled.placement.hasCaughtUp());
  return codes.every((code) => code === "WRONG_CLUSTER") ? undefined : `a client and a node got ${codes.join(", ")}`;
};

const replaceDisk: Job = async (desk) => {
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

const fillMemory: Job = async (desk) => {
  const { run, cluster, admin, random, fullNodes } = desk;
  const stores = [admin.kv, admin.keyspace("spare")];
  const write = (): Promise<string[]> =>
    Promise.all(stores.map((store) => codeOf(store.compareAndSet("absent", "never", "x", { timeoutMs: 300 }))));
  await write();
  fullNodes.add(random.pick(cluster.nodes).id);
  await waitFor(desk, async () => (await write()).every((code) => code === "MEMORY_FULL"));
  const deletions = await Promise.all(stores.map((store) => codeOf(store.delete("absent", PATIENT))));
  await run.world.sleep(300);
  fullNodes.clear();
  await waitFor(desk, async () => (await write()).every((code) => code === ""));
  return deletions.join("") === "" ? undefined : `deletions got ${deletions.join(", ")}`;
};

/** Restarts the nodes with the next version of the rooms, brings it into force, and converts all rooms. */
const upgrade: Job = async (desk) => {
  const { run, cluster, admin } = desk;
  const { client } = admin;
  const version = ++desk.version;
  for (const node of cluster.nodes) {
    await node.stop();
    await restart(desk, node);
  }
  const versions = (): number[] =>
    cluster.nodes.flatMap(({ assembled }) =>
      assembled.keyedGroups.replicas.map((replica) => replica.state().versions.get(BOXES) ?? 0),
    );
  for (const endpoint of cluster.endpoints)
    await waitFor(desk, async () => (await codeOf(client.status(endpoint, PATIENT))) === "");
  if (versions().includes(version)) return `version ${version} came into force by itself`;
  await waitFor(desk, async () => {
    for (const endpoint of cluster.endpoints) {
      await codeOf(client.activateVersions(endpoint, false, PATIENT));
      await codeOf(client.askNode(endpoint, ACTIVATE_TOPIC, activationCodecs.force.encode(false), PATIENT));
    }
    return versions().every((each) => each === version);
  });
  for (const caller of await client.groups.callersOf(BOXES, PATIENT)) {
    const query = encodeCbor({ kind: "outdated", after: "", limit: 100 });
    const outdated = async (): Promise<readonly string[]> =>
      (decodeCbor((await insist(run, () => caller.read(BOXES, query, PATIENT))).bytes) as KeyedOutdatedAnswer).keys;
    const convert = await outdated();
    if (convert.length > 0) await insist(run, () => caller.call(BOXES, encodeCbor(["", { convert }]), PATIENT));
    const [left] = await outdated();
    if (left !== undefined) return `room ${left} was not converted to version ${version}`;
  }
  return undefined;
};

/** Splits the keyspace or merges its ranges, and waits until a new client and the nodes' own views agree. */
async function cutRanges(desk: Desk, change: (operator: RangeOperator) => Promise<unknown>): Promise<undefined> {
  const { run, cluster, admin } = desk;
  const operator = new RangeOperator(admin, { clock: admin.process.clock, ...PATIENT, onProgress: () => undefined });
  await insist(run, () => change(operator));
  const key = TWIN_PREFIX + TWIN_KEYS.at(-1)!;
  const show = (ranges: readonly { readonly end: string; readonly group: number }[]): string =>
    JSON.stringify(ranges.map(({ end, group }) => JSON.stringify([end, group])).sort());
  await waitFor(desk, async () => {
    const owned = rangesByMachine(await operator.read(true)).get(KEYSPACE_MACHINE) ?? [];
    const live = (await Promise.all(cluster.nodes.map(({ assembled }) => assembled.ranges.live()))).flatMap((view) =>
      view.owned.filter(({ machine }) => machine === KEYSPACE_MACHINE),
    );
    const newcomer = cluster.connect();
    const { group } = await routerOf(newcomer.client).locate(KEYSPACE_MACHINE, key, PATIENT);
    await newcomer.close();
    return group === owned.find((range) => hasKey(range, key))?.group && show(live) === show(owned);
  });
  return undefined;
}

const listSessions: Job = async ({ run, admin: { client } }) => {
  const { id } = await insist(run, () => client.session(PATIENT));
  const { bytes } = await client.read(SESSION_MACHINE, sessionListQuery.encodeQuery(id - 1), PATIENT);
  return sessionListQuery.decodeAnswer(bytes)[0]?.id === id ? undefined : `session ${id} is not listed`;
};

export const split: Job = (desk) =>
  cutRanges(desk, (operator) => operator.split(TWIN_RANGE, TWIN_PREFIX + desk.random.pick(TWIN_KEYS.slice(1))));

export const JOBS: Readonly<Record<string, Job>> = {
  "disk inspected": inspectDisk,
  "wrong cluster named": nameWrongCluster,
  "disk replaced": replaceDisk,
  "memory filled": fillMemory,
  "rooms upgraded": upgrade,
  "keyspace split": split,
  "keyspace merged": (desk) => cutRanges(desk, (operator) => operator.merge(TWIN_RANGE)),
  "sessions listed": listSessions,
};
