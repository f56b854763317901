/** Runs each recipe that promises to outlast an outage against each kind of outage. All share one cluster for each kind. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { queue, room, table, typed } from "@quorate/app";
import { keyed } from "@quorate/keyed";
import { failReplica, fromReducer } from "@quorate/machine";
import { actor, actorsMachine, serveActors } from "@quorate/sdk";
import * as recipes from "../../../packages/sdk/src/recipes/index.ts";
import { WorkerNetwork } from "../../../sim/src/campaign/scenarios/workloads/worker-network.ts";
import { startApp } from "../../cluster/app/app-cluster.ts";
import type { VirtualClient, VirtualCluster } from "../../cluster/virtual-cluster.ts";
import { listStore } from "../logs/list-store.ts";

/** Longer than a session lives, and than two default time limits. */
const OUTAGE_MS = 25_000;
const RECOVERY_MS = 60_000;

const notes = room({ name: "notes", state: { text: "" }, methods: { set: (c, text) => void (c.state.text = text) } });
const queueOf = (name: string) => queue({ name, job: typed<string>() });
const tasks = table({ name: "tasks", record: typed<{ id: string }>(), key: "id", indexes: { byId: ["id"] } });
const echo = actor({ name: "echo", initial: "", handle: (_, text: string) => [text, text] });

let isBroken = false;
const fragile = (name: string) =>
  fromReducer({
    name,
    version: 1,
    initial: 0,
    apply: (count) => (isBroken ? failReplica("broken") : [count + 1, null]),
  });
const [inMainGroup, inKeyedGroup] = [fragile("main"), keyed(fragile("keyed"))];

interface Outage {
  /** How a write fails meanwhile. */
  readonly code: string;
  /** Resolves with the function that ends the outage. */
  begin(cluster: VirtualCluster, q: VirtualClient): Promise<() => unknown>;
}

const OUTAGES: Record<string, Outage> = {
  "a stopped cluster": {
    code: "NO_REPLICA",
    async begin(cluster) {
      for (const node of cluster.nodes) node.kill();
      return () => cluster.start();
    },
  },
  "halted groups": {
    code: "OUT_OF_RESOURCES",
    async begin(cluster, q) {
      await q.machine(inMainGroup).call(null);
      await q.keyed(inKeyedGroup).at("a").call(null);
      // A replay never skips an acknowledged command. It retries until the machine works again.
      isBroken = true;
      const node = cluster.node(1);
      await node.restart();
      await cluster.world.until(() => [1, 2].every((group) => node.replica(group)?.state().halt));
      return () => (isBroken = false);
    },
  },
  "full disks": {
    code: "DISK_FULL",
    async begin({ nodes }, q) {
      const frees = nodes.map(({ disk }) => disk.fill({ freeBytes: 0, copiesOnWrite: false }));
      const fill = async () => {
        for (let count = 0; ; count++) await q.kv.put(`ballast/${count}`, "x".repeat(20_000));
      };
      await assert.rejects(fill(), { code: "DISK_FULL" });
      return () => frees.forEach((free) => free());
    },
  },
};

interface Scene {
  readonly q: VirtualClient;
  readonly cluster: VirtualCluster;
  /** Unique to this run of the recipe. */
  readonly name: string;
  /** The recipe reports what it has received. It works again once that is "after". */
  see(value: unknown): void;
  /** "before", "during" or "after" the outage. */
  phase(): string;
  /** Resolves when that phase begins. */
  reach(phase: string): Promise<void>;
}

interface Recipe {
  /** Whether it also waits if the outage has already begun when it is called. */
  readonly startsInOutage?: true;
  /** Must never settle. */
  run(scene: Scene): Promise<unknown>;
  /** Another client does this after the outage. */
  provoke?(q: VirtualClient, name: string): Promise<unknown>;
}

const reasonOf = (signal: AbortSignal): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener("abort", () => resolve(signal.reason)));

async function each<T>(items: AsyncIterable<T>, use: (item: T) => unknown): Promise<void> {
  for await (const item of items) use(item);
}

const RECIPES: Record<string, Recipe> = {
  whileLeader: {
    startsInOutage: true,
    run: ({ q, cluster, name, see, phase }) =>
      recipes.whileLeader(q, name, async (signal) => {
        for (; !signal.aborted; await cluster.world.sleep(500)) see(phase());
      }),
  },
  "a worker of jobQueue": {
    startsInOutage: true,
    run: ({ q, name, see }) => recipes.jobQueue(q, name).work(({ data }) => see(data)),
    provoke: (q, name) => recipes.jobQueue(q, name).add("after"),
  },
  "a worker of an application's queue": {
    startsInOutage: true,
    run: ({ q, name, see }) => q.queue(queueOf(name)).work(({ data }) => see(data)),
    provoke: (q, name) => q.queue(queueOf(name)).add("after"),
  },
  schedule: {
    run: ({ q, name, see, phase }) =>
      q.schedule(name, { cron: "* * * * *", timeZone: "UTC", onFailed() {} }, () => see(phase())),
  },
  "rateLimiter.acquire": {
    startsInOutage: true,
    async run({ q, cluster, name, see, phase }) {
      const limiter = recipes.rateLimiter(q, name, { limit: 10, periodMs: 1_000 });
      for (; ; await cluster.world.sleep(1_000)) await limiter.acquire().then(() => see(phase()));
    },
  },
  announce: {
    async run({ q, cluster, name, see, reach }) {
      const { ended } = await recipes.announce(q, name, "address");
      const isListed = async () => (await recipes.discover(q, name)).addresses.length > 0;
      void reach("after")
        .then(() => cluster.world.until(isListed))
        .then(() => see("after"));
      return reasonOf(ended);
    },
  },
  discover: {
    run: async ({ q, name, see }) =>
      reasonOf((await recipes.discover(q, name, { onChange: ([one]) => see(one) })).ended),
    provoke: (q, name) => recipes.announce(q, name, "after"),
  },
  liveConfig: {
    run: async ({ q, name, see }) => reasonOf((await recipes.liveConfig(q, name, String, { onChange: see })).ended),
    provoke: (q, name) => q.kv.put(name, '"after"'),
  },
  "kv.follow": {
    run: async ({ q, name, see }) =>
      reasonOf((await q.kv.follow(name, { onChange: (_, map) => see(map.get(name)?.text) })).ended),
    provoke: (q, name) => q.kv.put(name, "after"),
  },
  "kv.watch": {
    run: ({ q, name, see }) => each(q.kv.watch({ key: name }), (event) => see(event.changes?.[0].entry.text)),
    provoke: (q, name) => q.kv.put(name, "after"),
  },
  "the watch of a room": {
    run: ({ q, name, see }) => each(q.room(notes).at(name).watch(), ({ text }) => see(text)),
    provoke: (q, name) => q.room(notes).at(name).set("after"),
  },
  "the watch of a query": {
    run: ({ q, name, see }) =>
      each(q.table(tasks).at(name).query("byId", {}).watch(), (page) => see(page.records[0]?.id)),
    provoke: (q, name) => q.table(tasks).at(name).put({ id: "after" }),
  },
  "log.follow": {
    startsInOutage: true,
    run: ({ q, name, see }) => each(q.log(name).follow(), ([entry]) => see(entry.value)),
    provoke: (q, name) => q.log(name).append("after"),
  },
  "the replica of a store": {
    async run({ q, name, see }) {
      const store = listStore();
      store.beforeApply = ([entry]) => see(entry.value);
      return reasonOf((await q.replicate(name, store)).ended);
    },
    provoke: (q, name) => q.log(name).append("after"),
  },
  "the worker and the callers of an actor": {
    async run({ q, cluster, name, see, phase, reach }) {
      const network = new WorkerNetwork(cluster.time);
      const url = "https://worker/";
      network.listen(url, q.process, await serveActors(q, [echo], { url, onError: assert.ifError }));
      const call = async (caller: VirtualClient) => {
        const one = caller.actor(echo, { send: network.sendFrom(caller.process) }).at(name);
        // Like any other write, a call is refused on full disks.
        await one.call(phase(), { timeoutMs: 0 }).then(see, (error) => assert.equal(error.code, "DISK_FULL"));
      };
      const keepCalling = async (caller: VirtualClient) => {
        for (; ; await cluster.world.sleep(2_000)) await call(caller);
      };
      // The second caller has yet to find the workers.
      const late = reach("during").then(() => keepCalling(cluster.connect()));
      return Promise.race([keepCalling(q), late]);
    },
  },
};

for (const [outageName, outage] of Object.entries(OUTAGES))
  test(`the recipes outlast ${outageName}`, async (t) => {
    isBroken = false;
    const machines = [inMainGroup, inKeyedGroup, actorsMachine()];
    // A timeout has the code of the last refusal. With one node, that is always the reason of the halt.
    const options = { nodes: 1, groups: 1, electionTimeoutMs: 1_500 };
    const { cluster, world, q } = await startApp(t, { notes, tasks }, options, machines);
    // The schedule comes due early in the outage.
    const { clocks } = cluster.node(1);
    clocks.jumpWallClock(110_000 - (clocks.wallMs() % 60_000));
    let phase = "before";
    const reach = async (awaited: string): Promise<void> => {
      while (phase !== awaited) await world.sleep(500);
    };
    const runs: { what: string; name: string; recipe: Recipe; works: boolean; ending?: string }[] = [];
    const start = (what: string, recipe: Recipe): void => {
      const run: (typeof runs)[number] = { what, name: `run${runs.length}`, recipe, works: false };
      const see = (value: unknown) => void (run.works ||= value === "after");
      const end = (ending: unknown) => void (run.ending = `it has ended with ${inspect(ending)}`);
      recipe.run({ q: cluster.connect(), cluster, name: run.name, see, phase: () => phase, reach }).then(end, end);
      runs.push(run);
    };

    for (const [what, recipe] of Object.entries(RECIPES)) start(what, recipe);
    await world.sleep(3_000);
    const endOutage = await outage.begin(cluster, q);
    phase = "during";
    for (const [what, recipe] of Object.entries(RECIPES))
      if (recipe.startsInOutage) start(`${what}, started in the outage`, recipe);
    await world.sleep(OUTAGE_MS);
    await assert.rejects(cluster.connect().kv.put("probe", "", { timeoutMs: 2_000 }), { code: outage.code });
    phase = "after";
    await endOutage();

    const other = cluster.connect();
    const succeeds = (write: Promise<unknown>) => write.then(Boolean, () => false);
    await world.until(() => succeeds(other.kv.put("probe", "")));
    await world.until(() => succeeds(other.keyspace("probe").put("probe", "")));
    for (const { recipe, name } of runs) await recipe.provoke?.(other, name);
    const isOpen = ({ works, ending }: (typeof runs)[number]) => !works && ending === undefined;
    for (const endMs = world.nowMs + RECOVERY_MS; runs.some(isOpen) && world.nowMs < endMs;) await world.sleep(500);
    const failed = runs.filter(({ works, ending }) => !works || ending !== undefined);
    assert.deepEqual(
      failed.map(({ what, ending }) => `${what}: ${ending ?? "it does not work again"}`),
      [],
    );
  });
