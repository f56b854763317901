import assert from "node:assert/strict";
import { entryKey } from "@quorate/kv";
import fc from "fast-check";
import { isOutage } from "../../packages/sdk/src/logs/failures.ts";
import { CheckedLog, LOG_EVENTS } from "../../sim/src/scenarios/workloads/checked-log.ts";
import { CheckedStores, type OpenStore, STORE_EVENTS } from "../../sim/src/scenarios/workloads/checked-stores.ts";
import { keyTarget } from "../../sim/src/scenarios/workloads/workload.ts";
import { interleave, whileCutOff } from "./harness/rivals.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";

/** Moves aim at so many entries of each log. */
const TARGETED = 150;
const entryTargets = (name: string) =>
  Array.from({ length: TARGETED }, (_, index) => keyTarget(entryKey(index), `log.${name}`));
const TARGETS = [...entryTargets("events"), ...entryTargets("store"), keyTarget("manifest", "log.store", "snapshots")];

const flag = fc.boolean();
const back = fc.constantFrom(0, 0, 1, 3, 10);
/** The time limit of each append, if it has a short one, and the pause after it. */
const burst = fc.array(fc.tuple(fc.constantFrom(null, null, 1, 3), fc.constantFrom(0, 0, 2)), {
  minLength: 1,
  maxLength: 4,
});
const rivalActs = fc.array(fc.constantFrom("appends", "trims", "splits"), { minLength: 1, maxLength: 3 });

const COMMANDS = {
  append: [8, burst],
  appendPair: [3, flag],
  read: [4, fc.option(back), fc.constantFrom(1, 2, 100)],
  readEnd: [2],
  trim: [3, back],
  follow: [1, fc.constantFrom(0, 40, 300)],
  split: [3, flag, fc.constantFrom(-1, 0, 1, 2, 2, 3), flag],
  race: [3, fc.constantFrom("append", "appendPair", "read", "end", "trim"), rivalActs],
  missEntries: [1],
  call: [8, fc.constantFrom(1, 1, 4)],
  barrier: [3],
  compare: [1],
  reopen: [3, fc.constantFrom(0, 2, 10, Infinity), flag],
  displaceUpload: [1],
  fillDisk: [1],
  fallBehind: [1, fc.constantFrom(0, 1)],
} as const;

/** The checks are those of the simulator's workload. But here, only an append with a short time limit may fail. */
function startLogs(run: Run) {
  const { world, rival } = run;
  // An error within a store would only halt its replica, so a violation is reported, not thrown.
  const judge = { world, hit: run.hit, cover: run.cover, fail: world.report };
  const [log, stores] = [new CheckedLog(judge, "events"), new CheckedStores(judge, "store")];
  const snapshotKeys = rival.client.tenants("log.store").at("snapshots");
  const replicas = new Map<Caller, Promise<OpenStore>>();

  function replicaOf(caller: Caller): Promise<OpenStore> {
    if (!replicas.has(caller)) replicas.set(caller, stores.open(caller.client));
    return replicas.get(caller)!;
  }

  async function call(caller: Caller, count: number) {
    const open = await replicaOf(caller);
    await Promise.all(Array.from({ length: count }, () => stores.call(open)));
  }

  async function reopen(caller: Caller, lostCount: number, disposes = false) {
    const { replica, store } = await replicaOf(caller);
    await (disposes ? replica[Symbol.asyncDispose]() : replica.close());
    replicas.set(caller, stores.open(caller.client, store.state.count - lostCount));
  }

  function split(_caller: Caller, isOfStore: boolean, offset: number, isWide: boolean) {
    const index = isOfStore ? TARGETED + stores.log.last : log.last;
    return run.move(0, Math.max(0, index + offset), 0, isWide);
  }

  const acts = {
    appends: () => log.appendPair(rival.client),
    trims: () => acts.appends().then(() => log.trim(rival.client, 0)),
    splits: () => split(rival, false, 1, true),
  };

  return {
    call,
    reopen,
    split,
    async append(caller: Caller, plan) {
      const appends = [];
      for (const [timeoutMs, pauseMs] of plan) {
        const appended = log.append(caller.client, timeoutMs === null ? {} : { timeoutMs }).catch((error) => {
          if (timeoutMs === null || !isOutage(error)) throw error;
        });
        run.spawn(appended);
        appends.push(appended);
        if (pauseMs > 0) await caller.sleep(pauseMs);
      }
      await Promise.all(appends);
    },
    appendPair: ({ client }: Caller, isOfStore: boolean) => (isOfStore ? stores.log : log).appendPair(client),
    read: ({ client }: Caller, distance, limit) => log.read(client, distance, limit),
    readEnd: ({ client }: Caller) => log.end(client),
    trim: ({ client }: Caller, distance) => log.trim(client, distance),
    follow: (caller: Caller, workMs: number) => run.spawn(log.follow(caller.client, () => caller.sleep(workMs))),
    race(caller: Caller, method: string, names: string[]) {
      const parameters = { read: [0, 100], trim: [0] }[method] ?? [];
      return interleave(
        run,
        caller,
        () => log[method](caller.client, ...parameters),
        names.map((name) => acts[name]),
      );
    },
    missEntries: (caller: Caller) => whileCutOff(run, caller, acts.trims),
    barrier: async (caller: Caller) => stores.barrier(await replicaOf(caller)),
    compare: async (caller: Caller) => (await replicaOf(caller)).replica.compare(),
    /** The key `saving` expires while a slow store saves, so only the manifest keeps two writers apart. */
    async displaceUpload(caller: Caller) {
      const { store } = await replicaOf(caller);
      store.delayMs = 200;
      await call(caller, 4).then(() => caller.sleep(50));
      store.delayMs = 1;
      await caller.shield(() => snapshotKeys.delete("saving").then(() => call(rival, 4)));
    },
    async fillDisk(caller: Caller) {
      const open = await replicaOf(caller);
      open.store.isFull = true;
      await assert.rejects(stores.call(open), { code: "HALTED" });
      await reopen(caller, 0);
    },
    /** A store that has lost its commands is slow to load, while another one saves snapshots. */
    async fallBehind(caller: Caller, keptCount: number) {
      await call(caller, 1);
      await reopen(caller, (await replicaOf(caller)).store.state.count - keptCount);
      const { store } = await replicaOf(caller);
      store.loadMs = 800;
      const outrun = async () => {
        for (let round = 0; round < 3; round++) await call(rival, 4).then(() => world.sleep(200));
        store.loadMs = 1;
      };
      await caller.shield(() => Promise.all([call(caller, 1), outrun()]));
    },

    async end() {
      for (const caller of run.callers) await Promise.all([log.append(caller.client), call(caller, 1)]);
      await world.until(() => log.describeLag() === "");
      log.verify();
      // To wait for the default lifetime of this key would cost more than the whole program.
      if (!("logs.savingMs" in world.lowLimits)) await snapshotKeys.delete("saving");
      // Whoever has died amid an upload, the log is trimmed again, and only two snapshots stay.
      const { last } = stores.log;
      for (let ms = 100; (await rival.client.log("store").read())[0]!.index <= last; ms *= 1.5)
        await call(rival, 4).then(() => world.sleep(ms));
      await world.until(async () => {
        const { entries } = await snapshotKeys.range({ prefix: "chunk/" });
        return new Set(entries.map(({ key }) => key.split("/")[1])).size <= 2;
      });
      await stores.verify(rival.client);
    },
  };
}

testModel("a log is one list, and all replicas of a store apply it", {
  runs: 5,
  stepsMax: 60,
  nodes: [1, 1, 1, 1, 1, 1, 3],
  commands: COMMANDS,
  conditions: [...LOG_EVENTS, ...STORE_EVENTS],
  targets: TARGETS,
  start: startLogs,
});
