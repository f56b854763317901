/**
 * Gives each public function a surplus argument, an unknown option, and `undefined` for each argument. The functions
 * come from the exports and the handles, so a new one fails this test until it has a row.
 *
 * Each call is refused, so none has an effect. An optional argument is tried beside a surplus one.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect, createNode, freePorts } from "quorate";
import { check, HistoryRecorder, readHistory, register } from "quorate/check";
import { initialMembers } from "quorate/log";
import { createEngine, emptyDurableState, ENGINE_DEFAULTS } from "quorate/paxos";
import { ROOT } from "../runner/find.ts";
import { type Calls, entryCalls, handles, Marked, sum, sums } from "./public-calls.ts";

const SURPLUS = /cannot obey a further argument|takes one argument|takes its options before/u;
const folder = mkdtempSync(join(tmpdir(), "quorate-arguments-"));
let node, q;

before(async () => {
  const peers = { 1: `127.0.0.1:${(await freePorts(1))[0]}` };
  node = await createNode({
    cluster: "c",
    id: 1,
    data: folder,
    peers,
    machines: [sum, sums],
    groups: 1,
    onWaiting() {},
  });
  q = connect(node.endpoint);
});

after(async () => {
  await q?.close();
  await node?.close();
  rmSync(folder, { recursive: true });
});

function listFunctions(target: object): string[] {
  const isInstance = ![null, Object.prototype].includes(Object.getPrototypeOf(target));
  const inherited = isInstance ? Object.getOwnPropertyNames(Object.getPrototypeOf(target)) : [];
  return [...Object.keys(target), ...inherited].filter(
    (name) => name !== "constructor" && typeof target[name] === "function",
  );
}

/** Returns the message of the `BAD_OPTION` that a call gets, or what has happened instead. */
async function findRefusal(target: object, name: string, values: readonly unknown[]): Promise<string> {
  try {
    const result = /^[A-Z]/u.test(name) ? new target[name](...values) : await target[name](...values);
    await result?.[Symbol.asyncIterator]?.().next();
    return "NO REFUSAL";
  } catch (error) {
    return error.code === "BAD_OPTION" ? error.message : `NO REFUSAL, but ${String(error)}`;
  }
}

/** Returns a line for each call that is not refused for the right cause. */
async function findFaults(owner: string, target: object, calls: Calls): Promise<string[]> {
  const faults: string[] = [];
  for (const name of listFunctions(target)) {
    const row = calls[name];
    if (row === undefined) faults.push(`${owner}.${name} has no row in public-calls.ts`);
    if (!Array.isArray(row)) continue;
    const marked = row.map((each) => (each instanceof Marked ? each : new Marked(each, false, false)));
    const values = marked.map(({ value }) => value);
    const expect = async (what: string, given: unknown[], words: RegExp): Promise<void> => {
      const message = await findRefusal(target, name, given);
      if (message.startsWith("NO REFUSAL") || !words.test(message))
        faults.push(`${owner}.${name} with ${what}: ${message}`);
    };
    const surplus = { size: 3 };
    await expect("a surplus argument", [...values, surplus], SURPLUS);
    for (const [index, { value, isOptional, hasOptions }] of marked.entries()) {
      const lacking = values.with(index, undefined);
      if (isOptional) await expect(`undefined at ${index}`, [...lacking, surplus], SURPLUS);
      else await expect(`undefined at ${index}`, lacking, /./u);
      if (hasOptions)
        await expect(`an unknown option at ${index}`, values.with(index, { ...value, colour: "red" }), /"colour"/u);
    }
  }
  return faults;
}

test("each exported function refuses what it cannot obey", async () => {
  const { exports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const calls = entryCalls(node);
  const faults: string[] = [];
  for (const entry of Object.keys(exports).filter((name) => !name.endsWith(".json"))) {
    const name = `quorate${entry.slice(1)}`;
    faults.push(...(await findFaults(name, createRequire(import.meta.url)(name), calls[name] ?? {})));
  }
  assert.deepEqual(faults, []);
});

test("each method of a handle refuses what it cannot obey", async () => {
  const faults: string[] = [];
  for (const [owner, [handle, calls]] of Object.entries(handles(node, q)))
    faults.push(...(await findFaults(owner, handle, calls)));
  assert.deepEqual(faults, []);
});

test("the engine and the checker refuse an unknown option", () => {
  const refusal = { code: "BAD_OPTION", message: /"colour" is unknown/u };
  const [config, state] = [
    { ...ENGINE_DEFAULTS, self: 1, incarnation: 1, life: 1, seed: 1 },
    emptyDurableState(initialMembers([1])),
  ];
  assert.throws(() => createEngine({ ...config, colour: "red" }, state), refusal);
  assert.throws(() => createEngine({ ...config, limits: { ...config.limits, colour: 1 } }, state), refusal);
  assert.throws(() => check(new HistoryRecorder().history(), register, { stepsMax: 1, colour: "red" }), refusal);
  assert.throws(() => readHistory("", { model: "", colour: "red" }), refusal);
});
