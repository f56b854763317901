/** An operator who ends a shortage of disk space, and does nothing that the status has not advised. */
import assert from "node:assert/strict";
import { adviseOnFullDisk } from "@quorate/client";
import type { VirtualNode } from "../virtual-cluster.ts";
import type { Application, Value } from "./application.ts";
import { capacityOf, grow, majorityBytesOf } from "./disks.ts";

const RESUME_MS = 60_000;
/** A node measures its disk once a second. */
const NOTICE_MS = 1_100;

/** What the operator would rather do. Space is added to the same disk, or by a move to a larger one. */
export const REMEDIES = ["delete", "grow", "move"] as const;
export type Remedy = (typeof REMEDIES)[number];

const sumOf = (values: readonly { bytes: number }[]): number => values.reduce((sum, { bytes }) => sum + bytes, 0);
/** The status says that stores cannot delete on a full disk. */
const deletableOf = ({ values }: Application) => [...values].filter(({ kind }) => kind !== "store");

/** Follows the advice of each node once. Writes must then resume. */
export async function followStatus(application: Application, preferred: Remedy): Promise<void> {
  const { cluster } = application;
  const { world, nodes } = cluster;
  await world.until(() => nodes.every((node) => node.assembled.status().diskBytesToDelete !== 0), RESUME_MS);
  const reports = nodes.map((node) => node.assembled.status()).filter(({ diskFull }) => diskFull === 1);
  for (const { node, diskBytesToDelete } of reports)
    if (capacityOf(cluster.node(node)) >= majorityBytesOf(cluster))
      assert.notEqual(diskBytesToDelete, undefined, `node ${node} has filled its own disk, and asks for space`);

  const exhaustedFirst = reports.toSorted((one, other) => (other.diskExhausted ?? 0) - (one.diskExhausted ?? 0));
  for (const report of exhaustedFirst.filter(({ diskExhausted }) => diskExhausted === 1))
    assert.match(adviseOnFullDisk(report), /mend this node before you stop or replace another/u);
  const askedBytes = Math.max(0, ...reports.map(({ diskBytesToDelete = 0 }) => diskBytesToDelete));
  const advisesDeletes = reports.some(({ diskRemedy }) => diskRemedy === "delete");
  const mayDelete = advisesDeletes || application.replica === null || sumOf(deletableOf(application)) >= askedBytes;
  if (preferred === "delete" && mayDelete) await deleteBytes(application, askedBytes);
  else
    for (const report of exhaustedFirst) {
      // The only node has nobody to copy its data from.
      if (preferred === "move" && nodes.length > 1)
        await moveToLargerDisk(application, cluster.node(report.node), report);
      else await grow(cluster.node(report.node), report);
    }
  await world.sleep(NOTICE_MS);
  await waitFor(application, "writes have not resumed", RESUME_MS, () => application.add(1));
}

/** Deletes all that can be deleted. Each node must then catch up, also one whose peers had outgrown its disk. */
export async function cleanUp(application: Application): Promise<void> {
  const { nodes } = application.cluster;
  await deleteBytes(application, Infinity);
  const hasCaughtUp = (node: VirtualNode): boolean =>
    nodes.every((other) => node.replica()!.state().appliedTo >= other.replica()!.state().appliedTo);
  // The history of a keyspace expires within this time.
  await waitFor(application, "a node has not recovered, although the data is deleted", 15 * RESUME_MS, async () => {
    // The data of a store is left.
    if (application.replica !== null) for (const node of nodes) await grow(node, node.assembled.status());
    return nodes.every((node) => !node.isDiskFull && hasCaughtUp(node));
  });
}

async function deleteBytes(application: Application, bytes: number): Promise<void> {
  const chosen: Value[] = [];
  for (const value of deletableOf(application)) {
    if (bytes <= 0) break;
    chosen.push(value);
    bytes -= value.bytes;
  }
  await application.delete(chosen);
}

/** As "Replace a dead machine" in `docs/operating/cluster.md`. */
async function moveToLargerDisk(application: Application, node: VirtualNode, report: object): Promise<void> {
  const { cluster } = application;
  const groupCount = Math.max(...cluster.nodes.map(({ replicas }) => replicas.length));
  const { bytesMax } = node.disk.memory;
  node.wipe();
  node.disk.memory.bytesMax = bytesMax;
  await grow(node, report);
  await cluster.join(node);
  const hasItsData = async (): Promise<boolean> =>
    (await node.assembled.placement.hasCaughtUp()) &&
    node.replicas.filter((replica) => ["follower", "leader"].includes(replica.state().role)).length === groupCount;
  await waitFor(application, `node ${node.id} lacks data on its larger disk`, 5 * RESUME_MS, hasItsData);
}

async function waitFor(
  { cluster: { world } }: Application,
  failure: string,
  timeoutMs: number,
  isMet: () => boolean | Promise<boolean>,
): Promise<void> {
  for (const endMs = world.nowMs + timeoutMs; !(await isMet()); await world.sleep(NOTICE_MS))
    assert.ok(world.nowMs < endMs, failure);
}
