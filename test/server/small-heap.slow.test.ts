import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { connect, freePorts, operation, type Quorate } from "quorate";
import { releaseTest, sampleRows } from "../abridged.ts";
import { BIN } from "../quorate/command.ts";
import { limitMs } from "../real-time.ts";

const folder = await mkdtemp(join(tmpdir(), "quorate-heap-"));
after(() => rm(folder, { recursive: true, force: true }));

const file = join(folder, "machines.mjs");
await writeFile(
  file,
  `import { DELETE_STATE, fromReducer, keyed } from ${JSON.stringify(new URL("../dist/index.js", pathToFileURL(BIN)).href)};
  const items = (seed) => Array.from({ length: 400 }, (_, index) => ({ seed, text: JSON.stringify(String(index).padEnd(1000)) }));
  const list = (name) =>
    fromReducer({ name, version: 1, initial: [], apply: (all, seed) => [seed === null ? [] : [...all, items(seed)], true] });
  export const rooms = keyed(fromReducer({ name: "rooms", version: 1, initial: "", apply: (_, text) => [text ?? DELETE_STATE, true] }));
  export const plain = list("plain");
  export const busy = keyed(list("busy"));`,
);
const { rooms, plain, busy } = await import(pathToFileURL(file).href);

interface Load {
  write(q: Quorate, index: number): Promise<unknown>;
  clear(q: Quorate, count: number): Promise<unknown>;
}

/** A node with a small heap collects garbage for seconds, above all on a busy machine. */
const PATIENT = { timeoutMs: limitMs(60_000) };
const upTo = (count: number): number[] => Array.from({ length: count }, (_none, index) => index);
const LOADS: Record<string, Load> = {
  "a machine without keys": {
    write: (q, index) => q.machine(plain).call(index, PATIENT),
    clear: (q) => q.machine(plain).call(null, PATIENT),
  },
  "the key-value store": {
    write: (q, index) =>
      q.kv
        .transaction()
        .do(...upTo(400).map((each) => operation.put(`k/${index}/${each}/`.padEnd(900, "k"), "")))
        .commit(PATIENT),
    async clear(q, count) {
      for (const index of upTo(count)) await q.kv.deleteRange({ prefix: `k/${index}/` }, PATIENT);
      await q.kv.compact((await q.kv.status()).lastRevision);
    },
  },
};

/** Returns a client, and the means to kill and restart its only node, whose heap has 80 MB. */
async function startNode(t: TestContext, name: string) {
  const [port] = await freePorts(1);
  const serve = ["serve", "--cluster", "heap", "--id", "1", "--peers", `1=127.0.0.1:${port}`, "--groups", "2"];
  const options = [...serve, "--data", join(folder, name), "--machine", file];
  let log = "";
  const start = async () => {
    const child = spawn(process.execPath, ["--max-old-space-size=80", BIN, ...options]);
    t.after(() => child.kill("SIGKILL"));
    child.stderr.on("data", (bytes) => (log += bytes));
    await Promise.race([once(child.stdout, "data"), once(child, "close").then(() => assert.fail(log))]);
    return child;
  };
  const first = await start();
  const q = connect([`127.0.0.1:${port}`]);
  t.after(() => q.close());
  const isAccepted = (call: Promise<unknown>) =>
    call.then(
      () => true,
      (error) => error.code !== "MEMORY_FULL" && assert.fail(`${error.message}\n${log}`),
    );
  const restart = async () => {
    first.kill("SIGKILL");
    await once(first, "close");
    await start();
  };
  return { q, isAccepted, restart, log: () => log };
}

for (const [name, { write, clear }] of sampleRows(Object.entries(LOADS))) {
  test(
    `a heap that is filled by ${name}: the node refuses, restarts, and accepts writes once data is deleted`,
    { timeout: limitMs(300_000) },
    async (t) => {
      const { q, isAccepted, restart, log } = await startNode(t, name);
      let count = 0;
      while (await isAccepted(write(q, count))) count++;
      await restart();
      assert.match(log(), /memory-full/);
      await clear(q, count);
      // A refused probe costs less than a refused write of the load.
      while (!(await isAccepted(q.kv.put("probe", "", PATIENT))));
      while (!(await isAccepted(write(q, 0))));
      assert.doesNotMatch(log(), /Warning/);
    },
  );
}

/** Each load has 112 MB. */
for (const { name, machine, count, roomOf, commandOf, length } of [
  {
    name: "many rooms",
    machine: rooms,
    count: 560,
    roomOf: String,
    commandOf: () => "x".repeat(200_000),
    length: 200_000,
  },
  { name: "busy rooms", machine: busy, count: 280, roomOf: (index) => `${index >> 3}`, commandOf: Number, length: 8 },
]) {
  releaseTest(
    `${name} that exceed the heap go to disk, and are there after a crash`,
    { timeout: limitMs(300_000) },
    async (t) => {
      const { q, isAccepted, restart, log } = await startNode(t, name);
      const room = (index: number) => q.keyed(machine).at(roomOf(index));
      for (const index of upTo(count)) while (!(await isAccepted(room(index).call(commandOf(index), PATIENT))));
      await restart();
      for (const index of [0, count / 2, count - 1])
        assert.equal((await room(index).read(null, PATIENT)).length, length);
      assert.doesNotMatch(log(), /Warning/);
    },
  );
}
