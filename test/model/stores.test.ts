import assert from "node:assert/strict";
import { entryKey } from "@quorate/kv";
import * as fc from "fast-check";
import { logWaitsOut } from "../../packages/sdk/src/logs/failures.ts";
import { Random } from "../../sim/src/world/facts/random.ts";
import { keyTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { amid, bindActs, racesAtWrites, racesOf, WITH_OUTAGES } from "./races/amid.ts";
import { eventually } from "./races/eventually.ts";
import { inTurns } from "./races/turns.ts";
import { FAILURE, FORMS } from "./stores/careless-store.ts";
import { QUICK, type Replica, Replicas } from "./stores/replicas.ts";
import { StoredSnapshots } from "./stores/stored-snapshots.ts";
import { Story, WITHOUT_SNAPSHOTS } from "./stores/stories.ts";

/** On both sides of one and two chunks, and of the size of one to three commands. */
const SNAPSHOT_LENGTHS = [63, 63, 64, 64, 65, 128, 129];
const SNAPSHOT_BYTES = [1, 1, 1, 150, 250];
const LIMITS = { "logs.chunkBytes": [32, 64, 64], "logs.savingMs": [600, 600, 600, 600] };

const flag = fc.boolean();
const habits = fc.record({ form: fc.constantFrom("buffer", ...FORMS), delayMs: fc.constantFrom(0, 1, 5, 30) });

// ── one replica amid races ──

const sizes = fc.record({
  snapshotBytes: fc.constantFrom(...SNAPSHOT_BYTES),
  snapshotLength: fc.constantFrom(...SNAPSHOT_LENGTHS),
});
const writersAct = fc.constantFrom("overtakes", "overtakes", "overtakes twice", "appends", "joins", "closes", "dies");
/** A command has at most 64 KiB, and a chunk 256 KiB. */
const largeSizes = fc
  .constantFrom(65_000, 66_000, 262_145)
  .map((snapshotLength) => ({ snapshotBytes: 1, snapshotLength }));
const story = (weight: number, storeSizes, fields) => [weight, storeSizes, fc.record(fields)] as const;

const STORIES = {
  saveAmid: story(10, sizes, {
    earlier: fc.constantFrom(0, 1, 1, 2),
    habits,
    failsIn: fc.constantFrom(null, null, null, null, "save", "stream"),
    races: racesAtWrites(writersAct, 6, 30, 3, WITH_OUTAGES),
  }),
  loadAmid: story(7, sizes, {
    earlier: fc.constantFrom(1, 2, 2, 2, 3),
    keptCount: fc.constantFrom(0, 0, 1, 1, 1, 2, 4),
    habits,
    calls: flag,
    failsIn: fc.constantFrom(null, null, null, null, "load", "apply"),
    races: racesOf(fc.constantFrom(1, 2, 2, 3), 12, 2),
  }),
  damage: story(3, sizes, {
    how: fc.constantFrom("chunk is lost", "chunk is wrong", "entry is lost", "entry is replaced"),
    part: fc.constantFrom(-1, 0, 1),
    habits,
  }),
  restore: story(10, fc.constant(WITHOUT_SNAPSHOTS), {
    keptCount: fc.nat(2),
    lostCount: fc.constantFrom(1, 2, 3),
    newCount: fc.nat(4),
    how: fc.constantFrom("follows", "is slow", "is slow", "reopens"),
    method: fc.constantFrom("call", "barrier"),
  }),
  compare: story(3, fc.constant(WITHOUT_SNAPSHOTS), {
    rounds: fc.array(fc.record({ before: fc.nat(2), after: fc.nat(2), asker: fc.nat(1), isSkewed: flag }), {
      minLength: 1,
      maxLength: 3,
    }),
    habits,
  }),
  capture: story(12, sizes, { form: fc.constantFrom(...FORMS) }),
  saveLarge: story(2, largeSizes, { habits }),
};

function startStories(run: Run) {
  let count = 0;
  const tell = (name: string) => (caller, storeSizes, drawn) =>
    new Story(run, `store-${++count}`, storeSizes)[name](caller, drawn);
  return inTurns(Object.fromEntries(Object.keys(STORIES).map((name) => [name, tell(name)])));
}

testModel("a store survives a rival, a death or a restore at any request of a snapshot", {
  runs: 0,
  small: { runs: 20, quickRuns: 1, stepsMax: 16 },
  commands: STORIES,
  conditions: [
    ...["overtakes", "appends", "joins", "closes", "dies"].map((act) => `${act} amid an upload`),
    "empty store loads a snapshot",
    "store that is behind loads a snapshot",
    "call is applied within a snapshot",
  ],
  limits: LIMITS,
  start: startStories,
});

// ── many replicas at once ──

function startReplicas(run: Run) {
  const pick = (purpose: string, choices: readonly number[]) => new Random(run.world.seed, purpose).pick(choices);
  const replicas = new Replicas(run, "store", {
    snapshotBytes: pick("snapshotBytes", SNAPSHOT_BYTES),
    snapshotLength: pick("snapshotLength", SNAPSHOT_LENGTHS),
  });
  const snapshots = new StoredSnapshots(replicas);
  const opened = new Map<Caller, Replica>();

  async function replicaOf(caller: Caller): Promise<Replica> {
    if (!opened.has(caller)) opened.set(caller, await replicas.open(caller.client));
    return opened.get(caller)!;
  }

  /** The store has lost its last commands, as in a power cut. */
  async function reopen(caller: Caller, lostCount: number, newHabits = QUICK, disposes = false) {
    const old = await replicaOf(caller);
    await replicas.close(old, disposes);
    opened.set(caller, await replicas.open(caller.client, newHabits, old.store.state[1] - lostCount));
  }

  async function call(caller: Caller, count: number) {
    const replica = await replicaOf(caller);
    await Promise.all(Array.from({ length: count }, () => replicas.call(replica)));
  }

  const allow = (code: string) => (error) => {
    if (error.code !== code && !(code === "DEADLINE" && logWaitsOut(error))) throw error;
  };

  return {
    call,
    reopen,
    append: ({ client }: Caller, inTransaction: boolean) =>
      inTransaction ? replicas.log.appendPair(client) : replicas.append(2, client),
    barrier: async (caller: Caller) => replicas.barrier(await replicaOf(caller)),
    /** The index is not an answer, because it depends on whether calls that gave up have reached the log. */
    async compare(caller: Caller) {
      const { differing, isOutvoted } = await (await replicaOf(caller)).handle.compare();
      assert.deepEqual({ differing, isOutvoted }, { differing: [], isOutvoted: false });
    },
    audit: () => snapshots.audit(),
    split: (_caller: Caller, offset: number, isWide: boolean) => run.move(0, replicas.log.last + offset, 0, isWide),
    /** The replica of the caller is too slow for its own call, while another one saves snapshots and trims the log. */
    async fallBehind(caller: Caller) {
      const own = await replicaOf(caller);
      const outrun = async () => {
        const other = await replicas.open(run.rival.client);
        for (let left = 3; left > 0; left--) await replicas.append(snapshots.dueCount).then(() => run.world.sleep(150));
        await replicas.close(other);
      };
      await caller.shield(async () => {
        own.store.gate = outrun();
        await Promise.all([own.store.gate, run.world.sleep(50).then(() => replicas.call(own))]);
      });
    },
    callAmid: (caller: Caller, races) =>
      caller.shield(() =>
        amid(
          run,
          caller.client,
          bindActs(races, (count: number) => replicas.append(count)),
          () => call(caller, 1),
        ),
      ),
    /** The outcome must be true wherever the time runs out: before the append, during it, or while the store applies. */
    async giveUp(caller: Caller, method: "call" | "barrier", usesSignal: boolean, limitMs: number) {
      const [replica, stop, beganMs] = [await replicaOf(caller), new AbortController(), run.world.nowMs];
      caller.client.process.clock.after(limitMs, () => stop.abort());
      const options = usesSignal ? { signal: stop.signal } : { timeoutMs: limitMs };
      await replicas[method](replica, options).catch(allow(usesSignal ? "ABORTED" : "DEADLINE"));
      if (!run.hasFaults) assert.ok(run.world.nowMs - beganMs <= limitMs + 110, `${method} has overrun its limit`);
    },
    async closeDuringCall(caller: Caller, pauseMs: number) {
      const calling = call(caller, 2).catch(allow("CLOSED"));
      run.spawn(calling);
      await caller.sleep(pauseMs);
      const { handle } = await replicaOf(caller);
      await reopen(caller, 0);
      await calling;
      await assert.rejects(handle.call(-1), { code: "CLOSED", outcome: "not-applied" });
    },
    async fillDisk(caller: Caller) {
      const replica = await replicaOf(caller);
      replica.store.failsIn = "apply";
      replica.allowed.push(new RegExp(`HALTED.*${FAILURE}`, "u"));
      // A call may be answered by a batch that has begun earlier, or by a snapshot.
      while (!replica.handle.ended.aborted) await replicas.call(replica).catch(allow("HALTED"));
      assert.equal(replica.handle.ended.reason.code, "HALTED");
      await eventually(run, () => assert.equal(replica.store.activity, "closed"));
      run.hit("store halts its replica");
      await reopen(caller, 0);
    },
    async end() {
      for (const replica of run.callers.flatMap((caller) => opened.get(caller) ?? [])) {
        await replicas.barrier(replica);
        await replicas.close(replica);
      }
      await snapshots.settle(await replicas.open(run.rival.client));
      replicas.log.verify();
    },
  };
}

testModel("all replicas of a store apply its log, and keep two snapshots", {
  runs: 1,
  sampledRuns: 0,
  stepsMax: 25,
  small: { runs: 20, quickRuns: 1, stepsMax: 25 },
  commands: {
    call: [8, fc.constantFrom(1, 1, 4)],
    append: [3, flag],
    barrier: [3],
    compare: [2],
    audit: [2],
    reopen: [5, fc.constantFrom(0, 1, 3, Infinity), habits, flag],
    split: [2, fc.nat(3), flag],
    fallBehind: [1],
    callAmid: [2, racesOf(fc.constantFrom(1, 4, 8), 2)],
    giveUp: [3, fc.constantFrom("call", "call", "barrier"), flag, fc.constantFrom(1, 3, 10, 25)],
    closeDuringCall: [1, fc.constantFrom(0, 1, 3, 10)],
    fillDisk: [1],
  },
  conditions: [
    "empty store loads a snapshot",
    "store that is behind loads a snapshot",
    "call is applied within a snapshot",
    "store halts its replica",
  ],
  limits: LIMITS,
  targets: [
    ...Array.from({ length: 80 }, (_, index) => keyTarget(entryKey(index), "log.store")),
    ...["chunk/0000000000000002", "manifest", "saving"].map((key) => keyTarget(key, "log.store", "snapshots")),
  ],
  start: startReplicas,
});
