/** Each main job once, as the README shows it, on the three processes of `quorate up`. The slow tests have the details. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { connect, freePorts } from "quorate";
import { exampleFolder } from "../docs/run-examples.ts";
import { limitMs, limitText } from "../real-time.ts";
import { quorate, up } from "./command.ts";

const COUNTER = `import { fromReducer } from "quorate";
export const counter = fromReducer({ name: "counter", version: 1, initial: 0, apply: (sum, add) => [sum + add, sum + add] });`;

const WALLETS = `import { refuse, room } from "quorate";
export const wallets = room({
  name: "wallets",
  state: { cents: 0 },
  methods: { add: (c, cents) => (c.state.cents + cents < 0 ? refuse("overdrawn") : (c.state.cents += cents)) },
});`;

const PATIENT = { timeoutMs: limitMs(60_000) };

test("a cluster of real processes", async (t) => {
  await using folder = exampleFolder();
  const [machine, app] = [join(folder.path, "counter.mjs"), join(folder.path, "app.mjs")];
  writeFileSync(machine, COUNTER);
  writeFileSync(app, WALLETS);
  const { counter } = await import(pathToFileURL(machine).href);
  const { wallets } = await import(pathToFileURL(app).href);
  const ports = await freePorts(6);
  const etcdPorts = ports.splice(3);
  const flags = ["--machine", machine, "--allow-deploy", "--etcd", etcdPorts.join()];
  const cluster = await up(ports, join(folder.path, "data"), flags);
  await using _ = {
    [Symbol.asyncDispose]: async () => {
      await cluster.stop();
    },
  };
  await using q = connect(cluster.endpoints.split(","));

  async function run(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await quorate([
      ...args,
      "--endpoints",
      cluster.endpoints,
      "--timeout",
      limitText(60),
    ]);
    assert.equal(code, 0, stderr);
    return stdout;
  }

  await t.test("stores a key, which the command reads", async () => {
    await q.kv.put("greeting", "hello", PATIENT);
    assert.equal((await run("kv", "get", "greeting")).trim(), "hello");
  });

  await t.test("passes a lock on, with a higher fencing token", async () => {
    const first = await q.lock.acquire("demo", PATIENT);
    await using rival = connect(cluster.endpoints.split(","));
    assert.equal(await rival.lock.tryAcquire("demo", PATIENT), null);
    const second = rival.lock.acquire("demo", PATIENT);
    await first.release();
    assert.ok((await second).token > first.token);
  });

  await t.test("runs a state machine of the user", async () => {
    assert.equal(await q.machine(counter).call(2, PATIENT), 2);
    assert.equal(await q.machine(counter).call(3, PATIENT), 5);
  });

  await t.test("runs a deployed application", async () => {
    await run("deploy", app);
    assert.equal(await q.room(wallets).at("ann", PATIENT).add(5), 5);
    await assert.rejects(q.room(wallets).at("ann", PATIENT).add(-6), { code: "REFUSED" });
  });

  await t.test("serves the same keys by etcd's API", async () => {
    const body = JSON.stringify({ key: btoa("from etcd"), value: btoa("hi") });
    const response = await fetch(`http://127.0.0.1:${etcdPorts[0]}/v3/kv/put`, { method: "POST", body });
    assert.equal(response.status, 200, await response.text());
    assert.equal((await q.kv.get("from etcd", PATIENT))?.text, "hi");
  });

  await t.test("keeps all of it when its leader is killed", async () => {
    const leader = JSON.parse(await run("status", "--json")).find(({ role }) => role === "leader").node;
    process.kill(cluster.replicas.find(({ node }) => node === leader)!.pid, "SIGKILL");
    assert.equal((await q.kv.get("greeting", PATIENT))?.text, "hello");
    assert.equal(await q.machine(counter).call(1, PATIENT), 6);
    assert.equal(await q.room(wallets).at("ann", PATIENT).add(1), 6);
  });
});
