import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "quorate";
import { findFailure } from "quorate/sim";
import { collectGarbage } from "../../../collect-garbage.ts";
import { writeProject } from "./project.ts";

const CALM = { faults: [], seeds: 1, nodes: 1, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const CONNECTION = `import { connect } from "quorate"; export const q = connect(["127.0.0.1:1"]);
  let last = Promise.resolve(); export const inTurn = (work) => (last = last.then(work, work));`;

function share<T extends object>(t: { after(run: () => void): void }, shared: T): T {
  Object.assign(globalThis, { shared });
  t.after(() => Reflect.deleteProperty(globalThis, "shared"));
  return shared;
}

test("a mutex in an imported module guards only its process, and the report names the lines of the source", async (t) => {
  const worker = writeProject(t, {
    "worker.ts": `import { inTurn, q } from "./connection.js";
      type Unused = {
        field: string;
      };
      export default () => inTurn(async () => {
        const sum = Number((await q.kv.get("sum"))?.text ?? 0);

        await q.kv.put("sum", String(sum + 1));
      });`,
    "connection.js": CONNECTION,
  });
  const { failure } = await findFailure({
    ...CALM,
    processes: { a: worker, b: worker },
    invariants: [async (q) => ((await q.kv.get("sum"))?.text === "2" ? null : 'an update of "sum" is lost')],
  });
  assert.equal(failure?.witness, 'an update of "sum" is lost');
  assert.match(failure.text, /kv\.get.*worker\.ts:6\b[^]*kv\.put.*worker\.ts:8\b/u);
});

test("a process that dies within its own mutex starts anew, and has the classes of the test", async (t) => {
  share(t, { QuorateError });
  const worker = writeProject(t, {
    "worker.mjs": `import { QuorateError } from "quorate"; import { inTurn, q } from "./connection.js";
      export default ({ number, faults }) => inTurn(async () => {
        if (number === 1) await faults.crash();
        await q.kv.put("same", String(QuorateError === shared.QuorateError));
      });`,
    "connection.js": CONNECTION,
  });
  const invariants = [async (q) => ((await q.kv.get("same"))?.text === "true" ? null : "not the same class")];
  const { failure } = await findFailure({ ...CALM, processes: { worker }, invariants });
  assert.equal(failure, null, failure?.text);
});

test("time and chance are simulated while a module loads, also if a run is the first to load it", async (t) => {
  const seen = share(t, [] as number[][]);
  const worker = writeProject(t, {
    "worker.mjs": `import { setTimeout as sleep } from "node:timers/promises";
      const beganMs = Date.now(); await sleep(1_000);
      const { default: drawn } = await import("./drawn" + ".cjs");
      export default () => shared.push([Math.round((Date.now() - beganMs) / 100), drawn]);`,
    "drawn.cjs": `module.exports = require("lodash/random")(1e9);`,
  });
  const { failure } = await findFailure({ ...CALM, nodes: 0, processes: { worker } });
  assert.equal(failure, null, failure?.text);
  // The first seed runs twice.
  assert.deepEqual(seen, [
    [10, seen[0]![1]],
    [10, seen[0]![1]],
  ]);
});

test("an error names its line, and a value from the module's own fast-check shrinks", async (t) => {
  const worker = writeProject(t, {
    "worker.ts": `import * as fc from "fast-check";\n\n\nexport default ({ draw }: any) => {
      const value = draw(fc.integer({ min: 10, max: 1_000_000 }));
      throw new Error("drew " + value);
    };`,
  });
  const { failure } = await findFailure({ ...CALM, nodes: 0, shrinkSeconds: 15, processes: { worker } });
  assert.match(failure!.witness, /^Error: drew 10\n.*worker\.ts:6:13\)$/u);
});

test("a process imports the libraries of a web service", async (t) => {
  const seen = share(t, new Set<string>());
  const worker = writeProject(t, {
    "worker.mjs": `import express from "express"; import fastify from "fastify"; import axios from "axios";
      import { WebSocketServer } from "ws"; import { decode, encode } from "cbor-x";
      export default async () => {
        express().use(express.json()); new WebSocketServer({ noServer: true }); await fastify().get("/", () => 1).ready();
        shared.add(decode(encode(axios.getUri({ url: "/pay", params: { id: 1 } }))));
      };`,
  });
  const { failure } = await findFailure({ ...CALM, nodes: 0, processes: { worker } });
  assert.equal(failure, null, failure?.text);
  assert.deepEqual([...seen], ["/pay?id=1"]);
});

test("a library may await one of its own files while it loads", async (t) => {
  const worker = writeProject(t, {
    "worker.mjs": `import text from "reader/index.mjs"; export default ({ violated }) => violated(text);`,
    "node_modules/reader/index.mjs": `import { readFile } from "node:fs/promises"; const { url } = import.meta;
      export default await readFile(new URL("data.txt", url), "utf8");`,
    "node_modules/reader/data.txt": "its data",
  });
  assert.equal((await findFailure({ ...CALM, nodes: 0, processes: { worker } })).failure?.witness, "its data");
});

test("the modules of past runs are freed while the simulation goes on", async (t) => {
  const lives = share(t, [] as WeakRef<object>[]);
  const worker = writeProject(t, {
    "worker.mjs": `import { state } from "./state.cjs"; shared.push(new WeakRef(state));
      process.on("SIGTERM", () => state); globalThis.cache = state; setInterval(() => state, 500);
      export default ({ net }) => net.listen(() => state);`,
    "state.cjs": "exports.state = {};",
  });
  let mostAlive = 0;
  const simulation = findFailure({ ...CALM, nodes: 0, seeds: 200, processes: { worker } });
  let isOver = false;
  const end = (): boolean => (isOver = true);
  simulation.then(end, end);
  let checkedAt = 0;
  while (!isOver) {
    await new Promise(setImmediate);
    if (lives.length < checkedAt + 50) continue;
    checkedAt = lives.length;
    await collectGarbage();
    mostAlive = Math.max(mostAlive, lives.slice(0, checkedAt).filter((life) => life.deref() !== undefined).length);
  }
  assert.equal((await simulation).failure, null);
  assert.ok(checkedAt >= 100 && mostAlive <= 10, `${mostAlive} of ${checkedAt} lives were in memory`);
});

test("a process is a function or a URL, and a mistake in its module is not the failure of a run", async (t) => {
  await assert.rejects(findFailure({ ...CALM, processes: { worker: "./worker.ts" as never } }), {
    message: /worker is a function or the URL of a module, not "\.\/worker\.ts"/u,
  });
  await assert.rejects(
    findFailure({ ...CALM, processes: { worker: writeProject(t, { "worker.ts": "export {};" }) } }),
    {
      code: "BAD_OPTION",
      message: /the process "worker" cannot be loaded: .*worker\.ts has no default export/u,
    },
  );
});
