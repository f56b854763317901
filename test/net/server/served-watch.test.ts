import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { RelayedWatch } from "../../../packages/net/src/server/relayed-watch.ts";
import { ServedWatch } from "../../../packages/net/src/server/served-watch.ts";
import { TestClock } from "../../test-clock.ts";

const ignore = () => undefined;

/** Returns the revisions of the events that one pull of 100 bytes writes, on a replica at revision 9. */
function revisionsOf(watcher) {
  const revisions = [];
  const watch = new ServedWatch({
    id: 1,
    group: 1,
    windowBytes: 10_000,
    pullBytes: 100,
    clock: new TestClock(),
    revision: () => 9,
    write: (frame) => revisions.push(frame.revision),
    ready: ignore,
    ended: ignore,
  });
  watch.attachWatcher(watcher);
  watch.pull();
  return revisions;
}

function watcherOf(...sizes) {
  return { pull: () => sizes.splice(0, 1).map((size) => new Uint8Array(size)), close: ignore };
}

test("a state that fills a pull has its revision", () => {
  assert.deepEqual(revisionsOf(watcherOf(500)), [9]);
});

test("no event claims the revision of the replica while later ones wait", () => {
  assert.deepEqual(revisionsOf(watcherOf(10, 10)), [0, 9]);
  assert.deepEqual(revisionsOf(watcherOf(500, 500, 500)), [0, 0]);
});

test("relayed events keep their revisions, also if they have queued up", () => {
  const relayed = new RelayedWatch({ send: ignore }, { add: ignore, remove: ignore }, ignore, ignore);
  for (const revision of [3, 0, 5, 6, 7])
    relayed.received({ kind: "event", id: 1, revision, bytes: new Uint8Array(30) });
  assert.deepEqual(revisionsOf(relayed), [3, 0, 5, 6]);
});

/** A watch with a window of 20 bytes. `log` gets the kinds of its frames, and its callbacks. */
function startWatch() {
  const log = [];
  const watch = new ServedWatch({
    id: 1,
    group: 1,
    windowBytes: 20,
    pullBytes: 100,
    clock: new TestClock(),
    revision: () => 9,
    write: ({ kind }) => log.push(kind),
    ready: () => log.push("ready"),
    ended: () => log.push("ended"),
  });
  return { watch, take: () => log.splice(0).join(" "), close: () => log.push("closed") };
}

test("a watch pulls only with a watcher, after a wake-up, and while its window is open", () => {
  const { watch, take } = startWatch();
  const sizes = [9, 9, 9];
  assert.equal(watch.pull(), 0);
  watch.attachWatcher({ pull: () => sizes.splice(0, 1).map((size) => new Uint8Array(size)) });
  assert.deepEqual([watch.pull(), watch.pull(), take()], [20, 0, "ready event event ready"]);
  watch.extendWindow(100);
  assert.deepEqual([watch.pull(), take()], [10, "ready event"]);
  sizes.push(0);
  assert.equal(watch.pull(), 0);
  watch.wake();
  assert.deepEqual([watch.pull(), take()], [1, "ready event"]);
});

test("a closed watch closes its watcher once, even one that arrives later, and pulls nothing more", () => {
  for (const closesFirst of [false, true]) {
    const { watch, take, close } = startWatch();
    if (closesFirst) watch.close();
    watch.attachWatcher({ ...watcherOf(1), close });
    watch.close();
    watch.close();
    watch.wake();
    assert.deepEqual([watch.pull(), take()], [0, closesFirst ? "closed" : "ready closed"]);
  }
});

test("a watcher's own error goes to the client, and any other failure lets the client start again", () => {
  for (const [error, kind] of [
    [new QuorateError("COMPACTED", "gone", { outcome: "not-applied" }), "error"],
    [new QuorateError("CLOSED", "replaced", { outcome: "not-applied" }), "watch-ended"],
    [new TypeError("bug"), "watch-ended"],
  ]) {
    const { watch, take, close } = startWatch();
    watch.attachWatcher({ pull: () => assert.fail(error), close });
    watch.pull();
    assert.equal(take(), `ready closed ${kind} ended`);
  }
});
