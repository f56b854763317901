/** Ten times as many waiting calls must take about ten times as many steps. A step is a call of a function, as V8 counts it. */
import assert from "node:assert/strict";
import { Session } from "node:inspector/promises";
import { after, before, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { kv } from "@quorate/kv";
import { Appender } from "../../packages/sdk/src/logs/appender.ts";
import { rateLimiter } from "../../packages/sdk/src/recipes/rate-limiter.ts";
import { Lobby } from "../../packages/sdk/src/transactions/lobby.ts";
import { clientWithSession } from "../client/scripted-nodes.ts";
import { LogOfOne } from "../kv/log-of-one.ts";
import { TestClock } from "../test-clock.ts";

const SMALL = 200;
/** Linear growth gives 10, and quadratic growth up to 100. */
const RATIO_MAX = 16;

// V8 counts only the functions that it compiles after this. The hooks also give the file a process of its own.
const session = new Session();
before(async () => {
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.startPreciseCoverage", { callCount: true });
});
after(() => session.disconnect());

async function countSteps(work: () => Promise<void>): Promise<number> {
  await session.post("Profiler.takePreciseCoverage");
  await work();
  const { result } = await session.post("Profiler.takePreciseCoverage");
  return result.flatMap(({ functions }) => functions).reduce((sum, { ranges }) => sum + ranges[0].count, 0);
}

/** The numbers below `count`, in a scattered order. */
const scattered = (count: number): number[] => Array.from({ length: count }, (_, index) => (index * 7_919) % count);

const LINES: Record<string, (count: number) => Promise<void>> = {
  "calls that are aborted in any order": async (count) => {
    const { clock, call } = await clientWithSession({ limits: { windowMax: 2 } });
    const controllers = Array.from({ length: count }, () => new AbortController());
    const calls = controllers.map(({ signal }) => call({ signal }));
    for (const index of scattered(count)) controllers[index].abort("enough");
    await clock.settle();
    assert.ok(calls.every(({ error }) => error.code === "ABORTED"));
  },
  "calls that time out in any order": async (count) => {
    const { clock, call } = await clientWithSession({ limits: { windowMax: 2 }, sessionTtlMs: 600_000 });
    const timeouts = scattered(count).map((number) => 1 + number);
    const calls = timeouts.map((timeoutMs) => call({ timeoutMs }));
    await clock.pass(count / 2);
    assert.deepEqual(
      calls.map(({ state }) => state !== "pending"),
      timeouts.map((timeoutMs) => timeoutMs <= count / 2),
    );
  },
  "transactions of any age on one key": async (count) => {
    const lobby = new Lobby();
    const accesses = [{ machine: "m", span: { from: "a", end: "b" }, writes: true }];
    const admittedAges: number[] = [];
    const members = new Map(scattered(count).map((sinceMs) => [sinceMs, lobby.enter({ id: "", sinceMs }, accesses)]));
    for (const [sinceMs, { admitted }] of members) void admitted.then(() => admittedAges.push(sinceMs));
    for (let sinceMs = 0; sinceMs < count; sinceMs++) {
      await members.get(sinceMs).admitted;
      members.get(sinceMs).leave();
    }
    assert.equal(admittedAges.length, count);
  },
  "appends that are refused one by one": async (count) => {
    const connection = { clock: new TestClock(), defaultTimeoutMs: 0, sender: { append: async () => null } };
    const appender = new Appender({ name: "log", connection, end: async () => ({ index: 2, revision: 2 }) });
    const expectedEnd = { index: 1, revision: 1, checkLineage: async () => undefined };
    const append = () => appender.append(new Uint8Array(1), {}, { expectedEnd });
    const results = await Promise.allSettled(Array.from({ length: count }, append));
    assert.ok(results.every(({ reason }) => reason.code === "REFUSED"));
  },
  "watches of one key each, which one revision changes": async (count) => {
    const log = Object.assign(new LogOfOne(), { checksInvariants: false });
    const keys = scattered(count).map(String);
    const watchers = keys.map((from) =>
      log.machine.watch({ range: { kind: "key", from, end: "" }, afterRevision: 1, flags: 0 }, () => undefined),
    );
    for (const watcher of watchers) watcher.pull(1_000);
    const operations = keys.map((key) => ({ kind: "put", key, value: new Uint8Array(1), flags: 0, ttlMs: 0 }));
    log.apply({ kind: "transaction", when: [], operations, otherwise: [] });
    assert.deepEqual(
      watchers.map((watcher) => watcher.pull(1_000)[0].changes[0].key),
      keys,
    );
  },
  "callers of a rate limiter": async (count) => {
    const log = Object.assign(new LogOfOne(), { checksInvariants: false });
    const limiter = rateLimiter({ kv: kv(log.caller()), client: {} }, "mails", { limit: 20, periodMs: 1 });
    let grantedCount = 0;
    for (let index = 0; index < count; index++) void limiter.acquire().then(() => assert.equal(grantedCount++, index));
    const isDone = (): boolean => grantedCount === count;
    while (!isDone()) await setImmediate().then(() => log.advanceTo(log.logTimeMs + 1));
  },
};

for (const [what, run] of Object.entries(LINES))
  test(`${what} cost in proportion to their number`, async (t) => {
    // V8 does not count the work of copying a set, unless that calls a function of ours.
    const { add } = Set.prototype;
    Reflect.set(Set.prototype, "add", function (this: Set<unknown>, value: unknown) {
      return add.call(this, value);
    });
    t.after(() => Reflect.set(Set.prototype, "add", add));
    const small = await countSteps(() => run(SMALL));
    const large = await countSteps(() => run(10 * SMALL));
    assert.ok(small > SMALL && large < RATIO_MAX * small, `${small} and ${large} steps`);
  });
