import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect, room, startTestCluster } from "quorate";
import { releaseTest } from "../abridged.ts";
import { exampleFolder } from "../docs/run-examples.ts";
import { bundleSource } from "../server/app/bundle-source.ts";
import { limitMs } from "../real-time.ts";

const PATIENT = { timeoutMs: limitMs(60_000) };
const ON_LINUX = { skip: !existsSync("/proc/self/stat") && "it finds the runners in /proc" };
const LIBRARIES = fileURLToPath(new URL("../server/app/libraries-app.ts", import.meta.url));

const sourceOf = (hangs) => `import { room } from "quorate";
const spin = () => { while (${hangs}); };
export const counters = room({ name: "counters", state: 0, timer: (c) => { spin(); c.state += 10; }, methods: {
  add: (c) => ++c.state,
  hang: (c) => { spin(); return ++c.state; },
  start: (c) => { c.setTimer(c.dateMs); c.room(counters).at("target").hang(); },
} });`;
const counters = room({ name: "counters", state: 0, methods: { add() {}, hang() {}, start() {} } });
const orders = room({ name: "orders", state: 0, methods: { place() {} } });

async function until(condition) {
  for (const endMs = Date.now() + limitMs(120_000); !(await condition()); await setTimeout(50))
    assert.ok(Date.now() < endMs, String(condition));
}

/** Returns null for a process that has ended. */
function readProcess(pid) {
  try {
    const [state, parent, ...rest] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ");
    return state === "Z" ? null : { parent: Number(parent), cpuTicks: Number(rest[9]) };
  } catch {
    return null;
  }
}

function runnersOf(cluster) {
  const nodes = cluster.nodes.map((node) => cluster.pid(node)).filter((pid) => pid !== 0);
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.map(Number).filter((pid) => nodes.includes(readProcess(pid)?.parent));
}

releaseTest(
  "hangs and killed runners harm no other call while a node is down, and a deploy cures them",
  ON_LINUX,
  async () => {
    await using folder = exampleFolder();
    const app = join(folder.path, "app.ts");
    const write = (hangs) => writeFileSync(app, `${sourceOf(hangs)}\nexport * from ${JSON.stringify(LIBRARIES)};`);
    write(true);
    await using cluster = await startTestCluster({ app, groups: 2, limits: { methodMsMax: 500 } });
    await using q = connect(cluster.endpoints);
    const at = (id) => q.room(counters).at(id, PATIENT);
    const order = () =>
      q
        .room(orders)
        .at("a", PATIENT)
        .place({ email: "ann@example.com", prices: ["0.1"] });
    await cluster.kill(3);
    let count = 0;
    const underLoad = async (work) => {
      let isDone = false;
      const load = async () => {
        while (!isDone)
          await Promise.all([
            q.kv.put("key", "value", PATIENT),
            at("healthy")
              .add()
              .then((n) => assert.equal(n, ++count)),
          ]);
      };
      await Promise.all([load(), work().finally(() => (isDone = true))]);
    };

    await underLoad(async () => {
      for (let kills = 0; kills < 3; kills++) {
        const before = count;
        await until(() => count > before + 5);
        for (const pid of runnersOf(cluster)) process.kill(pid, "SIGKILL");
      }
      await assert.rejects(at("a").hang(), { code: "MACHINE_FAULT", message: /more than 500 ms \(app\.ts:2\)/ });
      await at("timed").start();
      const statuses = () => Promise.all(cluster.endpoints.slice(0, 2).map((endpoint) => q.client.status(endpoint)));
      await until(async () => (await statuses()).some(({ failingTimers }) => failingTimers > 0));
      assert.equal((await order()).total, "0.1");
      assert.deepEqual([await at("timed").read(), await at("target").read()], [0, 0]);
      write(false);
      await cluster.deploy(app);
    });
    assert.deepEqual([await at("a").hang(), (await order()).total], [1, "0.2"]);
    await until(async () => (await at("target").read()) === 1 && (await at("timed").read()) === 10);

    const runners = runnersOf(cluster);
    assert.notEqual(runners.length, 0);
    await Promise.all([cluster.kill(1), cluster.stop()]);
    await until(() => runners.every((pid) => readProcess(pid) === null));
  },
);

test("a runner that hangs ends after its node was killed", ON_LINUX, async () => {
  await using folder = exampleFolder();
  const app = join(folder.path, "app.ts");
  writeFileSync(app, sourceOf(true));
  await using cluster = await startTestCluster({ app, nodes: 1, groups: 1, limits: { methodMsMax: 3_000 } });
  await using q = connect(cluster.endpoints);
  const failed = assert.rejects(q.room(counters).at("a", PATIENT).hang(), { code: "CLOSED" });
  // Only the second runner takes a second of CPU time.
  await until(() => runnersOf(cluster).some((pid) => readProcess(pid)?.cpuTicks > 100));
  const runners = runnersOf(cluster);
  await cluster.kill(1);
  await until(() => runners.every((pid) => readProcess(pid) === null));
  await Promise.all([q.close(), failed]);
});

test("an application whose start never ends is refused with its file and line", async (t) => {
  const message = /does not load: .*ran for more than .* \(app\.ts:2\)/;
  await assert.rejects(bundleSource(t, "\nfor (;;);"), { code: "BAD_OPTION", message });
});
