import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { BlockReader } from "../../../packages/log/src/store/block-reader.ts";
import { Block } from "../../../packages/log/src/format/block.ts";
import { pointerAt } from "../../../packages/log/src/format/part.ts";
import { Tables, TINY_KNOBS } from "./tables.ts";

function setUp(t: TestContext) {
  t.after(lowerKnobs(TINY_KNOBS));
  const tables = new Tables();
  const { folder } = tables;
  for (let index = 0; index < 40; index++) tables.texts.set(`key ${index}`, "x".repeat(50));
  tables.save(10);
  const part = folder.snapshots.newest(1)!.files[0]!.parts[0]!;
  const { root } = part.tables.get("texts")!;
  return { folder, part, root, reader: new BlockReader(folder.disk, folder.turns, 1) };
}

test("urgent and other reads take turns, each in the order of their requests", (t) => {
  const { folder, part, root, reader } = setUp(t);
  const arrived: string[] = [];
  for (const [index, name] of ["first", "a", "b", "urgent 1", "urgent 2", "urgent 3"].entries()) {
    const waiter = { arrived: () => void arrived.push(name) };
    reader.request(part, [pointerAt(root, index)], reader.indexBlocks, waiter, name.startsWith("urgent"));
  }
  folder.turns.run();
  assert.deepEqual(arrived, ["first", "urgent 1", "a", "urgent 2", "b", "urgent 3"]);
});

test("a failed read is repeated after a pause, unless a checkpoint has replaced its file", (t) => {
  for (const isReplaced of [false, true]) {
    const { folder, part, root, reader } = setUp(t);
    let hasEnded = false;
    folder.fail("read");
    reader.request(part, [pointerAt(root, 0)], reader.indexBlocks, { arrived: () => void (hasEnded = true) }, false);
    if (isReplaced) reader.forget(part);
    folder.turns.run();
    assert.equal(hasEnded, isReplaced);
  }
});

for (const [operation, fault] of [
  ["open", "error"],
  ["open", "shortage"],
  ["read", "error"],
] as const)
  test(`all blocks arrive after a passing ${fault} in the ${operation} of their file`, (t) => {
    const { folder, part, root, reader } = setUp(t);
    const arrived: unknown[] = [];
    const waiter = { arrived: (_id, block) => void arrived.push(block instanceof Block) };
    folder.fail(operation, fault);
    for (const index of [0, 1]) reader.request(part, [pointerAt(root, index)], reader.indexBlocks, waiter, false);
    folder.turns.run();
    assert.deepEqual(arrived, []);
    folder.fail(null);
    folder.turns.advance(1_000);
    assert.deepEqual(arrived, [true, true]);
  });

test("a retry does not open a file that a checkpoint has replaced during its pause", (t) => {
  const { folder, part, root, reader } = setUp(t);
  const arrived: unknown[] = [];
  folder.fail("read");
  reader.request(
    part,
    [pointerAt(root, 0)],
    reader.indexBlocks,
    { arrived: (_id, block) => void arrived.push(block) },
    false,
  );
  folder.turns.run();
  reader.forget(part);
  folder.disk.fault = ({ kind }) => assert.fail(`the file is used: ${kind}`);
  folder.turns.advance(1_000);
  assert.deepEqual(arrived, [null]);
});
