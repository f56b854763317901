import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { MemoryDisk } from "@quorate/log";
import { createNodeClock, createNodeDisk } from "@quorate/log/node";
import { initialGroupMap } from "@quorate/ranges";
import { GroupsFile, type SavedGroups } from "../../../packages/cluster/src/groups/groups-file.ts";

const data = await mkdtemp(join(tmpdir(), "quorate-groups-"));
after(() => rm(data, { recursive: true, force: true }));

const fileIn = (folder: string): GroupsFile => new GroupsFile(createNodeDisk(folder), createNodeClock());

const groups: SavedGroups = {
  incarnation: 281_474_976_710_655,
  map: initialGroupMap(12, 2, ["old"]),
  groups: [{ firstMembers: [{ node: 1, incarnation: 5 }] }, { firstMembers: [{ node: 2, incarnation: 6 }] }],
  machines: ["rooms"],
};

test("the groups are read as they were written, and only for the disk that wrote them", async () => {
  const file = fileIn(data);
  assert.equal(await file.read(groups.incarnation), null);
  assert.equal(await file.write(groups), true);
  assert.deepEqual(await file.read(groups.incarnation), groups);
  assert.equal(await file.read(7), null);
});

test("a damaged character makes the file count as missing", async () => {
  const path = join(data, "groups.json");
  const text = await readFile(path, "utf8");
  for (let index = 0; index < text.length - 1; index += 7) {
    // Most of these files are still valid JSON.
    const changed = text[index] === "1" ? "2" : "1";
    await writeFile(path, text.slice(0, index) + changed + text.slice(index + 1));
    assert.equal(await fileIn(data).read(groups.incarnation), null, `character ${index}: ${text[index]}`);
  }
});

test("a file that cannot be written is reported, and can be written later", async () => {
  const disk = new MemoryDisk({ runLater: (run) => setImmediate(run), bytesMax: 10 });
  const file = new GroupsFile(disk, createNodeClock());
  assert.equal(await file.write(groups), false);
  assert.match(file.error, /groups\.json/);
  disk.bytesMax = Infinity;
  assert.equal(await file.write(groups), true);
  assert.equal(file.error, "");
});

test("a shortage of file descriptors does not make the file count as missing", async () => {
  const disk = new MemoryDisk({ runLater: (run) => setImmediate(run) });
  const clock = { ...createNodeClock(), after: (_ms: number, run: () => void) => (setImmediate(run), () => undefined) };
  const file = new GroupsFile(disk, clock);
  await file.write(groups);
  let refusals = 3;
  disk.fault = () => (refusals-- > 0 ? { kind: "shortage", position: 0 } : null);
  assert.deepEqual(await file.read(groups.incarnation), groups);
  refusals = Infinity;
  assert.equal(await file.read(groups.incarnation, AbortSignal.abort()), null);
});
