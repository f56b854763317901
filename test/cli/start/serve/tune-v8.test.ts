import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, it } from "node:test";
import { tuneV8UnderLoad } from "../../../../packages/cli/src/start/serve/tune-v8.ts";

const MIB = 2 ** 20;

/** Returns a function that lets one period pass, and returns the flags that were set in it. */
function tune(changes = {}) {
  let nowMs = 0;
  let cpuMs = 5_000;
  let waitedMs = 5_000;
  let idleMs = 5_000;
  let heapBytes = 0;
  let check = () => {};
  const flags: string[] = [];
  tuneV8UnderLoad({
    v8Version: "11.3.244.8-node.38",
    options: [],
    machineBytes: 8_192 * MIB,
    nowMs: () => nowMs,
    cpuMs: () => cpuMs,
    waitedMs: () => waitedMs,
    idleMs: () => idleMs,
    oldGenerationBytes: () => heapBytes,
    after: (_ms, run) => void (check = run),
    setFlag: (flag) => void flags.push(flag),
    ...changes,
  });
  return (usedMs: number, heapMiB = 24, waitMs = 0, restMs = waitMs > 0 ? 0 : 500 - usedMs) => {
    nowMs += 500;
    idleMs += restMs;
    waitedMs += waitMs;
    cpuMs += usedMs;
    heapBytes = heapMiB * MIB;
    check();
    return flags.splice(0);
  };
}

describe("the V8 flags of a node", () => {
  it("Stay as they are while the node is idle or works in short bursts.", () => {
    const pass = tune();
    assert.deepEqual(
      [10, 500, 10, 500, 10].flatMap((usedMs) => pass(usedMs)),
      [],
    );
  });

  it("Change under load, and the heap grows as usual again once it is large or the load has ended.", () => {
    const pass = tune();
    pass(100);
    assert.deepEqual(pass(100), ["--interrupt-budget=8000", "--heap-growing-percent=400"]);
    assert.deepEqual(pass(100), []);
    assert.deepEqual(pass(100, 48), ["--heap-growing-percent=200"]);
    assert.deepEqual(pass(100, 65), ["--heap-growing-percent=0"]);
    assert.deepEqual(pass(100), ["--heap-growing-percent=400"]);
    assert.deepEqual(pass(10), ["--heap-growing-percent=0"]);
  });

  it("Let the heap grow if a CPU quota keeps the event loop busy, but do not make V8 compile early.", () => {
    const pass = tune();
    assert.deepEqual(
      [100, 100, 100, 475].map((restMs) => pass(50, 24, 0, restMs)),
      [[], ["--heap-growing-percent=400"], [], ["--heap-growing-percent=0"]],
    );
  });

  it("Make V8 compile early only while cores are spare.", () => {
    const pass = tune();
    const wait = (waitMs: number) => pass(100, 100, waitMs);
    assert.deepEqual([300, 300, 200].flatMap(wait), []);
    assert.deepEqual([100, 200].flatMap(wait), ["--interrupt-budget=8000"]);
    const restored = wait(300);
    assert.equal(restored.length, 1);
    if (process.versions.v8.startsWith("11.3."))
      assert.ok(execFileSync(process.execPath, ["--v8-options"]).includes(`default: ${restored[0]}\n`));
  });

  it("Make V8 compile early for a light load, also if the compiler makes the node wait.", () => {
    const pass = tune();
    assert.deepEqual(
      [200, 200, 200].flatMap((restMs) => pass(100, 100, 300, restMs)),
      ["--interrupt-budget=8000"],
    );
  });

  it("Respect a small container, the operator's flags and other versions of V8.", () => {
    const underLoad = (changes: object) => {
      const pass = tune(changes);
      return [...pass(500), ...pass(500)];
    };
    assert.deepEqual(underLoad({ machineBytes: 512 * MIB }), ["--interrupt-budget=8000"]);
    assert.deepEqual(underLoad({ options: ["--interrupt_budget=1"] }), ["--heap-growing-percent=400"]);
    assert.deepEqual(underLoad({ v8Version: "12.4.254.21-node.27" }), []);
    assert.deepEqual(underLoad({ v8Version: "13.6.233.17-node.44" }), ["--heap-growing-percent=400"]);
  });

  it("Exist in this version of V8, if they are set in it.", () => {
    const pass = tune({ v8Version: process.versions.v8 });
    // Node exits with an error at a flag that it does not know.
    assert.equal(execFileSync(process.execPath, [...pass(500), ...pass(500), "-p", "1"], { encoding: "utf8" }), "1\n");
  });
});
