import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { readWholeFile, replaceFile } from "@quorate/log";
import { GROUPS_FILE, GroupsFile } from "../../../packages/cluster/src/groups/groups-file.ts";
import { knownGroupsOf } from "../../../packages/cluster/src/groups/known-groups.ts";
import { catalogOf, diskOf, failure } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { fakeDisk } from "./fake-disk.ts";

const SAVED = { ...knownGroupsOf(catalogOf(1) as never, 5)!, incarnation: 101, machines: ["m"] };
const [GROUP] = SAVED.groups;

function start() {
  const [clock, { disk, faults }] = [new TestClock(), fakeDisk()];
  const readJson = () =>
    new Promise((resolve) =>
      readWholeFile(disk, GROUPS_FILE, 1e6, (_error, bytes) => resolve(JSON.parse(Buffer.from(bytes).toString()))),
    );
  const writeText = (text: string) =>
    new Promise((resolve) => replaceFile(disk, GROUPS_FILE, Buffer.from(text), resolve));
  return { clock, faults, readJson, writeText, file: new GroupsFile(disk, clock) };
}

test("the groups are read as they were written, in the lowest version that has all that they need", async () => {
  for (const [change, version] of [
    [{}, 1],
    [{ groups: [GROUP, GROUP] }, 2],
    [{ meta: [{ from: "", end: "~", group: 2, revision: 1 }] }, 2],
    [{ groups: [{ ...GROUP, timeline: 1 }] }, 2],
    [{ groups: [{ ...GROUP, standby: { mode: "protection", arbiter: "", replicas: [diskOf(4)] } }] }, 2],
    [{ groups: [{ ...GROUP, emptyAt: 1_000 }] }, 3],
  ] as const) {
    const [{ file, readJson }, groups] = [start(), { ...SAVED, ...change }];
    assert.equal(await file.write(groups as never), true);
    assert.deepEqual([await file.read(101), (await readJson())["saved"].version], [groups, version]);
  }
});

test("a file that is missing, damaged, of another disk or of a later format counts as none", async () => {
  const { file, readJson, writeText } = start();
  assert.equal(await file.read(101), null);
  await file.write(SAVED);
  assert.equal(await file.read(102), null);
  const { checksum, saved } = (await readJson()) as never;
  const later = { ...(saved as object), version: 4 };
  for (const text of [
    "{",
    JSON.stringify({ checksum, saved: { ...(saved as object), machines: [] } }),
    JSON.stringify({ checksum: crc32c(Buffer.from(JSON.stringify(later))), saved: later }),
  ]) {
    await writeText(text);
    assert.equal(await file.read(101), null);
  }
});

test("a read waits out a shortage of file descriptors, unless the node stops", async () => {
  const { clock, faults, file } = start();
  await file.write(SAVED);
  faults.error = failure("OVERLOADED");
  assert.equal(await clock.finish(file.read(101, AbortSignal.abort())), null);
  clock.after(250, () => (faults.error = null));
  assert.deepEqual(await clock.finish(file.read(101)), SAVED);
});

test("the error of a write is kept until one succeeds", async () => {
  const { faults, file } = start();
  faults.error = failure("DISK_FULL");
  assert.deepEqual([await file.write(SAVED), file.error], [false, "failed with DISK_FULL"]);
  faults.error = null;
  assert.deepEqual([await file.write(SAVED), file.error], [true, ""]);
});
