import assert from "node:assert/strict";
import { test } from "node:test";
import { arbiterRecordCodec } from "@quorate/cluster";
import { assertNothingLost, failOver, losePrimary, startLoad, startTwoSites } from "./start.ts";

for (const step of ["decided", "detached", "reported", "open", "elected", "first batch"] as const) {
  test(`a failover continues after all participants crash at the step "${step}"`, async (t) => {
    const sites = await startTwoSites(t, { mode: "availability", hasArbiter: true, sizes: [1, 3], groups: 1 });
    const { world, west } = sites;
    const ledger = await startLoad(sites);
    const records = await world.connect({ endpoints: [sites.arbiter[0]!.endpoint] }).kv.follow("standby/");
    losePrimary(sites);
    await world.sleep(500);
    const timelines = () => west.map((node) => node.assembled.host!.timelines!.current);
    const states = () => west.map((node) => node.replica()!.state());
    void failOver(sites).catch(() => undefined);
    await world.until(
      {
        decided: () => [...records.values()].some(({ value }) => arbiterRecordCodec.decode(value).decision !== null),
        detached: () => timelines().some(({ number }) => number === 1),
        reported: () => timelines().some(({ notes }) => notes !== "" && !notes.endsWith("f6")),
        open: () => timelines().some(({ number, isOpen }) => number === 1 && isOpen),
        elected: () => states().some(({ role }) => role === "leader"),
        "first batch": () => states().some((state) => state.revision > 1e9),
      }[step],
    );
    for (const node of west) node.losePower();
    await Promise.all(west.map((node) => node.start()));
    await world.until(() => west.every((node) => sites.timelineOf(node) === 1), 15_000);
    await assertNothingLost(sites, ledger);
  });
}

for (const hasArbiter of [true, false]) {
  test(`competing failovers open one timeline, ${hasArbiter ? "with" : "without"} an arbiter`, async (t) => {
    const sites = await startTwoSites(t, { mode: "protection", hasArbiter, sizes: [1, 3] });
    const { world } = sites;
    const [one, middle, other] = sites.west as [never, never, never];
    const ledger = await startLoad(sites);
    losePrimary(sites);
    const mend = world.cut(one, other);
    const results = await Promise.allSettled([one, other].map((node) => failOver(sites, { isForced: true }, [node])));
    assert.equal(results.filter((result) => result.status === "fulfilled" && result.value.isOpen).length, 1);
    mend();
    await world.until(() => sites.superseded.size === 1);
    assert.equal(sites.timelineOf(middle), 1);
    await assertNothingLost(sites, ledger);
  });
}

test("if a participant is lost, the others begin another timeline, but only if a loss is accepted", async (t) => {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: true, sizes: [1, 3] });
  const { world, west } = sites;
  const ledger = await startLoad(sites);
  losePrimary(sites);
  await world.sleep(500);
  const first = failOver(sites);
  await world.until(() => sites.timelineOf(west[2]!) === null);
  west[2]!.losePower();
  await assert.rejects(first, /has begun, but is not open yet/);
  assert.match((await failOver(sites)).losses[0]!.why, /has not finished/);
  assert.equal((await failOver(sites, { acceptsLoss: true })).timeline, 2);
  await ledger.stop();
  assert.deepEqual(await ledger.findLostKeys(sites.connect(west)), []);
  await sites.restart(west[2]!);
  await world.until(() => sites.superseded.has(west[2]!));
});
