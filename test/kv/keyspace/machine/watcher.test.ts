import assert from "node:assert/strict";
import { test } from "node:test";
import { Group, put } from "../group.ts";

const [WATCHED, OTHER] = [
  { from: "a", end: "b" },
  { from: "x", end: "y" },
];

function watch(group, wake = () => {}) {
  const request = { range: { kind: "span", ...WATCHED }, afterRevision: group.revision, flags: 0 };
  const watcher = group.machine.watch(request, wake);
  watcher.pull(1_000);
  return watcher;
}

const kindsOf = (watcher) => watcher.pull(1_000).map(({ kind }) => kind);

test("a watcher hears only of moves of its own keys, and of nothing once it is closed", () => {
  const [source, target] = [new Group(2), new Group(3)];
  let wakes = 0;
  const watcher = watch(source, () => wakes++);
  source.moveTo(target, OTHER);
  assert.deepEqual([wakes, kindsOf(watcher)], [0, []]);
  source.moveTo(target, WATCHED);
  assert.deepEqual([wakes, kindsOf(watcher)], [1, ["moved", "progress"]]);
  watcher.close();
  source.apply(put("a", "1"));
  assert.equal(wakes, 1);
});

test("a watcher that has missed a dropped move or change gets compacted, and no later move", () => {
  for (const missed of ["move", "change"]) {
    const [source, target] = [new Group(2, { retentionMs: 100 }), new Group(3)];
    const watcher = watch(source);
    if (missed === "move") source.moveTo(target, WATCHED);
    else source.apply(put("a", "1"));
    source.wait(150);
    source.moveTo(target, WATCHED);
    assert.deepEqual([kindsOf(watcher), kindsOf(watcher)], [["compacted"], []], missed);
  }
});
