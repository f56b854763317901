import assert from "node:assert/strict";
import { test } from "node:test";
import { arbiterRecordCodec } from "@quorate/cluster";
import { sampleRows } from "../../abridged.ts";
import { decisionCodec, STANDBY_TOPICS } from "../../../packages/cluster/src/standby/messages.ts";
import type { VirtualNode } from "../../../sim/src/world/virtual-node.ts";
import { diskOf } from "../fakes.ts";
import { DECISION } from "./fake-sites.ts";
import { readRecord } from "../../../sim/src/campaign/scenarios/standby/ghost.ts";
import type { TwoSitesOptions } from "../../../sim/src/campaign/scenarios/standby/two-sites.ts";
import { assertNothingLost, failOver, losePrimary, startLoad, startCheckedSites, statusOf } from "./start.ts";

const STEPS = ["decided", "detached", "reported", "open", "all open", "elected", "first batch"] as const;

/** Loses the primary under load, begins a failover, and resolves once that has reached `step`. */
async function startUntil(t, step: (typeof STEPS)[number], options: Partial<TwoSitesOptions> = {}, request = {}) {
  const sites = await startCheckedSites(t, {
    mode: "availability",
    hasArbiter: true,
    sizes: [1, 3],
    groups: 1,
    ...options,
  });
  const { world, west } = sites;
  const ledger = await startLoad(sites);
  const records = await sites.arbiterCluster?.connect().kv.follow("standby/");
  losePrimary(sites);
  await world.sleep(500);
  const timelines = () => west.map((node) => node.assembled.host!.timelines!.current);
  const states = () => west.map((node) => node.replica()!.state());
  const command = failOver(sites, request).catch((error) => error);
  await world.until(
    {
      decided: () => [...records!.values()].some(({ value }) => arbiterRecordCodec.decode(value).decision !== null),
      detached: () => timelines().some(({ number }) => number === 1),
      reported: () => timelines().some(({ notes }) => notes !== "" && !notes.endsWith("f6")),
      open: () => timelines().some(({ number, isOpen }) => number === 1 && isOpen),
      "all open": () => timelines().every(({ number, isOpen }) => number === 1 && isOpen),
      elected: () => states().some(({ role }) => role === "leader"),
      "first batch": () => states().some((state) => state.revision > 1e9),
    }[step],
  );
  return { sites, world, west, ledger, command };
}

for (const step of sampleRows(STEPS)) {
  test(`a failover continues after all participants crash at the step "${step}"`, async (t) => {
    const { sites, world, west, ledger } = await startUntil(t, step);
    for (const node of west) node.losePower();
    await Promise.all(west.map((node) => node.start()));
    await world.until(() => west.every((node) => sites.timelineOf(node) === 1), 15_000);
    await assertNothingLost(sites, ledger);
  });

  // The command asks the first node.
  for (const victim of sampleRows([0, 2])) {
    test(`a failover and its command succeed if participant ${victim} dies at the step "${step}"`, async (t) => {
      const { sites, west, ledger, command } = await startUntil(t, step);
      west[victim]!.losePower();
      const { isOpen, losses, message } = await command;
      assert.deepEqual({ isOpen, losses }, { isOpen: true, losses: [] }, message);
      await assertNothingLost(sites, ledger);
    });
  }
}

for (const step of sampleRows(["detached", "all open"] as const)) {
  test(`what an operator has confirmed or accepted still holds if a participant dies at "${step}"`, async (t) => {
    for (const [mode, request] of [
      ["protection", { isForced: true }],
      ["performance", { acceptsLoss: true, lockPauseMs: 0 }],
    ] as const) {
      const { sites, world, west, ledger } = await startUntil(t, step, { mode, hasArbiter: false }, request);
      west[2]!.losePower();
      await world.until(() => sites.timelineOf(west[0]!) === 2);
      const { isLossy } = west[0]!.assembled.host!.timelines!.current.takeover!.start;
      assert.equal(isLossy, mode === "performance");
      if (isLossy) await sites.connect(west).kv.put("serves", "");
      else await assertNothingLost(sites, ledger);
      await sites.restart(west[2]!);
      await world.until(() => sites.superseded.has(west[2]!));
    }
  });
}

for (const hasArbiter of [true, false]) {
  test(`competing failovers open one timeline, ${hasArbiter ? "with" : "without"} an arbiter`, async (t) => {
    const sites = await startCheckedSites(t, { mode: "protection", hasArbiter, sizes: [1, 3] });
    const { world } = sites;
    const [one, middle, other] = sites.west as [never, never, never];
    const ledger = await startLoad(sites);
    losePrimary(sites);
    const mend = world.cut(one, other);
    const results = await Promise.allSettled([one, other].map((node) => failOver(sites, { isForced: true }, [node])));
    assert.equal(results.filter((result) => result.status === "fulfilled" && result.value.isOpen).length, 1);
    mend();
    await world.until(() => sites.superseded.size === 1);
    assert.equal(sites.timelineOf(middle), results.find((result) => result.status === "fulfilled")!.value.timeline);
    await assertNothingLost(sites, ledger);
  });
}

test("if the only node with the last writes dies during a failover with a loss, the others wait for consent", async (t) => {
  const sites = await startCheckedSites(t, { mode: "performance", hasArbiter: false, sizes: [1, 3], groups: 1 });
  const { world, east, west } = sites;
  const [ahead, ...behind] = west.toReversed();
  await sites.connect().kv.put("shared", "");
  await world.sleep(500);
  world.cut(east, behind);
  await sites.connect(east).kv.put("last", "");
  await world.sleep(500);
  losePrimary(sites);
  // The node that is ahead can lead, but cannot pass on what only it has.
  world.drop((packet) => packet.kind === "peer" && packet.message.kind === "fetch");
  await assert.rejects(failOver(sites, { acceptsLoss: true }), /timeline 1 is open, but/);
  assert.equal(ahead!.replica()!.state().openBallot, 0, "it acknowledges nothing that depends on one disk");
  ahead!.losePower();
  await world.sleep(20_000);
  assert.match((await statusOf(sites, behind)).problems.join(), /Start that node. If it is gone .* --accept-loss/);
  assert.equal((await failOver(sites, { acceptsLoss: true })).timeline, 2);
  const { kv } = sites.connect(behind);
  assert.deepEqual([(await kv.get("shared")) !== null, await kv.get("last")], [true, null]);
});

test("a failover is not replaced by itself after the other site has taken over", async (t) => {
  const { sites, world, west } = await startUntil(t, "all open", { mode: "protection" });
  for (const node of west) node.losePower();
  world.cut(sites.east, west);
  await sites.east[0]!.start();
  const request = { acceptsLoss: true, isForced: true, lockPauseMs: 0 };
  assert.equal((await sites.operate((operator) => operator.failOver("east", request), sites.east)).timeline, 2);
  const two = west.slice(0, 2);
  for (const node of two) void node.start().catch(assert.ifError);
  await world.sleep(30_000);
  assert.deepEqual(
    two.map((node) => sites.timelineOf(node)),
    [1, 1],
  );
  await assert.rejects(sites.connect(two).kv.put("second primary", ""), { code: "NO_LEADER" });
});

test("the arbiter learns of a replacement that opens, in a form that every release reads", async (t) => {
  const { sites, world, west, command } = await startUntil(t, "detached");
  west[2]!.losePower();
  assert.equal((await command).timeline, 2);
  await world.sleep(2_000);
  const { timeline, decision } = (await readRecord(sites.arbiterCluster!.connect()))!;
  assert.deepEqual([timeline.number, decision], [2, null]);
});

test("a node stops if the failover that it wanted to replace has opened without it", async (t) => {
  const sites = await startCheckedSites(t, { mode: "protection", hasArbiter: true, sizes: [1, 3], groups: 1 });
  const { world, west } = sites;
  const [one, middle, late] = west as [never, never, VirtualNode];
  losePrimary(sites);
  const mend = world.cut(late, [one, middle]);
  assert.equal((await failOver(sites, { isForced: true }, [one])).timeline, 1);
  const { node, incarnation } = late.assembled.host!.status();
  const second = { ...DECISION, number: 2, participants: [{ node, incarnation }, diskOf(1)], earlier: [] };
  await late.assembled.standby.topics[STANDBY_TOPICS.detach]!(decisionCodec.encode(second));
  mend();
  await world.until(() => sites.superseded.has(late), 20_000);
});

test("a replacement whose arbiter falls silent before the claim opens only by force, and loses nothing", async (t) => {
  const { sites, world, west, ledger, command } = await startUntil(t, "detached");
  west[2]!.losePower();
  await world.until(() => west[0]!.assembled.host!.timelines!.current.number === 2);
  world.cut(west, sites.arbiter);
  assert.match((await command).message, /the arbiter .* does not answer.* --force/);
  assert.deepEqual((await failOver(sites, { isForced: true })).losses, []);
  await assertNothingLost(sites, ledger);
});
