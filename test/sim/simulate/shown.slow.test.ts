import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, fromReducer, operation, queue, refuse, room, typed } from "quorate";
import { findFailure } from "quorate/sim";
import { repeat } from "../user-bugs/common.ts";

const SMALL = { seeds: 1, nodes: 1, seconds: 1, settleSeconds: 0, shrinkSeconds: 0 };
const LINE = String.raw`\S+\.test\.ts(?:\.mjs)?:\d+`;
const repeating =
  (step, pauseMs = 100) =>
  (q, tools) =>
    repeat(tools.isLoaded, () => step(q, tools), pauseMs);

async function simulated(options) {
  const printed = [];
  const result = await findFailure({ ...SMALL, ...options, print: (text) => printed.push(text) });
  return { ...result, printed: printed.join("\n") };
}

test("a simulation with random faults fails if no call reaches its machine", async () => {
  const closed = fromReducer({ name: "closed", version: 1, initial: 0, apply: () => refuse("closed") });
  const call = repeating((q) => q.machine(closed).call(1));
  const options = { faults: ["client-kill"], seed: 2, clients: [call] };
  const { failure } = await simulated(options);
  assert.match(
    failure.text,
    new RegExp(String.raw`^U13 .*UNKNOWN_MACHINE from closed\.call \(${LINE}\).*machines[^\n]*$`, "u"),
  );
  assert.equal((await simulated({ ...options, replay: failure.replay })).failure.invariant, "U13");

  const refused = await simulated({ ...options, machines: [closed] });
  assert.equal(refused.failure, null, "a refusal is an answer");
  assert.match(refused.printed, /of which 0 succeeded/u);
  for (const other of [{ faults: [] }, { clients: [call, repeating((q) => q.kv.get("a"))] }]) {
    const { failure: none, printed } = await simulated({ ...options, ...other });
    assert.equal(none, null);
    assert.match(printed, /never reached their machine: UNKNOWN_MACHINE from closed\.call/u);
  }
});

test("a replay sends the calls that a wrong fix has added", async () => {
  const withClient = (client) => ({
    faults: [],
    clients: [(q) => client(q).catch(() => 0)],
    invariants: [async (q) => assert.equal((await q.kv.count({ prefix: "" })).count, 0)],
  });
  const { replay } = (await simulated({ ...withClient((q) => q.kv.put("a", "1")), shrinkSeconds: Infinity })).failure;
  const saved = { ...replay, calls: ["1: kv.put 1 #1"] };
  const putBriefly = (q) => q.kv.put("a", "1", { ttlMs: 1 }).then(() => sleep(500));
  const right = await simulated({ ...withClient((q) => putBriefly(q).then(() => q.kv.get("a"))), replay: saved });
  assert.deepEqual([right.failure, right.runs], [null, 1]);
  const wrong = await simulated({ ...withClient((q) => putBriefly(q).then(() => q.kv.increment("b"))), replay: saved });
  assert.match(wrong.failure.text, /kv\.increment\("b"\)/u);
});

test("a report keeps the failed call that the bug needs, although a timer polls isLoaded", async () => {
  async function pay(q, { isLoaded }) {
    const poll = setInterval(() => isLoaded(), 5);
    await repeat(isLoaded, async () => {
      await q.kv.put("ann", "paid");
      await sleep(20);
      await q.kv.put("ben", "got");
    });
    clearInterval(poll);
  }
  const isWhole = async (q) => ((await q.kv.count({ prefix: "" })).count === 1 ? "money is lost" : null);
  const replay = { seed: 1, faults: [], aimed: [], calls: ["1: kv.put 1 #1"] };
  const { failure } = await simulated({ faults: [], clients: [pay], invariants: [isWhole], replay });
  assert.match(failure.text, /money is lost\n.*"ann".*\n.*"ben".*not-applied.*$/u);
});

test("killed clients stay down for varied times, clocks start unequal, and a report names the caller of a sleep", async () => {
  const wait = () => sleep(20);
  const [gapsMs, offsetsMs] = [new Set(), new Set()];
  let lastMs;
  async function client(_q, { isLoaded }) {
    if (lastMs !== null) gapsMs.add(Math.round((performance.now() - lastMs) / 100));
    offsetsMs.add(Math.round((Date.now() - performance.now()) / 10));
    for (lastMs = performance.now(); isLoaded(); lastMs = performance.now()) await wait();
  }
  const options = { faults: ["client-kill", "wall-jump"], seeds: 8, begin: () => void (lastMs = null) };
  const { failure, counts } = await simulated({ ...options, clients: [client] });
  assert.equal(failure, null);
  assert.ok(gapsMs.size > 3 && offsetsMs.size > 3 && counts["unequal clocks"] > 3);

  async function fragile(_q, { isLoaded, number, violated }) {
    if (number > 1) violated("killed");
    while (isLoaded()) await wait();
  }
  const killed = await simulated({ seed: 3, seconds: 20, clients: [fragile] });
  assert.match(killed.failure.text, new RegExp(String.raw`is killed in a wait +\(${LINE} from ${LINE}`, "u"));
});

test("a client may return with a lock or an ephemeral key, which is only a warning", async () => {
  async function client(q) {
    const shards = [];
    for (const name of ["a", "b", "c"]) shards.push(await q.lock.acquire(name));
    await shards.pop().release();
    await q.kv.put("present", "", { ephemeral: true });
    await sleep(1_500);
  }
  const isClean = async (q) => assert.deepEqual([(await q.lock.list()).locks, await q.kv.get("present")], [[], null]);
  const { failure, printed } = await simulated({
    faults: [],
    settleSeconds: 2,
    clients: [client],
    invariants: [isClean],
  });
  assert.equal(failure, null, failure?.text);
  for (const what of ["lock", "ephemeral key"])
    assert.match(printed, new RegExp(`warning: a client has returned with the ${what} from ${LINE}`, "u"));
});

const FORGETTING = [
  { what: "asks for it again", names: ["a", "a", "a"], permits: { take: 1, of: 3 } },
  { what: "goes on with other locks", names: ["a", "b", "c", "d"], permits: undefined },
];
for (const { what, names, permits } of FORGETTING) {
  test(`a client that keeps one lock and ${what} has leaked it, unless a task still releases it`, async () => {
    const withClient = (finish) => ({
      faults: [],
      clients: [
        async (q) => {
          let first;
          for (const name of names) {
            const held = await q.lock.acquire(name, { permits });
            if (first === undefined) first = held;
            else await held.release();
          }
          finish(first);
        },
      ],
    });
    const { failure } = await simulated(withClient(() => {}));
    assert.match(failure.text, new RegExp(`^U1 in seed 1: a client has leaked the lock "a" from ${LINE}`, "u"));
    const late = await simulated(withClient((held) => void sleep(3_000).then(() => held.release())));
    assert.equal(late.failure, null);
  });
}

test("a leader that keeps asking for its lock, and never releases one, has leaked nothing", async () => {
  const lead = repeating((q) => q.lock.acquire("leader", { ifAvailable: true }));
  const { failure, counts } = await simulated({ faults: [], clients: [lead, lead] });
  assert.deepEqual([failure, counts["locks held at return"]], [null, 1]);
});

test("a failure names the TTLs that a skip of time has ended, and no others", async () => {
  const failAfter = async (skipMs) => {
    async function client(q, { faults }) {
      await q.kv.put("brief", "", { ttlMs: 100 });
      await q.kv.put("lasting", "", { ttlMs: 86_400_000 });
      await q.kv
        .transaction()
        .do(operation.put("receipt", "", { ttlMs: 60_000 }))
        .commit();
      await sleep(200);
      faults.skipTime(skipMs);
    }
    const begin = (q) => q.kv.put("login", "", { ttlMs: 3_000_000 });
    const { failure } = await simulated({ faults: [], begin, clients: [client], invariants: [async () => "gone"] });
    assert.equal(failure.witness, "gone");
    return failure.text.split("\n").find((line) => line.startsWith("A skip of time has ended the TTL"));
  };
  const hint = await failAfter(3_600_000);
  assert.match(hint, new RegExp(`"login".*${LINE}.*"receipt".*${LINE}`, "u"));
  assert.doesNotMatch(hint, /brief|lasting/u);
  assert.equal(await failAfter(1_000), undefined);
});

test("an invariant may read the history, although a fault compacts it", async () => {
  let revision;
  const { failure, counts } = await simulated({
    faults: ["compaction"],
    seeds: 2,
    begin: async (q) => void ({ revision } = await q.kv.put("a", "first")),
    clients: [repeating((q) => q.kv.put("a", "later").then(() => q.kv.get("a", { atRevision: revision })))],
    invariants: [async (q) => assert.equal((await q.kv.get("a", { atRevision: revision })).text, "first")],
  });
  assert.equal(failure, null, failure?.text);
  assert.ok(counts["compacted watches and reads"] > 0 && counts["invariants skipped for lack of history"] > 0);
});

test("an invariant that reads the history finds its violation in a seed that compacts it", async () => {
  let revision;
  const readFirst = (q) => q.kv.get("a", { atRevision: revision });
  const options = {
    faults: ["compaction"],
    shrinkSeconds: 1,
    begin: async (q) => void ({ revision } = await q.kv.put("a", "wrong")),
    clients: [repeating((q) => q.kv.put("a", "later").then(() => readFirst(q)))],
    invariants: [async (q) => `it began as ${(await readFirst(q)).text}`],
  };
  const { failure, counts } = await simulated(options);
  assert.equal(counts["invariants skipped for lack of history"], 1);
  assert.equal(failure?.witness, "it began as wrong");
  const replayed = await simulated({ ...options, replay: failure.replay });
  assert.equal(replayed.failure?.witness, failure.witness);
  assert.equal(replayed.printed, "");
});

test("a transaction runs again without a rival, and commits once", async () => {
  let [runs, commits] = [0, 0];
  const add = (q) => async (tx) => {
    const keys = tx.in(q.keyspace("sums"));
    runs += 1;
    keys.put("a", String(Number((await keys.get("a"))?.text ?? 0) + 1));
  };
  const { failure, counts } = await simulated({
    faults: ["conflict"],
    begin: () => void ([runs, commits] = [0, 0]),
    clients: [repeating((q) => q.transact(add(q)).then(() => commits++))],
    invariants: [async (q) => assert.equal((await q.keyspace("sums").get("a")).text, String(commits))],
  });
  assert.equal(failure, null, failure?.text);
  assert.ok(runs > commits);
  assert.equal(counts["reruns of transactions"], runs - commits);
});

test("the summary names a schedule that never ran, and calls processes by their name", async () => {
  const main = ({ signal }) =>
    connect(["a:1"]).schedule("rent", { cron: "0 0 1 * *", timeZone: "UTC", signal }, () => {});
  const { printed, counts } = await simulated({ faults: [], processes: { main } });
  assert.match(printed, /never met: .*processes killed.*runs of the schedule "rent"/u);
  assert.equal(counts["clients killed"], 0);
  const skipping = await simulated({ faults: ["time-jump"], seconds: 2, processes: { main } });
  assert.ok(skipping.counts['runs of the schedule "rent"'] > 1, skipping.printed);
});

test("a room's timer, a delayed job and a TTL come due, although they are an hour away", async () => {
  const HOUR_MS = 3_600_000;
  const alarms = room({
    name: "alarms",
    state: { hasRung: false },
    methods: { set: (c) => c.setTimer(c.dateMs + HOUR_MS) },
    timer: (c) => void (c.state.hasRung = true),
  });
  const reminders = queue({ name: "reminders", job: typed() });
  for (const { what, begin, isDue } of [
    {
      what: "timer",
      begin: (q) => q.room(alarms).at("a").set(),
      isDue: async (q) => (await q.room(alarms).at("a").read()).hasRung,
    },
    {
      what: "job",
      begin: (q) => q.queue(reminders).add({}, { dueDateMs: Date.now() + HOUR_MS }),
      isDue: async () => performance.now() > HOUR_MS,
    },
    { what: "TTL", begin: (q) => q.kv.put("a", "1", { ttlMs: HOUR_MS }), isDue: async (q) => !(await q.kv.get("a")) },
  ]) {
    const client = async (q, { isLoaded }) => {
      await begin(q);
      while (isLoaded()) await sleep(500);
    };
    const invariants = [async (q) => ((await isDue(q)) ? null : `the ${what} is not due`)];
    const { failure } = await simulated({
      app: { alarms, reminders },
      faults: ["time-jump"],
      clients: [client],
      invariants,
    });
    assert.equal(failure, null, failure?.text);
  }
});

test("a report shows the note with the id of the witness, however early it is", async () => {
  async function client(q, { note }) {
    note("sends mail m17");
    for (let turn = 0; turn < 40; turn++) await q.kv.put("a", "1");
  }
  const { failure } = await simulated({ faults: [], clients: [client], invariants: [async () => '"a" lacks "m17"'] });
  assert.match(failure.text, /sends mail m17/u);
});
