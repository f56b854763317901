import assert from "node:assert/strict";
import { test } from "node:test";
import { RelayedWatch } from "../../../packages/net/src/server/relayed-watch.ts";
import { ServedWatch } from "../../../packages/net/src/server/served-watch.ts";
import { FakeClock } from "../../client/fake-clock.ts";

const ignore = () => undefined;

/** Returns the revisions of the events that one pull of 100 bytes writes, on a replica at revision 9. */
function revisionsOf(watcher) {
  const revisions = [];
  const watch = new ServedWatch({
    id: 1,
    group: 1,
    windowBytes: 10_000,
    pullBytes: 100,
    clock: new FakeClock(),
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
