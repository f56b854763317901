import { resetDates } from "@quorate/cluster";
import { SESSION_MACHINE, sessionListQuery } from "@quorate/machine";
import { PATIENT } from "../../../world/facts/patience.ts";
import { codeOf, insist } from "../patience.ts";
import type { NodeOptions } from "../../../world/node-options.ts";
import { boxes } from "./boxes.ts";
import { misuseClient, misuseLocks } from "./client-jobs.ts";
import { type Job, restart, waitFor } from "./desk.ts";
import { damageDisk, inspectDisk, misuseBackup, replaceDisk, shrinkDisks } from "./disk-jobs.ts";
import { merge, split, surveyLoad } from "./range-jobs.ts";
import { forceUpgrade, upgrade } from "./upgrade-jobs.ts";

const DAY_MS = 86_400_000;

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

const fillMemory: Job = async (desk) => {
  const { run, cluster, admin, random, fullNodes } = desk;
  const stores = [admin.kv, admin.keyspace("spare")];
  const write = (): Promise<string[]> =>
    Promise.all(stores.map((store) => codeOf(store.compareAndSet("absent", "never", "x", { timeoutMs: 300 }))));
  await write();
  fullNodes.add(random.pick(cluster.nodes).id);
  await run.world.sleep(300);
  await waitFor(desk, async () => (await write()).every((code) => code === ""));
  for (const { id } of cluster.nodes) fullNodes.add(id);
  await waitFor(desk, async () => (await write()).every((code) => code === "MEMORY_FULL"));
  const deletions = await Promise.all(stores.map((store) => codeOf(store.delete("absent", PATIENT))));
  await run.world.sleep(300);
  fullNodes.clear();
  await waitFor(desk, async () => (await write()).every((code) => code === ""));
  return deletions.join("") === "" ? undefined : `deletions got ${deletions.join(", ")}`;
};

const listSessions: Job = async ({ run, admin: { client } }) => {
  const { id } = await insist(run, () => client.session(PATIENT));
  const { bytes } = await client.read(SESSION_MACHINE, sessionListQuery.encodeQuery(id - 1), PATIENT);
  return sessionListQuery.decodeAnswer(bytes)[0]?.id === id ? undefined : `session ${id} is not listed`;
};

/** A start with wrong options must be refused, and leave the disk as it was. */
const startWrongly: Job = async (desk) => {
  const node = desk.random.pick(desk.cluster.nodes);
  const own = boxes(desk.version) as never;
  const mistakes: [NodeOptions, code: string][] = [
    [{ machines: [] }, "UNKNOWN_MACHINE"],
    [{ machines: [own, own] }, "BAD_OPTION"],
    [{ sessionLimits: { sessionsMax: 0 } }, "BAD_OPTION"],
    [{ limits: { digestSlots: 3 } }, "BAD_OPTION"],
  ];
  // Only a snapshot records the limits.
  if (node.replica()!.state().checkpointTo > 0) mistakes.push([{ sessionLimits: { sessionsMax: 99 } }, "BAD_OPTION"]);
  for (const [options, expected] of mistakes) {
    node.kill();
    desk.changes.set(node.id, options);
    const code = await codeOf((async () => node.start())());
    if (code !== expected) return `a start with other ${Object.keys(options).join()} has ended with "${code}"`;
    // The groups fail, too.
    node.failures.length = 0;
  }
  desk.changes.clear();
  node.kill();
  await restart(desk, node);
  return undefined;
};

/** The dates of the rooms follow all clocks a day ahead. They return only at the operator's order. */
const correctClocks: Job = async ({ run, cluster, admin }) => {
  const jump = (ms: number): void => cluster.nodes.forEach(({ clocks }) => clocks.jumpWallClock(ms));
  const room = admin.keyed(boxes(1)).at("a");
  const readDate = (): Promise<unknown> => insist(run, () => room.read("date", PATIENT));
  const isAhead = async (): Promise<boolean> => Number(await readDate()) > cluster.node(1).clocks.wallMs() + DAY_MS / 2;
  jump(DAY_MS);
  await run.world.until(async () => Number(await readDate()) > cluster.node(1).clocks.wallMs() - DAY_MS / 2);
  jump(-DAY_MS);
  await run.world.sleep(2_000);
  if (!(await isAhead())) return "the date has gone back by itself";
  const { group } = await room.location(PATIENT);
  const resets = await insist(run, () => resetDates(admin, PATIENT));
  return resets.some((reset) => reset.group === group) && !(await isAhead()) ? undefined : "the date is still ahead";
};

export const JOBS: Readonly<Record<string, Job>> = {
  "disk inspected": inspectDisk,
  "wrong cluster named": nameWrongCluster,
  "disk replaced": replaceDisk,
  "memory filled": fillMemory,
  "rooms upgraded": upgrade,
  "keyspace split": split,
  "upgrade forced": forceUpgrade,
  "keyspace merged": merge,
  "disk damaged": damageDisk,
  "sessions listed": listSessions,
  "wrong options given": startWrongly,
  "load surveyed": surveyLoad,
  "clocks corrected": correctClocks,
  "backup misused": misuseBackup,
  "locks misused": misuseLocks,
  "closed client used": misuseClient,
  "disks shrunk": shrinkDisks,
};
