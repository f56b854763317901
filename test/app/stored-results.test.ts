import assert from "node:assert/strict";
import { test } from "node:test";
import { APP_MACHINE, appMachine, codeMachine, describeOnce, runRecordCodec } from "@quorate/app";
import { encodeCbor } from "@quorate/base";
import { Group, reserveSlice, sliceOf } from "../machine/keyed-group.ts";

const HOUR_MS = 3_600_000;
const ROOM = "accounts/ann";
const RUN_RECORD = { kind: "outcome", isFiring: false, growth: 0, base: 0, deploy: 0, dateMs: 0, ending: "result" };

const createGroup = () => new Group({ machines: [codeMachine(null), appMachine()] });

/** Returns the reply to a call whose method has returned `result`. */
function call(group: Group, idempotencyKey: string, result: unknown): unknown {
  const once = describeOnce(ROOM, ["charge", 1, 0, idempotencyKey]);
  const record = runRecordCodec.encode({ ...RUN_RECORD, value: encodeCbor(result), change: null, effects: [] });
  return group.call(ROOM, { once, outcome: record }, group.log.open(60_000), APP_MACHINE);
}

test("a result is stored for 24 hours", () => {
  const group = createGroup();
  for (let hours = 0; hours < 25; hours += 0.5) {
    assert.equal(call(group, "key", hours), hours < 24 ? 0 : 24);
    group.log.pass(HOUR_MS / 2);
  }
});

test("a room with too many results for a move obeys further keys, and stays in its group until they expire", () => {
  const group = createGroup();
  const slice = sliceOf(ROOM, APP_MACHINE);
  const measure = () => group.report({ kind: "measure", ...slice, keysMax: 1_000, bytesMax: 1_000 });
  const large = new Uint8Array(1 << 20);
  for (let count = 0; count < 31; count++) call(group, `early ${count}`, large);
  assert.equal(measure().pinned, null);
  call(group, "first overflow", large);
  const { keys } = measure();
  group.log.pass(HOUR_MS / 2);
  call(group, "last", large);
  assert.equal(measure().keys, keys, "a move loads no overflow row");
  assert.equal(group.outcome(reserveSlice("move", slice, { endsSessions: false })), "pinned");

  for (let quarters = 0; quarters < 95; quarters++) group.log.pass(HOUR_MS / 4);
  group.restart();
  assert.equal(call(group, "last", "again").length, large.length);
  assert.deepEqual(measure().pinned, slice.span);
  group.log.pass(HOUR_MS / 2);
  assert.equal(measure().pinned, null);
  assert.equal(call(group, "last", "again"), "again");
});
