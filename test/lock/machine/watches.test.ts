import assert from "node:assert/strict";
import { test } from "node:test";
import { Watches } from "../../../packages/lock/src/machine/watches.ts";

test("closing a watcher, even twice, leaves the other watchers of its lock awake", () => {
  const watches = new Watches(() => ({ requests: new Map(), locks: new Map() }));
  const woken = [];
  const open = (name) => watches.open({ kind: "leader", lock: "a" }, () => woken.push(name));
  const change = () => watches.wakeWatchersOf({ session: 1, id: 1, wants: [{ lock: "a" }] });
  const [first, second] = [open("first"), open("second")];
  first.close();
  change();
  second.close();
  open("third");
  second.close();
  change();
  assert.deepEqual(woken, ["second", "third"]);
});
