import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { actor, connect, startTestCluster } from "quorate";
import { exampleFolder, examplesOf, runExample } from "../../docs/run-examples.ts";
import { quorate } from "../../quorate/command.ts";
import { limitMs } from "../../real-time.ts";

const WORKER = fileURLToPath(new URL("main.ts", import.meta.url));
const counters = actor({ name: "counters", initial: 0, handle: () => assert.fail("only workers run it") });
const headers = { authorization: "open" };

test("actors over HTTP", async (t) => {
  await using cluster = await startTestCluster({ nodes: 1, groups: 1, actors: true });
  await using q = connect(cluster.endpoints);
  const workers = await Promise.all(
    [1, 2].map(async () => {
      const child = spawn(process.execPath, [WORKER, ...cluster.endpoints], {
        stdio: ["ignore", "pipe", "inherit"],
      });
      t.after(() => child.kill("SIGKILL"));
      return { child, url: String((await once(child.stdout, "data"))[0]).trim() };
    }),
  );

  await t.test("a worker refuses bad requests with a status and a reason, and a caller without rights", async () => {
    const cbor = { ...headers, "content-type": "application/cbor" };
    for (const [request, status, reason] of [
      [{ headers }, 405, /only POST/],
      [{ method: "POST", headers, body: "{}" }, 415, /application\/cbor/],
      [{ method: "POST", headers: cbor, body: "{}" }, 400, /no call of an actor/],
      [{ method: "POST", headers: cbor, body: new Uint8Array(3 << 20) }, 413, /at most/],
    ]) {
      const response = await fetch(workers[0].url, request);
      assert.equal(response.status, status);
      assert.match(await response.text(), reason);
    }
    await assert.rejects(q.actor(counters).at("k").call(1), { code: "DENIED", outcome: "not-applied" });
  });

  await t.test("each call counts once while the owner is killed under load", async () => {
    const counter = q.actor(counters, { headers }).at("k");
    const sums = [];
    const pids = new Set();
    const work = async () => {
      for (let count = 0; count < 10; count++) {
        const [sum, pid] = await counter.call(1, { timeoutMs: limitMs(60_000) });
        pids.add(pid);
        if (sums.push(sum) === 15) workers.find(({ child }) => child.pid === pid).child.kill("SIGKILL");
      }
    };
    await Promise.all([work(), work(), work(), work()]);
    assert.deepEqual(
      sums.sort((one, other) => one - other),
      Array.from({ length: 40 }, (_, index) => index + 1),
    );
    assert.equal(pids.size, 2);
  });

  await t.test("the example on the page on actors prints what it says", async () => {
    await using folder = exampleFolder();
    const { code, stdout, stderr } = await runExample(folder.path, examplesOf("guide/actors.md")[0], cluster.endpoints);
    assert.deepEqual([code, stderr, stdout], [0, "", "charging visa for order-17\nthank you\npaid already\n"]);
  });
});

test("the manual's registers are converted to a ring, and the command changes its stores", async (t) => {
  const names = ["east", "west", "north", "south"];
  const clusters = await Promise.all(names.map(() => startTestCluster({ nodes: 1, groups: 1 })));
  t.after(() => Promise.all(clusters.map((cluster) => cluster.stop())));
  const sites = clusters.map(({ endpoints }) => endpoints);
  await using folder = exampleFolder();
  const [create, convert] = examplesOf("guide/registers.md");
  await runExample(folder.path, `const sites = ${JSON.stringify(sites.slice(0, 3))};\n${create}`, []);
  const converted = await runExample(folder.path, `const sites = ${JSON.stringify(sites)};\n${convert}`, []);
  assert.deepEqual([converted.code, converted.stderr, converted.stdout], [0, "", "away\n"]);
  await clusters[0].kill(1);
  const stores = names.flatMap((name, index) => ["--store", `${name}=${sites[index][0]}`]).slice(2);
  const changed = await quorate(["register", "change", "status", "--remove", "east", ...stores]);
  assert.match(changed.stdout, /^each key is in 3 of the stores north, south, west: /, changed.stderr);
  assert.equal((await quorate(["register", "get", "status", "ann", "-r", "3", ...stores])).stdout, "away\n");
});

test("the example on the page on registers runs, and the commands use its registers", async (t) => {
  const clusters = await Promise.all([1, 2, 3].map(() => startTestCluster({ nodes: 1, groups: 1 })));
  t.after(() => Promise.all(clusters.map((cluster) => cluster.stop())));
  const sites = clusters.map(({ endpoints }) => endpoints);
  await using folder = exampleFolder();
  const program = `const sites = ${JSON.stringify(sites)};\n${examplesOf("guide/registers.md")[0]}`;
  const { code, stdout, stderr } = await runExample(folder.path, program, []);
  assert.deepEqual([code, stderr, stdout], [0, "", "online\n"]);
  const register = (...args) => quorate(["register", ...args, ...sites.flatMap(([site]) => ["--store", site])]);
  assert.equal(
    (await register("repair", "status")).stdout,
    "all stores are equal: 2 keys, 0 copied, 0 stores refilled\n",
  );
  assert.equal((await register("del", "status", "ann")).code, 0);
  assert.equal((await register("get", "status", "ann")).code, 1);
  await Promise.all([clusters[1].kill(1), clusters[2].kill(1)]);
  const refused = await register("put", "status", "ann", "busy", "--timeout", "500ms");
  assert.match(refused.stderr, /needs 2 of 3 stores .*NO_QUORUM/);
  assert.equal((await register("put", "status", "ann", "back", "-w", "1", "-r", "1")).code, 0);
  assert.equal((await register("get", "status", "ann", "-w", "1", "-r", "1")).stdout, "back\n");
});
