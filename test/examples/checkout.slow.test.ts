import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { freePorts, startTestCluster } from "quorate";
import { releaseTest } from "../abridged.ts";
import { until } from "../compat/processes.ts";
import { finished } from "../quorate/command.ts";

const FOLDER = fileURLToPath(new URL("../../examples/checkout/", import.meta.url));

const start = (file: string, env: NodeJS.ProcessEnv) =>
  spawn(process.execPath, [file], { cwd: FOLDER, env: { ...process.env, NODE_TEST_CONTEXT: undefined, ...env } });

releaseTest("the checkout's test finds the double charge", async () => {
  const { stdout, stderr } = await finished(start("checkout.test.mjs", {}));
  assert.match(stdout, /(order\d+) is charged twice(?:[^]*→ payments: POST \/charge \1, 200){2}/u, stdout + stderr);
});

releaseTest("the checkout passes its test with idempotency keys", async () => {
  const { stdout, stderr } = await finished(start("checkout.test.mjs", { FIXED: "1" }));
  assert.match(stderr, /no failure in 20 runs/u, stdout + stderr);
});

test("the checkout's files run as real processes, and two servers charge an order once", async (t) => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const ports = await freePorts(3);
  const [payments, ...webs] = ports.map((port) => `http://127.0.0.1:${port}`);
  const env = { FIXED: "1", PAYMENTS: payments, NODES: cluster.endpoints.join(",") };
  for (const [index, port] of ports.entries()) {
    const child = start(index === 0 ? "payments.mjs" : "web.mjs", { ...env, PORT: String(port) });
    t.after(() => child.kill());
  }
  for (const url of [payments!, ...webs]) await until(`${url} listens`, () => fetch(url).then(Boolean, () => false));
  const pay = async (url: string): Promise<string> => (await fetch(`${url}/pay/order1`, { method: "POST" })).text();
  assert.deepEqual(await Promise.all(webs.map(pay)), ["paid", "paid"]);
  assert.deepEqual(await (await fetch(`${payments}/charges`)).json(), ["order1"]);
});
