import assert from "node:assert/strict";
import { test } from "node:test";
import { cbor, encodeCbor, encodeTuple, tupleCodec } from "@quorate/base";
import { fromReducer, PersistentMap, readWholeImage } from "@quorate/machine";
import { oldMachine } from "../../../../packages/machine/src/compose/old-logs/machines.ts";

const AT = { revision: 1, logTimeMs: 0, session: 1, version: 2 };
const oldReducer = (fields = {}) =>
  oldMachine(
    fromReducer({ name: "m", version: 2, initial: "new", apply: (state, text) => [state + text, state], ...fields }),
    {},
  );
const stateOf = (machine) => machine.apply("", AT);

function restoreFrom(restore, bytes: Uint8Array) {
  restore.push(bytes);
  return restore.end();
}

test("a state of an older version is converted once, from its version, and needs an upgrade", () => {
  const upgrading = oldReducer({ upgrade: (state, from) => `${state} from ${from}` });
  const restore = (machine, version: number) => stateOf(restoreFrom(machine.restoreOld(version), encodeCbor("old")));
  assert.deepEqual([restore(upgrading, 1), restore(upgrading, 2)], ["old from 1", "old"]);
  assert.throws(() => restore(oldReducer(), 1), /no "upgrade" for a state of version 1/);
});

test("the end of a session changes the state only from the version on that handles it", () => {
  const after = (fields, version: number) => {
    const machine = oldReducer(fields).create();
    machine.sessionEnded(1, { ...AT, version });
    return stateOf(machine);
  };
  const ending = { sessionEnded: () => "ended", sessionEndedSince: 2 };
  assert.deepEqual([after({}, 2), after(ending, 1), after(ending, 2)], ["new", "new", "ended"]);
});

test("a checkpoint before the hand-over has the state in today's format", () => {
  const old = oldReducer();
  const machine = old.create();
  machine.apply("er", AT);
  assert.equal(stateOf(restoreFrom(old.restore(2), readWholeImage(machine.image()))), "newer");
});

test("commands of other machines are read by the old rules only if they are CBOR values", () => {
  const decode = (command, bytes) => oldMachine({ codecs: { command } }, {}).commands.decode(bytes);
  const same = (value) => value;
  assert.equal(decode(cbor(same), encodeTuple(2 ** 40)), 2 ** 40);
  assert.equal(decode(tupleCodec(same), encodeTuple(2 ** 40)), 2 ** 40);
});

test("a machine with maps can join a program that still has to replay the old log", () => {
  const initial = { counts: PersistentMap.from([["a", 1]]) };
  const old = oldReducer({ initial, apply: (state) => [state, state] });
  assert.deepEqual(stateOf(restoreFrom(old.restore(2), readWholeImage(old.create().image()))), initial);
});
