import assert from "node:assert/strict";
import { test } from "node:test";
import { Exchange } from "../../packages/etcd/src/exchange.ts";
import { Intake } from "../../packages/etcd/src/intake.ts";
import { ALL_KEYS } from "../../packages/etcd/src/rights.ts";
import { TestClock } from "../test-clock.ts";

/** A port whose handler answers 100 requests a second, one after the other. */
function createPort() {
  const clock = new TestClock();
  const intake = new Intake(clock);
  const port = { clock, intake, freeMs: 0, ask };
  const handler = () =>
    new Promise((resolve) => {
      port.freeMs = Math.max(port.freeMs, clock.nowMs()) + 10;
      clock.after(port.freeMs - clock.nowMs(), () => resolve({}));
    });
  function ask(connection, patienceMs = Infinity) {
    const call = { state: "pending", isDecoded: false, startMs: clock.nowMs(), tookMs: Infinity };
    const end = (error) =>
      Object.assign(call, { state: error?.reason ?? "done", tookMs: clock.nowMs() - call.startMs });
    const outlet = { hasRoom: true, send: () => undefined, end };
    const sender = { token: "", needsLeader: false, connection };
    const exchange = new Exchange({ node: { clock } }, handler, sender, ALL_KEYS, outlet, new Set(), intake);
    exchange.receiveEncoded(new Uint8Array(100), () => ((call.isDecoded = true), {}));
    exchange.finish();
    if (patienceMs < Infinity) clock.after(patienceMs, () => exchange.cancel());
    return call;
  }
  return port;
}

/** Offers five times the capacity from one connection, beside a polite one. */
async function flood({ clock, ask }, ms, patienceMs) {
  const calls = { greedy: [], polite: [] };
  for (let passedMs = 0; passedMs < ms; passedMs += 10) {
    for (let count = 0; count < 5; count++) calls.greedy.push(ask("greedy", patienceMs));
    if (passedMs % 200 === 0) calls.polite.push(ask("polite"));
    await clock.pass(10);
  }
  return calls;
}

for (const patienceMs of [Infinity, 2_000])
  test(`a flood with a patience of ${patienceMs} ms is refused before it is decoded, and others are served`, async () => {
    const port = createPort();
    await flood(port, 6_000, patienceMs);
    const { greedy, polite } = await flood(port, 3_000, patienceMs);
    assert.equal(port.intake.findBusiest(1)[0].key, "greedy");
    await port.clock.pass(2_000);
    const done = greedy.filter(({ state }) => state === "done");
    assert.ok(done.length > 250, `${done.length} are done`);
    assert.ok(greedy.every(({ state, isDecoded }) => state === (isDecoded ? "done" : "too many requests")));
    assert.ok(polite.every(({ state, tookMs }) => state === "done" && tookMs < 500));
  });

test("a stall during a flood does not get a polite client refused", async () => {
  const port = createPort();
  await flood(port, 6_000);
  port.freeMs += 1_200;
  const { polite } = await flood(port, 3_000);
  await port.clock.pass(3_000);
  assert.ok(polite.every(({ state }) => state === "done"));
});
