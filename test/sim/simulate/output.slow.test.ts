import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { findFailure, simulate } from "quorate/sim";
import { writeProject } from "./modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };

test("a report has each kind of output with the name of its process, and a search prints only that of clients", (t) => {
  const main = writeProject(t, {
    "test.mjs": `import { findFailure, simulate } from "quorate/sim";
      import pino from "pino";
      const { log } = console, { stderr } = process, logger = pino({ base: null, timestamp: false }, pino.destination({ sync: false }));
      const fake = () => { console.info("a function"); log("a stored log"); stderr.write("a stored stream\\n"); logger.info("shared"); };
      const processes = { web: { entry: new URL("web.mjs", import.meta["url"]) }, worker: new URL("worker.mjs", import.meta["url"]), fake };
      const options = { nodes: 0, faults: [], seeds: 1, shrinkSeconds: 0, print() {}, processes };
      await simulate({ ...options, clients: [async () => console.log("a client")] });
      const { failure } = await findFailure({ ...options, invariants: [async () => "wrong"] });
      console.log(failure.text);`,
    "web.mjs": `import fs from "node:fs"; import pino from "pino"; import { error } from "node:console";
      console.group("\\x1b[31mred\\x1b[0m"); console.log({ a: 1 }); console.groupEnd(); error("imported");
      const bytes = Buffer.from("größe\\n"); process.stdout.write(bytes.subarray(0, 3)); process.stdout.write(bytes.subarray(3));
      fs.writeSync(2, "descriptor\\n"); fs.write(1, "callback\\n", () => {}); fs.writeFileSync("/dev/stdout", "device\\n");
      pino({ base: null, timestamp: false }).info("pino");`,
    "worker.mjs": `import pino from "pino";
      export default () => pino({ base: null, timestamp: false, transport: { target: "pino/file" } }).info("transport");`,
  });
  const { stdout, stderr } = spawnSync(process.execPath, [fileURLToPath(main)], { encoding: "utf8" });
  const [printed, section] = stdout.split("Output of the processes:\n");
  assert.match(printed, /^a client\na client\nU1 in seed 1: wrong\n( {2}\d.*\n)*$/u);
  assert.equal(stderr, "");
  const linesOf = (name) => Array.from(section.matchAll(new RegExp(` s: ${name} \\| (.*)`, "gu")), ([, text]) => text);
  const json = (msg) => JSON.stringify({ level: 30, msg });
  const ofWeb = ["red", "  { a: 1 }", "imported", "größe", "descriptor", "callback", "device", json("pino")];
  assert.deepEqual(linesOf("web"), ofWeb);
  assert.deepEqual(linesOf("worker"), [json("transport")]);
  assert.deepEqual(linesOf("fake"), ["a function", "a stored log", "a stored stream", json("shared")]);
});

test("a report shows a few short lines: those with the id of the violation, the last errors, and the end", async () => {
  function chatty() {
    for (let order = 0; order < 5_000; order++) {
      console.log(`serves order${order}`);
      if (order === 4_600) console.error(new Error("the pool is empty"));
    }
    for (let piece = 0; piece < 100; piece++) process.stdout.write("x".repeat(10_000));
    console.log("the end");
  }
  const processes = { chatty, quiet: () => console.log("listens") };
  const { failure } = await findFailure({ ...CALM, processes, invariants: [async () => "order4700 is lost"] });
  const [heading, ...lines] = failure.text.slice(failure.text.indexOf("Output")).split("\n");
  assert.match(heading, /^Output of the processes \(16 of 50\d\d lines\):$/u);
  assert.ok(lines.every((line) => line.length < 350));
  for (const wanted of [
    /chatty \| serves order4700$/u,
    /Error: the pool is empty/u,
    /x … x+the end$/u,
    /quiet \| listens/u,
  ])
    assert.equal(lines.filter((line) => wanted.test(line)).length, 1, String(wanted));
});

test("output that differs between two runs of a seed is no failure", async () => {
  let runs = 0;
  await simulate({ ...CALM, processes: { web: () => console.log(runs++) } });
  assert.equal(runs, 2);
});

test("a process that dies right after a write gets no callback, and prints nothing more", async (t) => {
  const entry = writeProject(t, {
    "web.mjs": `import { write } from "node:fs";
      write(1, "first\\n", () => { try { late("fs"); } finally {} });
      process.stdout.write("second\\n", () => late("stream"));
      setImmediate(() => console.log("third"));
      process.exit(0);`,
  });
  globalThis.late = t.mock.fn();
  t.after(() => delete globalThis.late);
  const { failure } = await findFailure({ ...CALM, processes: { web: { entry } }, invariants: [async () => "wrong"] });
  assert.match(failure.text, /web \| first\n.*web \| second$/u);
  assert.equal(globalThis.late.mock.callCount(), 0);
});
