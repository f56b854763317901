import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { LIMIT_TABLE } from "@quorate/base";
import { createNode, freePorts, type NodeEvent, type NodeOptions } from "quorate";
import { NODE_LIMITS, nodeLimits } from "../../packages/server/src/node-limits.ts";
import { ALL_LOW_VALUES } from "../../sim/src/world/facts/low-limits.ts";
import { readMembers } from "../declared-members.ts";
import { BIN, finished, quorate } from "../quorate/command.ts";
import { ROOT } from "../runner/find.ts";

const ROWS = Object.values(LIMIT_TABLE).flatMap((rows) => Object.entries(rows));

async function loneNode(t: TestContext): Promise<NodeOptions> {
  const folder = await mkdtemp(join(tmpdir(), "quorate-limits-"));
  t.after(() => rm(folder, { recursive: true, force: true }));
  const [port] = await freePorts(1);
  return { cluster: "one", id: 1, data: join(folder, "data"), peers: { 1: `127.0.0.1:${port}` } };
}

test("the table has a row for each field of the types of limits, and no other", () => {
  const fields = [
    readMembers("log/src/limits.ts", "LogLimits"),
    readMembers("log/src/wal/limits.ts", "WalLimits"),
    readMembers("log/src/store/limits.ts", "SnapshotLimits"),
    readMembers("placement/src/ranges/limits.ts", "RangeLimits"),
    readMembers("net/src/limits.ts", "PerClientLimits"),
    readMembers("server/src/node-limits.ts", "MemoryLimits"),
    readMembers("cluster/src/deploys/runner-pool.ts", "RunnerLimits"),
  ].flatMap((members) => members.map(({ name }) => name));
  assert.deepEqual(ROWS.map(([name]) => name).sort(), fields.sort());
});

test("the defaults are accepted unchanged", () => {
  assert.deepEqual(nodeLimits({ ...NODE_LIMITS }), NODE_LIMITS);
});

test("the simulator's low limits are accepted unchanged", () => {
  const low = [...ALL_LOW_VALUES].filter(([name]) => /^(?:log|wal|snapshot|ranges)\./u.test(name));
  assert.ok(low.length > 0);
  for (const [fullName, values] of low) {
    const name = fullName.split(".")[1]!;
    for (const value of values) assert.equal(nodeLimits({ [name]: value })[name], value, name);
  }
});

test("each limit refuses what is no number or outside its range, by name", () => {
  for (const [name, { min = 0, max, step }] of ROWS) {
    const values = [NaN, "1", undefined, min - 1, ...(max ? [max + 1, Infinity] : []), ...(step ? [min + 512.5] : [])];
    for (const value of values) {
      const refusal = { code: "BAD_OPTION", message: new RegExp(`^limit ${name}: .*The default is`, "u") };
      assert.throws(() => nodeLimits({ [name]: value as number }), refusal, `${name}=${value}`);
    }
  }
});

test("createNode refuses limits, also those that do not fit each other, before it makes its folder", async (t) => {
  const options = await loneNode(t);
  for (const [limits, message] of [
    [{ batchCommandsMax: 0 }, /limit batchCommandsMax/u],
    [{ segmentBytes: 1 << 20 }, /raise segmentBytes/u],
  ] as const)
    await assert.rejects(createNode({ ...options, limits }), { code: "BAD_OPTION", message });
  assert.ok(!existsSync(options.data));
});

test("a node refuses a limit that it would have to replace, and names values that it takes", () => {
  const rows = [
    { name: "sendBytesPerSecond", given: 0, advice: /Give 1 or more/u, taken: Infinity },
    { name: "formingMs", given: 120_000, advice: /Give 0 to 60000/u, taken: 60_000 },
    { name: "commandBytesMax", given: 200, advice: /Give 256 or more/u, taken: 256 },
    { name: "chunkBytes", given: 1_000.5, advice: /a whole number/u, taken: 1_001 },
  ];
  for (const { name, given, advice, taken } of rows) {
    assert.throws(() => nodeLimits({ [name]: given }), { code: "BAD_OPTION", message: advice });
    assert.equal(nodeLimits({ [name]: taken })[name], taken, name);
  }
});

test("a node warns if its memory suffices only for reads", async (t) => {
  const warnings: string[] = [];
  const onEvent = (event: NodeEvent) => {
    if ("what" in event) warnings.push(event.what);
  };
  await (await createNode({ ...(await loneNode(t)), limits: { memoryBytesMax: 512 }, onEvent })).close();
  assert.match(warnings.join(), /limit memoryBytesMax: with 512 bytes/u);
});

test("the example of the page on limits serves, --limit takes fractions and Infinity, and refuses by name", async (t) => {
  const { data, peers } = await loneNode(t);
  const example = /^npx quorate (.*)/mu.exec(readFileSync(join(ROOT, "docs/reference/limits.md"), "utf8"))![1]!;
  const serve = example.replace("127.0.0.1:7401", peers[1]).replace("--data data", `--data ${data}`).split(" ");
  for (const name of ["batchCommandsMax", "connectionsPerAddressMax"]) {
    const { code, stderr } = await quorate([...serve, "--limit", `${name}=0`]);
    assert.notEqual(code, 0);
    assert.match(stderr, new RegExp(`limit ${name}: .*BAD_OPTION`, "u"));
  }
  const node = spawn(process.execPath, [BIN, ...serve, "--limit", "liveFractionMax=0.5,splitBytes=Infinity"]);
  const ended = finished(node);
  await Promise.race([once(node.stdout, "data"), ended]);
  node.kill();
  assert.match((await ended).stdout, /node 1 serves/u);
});

test("a group splits late at a quarter of the memory, unless an operator has chosen the size", () => {
  const lateOf = (given) => nodeLimits(given).splitLateBytes;
  assert.equal(lateOf({ memoryBytesMax: 2e9 }), 5e8);
  assert.ok(lateOf({}) > 0 && lateOf({}) <= 2 ** 31);
  assert.deepEqual([lateOf({ splitBytes: 1e6 }), lateOf({ splitBytes: 1e6, splitLateBytes: 2e6 })], [0, 2e6]);
});
