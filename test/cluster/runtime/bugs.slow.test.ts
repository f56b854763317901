import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { RangeOperator } from "@quorate/cluster";
import type { QuorateError } from "@quorate/base";
import { ALL_KEYS } from "@quorate/ranges";
import { Bugs } from "../../../packages/cluster/src/runtime/bugs.ts";
import { OwnClient } from "../../../packages/cluster/src/runtime/own-client.ts";
import { AttemptCalls } from "../../../packages/cluster/src/transactions/attempt-calls.ts";
import { failure } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { inboxes, sales } from "../rooms/shop.ts";
import { accounts, keysIn, startBank } from "../transactions/accounts.ts";
import { startCluster } from "../virtual-cluster.ts";

const BUG = new TypeError("planted");

/** Returns hooks that collect the bugs of all nodes, and a function that lets the next call of a method throw. */
function prepare(t: TestContext) {
  const reported: QuorateError[] = [];
  const plant = (prototype: object, method: string): void =>
    t.mock.method(prototype as never, method).mock.mockImplementationOnce(() => Promise.reject(BUG));
  const found = () => reported.map(({ code, cause, detail }) => ({ code, cause, duty: detail["duty"] }));
  return { hooks: { onBug: (bug: QuorateError) => void reported.push(bug) }, plant, found };
}

test("each bug is counted, and reported at a limited rate for each duty; an expected error is neither", async () => {
  const [clock, duties] = [new TestClock(), [] as unknown[]];
  const bugs = new Bugs(clock, ({ detail }) => duties.push(detail["duty"]));
  const expected = failure("NO_LEADER");
  assert.equal(bugs.triage("one", expected), expected);
  bugs.guard("one", () => assert.fail("thrown"));
  bugs.guard("one", () => assert.fail("thrown again"));
  bugs.guard("other", () => Promise.reject(BUG));
  await clock.pass(60_000);
  bugs.triage("one", BUG);
  assert.deepEqual({ count: bugs.count, duties }, { count: 4, duties: ["one", "other", "one"] });
});

test("a bug in the driver of a transaction is reported and shown in the status, and the transaction commits once", async (t) => {
  const { hooks, plant, found } = prepare(t);
  const { cluster, world, q, a, b, balances, countLeft } = await startBank(t, { hooks });
  plant(AttemptCalls.prototype, "call");
  assert.equal((await q.atomic().call(a, -30).call(b, 30).commit()).succeeded, true);
  assert.deepEqual(found(), [{ code: "ASSERTION", cause: BUG, duty: "transaction driver" }]);
  const status = (await cluster.leader(2)).assembled.status();
  assert.deepEqual([status.bugs, status.machineErrors], [1, 0]);
  assert.match(status.bug!, /a bug in Quorate .*TypeError: planted/u);
  assert.deepEqual(await balances(), [70, 30, 0]);
  await world.until(async () => (await countLeft()) === 0);
});

test("the clean-up finishes a commit although a bug has stopped its driver, and then its own first try", async (t) => {
  const { hooks, found } = prepare(t);
  const { world, q, a, b, balances, countLeft } = await startBank(t, { hooks });
  t.mock.method(AttemptCalls.prototype, "resolve", () => Promise.reject(BUG), { times: 2 });
  assert.equal((await q.atomic().call(a, -30).call(b, 30).commit()).succeeded, true);
  await world.until(async () => (await countLeft()) === 0);
  assert.deepEqual(
    found().map(({ duty }) => duty),
    ["transaction driver", "clean-up"],
  );
  assert.deepEqual(await balances(), [70, 30, 0]);
});

test("a move goes on after a bug", async (t) => {
  const { hooks, plant, found } = prepare(t);
  const { q, balances } = await startBank(t, { hooks });
  plant(AttemptCalls.prototype, "ask");
  const operator = new RangeOperator(q, { clock: q.process.clock, timeoutMs: 30_000 });
  await operator.split({ machine: accounts.name, ...ALL_KEYS });
  const { ranges } = (await operator.read()).catalog;
  assert.deepEqual(
    ranges!.ended.map(({ problem }) => problem),
    [""],
  );
  assert.deepEqual(found(), [{ code: "ASSERTION", cause: BUG, duty: "mover" }]);
  assert.deepEqual(await balances(), [100, 0, 0]);
});

test("effects are delivered after a bug", async (t) => {
  const { hooks, plant, found } = prepare(t);
  const cluster = await startCluster(t, { machines: [sales, inboxes], hooks });
  const q = cluster.connect();
  const [sale, inbox] = [q.keyed(sales).at(keysIn(2)[0]!), q.keyed(inboxes).at(keysIn(4)[0]!)];
  await Promise.all([sale.read(), inbox.read()]);
  plant(OwnClient.prototype, "use");
  await sale.call({ send: ["a"], to: inbox.key });
  await cluster.world.until(async () => (await inbox.read()).items.length > 0);
  assert.deepEqual(found(), [{ code: "ASSERTION", cause: BUG, duty: "courier" }]);
  assert.deepEqual((await inbox.read()).items, ["a"]);
});
