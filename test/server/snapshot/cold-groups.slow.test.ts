import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect, freePorts, type Quorate } from "quorate";
import { releaseTest } from "../../abridged.ts";
import { Processes } from "../../compat/processes.ts";
import { loadMachines, PRESENT } from "../../compat/releases.ts";
import { quorate } from "../../quorate/command.ts";
import { limitMs } from "../../real-time.ts";

const NAMES = Array.from({ length: 400 }, (_, index) => `name ${index}`);
const OPTIONS = { timeoutMs: limitMs(60_000) };
/** With this limit, about a fortieth of the data fits into memory. */
const LITTLE_MEMORY = ["--limit", "memoryBytesMax=1000000"];

const folder = mkdtempSync(join(tmpdir(), "quorate-cold-"));
after(() => rmSync(folder, { recursive: true }));
const [data, snapshots] = [join(folder, "old/1"), join(folder, "old/1/snapshot")];
const { rooms } = await loadMachines(PRESENT);
/** The value of the key of each name. */
const expected = new Map<string, string>();
/** With less data in the rooms, the checkpoint that a backup takes would merge all files into one. */
const noteOf = (name: string): string => expected.get(name)!.repeat(3);

/** Runs the only node of a cluster while `use` runs, and ends it with `signal`. */
async function withNode(
  cluster: string,
  flags: string[],
  signal: NodeJS.Signals,
  use: (q: Quorate, nodes: Processes) => Promise<unknown>,
) {
  const nodes = new Processes(join(folder, cluster), await freePorts(1), [
    "--cluster",
    cluster,
    "--groups",
    "1",
    ...flags,
  ]);
  await nodes.start(1, PRESENT);
  const q = connect({ endpoints: nodes.endpoints });
  try {
    await Promise.race([use(q, nodes), nodes.crashed]);
  } finally {
    await q.close();
    await nodes.stop(1, signal);
  }
}

async function write(q: Quorate, names: readonly string[], word: string): Promise<void> {
  for (const name of names) expected.set(name, `${word} ${name};`.padEnd(2_500));
  await Promise.all(names.map((name) => q.keyspace("cold").put(name, expected.get(name)!, OPTIONS)));
  await Promise.all(
    names.map((name) =>
      q
        .keyed(rooms)
        .at(name)
        .call({ note: noteOf(name) }, OPTIONS),
    ),
  );
}

async function assertColdData(q: Quorate, { endpoints }: Processes): Promise<void> {
  for (const [name, value] of expected) {
    assert.equal((await q.keyspace("cold").get(name, OPTIONS))?.text, value);
    assert.equal((await q.keyed(rooms).at(name).read(null, OPTIONS)).note, noteOf(name));
  }
  assert.equal((await q.client.status(`ws://${endpoints[0]}`)).coldGroups, 1);
}

async function run(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await quorate(args);
  assert.equal(code, 0, stdout + stderr);
}

async function assertRestores(file: string, cluster: string): Promise<void> {
  await run("snapshot", "verify", file);
  await run("snapshot", "restore", file, "--data", join(folder, cluster), "--cluster", cluster, "--nodes", "1");
  await withNode(cluster, LITTLE_MEMORY, "SIGTERM", assertColdData);
}

const listSnapshots = (): string[] => readdirSync(snapshots).filter((name) => /^2-\d+\.snap$/u.test(name));

test("a backup of a cold group whose snapshot has several files restores all keys and rooms", async () => {
  await withNode("old", [], "SIGTERM", (q) => write(q, NAMES, "first"));
  await withNode("old", [], "SIGTERM", (q) => write(q, NAMES.slice(0, 30), "second"));
  assert.equal(listSnapshots().length, 2);
  const file = join(folder, "backup");
  await withNode("old", LITTLE_MEMORY, "SIGTERM", (_q, nodes) => nodes.run(PRESENT, "snapshot", "save", file));
  assert.equal(listSnapshots().length, 2);
  await assertRestores(file, "restored");
});

releaseTest("the folder of a crashed node is salvaged from its files and its log", async () => {
  await withNode("old", [], "SIGKILL", (q) => write(q, NAMES.slice(20, 40), "third"));
  await run("log", "verify", data);
  const file = join(folder, "salvage");
  await run("snapshot", "save", file, "--data", data, "--machine", PRESENT.machines);
  await assertRestores(file, "salvaged");
});

test("log verify names an older file with a damaged block, and a file whose base is missing", async () => {
  const [oldest, next] = listSnapshots();
  const path = join(snapshots, oldest!);
  const bytes = readFileSync(path);
  bytes[bytes.lastIndexOf("first name 200;")]! ^= 1;
  writeFileSync(path, bytes);
  const damaged = await quorate(["log", "verify", data]);
  assert.deepEqual([damaged.code, (damaged.stdout + damaged.stderr).includes(oldest!)], [1, true]);
  rmSync(path);
  const missing = await quorate(["log", "verify", data]);
  assert.equal(missing.code, 1);
  assert.match(missing.stdout + missing.stderr, new RegExp(`${next}.*builds on a file that is missing`, "u"));
});
