import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import {
  compose,
  type Composite,
  encodeBatch,
  fromReducer,
  machineAddress,
  type MachineDefinition,
  settlementError,
} from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { begun } from "../begun.ts";
import { alarms, imageBytes, LogOfMachines, notes, repliesOf, restored } from "../log-of-machines.ts";

type Command = number | { readonly refund: number };

/** Release 1 charges a fee of 1 per payment. */
const wallet1 = fromReducer<number, Command, number>({
  name: "wallet",
  version: 1,
  initial: 1000,
  apply: (sum, payment) => [sum - Number(payment) - 1, sum - Number(payment) - 1],
});

/** Release 2 charges a fee of 2, supports refunds, and counts the payments in its state. */
const wallet2 = fromReducer<number | readonly [sum: number, payments: number], Command, number>({
  name: "wallet",
  version: 2,
  versionMin: 1,
  versionFor: (command) => (typeof command === "number" ? 1 : 2),
  initial: [1000, 0],
  apply(state, command, at) {
    const [sum, payments] = typeof state === "number" ? [state, 0] : state;
    const next = typeof command === "number" ? sum - command - at.version : sum + command.refund;
    return [at.version === 1 ? next : [next, payments + 1], next];
  },
  upgrade: (state) => (typeof state === "number" ? [state, 0] : state),
});

function upgraded(composite: Composite, machine: string, version: number): Uint8Array {
  const batch = encodeBatch(0, [], [composite.activation(machine, version)]);
  repliesOf(composite, batch);
  return batch;
}

function refusedWith(code: string, message: RegExp): (error: unknown) => boolean {
  return (error) => error instanceof QuorateError && error.code === code && message.test(error.message);
}

for (const { name, run } of machineSuite(wallet2, {
  command: (random) => Math.floor(random() * 100),
  previous: wallet1 as unknown as typeof wallet2,
})) {
  test(`of two releases, ${name}`, run);
}

test("a log that has not begun has no machine", () => {
  const composite = compose([notes]);
  assert.equal(composite.versions.size, 0);
  assert.throws(() => composite.query("notes", encodeCbor(null)), refusedWith("NOT_FORMED", /has not begun/));
  assert.deepEqual(
    [...begun(composite).versions],
    [
      ["session", 12],
      ["notes", 1],
    ],
  );
});

test("all replicas begin with the state that the log carries, whatever their own programs would begin with", () => {
  const leader = compose([wallet1]);
  const follower = compose([fromReducer({ name: "wallet", version: 1, initial: Math.PI, apply: (sum) => [sum, sum] })]);
  const beginning = encodeBatch(0, [], [leader.activation("session", 1), leader.activation("wallet", 1)]);
  for (const composite of [leader, follower]) repliesOf(composite, beginning);
  assert.equal(decodeCbor(follower.query("wallet", encodeCbor(null))), 1000);
});

test("an entry is applied by the version in force at its place in the log, whichever release applies it again", () => {
  const log = new LogOfMachines(compose([wallet1]));
  const session = log.open(60_000);
  for (let number = 1; number <= 10; number++) log.call(session, number, "wallet", encodeCbor(10));
  const balance = (composite: Composite): unknown => decodeCbor(composite.query("wallet", encodeCbor(null)));
  assert.equal(balance(log.composite), 890);

  const replayed = compose([wallet2]);
  const begins = compose([wallet1]);
  repliesOf(replayed, encodeBatch(0, [], [begins.activation("session", 1), begins.activation("wallet", 1)]));
  for (const batch of log.batches) repliesOf(replayed, batch);
  assert.equal(balance(replayed), 890);
  assert.equal(replayed.digest, log.composite.digest);

  const revision = replayed.revision;
  upgraded(replayed, "wallet", 2);
  assert.deepEqual(balance(replayed), [890, 0]);
  assert.equal(
    replayed.revision,
    revision + 1,
    "an upgrade is a step: who has seen its revision has seen the new state",
  );
  const after = new LogOfMachines(replayed);
  assert.equal(decodeCbor(after.call(session, 11, "wallet", encodeCbor(10)).bytes), 878);
});

test("a command that needs a version that is not in force is refused alike by old and new programs, and never applied later", () => {
  const replicas = [compose([wallet1]), compose([wallet2])];
  const [old] = replicas;
  const beginning = encodeBatch(0, [], [old!.activation("session", 1), old!.activation("wallet", 1)]);
  for (const composite of replicas) repliesOf(composite, beginning);
  const logs = replicas.map((composite) => new LogOfMachines(composite));
  const refund = { refund: 5 };
  assert.equal(machineAddress(wallet2, refund), "wallet@2");
  assert.equal(machineAddress(wallet2, 5), "wallet");
  for (const log of logs) {
    const session = log.open(60_000);
    const early = log.call(session, 1, machineAddress(wallet2, refund), encodeCbor(refund));
    assert.equal(early.error, "NOT_ACTIVE");
    assert.equal(settlementError({ session, number: 1 }, early)?.outcome, "not-applied");
  }
  assert.equal(logs[0]!.composite.digest, logs[1]!.composite.digest);
  const [, newer] = logs;
  upgraded(newer!.composite, "wallet", 2);
  assert.equal(newer!.call(1, 1, "wallet@2", encodeCbor(refund)).error, "NOT_ACTIVE", "a late copy of the request");
  assert.equal(newer!.call(1, 2, "wallet@2", encodeCbor(refund)).error, "");
});

test("a newer program refuses a command of a newer version in the same words as an old program that cannot decode it", () => {
  const strict = {
    ...wallet1,
    codecs: { ...wallet1.codecs, command: notes.codecs.command },
  } as never as MachineDefinition<never>;
  const newer: MachineDefinition<never> = {
    ...wallet2,
    codecs: { ...wallet2.codecs, command: alarms.codecs.command },
    versionFor: () => 2,
  } as never;
  const settlements = [strict, newer].map((definition) => {
    const composite = compose([definition]);
    const begins = compose([wallet1]);
    repliesOf(composite, encodeBatch(0, [], [begins.activation("session", 1), begins.activation("wallet", 1)]));
    const log = new LogOfMachines(composite);
    return log.call(log.open(60_000), 1, "wallet", encodeCbor(["a", 1]));
  });
  assert.equal(settlements[0]!.error, "BAD_COMMAND");
  assert.deepEqual({ ...settlements[0], reason: "" }, { ...settlements[1], reason: "" });
});

test("an activation of what is in force, or older, changes nothing: two leaders may order the same", () => {
  const composite = begun(compose([wallet2]));
  const image = imageBytes(composite.image());
  for (const version of [1, 2]) upgraded(composite, "wallet", version);
  assert.deepEqual(imageBytes(composite.image()), image);
});

test("a machine that a release adds joins a log that has others, and what it was sent before is refused", () => {
  const log = new LogOfMachines(begun(compose([notes])));
  const grown = restored(compose([alarms, notes]), imageBytes(log.composite.image()));
  const after = new LogOfMachines(grown);
  const session = after.open(60_000);
  assert.equal(after.call(session, 1, "alarms", encodeCbor(["a", 1])).error, "UNKNOWN_MACHINE");
  upgraded(grown, "alarms", 2);
  assert.equal(after.call(session, 2, "alarms", encodeCbor(["a", 1])).error, "");
  assert.deepEqual([...grown.versions.keys()], ["session", "notes", "alarms"], "in the order in which they joined");
});

test("an image is in the format of the version in force: the release before restores it until the new version is activated", () => {
  const log = new LogOfMachines(compose([wallet1]));
  log.call(log.open(60_000), 1, "wallet", encodeCbor(10));
  const newer = restored(compose([wallet2]), imageBytes(log.composite.image()));
  assert.deepEqual(imageBytes(newer.image()), imageBytes(log.composite.image()));
  assert.deepEqual(imageBytes(restored(log.composite, imageBytes(newer.image())).image()), imageBytes(newer.image()));
  upgraded(newer, "wallet", 2);
  const needed =
    /needs version 2 of machine "wallet", and this program supports only version 1.*Start the release whose "wallet" has version 2/;
  assert.throws(() => restored(log.composite, imageBytes(newer.image())), refusedWith("LOG_NEWER", needed));
});

test("a program that does not support a version that its log needs says so, and names both ways out", () => {
  const image = imageBytes(begun(compose([wallet1])).image());
  const last = { ...wallet2, versionMin: 2 };
  const needed =
    /the log needs version 1 of machine "wallet", and this program supports only version 2\. .*set "versionMin: 1"\. Or start the last release that supports version 1,/;
  assert.throws(() => restored(compose([last]), image), refusedWith("LOG_OLDER", needed));
  const beginning = encodeBatch(0, [], [compose([wallet1]).activation("wallet", 1)]);
  assert.throws(() => repliesOf(compose([last]), beginning), refusedWith("LOG_OLDER", needed));
  assert.throws(() => restored(compose([notes]), image), refusedWith("UNKNOWN_MACHINE", /has no machine of that name/));
});

test("an upgrade that throws stops the log there, so that a corrected release goes on from there", () => {
  const image = imageBytes(begun(compose([wallet1])).image());
  const broken = fromReducer<number, number, number>({
    name: "wallet",
    version: 2,
    versionMin: 1,
    versionFor: () => 1,
    initial: 0,
    apply: (sum) => [sum, sum],
    upgrade: () => {
      throw new RangeError("no such thing");
    },
  });
  const composite = restored(compose([broken]), image);
  assert.throws(
    () => upgraded(composite, "wallet", 2),
    refusedWith("UPGRADE_FAILED", /version 2: RangeError: no such thing/),
  );
});

test("versions that cannot be are refused in words", () => {
  const definitions: readonly (readonly [Partial<MachineDefinition<never>>, RegExp])[] = [
    [{ version: 0 }, /version 0 of "wallet"/],
    [{ version: 1e15 }, /is not an integer from 1 to 999999999999999/],
    [{ version: 2, versionMin: 3 }, /a versionMin above its version/],
    [{ version: 2, versionMin: 1, versionFor: undefined as never }, /has no versionFor/],
  ];
  for (const [change, message] of definitions) {
    const definition = { ...wallet1, ...change } as typeof wallet1;
    assert.throws(() => compose([definition]), refusedWith("BAD_OPTION", message));
  }
});
