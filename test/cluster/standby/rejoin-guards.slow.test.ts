import assert from "node:assert/strict";
import { test } from "node:test";
import { promiseOf } from "@quorate/cluster";
import { isRejoinStep, replaceFile } from "@quorate/log";
import type { VirtualNode } from "../../../sim/src/world/virtual-node.ts";
import { copiesOf, USUAL } from "./rejoin.ts";
import { failOver, losePrimary, startTwoSites, type TwoSites } from "./start.ts";

/** Starts a node as `quorate serve` does. Returns why it gives up; empty once it serves in a later timeline. */
async function serve(sites: TwoSites, node: VirtualNode): Promise<string> {
  for (const incarnation = node.incarnation; ;) {
    const error = await node.restart().catch((thrown: Error) => thrown);
    if (error !== undefined && !isRejoinStep(error)) return error.message;
    if (node.incarnation !== incarnation) return "";
    await sites.world.until(() => !node.isUp);
  }
}

for (const { what, options, flags } of [
  { what: "may have lost writes", options: { mode: "performance" }, flags: { acceptsLoss: true } },
  { what: "relies on an operator's word", options: { hasArbiter: false }, flags: { isForced: true } },
] as const) {
  test(`a node keeps its data in place after a failover that ${what}`, async (t) => {
    const sites = await startTwoSites(t, { ...USUAL, ...options });
    losePrimary(sites);
    await sites.world.sleep(3_000);
    await failOver(sites, flags);
    assert.match(await serve(sites, sites.east[0]!), /not known to have all writes/);
    assert.deepEqual(copiesOf(sites.east[0]!), []);
  });
}

async function failOverLosslessly(sites: TwoSites): Promise<void> {
  losePrimary(sites);
  await sites.world.sleep(3_000);
  assert.deepEqual((await failOver(sites)).losses, []);
}

test("writes after a forced fall-back keep all their copies, although the failover seems lossless", async (t) => {
  const sites = await startTwoSites(t, { ...USUAL, sizes: [3, 1] });
  const { world, east, west, arbiter } = sites;
  const mend = world.cut(east, [...west, ...arbiter]);
  await world.sleep(3_000);
  await sites.operate((operator) => operator.fallBack(true), east);
  await sites.connect(east).kv.put("only in the east", "");
  await failOverLosslessly(sites);
  mend();
  for (const node of east) assert.match(await serve(sites, node), /fall-back --force/);
});

test("a forced fall-back is forgotten once the standby is in sync again", async (t) => {
  const sites = await startTwoSites(t, USUAL);
  const { world, east, west, arbiter } = sites;
  const mend = world.cut(east, [...west, ...arbiter]);
  await world.sleep(3_000);
  await sites.operate((operator) => operator.fallBack(true), east);
  await world.sleep(12_000);
  const hasNote = (): boolean => east[0]!.disk.memory.paths().includes("forced");
  assert.ok(hasNote());
  mend();
  await world.until(async () => !hasNote());
  await failOverLosslessly(sites);
  assert.equal(await serve(sites, east[0]!), "");
});

test("a node waits for the new primary, and returns only with space for a second copy", async (t) => {
  const sites = await startTwoSites(t, USUAL);
  const [node] = sites.east as [VirtualNode];
  await failOverLosslessly(sites);
  node.disk.memory.bytesMax = 1.5 * node.disk.memory.bytesUsed;
  assert.match(await serve(sites, node), /no space for a second copy/);
  assert.deepEqual(copiesOf(node), []);
  node.disk.memory.bytesMax = Infinity;
  const mend = sites.world.cut(sites.east, sites.west);
  const served = serve(sites, node);
  await sites.world.sleep(5_000);
  assert.match(node.assembled.waitsFor(), /whether it may rejoin/);
  mend();
  assert.equal(await served, "");
  await sites.untilReady();
});

test("a copy stays while another node of its timeline is away, and if an operator has emptied that node", async (t) => {
  const sites = await startTwoSites(t, { ...USUAL, sizes: [2, 1] });
  const [returning, lost] = sites.east as [VirtualNode, VirtualNode];
  await failOverLosslessly(sites);
  await serve(sites, returning);
  await sites.untilReady();
  await sites.world.sleep(12_000);
  await sites.rejoin(lost);
  await sites.world.sleep(12_000);
  assert.equal(copiesOf(returning).length, 1);
});

test("a copy stays until the standby is in sync, and for good after a later failover with a loss", async (t) => {
  const sites = await startTwoSites(t, USUAL);
  const { world, east, west } = sites;
  await failOverLosslessly(sites);
  await sites.operate((operator) => operator.set({ mode: "performance" }));
  await serve(sites, east[0]!);
  await sites.untilReady();
  await world.sleep(12_000);
  west[0]!.losePower();
  await world.sleep(3_000);
  await sites.operate((operator) => operator.failOver("east", { acceptsLoss: true, lockPauseMs: 0 }), east);
  await sites.rejoin(west[0]!);
  await sites.operate((operator) => operator.set({ mode: "protection" }));
  await sites.untilReady();
  await world.sleep(12_000);
  assert.equal(copiesOf(east[0]!).length, 1);
});

test("a node moves nothing if it cannot rename its files, or has three copies already", async (t) => {
  const sites = await startTwoSites(t, USUAL);
  const [node] = sites.east as [VirtualNode];
  const { memory } = node.disk;
  await failOverLosslessly(sites);
  const { fault } = memory;
  memory.fault = ({ kind, path }) =>
    kind === "rename" && path === "snapshot/probe.new" ? { kind: "error", position: 0 } : null;
  assert.match(await serve(sites, node), /cannot rejoin by itself.*probe/);
  assert.deepEqual(copiesOf(node), []);
  memory.fault = fault;
  const mend = sites.world.cut(sites.east, sites.west);
  const served = serve(sites, node);
  for (const name of ["0-a", "0-b", "0-c"])
    await promiseOf((done) => replaceFile(memory, `superseded/${name}/identity`, new Uint8Array(1), done));
  mend();
  assert.match(await served, /3 older copies/);
});

test("a node does not return to a cluster that has removed its standby", async (t) => {
  const sites = await startTwoSites(t, USUAL);
  await failOverLosslessly(sites);
  await sites.operate((operator) => operator.remove());
  await sites.world.sleep(3_000);
  assert.match(await serve(sites, sites.east[0]!), /no longer the standby/);
});
