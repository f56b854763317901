/**
 * Crosses each recipe that runs a function under a lease with each event, and with each way to treat the signal. The
 * recipes come from the client's own copy of the package, and from another.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { queue, typed } from "@quorate/app";
import { election } from "@quorate/lock";
import { actor, actorsMachine, serveActors } from "@quorate/sdk";
import * as built from "quorate";
import { announce, jobQueue, oncePer, whileLeader } from "../../../packages/sdk/src/recipes/index.ts";
import { WorkerNetwork } from "../../../sim/src/campaign/scenarios/workloads/worker-network.ts";
import { TokensFile } from "../../../sim/src/world/tokens-file.ts";
import { startCluster, type VirtualClient, type VirtualCluster } from "../../cluster/virtual-cluster.ts";
import { CONDUCTS } from "../../model/harness/conduct.ts";

const SESSION_MS = 3_000;
/** From the event to the end of the work: longer than a session, and shorter than `close` waits. */
const WORK_MS = 4_500;
const HOUR_MS = 3_600_000;

const OWN_COPY = { actor, jobQueue, oncePer, queue, serveActors, typed, whileLeader };
const COPIES = { own: OWN_COPY, other: built };

interface Process {
  readonly copy: typeof OWN_COPY;
  readonly q: VirtualClient;
  readonly name: string;
  readonly signal: AbortSignal;
  readonly network: WorkerNetwork;
  work(signal: AbortSignal): Promise<void>;
}

interface Recipe {
  start(process: Process): Promise<unknown>;
  /** Gives the recipe something to do. */
  provide?(process: Process): Promise<unknown>;
  /** How often the function runs in two processes together. By default, only an interrupted run is repeated. */
  runCount?(wasAborted: boolean, event: string): number;
  /** Whether the call rejects after an interrupted run. */
  readonly rejects?: true;
  /** The events that abort its signal, or spare it, unlike that of the other recipes. */
  readonly aborts?: Record<string, boolean>;
}

const sleep = (q: VirtualClient, ms: number) => new Promise<void>((resolve) => q.process.clock.after(ms, resolve));
const onFailed = () => undefined;
const queueOf = ({ copy, q, name }: Process) => q.queue(copy.queue({ name, job: copy.typed<string>() }));
const actorOf = ({ copy, name, work }: Process) =>
  copy.actor({
    name,
    initial: 0,
    timeoutMs: 60_000,
    handle: (sum, _, { signal }) => work(signal).then(() => [sum + 1, sum + 1]),
  });

const RECIPES: Record<string, Recipe> = {
  withLock: {
    start: ({ q, name, signal, work }) =>
      q.lock.withLock(name, (held) => work(held.signal), {
        signal,
        timeoutMs: 0,
      }),
    runCount: () => 2,
    rejects: true,
  },
  whileLeader: {
    start: ({ copy, q, name, signal, work }) => copy.whileLeader(q, name, work, { signal }),
    runCount: (wasAborted, event) => (wasAborted && event !== "a stop" && event !== "a close" ? 3 : 2),
    aborts: { "a stop": true },
  },
  oncePer: {
    async start({ copy, q, name, signal, work }) {
      while (!(await copy.oncePer(q, name, HOUR_MS, work, { signal }))) await sleep(q, 1_000);
    },
    rejects: true,
  },
  schedule: {
    start: ({ q, name, signal, work }) =>
      q.schedule(name, { cron: "0 * * * *", timeZone: "UTC", signal, onFailed }, work),
  },
  jobQueue: {
    start: ({ copy, q, name, signal, work }) =>
      copy.jobQueue(q, name).work((_, lost) => work(lost), { signal, onFailed }),
    provide: ({ copy, q, name }) => copy.jobQueue(q, name).add(""),
  },
  queue: {
    start: (process) => queueOf(process).work((_, lost) => process.work(lost), { signal: process.signal, onFailed }),
    provide: (process) => queueOf(process).add(""),
  },
  "queue after complete": {
    start: (process) =>
      queueOf(process).work(({ complete }, lost) => complete(() => undefined).then(() => process.work(lost)), {
        signal: process.signal,
        onFailed,
      }),
    provide: (process) => queueOf(process).add(""),
    runCount: () => 1,
  },
  actor: {
    async start(process) {
      const { q, signal, network } = process;
      const url = `https://worker-${q.address}/`;
      const worker = await process.copy.serveActors(q, [actorOf(process)], { url, onError: onFailed });
      network.listen(url, q.process, worker);
      signal.addEventListener("abort", () => void worker.close());
    },
    async provide(process) {
      const { q, network } = process;
      const actors = q.actor(actorOf(process), { send: network.sendFrom(q.process) });
      assert.equal(await actors.at("a").call(null, { timeoutMs: 60_000 }), 1);
    },
    // An actor has no lock.
    aborts: { "a forced release": false },
  },
};

interface Target {
  readonly cluster: VirtualCluster;
  readonly tokens: TokensFile;
  readonly admin: VirtualClient;
  readonly q: VirtualClient;
  readonly name: string;
  readonly stop: AbortController;
  /** That of the running function. */
  readonly signal: AbortSignal;
}

const cutFor =
  (ms: number) =>
  ({ cluster, q }: Target) =>
    cluster.time.after(ms, cluster.world.cut(q, cluster.nodes));

const EVENTS: Record<string, { readonly aborts: boolean; hit(target: Target): unknown }> = {
  "an outage that the lease outlasts": { aborts: false, hit: cutFor(100) },
  "a short outage, which ends with the abort": {
    aborts: true,
    hit: ({ cluster, q, signal }) => signal.addEventListener("abort", cluster.world.cut(q, cluster.nodes)),
  },
  "a long outage": { aborts: true, hit: cutFor(3 * SESSION_MS) },
  "a forced release": {
    aborts: true,
    async hit({ admin, name }) {
      for (const lock of (await admin.lock.list()).locks)
        if (lock.name.includes(name)) await admin.lock.forceRelease(lock.name, { allHolders: true, reason: "" });
    },
  },
  "a refusal": { aborts: true, hit: ({ cluster, tokens }) => cluster.time.after(2 * SESSION_MS, tokens.deny()) },
  "a stop": { aborts: false, hit: ({ stop }) => stop.abort() },
  "a close": { aborts: true, hit: ({ q }) => q.close() },
};

for (const [event, { aborts, hit }] of Object.entries(EVENTS))
  test(`after ${event}, each recipe counts a run as done only if its signal has not aborted`, async (t) => {
    let tokens: TokensFile;
    const cluster = await startCluster(t, {
      nodes: 1,
      groups: 1,
      machines: [actorsMachine()],
      perNode({ clock }) {
        const time = {
          get nowMs() {
            return clock.nowMs();
          },
        };
        tokens = new TokensFile({ time, report: (_, what) => assert.fail(what) }, 1, []);
        return { guard: (make) => tokens.guard(make, clock, true) };
      },
    });
    const { world } = cluster;
    const { clocks } = cluster.node(1);
    clocks.jumpWallClock(2 * HOUR_MS - 3_000 - (clocks.wallMs() % HOUR_MS));
    const admin = cluster.connect();
    const network = new WorkerNetwork(world.time);
    const eventMs = world.nowMs + 5_000;

    const check = async (copy: typeof OWN_COPY, name: string, recipe: Recipe, conduct: string): Promise<void> => {
      const runs: { signal: AbortSignal; beganMs: number; endedMs?: number; wasAborted?: boolean }[] = [];
      const work = async (signal: AbortSignal): Promise<void> => {
        const run = { signal, beganMs: world.nowMs };
        if (runs.push(run) > 1) return;
        while (world.nowMs < eventMs + WORK_MS && (conduct === "ignores" || !signal.aborted)) await world.sleep(100);
        Object.assign(run, { endedMs: world.nowMs, wasAborted: signal.aborted });
        if (conduct === "throws") signal.throwIfAborted();
      };
      const stop = new AbortController();
      const q = cluster.connect({ sessionTtlMs: SESSION_MS, token: "admin", onWarning: onFailed });
      const rival = { copy, q: cluster.connect(), name, signal: new AbortController().signal, network, work };
      let error;
      recipe.start({ ...rival, q, signal: stop.signal }).catch((thrown) => (error = thrown));
      const provided = recipe.provide?.(rival);
      await world.sleep(eventMs - world.nowMs);
      assert.equal(runs.length, 1, "the function has begun");
      const [first] = runs;
      const hitting = hit({ cluster, tokens, admin, q, name, stop, signal: first.signal });
      await world.sleep(200);
      void recipe.start(rival);
      await Promise.all([hitting, provided, world.sleep(4 * SESSION_MS)]);
      // A schedule that has found its lock busy would look again only after a minute.
      if (recipe === RECIPES.schedule) void recipe.start(rival);
      await world.sleep(SESSION_MS);

      const wasAborted = recipe.aborts?.[event] ?? aborts;
      assert.equal(first.wasAborted, wasAborted, "the signal");
      assert.equal(runs.length, recipe.runCount?.(wasAborted, event) ?? (wasAborted ? 2 : 1));
      if (recipe.rejects && wasAborted) assert.deepEqual([error?.code, error?.outcome], ["LOCK_LOST", "applied"]);
      else if (event === "a close" && error) assert.deepEqual([error.code, error.outcome], ["CLOSED", "applied"]);
      else assert.ifError(error);
      if (event === "a stop" || event === "a close") assert.ok(!(runs[1]?.beganMs < first.endedMs), "two runs overlap");
    };
    const failures: string[] = [];
    const checks = Object.entries(RECIPES).flatMap(([what, recipe], index) =>
      CONDUCTS.flatMap((conduct) =>
        Object.entries(COPIES).map(([whose, copy]) =>
          check(copy, `r${index}-${conduct}-${whose}`, recipe, conduct).catch((error) =>
            failures.push(`${what} of the ${whose} copy, ${conduct}: ${error.message}`),
          ),
        ),
      ),
    );
    await Promise.all(checks);
    assert.deepEqual(failures, []);
  });

test("close waits 5 s for a function that never ends or that awaits it, and grants no lock meanwhile", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const [q, other] = [cluster.connect(), cluster.connect()];
  const busy = await other.lock.acquire("busy");
  const waiting = assert.rejects(q.lock.acquire("busy"), { code: "CLOSED", outcome: "not-applied" });
  await new Promise((began) => void q.lock.withLock("hangs", () => new Promise(began)));
  const beganMs = cluster.world.nowMs;
  const closes = async () => {
    const closing = q.close();
    await q.kv.put("last words", "");
    await assert.rejects(q.lock.withLock("late", assert.fail), { code: "CLOSED", outcome: "not-applied" });
    await busy.release();
    await closing;
  };
  await assert.rejects(q.lock.withLock("closes", closes), { code: "LOCK_LOST", outcome: "applied" });
  assert.equal(Math.floor((cluster.world.nowMs - beganMs) / 1_000), 5);
  await waiting;
  await other.lock.acquire(["hangs", "closes", "busy"], { timeoutMs: 2_000 });
});

test("an outage at the end of the work never makes it look undone, and the releases go on", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const q = cluster.connect({ sessionTtlMs: 60_000 });
  const campaign = (name: string) => election(name, q.client, q.lock).campaign(new Uint8Array());
  const disposables = [await q.lock.acquire("a"), await campaign("b"), await announce(q, "web", "h:1")];
  const [held, leadership] = [await q.lock.acquire("c"), await campaign("d")];
  const work = async () => {
    cluster.node(1).kill();
    await sleep(q, 300);
    return "charged";
  };
  assert.equal(await q.lock.withLock("e", work), "charged");
  await Promise.all([
    ...disposables.map((each) => each[Symbol.asyncDispose]()),
    assert.rejects(held.release(), { code: "NO_REPLICA", outcome: "unknown" }),
    assert.rejects(leadership.resign(), { code: "NO_REPLICA", outcome: "unknown" }),
  ]);
  await cluster.start();
  await cluster.connect().lock.acquire(["a", "b", "c", "d", "e"]);
});
