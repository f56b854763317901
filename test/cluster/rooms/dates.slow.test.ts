import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { resetDates } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { jobQueue, oncePer } from "@quorate/sdk/client-exports";
import { parseCalendar } from "../../../packages/sdk/src/recipes/calendar.ts";
import { createCluster, startCluster } from "../virtual-cluster.ts";
import { inboxes, move, sales, YEAR_MS } from "./shop.ts";

const alarm = fromReducer({
  name: "alarm",
  version: 1,
  initial: { atMs: Infinity, rings: 0 },
  apply: (state, atMs: number | null) => [atMs === null ? state : { ...state, atMs }, state.rings],
  timer: { dueDateMs: ({ atMs }) => atMs, fire: ({ rings }) => ({ atMs: Infinity, rings: rings + 1 }) },
});

async function startShop(t: TestContext) {
  const cluster = await startCluster(t, { machines: [sales, inboxes, alarm], limitMs: 600_000 });
  const { world } = cluster;
  const q = cluster.connect();
  const epochMs = cluster.node(1).clocks.wallMs() - world.nowMs;
  const nowMs = () => Math.floor(epochMs + world.nowMs);
  const assertNow = (dateMs: number, withinMs = 100) =>
    assert.ok(dateMs <= nowMs() + 1 && dateMs > nowMs() - withinMs, `the date is off by ${dateMs - nowMs()} ms`);
  return { cluster, world, q, sale: q.keyed(sales).at("gala"), nowMs, assertNow };
}

test("rooms know their key and the date, and timers fire at their date, also after an outage", async (t) => {
  const { cluster, world, q, sale, nowMs, assertNow } = await startShop(t);
  const endsMs = nowMs() + 3_000;
  const first = await sale.call({ endsMs });
  assert.equal(first.key, "gala");
  assertNow(first.dateMs);
  await world.sleep(2_000);
  for (const at of [1, 2, 3]) {
    const answer = await sale.read(null, { at });
    assert.deepEqual([answer.key, answer.closedMs], ["gala", 0]);
    assertNow(answer.dateMs, 1_000);
  }
  await world.sleep(3_000);
  const { closedMs } = await sale.read();
  assert.ok(closedMs >= endsMs && closedMs < endsMs + 50);

  const idle = q.keyed(sales).at("idle");
  await Promise.all([sale, idle].map((each) => each.call({ endsMs: nowMs() + 20_000 })));
  await q.machine(alarm).call(nowMs() + 20_000);
  for (const node of cluster.nodes) node.losePower();
  await world.sleep(30_000);
  const calls = Promise.all([sale.call({}), q.machine(alarm).call(null)]);
  await Promise.all(cluster.nodes.map((node) => node.start()));
  const [late, rings] = await calls;
  assertNow(late.closedMs, 3_000);
  assert.equal(rings, 1, "the first command after the outage finds the timer fired");
  await world.sleep(2_000);
  assert.deepEqual((await q.keyed(inboxes).at("idle").read()).items, ["closed"]);
});

test("one wrong clock does not move the date, whether it leads or not, and is reported", async (t) => {
  const { cluster, world, sale, nowMs, assertNow } = await startShop(t);
  await sale.call({ endsMs: nowMs() + 3_600_000 });
  const leader = await cluster.leader((await sale.location()).group);
  const [follower, third] = cluster.others(leader);
  for (const [node, ms] of [
    [leader, -YEAR_MS],
    [follower!, YEAR_MS],
    [leader, YEAR_MS],
  ] as const) {
    node.clocks.jumpWallClock(ms);
    assertNow((await sale.call({})).dateMs);
    await world.sleep(5_100);
    assertNow((await sale.call({})).dateMs);
    const problem = new RegExp(
      `clock of node ${node.id} is \\d[\\w. ]* ${ms > 0 ? "ahead of" : "behind"} the majority`,
    );
    assert.match(leader.assembled.status().clockProblems!, problem);
    node.clocks.jumpWallClock(-ms);
  }
  assert.ok(leader.warnings.some((warning) => /^clock-wrong: .*Correct it/u.test(warning)));

  third!.kill();
  leader.clocks.jumpWallClock(YEAR_MS);
  const { dateMs, closedMs } = await sale.call({});
  assertNow(dateMs);
  assert.equal(closedMs, 0);
  // Up to 5 s until the next check, which then waits for the dead node.
  await world.sleep(9_000);
  assert.match(leader.assembled.status().clockProblems!, /no majority agrees/);
});

test("the date does not go back when all clocks do, or when a room moves", async (t) => {
  const { cluster, world, sale, nowMs } = await startShop(t);
  const endsMs = nowMs() + 15_000;
  const { group } = await sale.location();
  for (const { clocks } of cluster.nodes) clocks.jumpWallClock(10_000);
  const ahead = (await sale.call({ endsMs })).dateMs;
  assert.ok(ahead > nowMs() + 9_000);
  for (const { clocks } of cluster.nodes) clocks.jumpWallClock(-10_000);
  assert.ok((await sale.call({})).dateMs >= ahead);
  assert.match((await cluster.leader(group)).assembled.status().clockProblems!, /stands still/);
  assert.equal(await move(cluster, "sales", "gala", group), "moved");
  assert.ok((await sale.call({})).dateMs >= ahead);
  await world.sleep(endsMs - nowMs() + 1_000);
  const { closedMs } = await sale.read();
  assert.ok(closedMs >= endsMs && closedMs < endsMs + 50);
});

test("after all clocks were a year ahead, an operator can set the date back", async (t) => {
  const { cluster, world, q, sale, nowMs, assertNow } = await startShop(t);
  const { group } = await sale.location();
  for (const { clocks } of cluster.nodes) clocks.jumpWallClock(YEAR_MS);
  await sale.call({});
  assert.deepEqual(await resetDates(q, {}), [], "the clocks must be corrected first");
  for (const { clocks } of cluster.nodes) clocks.jumpWallClock(-YEAR_MS);
  assert.ok((await sale.call({})).dateMs > nowMs() + YEAR_MS / 2);
  const leader = await cluster.leader(group);
  assert.match(leader.assembled.status().clockProblems!, /quorate date reset/);
  const resets = await resetDates(q, {});
  assert.deepEqual(
    resets.map((each) => each.group),
    [1, 2, 3],
  );
  for (const { toMs } of resets) assertNow(toMs, 1_000);
  const endsMs = nowMs() + 2_000;
  assertNow((await sale.call({ endsMs })).dateMs);
  await world.sleep(5_100);
  const { closedMs } = await sale.read();
  assert.ok(closedMs >= endsMs && closedMs < endsMs + 50);
  assert.equal(leader.assembled.status().clockProblems, undefined);
});

test("while the clocks have never agreed, a call that needs the date is not applied, and is no fault", async (t) => {
  const cluster = createCluster(t, { nodes: 2, machines: [sales, inboxes] });
  cluster.node(2).clocks.jumpWallClock(YEAR_MS);
  await cluster.start();
  const q = cluster.connect();
  const sale = q.keyed(sales).at("gala");
  await assert.rejects(sale.call({}), { code: "NOT_ACTIVE", outcome: "not-applied", reason: "date-unknown" });
  await assert.rejects(q.atomic().call(sale, {}).commit(), { code: "NOT_ACTIVE", reason: "date-unknown" });
  const reading = sale.read();
  await cluster.world.sleep(200);
  cluster.node(2).clocks.jumpWallClock(-YEAR_MS);
  assert.ok((await reading).dateMs > 1e12, "a query waits for the date");
  await cluster.world.sleep(1_500);
  assert.ok((await sale.call({})).dateMs > 1e12);
});

test("a reducer that declares neither dates nor effects is told what to add, and its log has no outbox", async (t) => {
  const plain = keyed(
    fromReducer({
      name: "plain",
      version: 1,
      initial: 0,
      apply(state, use: string, at, room) {
        if (use === "send") room.send("plain", "b", "");
        return [state, use === "date" ? room.dateMs : [room.key, ...Object.keys(at)].join()];
      },
    }),
  );
  const cluster = await startCluster(t, { machines: [plain] });
  const room = cluster.connect().keyed(plain).at("a");
  assert.equal(await room.call("key"), "a,revision,logTimeMs,session,version");
  await assert.rejects(room.call("date"), { code: "MACHINE_FAULT", message: /add "dates: true"/ });
  await assert.rejects(room.call("send"), { code: "MACHINE_FAULT", message: /add "effects: true"/ });
  assert.doesNotMatch(cluster.node(1).assembled.status().versions!, /effects/);
});

test("a new version of a machine gets dates and effects in a rolling upgrade", async (t) => {
  const old = keyed(fromReducer({ name: "later", version: 1, initial: 0, apply: (n, _command: null) => [n + 1, 0] }));
  const next = keyed(
    fromReducer({
      name: "later",
      version: 2,
      versionMin: 1,
      versionFor: (command) => (command === null ? 1 : 2),
      dates: true,
      effects: true,
      initial: 0,
      apply(n, _command: "new" | null, at, room) {
        if (at.version === 1) return [n + 1, 0];
        room.send(inboxes, "a", "new");
        return [n + 1, room.dateMs];
      },
    }),
  );
  const cluster = await startCluster(t, { machines: [old, inboxes] });
  const q = cluster.connect();
  for (const node of cluster.nodes) {
    assert.equal(await q.keyed(old).at("a").call(null), 0);
    await assert.rejects(q.keyed(next).at("a").call("new"), { code: "NOT_ACTIVE", outcome: "not-applied" });
    await node.restart({ machines: [next, inboxes] });
  }
  await cluster.world.sleep(3_000);
  assert.ok((await q.keyed(old).at("a").call(null)) > 1e12);
  await cluster.world.sleep(500);
  assert.deepEqual((await q.keyed(inboxes).at("a").read()).items, ["new"]);
});

test("jobs wait for their date, and a calendar runs a job once for each of its times", async (t) => {
  const { cluster, world, q, sale, nowMs } = await startShop(t);
  cluster.node(1).clocks.jumpWallClock(YEAR_MS);
  const mails = jobQueue<string>(q, "mails");
  const dueDateMs = nowMs() + 4_000;
  await mails.add("later", { dueDateMs });
  await sale.call({ job: { data: "from a room, later", dueDateMs } });
  await sale.call({ job: { data: "from a room" } });
  await assert.rejects(mails.add("both", { dueDateMs, delayMs: 1 }), { code: "BAD_OPTION" });
  const stop = new AbortController();
  const started: [string, boolean][] = [];
  const working = mails.work(({ data }) => started.push([data, nowMs() >= dueDateMs]), { signal: stop.signal });
  await world.sleep(4_500);
  stop.abort();
  await working;
  assert.deepEqual(Object.fromEntries(started), { "from a room": false, "from a room, later": true, later: true });

  const run = () => oncePer(q, "report", { cron: "0 20 * * *", timeZone: "Europe/Berlin" }, () => undefined);
  assert.deepEqual([await run(), await run()], [false, false]);
  for (const { clocks } of cluster.nodes) clocks.jumpWallClock(3 * 86_400_000);
  assert.deepEqual([await run(), await run()], [true, false]);
});

test("an edited calendar starts its job only at a time that one of the calendars has", async (t) => {
  const { cluster, world, q } = await startShop(t);
  const HOUR_MS = 3_600_000;
  const goTo = async (hour: number) => {
    const byMs = (hour * HOUR_MS - (cluster.node(1).clocks.wallMs() % (24 * HOUR_MS)) + 24 * HOUR_MS) % (24 * HOUR_MS);
    for (const { clocks } of cluster.nodes) clocks.jumpWallClock(byMs);
    await world.sleep(100);
  };
  const ask = (cron: string, timeZone = "UTC") => oncePer(q, "invoices", { cron, timeZone }, () => undefined);
  const [old, edited] = ["0 1 * * *", "0 2 * * *"];
  await goTo(0.5);
  await ask(old);
  await goTo(1.1);
  assert.equal(await ask(old), true);
  await goTo(15);
  assert.deepEqual([await ask(edited), await ask(old), await ask(edited)], [false, false, false]);
  assert.equal(await ask(old, "America/New_York"), false, "another time zone is an edit, too");
  await goTo(2.1);
  assert.deepEqual([await ask(edited), await ask(edited), await ask(old)], [true, false, false]);
  await goTo(20);
  await goTo(10);
  assert.deepEqual([await ask("0 3 * * *"), await ask("0 3 * * *")], [true, false], "both calendars missed a time");
});

test("a calendar follows its time zone through daylight saving time, and refuses what it cannot follow", () => {
  const next = parseCalendar({ cron: "30 2,14 * * *", timeZone: "Europe/Berlin" });
  assert.equal(next(Date.parse("2025-03-29T23:00Z")), Date.parse("2025-03-30T01:00Z"));
  assert.equal(next(Date.parse("2025-10-26T00:30Z")), Date.parse("2025-10-26T13:30Z"));
  for (const cron of ["0 0 32 * *", "0 0 30 2 *", "* * * * * *", "2030-01-01T00:00:00"])
    assert.throws(() => parseCalendar({ cron, timeZone: "UTC" }), { code: "BAD_OPTION" }, cron);
  assert.throws(() => parseCalendar({ cron: "0 0 * * *", timeZone: "Mars/Olympus" }), { code: "BAD_OPTION" });
});
