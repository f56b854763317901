import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { ROOT } from "../runner/find.ts";

const programOf = (call: string) => `
import { getHeapSpaceStatistics } from "node:v8";
import { createNode, freePorts, fromReducer } from "quorate";

const sum = fromReducer({ name: "sum", version: 1, initial: 0, apply: (sum, amount) => [sum + amount, null] });
const [port] = await freePorts(1);
const peers = { 1: "127.0.0.1:" + port };
const node = await createNode({ cluster: "young", id: 1, data: process.argv[1], peers, machines: [sum] });
const client = node.machine(sum);
const { signal } = new AbortController();
const oldBytes = () => getHeapSpaceStatistics().find(({ space_name }) => space_name === "old_space").space_used_size;

async function callInRounds(rounds) {
  for (let round = 1; round <= rounds; round++) {
    await Promise.all(Array.from({ length: 256 }, (_, index) => ${call}));
    if (round % 10 === 0) gc({ type: "minor" });
  }
  return rounds * 256;
}

// Like the signal of a session, this one always has a listener.
node.kv.watch({ key: "key" }, { signal })[Symbol.asyncIterator]().next();
// A held lock keeps the tables of the lock machine in use.
await node.lock.acquire("held");
await callInRounds(20);
gc();
const bytesBefore = oldBytes();
const calls = await callInRounds(100);
console.log((oldBytes() - bytesBefore) / calls);
process.exit();
`;

/** Without these, V8 would also promote by its own guesses, and hide the growth by full collections. */
const FLAGS = ["--no-allocation-site-pretenuring", "--min-semi-space-size=64", "--initial-old-space-size=512"];

const CALLS = [
  { name: "calls", call: "client.call(1, { signal })", bytesMax: 100 },
  { name: "locks", call: 'node.lock.withLock("lock/" + index, () => {})', bytesMax: 200 },
];

for (const { name, call, bytesMax } of CALLS)
  test(`${name} that have ended leave nothing for a full garbage collection`, async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-test-"));
    const command = [...FLAGS, "--expose-gc", "--input-type=module", "--eval", programOf(call), folder.path];
    const { stdout } = await promisify(execFile)(process.execPath, command, { cwd: ROOT });
    assert.ok(Number.parseFloat(stdout) < bytesMax, `each has left ${stdout.trim()} bytes in the old generation`);
  });
