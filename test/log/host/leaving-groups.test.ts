import assert from "node:assert/strict";
import { test } from "node:test";
import { LeavingGroups } from "../../../packages/log/src/host/leaving-groups.ts";
import { Calls, errorOf } from "./fakes.ts";

function createLeaving() {
  const calls = new Calls();
  const host = { isEnded: false };
  const leaving = new LeavingGroups({
    folder: { log: { wal: { group: () => calls.of("leave") } }, snapshots: calls.of("remove") },
    snapshotReceiver: calls.of("abort"),
    isEnded: () => host.isEnded,
    fail: calls.to("fail"),
  } as never);
  const leave = (group: number) => {
    const replica = { state: () => ({ chosenTo: 40 }), abortCheckpoint: (done: () => void) => done() };
    leaving.leave(group, replica as never, calls.to("left"));
  };
  const close = () => {
    host.isEnded = true;
    leaving.close(calls.to("closed"));
  };
  return { calls, leaving, leave, close };
}

test("the node stops if the snapshots cannot be deleted", () => {
  const { calls, leave } = createLeaving();
  leave(2);
  calls.finish("abort 2");
  calls.finish("leave 40");
  calls.finish("remove 2", errorOf("LOG_FAILED"));
  assert.deepEqual(calls.take().slice(3), ["fail"]);
});

test("closing waits for the files of all groups, and no further step follows", () => {
  const { calls, leave, close } = createLeaving();
  leave(2);
  leave(3);
  calls.finish("abort 3");
  calls.finish("leave 40");
  calls.take();
  close();
  calls.finish("abort 2");
  assert.deepEqual(calls.take(), []);
  calls.finish("remove 3", null);
  assert.deepEqual(calls.take(), ["closed"]);
});

test("closing does not wait for the log", () => {
  const { calls, leave, close } = createLeaving();
  leave(2);
  calls.finish("abort 2");
  close();
  calls.finish("leave 40");
  assert.deepEqual(calls.take(), ["abort 2", "leave 40", "closed"]);
});
