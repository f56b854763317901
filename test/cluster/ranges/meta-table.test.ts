import assert from "node:assert/strict";
import { test } from "node:test";
import { findMetaRow, readMetaTable, writeMetaTable } from "../../../packages/cluster/src/ranges/meta-table.ts";
import { fakeCluster } from "../fakes.ts";
import { addMetaTable } from "./fake-ranges.ts";

/** "ac2" is the range from "a" to "c" of group 2. */
const hintsOf = (text: string) =>
  text.split(" ").map(([from, end, group]) => ({ from, end, group: Number(group), revision: 1 }));

async function start(hints: string) {
  const cluster = fakeCluster();
  addMetaTable(cluster);
  await writeMetaTable(cluster.quorate, hintsOf(hints) as never, {});
  cluster.take();
  return cluster;
}

test("the table is read page by page, from each group that has a part of it", async () => {
  const cluster = await start("ab2 bc3 cd2 de3 ef2");
  cluster.rangeOf = (key) => (key < "!e" ? { from: "", end: "!e", group: 4 } : { from: "!e", end: "~", group: 5 });
  assert.deepEqual(await readMetaTable(cluster.quorate, {}), hintsOf("ab2 bc3 cd2 de3 ef2"));
  assert.equal(cluster.trace(), "range@4 range@4 range@5");
});

test("a key finds the row that has it, and none in a gap or above the last", async () => {
  const { quorate } = await start("ac2 cf3 hk4");
  const rows = await Promise.all(["b", "c", "g", "h", "k"].map((key) => findMetaRow(quorate, key, {})));
  assert.deepEqual(
    rows.map((row) => row?.group),
    [2, 3, undefined, 4, undefined],
  );
});

test("only the rows that differ are written, and those of vanished ranges are deleted", async () => {
  const cluster = await start("ab2 bc3 cd2 de3 ef2");
  await writeMetaTable(cluster.quorate, hintsOf("ab2 bc4 ce3 ef2") as never, {});
  const writes = cluster.take().filter(({ kind }) => kind !== "range");
  assert.equal(writes.map(({ kind, key, range }) => `${kind} ${key ?? range.from}`).join(), "put !c,put !e,delete !d");
});

test("ranges whose ends differ only after 300 characters share a row, which follows the change", async () => {
  const cluster = await start("ab2");
  for (const last of ["1", "2"]) {
    const hints = [{ from: "a", end: "b".repeat(300) + last, group: 2, revision: 1 }];
    await writeMetaTable(cluster.quorate, hints, {});
    assert.deepEqual(await readMetaTable(cluster.quorate, {}), hints);
  }
});

test("a row that the store refuses is an error", async () => {
  const cluster = await start("ab2");
  cluster.on.put = { kind: "refused", code: "STORE_FULL", subject: "", size: 0, limit: 0 };
  await assert.rejects(writeMetaTable(cluster.quorate, hintsOf("ab3") as never, {}), /refused: STORE_FULL/);
});
