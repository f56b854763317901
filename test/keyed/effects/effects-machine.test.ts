import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor, encodeTuple } from "@quorate/base";
import { EFFECTS_MACHINE, effectsCommands, effectsMachine, keyed } from "@quorate/keyed";
import { fromReducer, machinesOf, QUEUE, REVISION_JUMP, routeOf } from "@quorate/machine";
import { routingKeyOfRoom } from "@quorate/ranges";
import { EffectsMachine } from "../../../packages/keyed/src/effects/effects-machine.ts";
import { pendingField } from "../../../packages/keyed/src/effects/messages.ts";
import { channelOf } from "../../../packages/machine/src/contract/routes.ts";
import { messageCodec } from "../../../packages/base/src/message-codec.ts";
import { MailGroup, mailer } from "./mail.ts";
import { decide, overflow, sliceOf, write } from "../../machine/keyed-group.ts";
import { imageBytes } from "../../machine/log-of-machines.ts";

const codec = messageCodec(pendingField);
const AT = { revision: 1, logTimeMs: 0 } as never;

/** Each letter is an effect in the channel of this name; a capital one has failed. Ids count from 1. */
function machineOf(letters: string, size = 0): EffectsMachine {
  const machine = new EffectsMachine({} as never, {} as never);
  for (const [index, letter] of letters.split("").entries()) {
    const channel = channelOf(["m", "sender", "m", letter.toLowerCase()]);
    const fields = { bytes: new Uint8Array(size), awaits: null, reason: "", retryMs: 0 };
    machine.restoreEffect(codec.encode({ ...fields, id: index + 1, channel, failures: Number(letter < "a") }));
  }
  return machine;
}

const NEXT = { kind: "next", limit: 9, busy: [], fullSpans: [], fullLanes: [] };

function next(machine: EffectsMachine, fields: object = {}): number[] {
  return machine.query({ ...NEXT, ...fields }, AT).effects.map(({ id }) => id);
}

test("rule 53: channels in full lanes are left out, and no sender, origin or target gets all places", () => {
  const machine = new EffectsMachine({} as never, {} as never);
  for (const [index, [from, to, more]] of [
    ["a", "p", {}],
    ["a", "q", {}],
    ["b", "p", {}],
    ["c", "r", { exchange: { origin: "m@a", hops: 100 } }],
    ["d", "s", { awaits: { group: 3, id: 1 } }],
  ].entries()) {
    const fields = { bytes: new Uint8Array(0), awaits: null, failures: 0, reason: "", retryMs: 0, ...more };
    machine.restoreEffect(codec.encode({ ...fields, id: index + 1, channel: channelOf(["m", from, "m", to]) }));
  }
  assert.deepEqual(next(machine), [1, 5, 2, 3, 4]);
  assert.deepEqual(next(machine, { fullLanes: ["long exchanges", "barriers for group 3"] }), [1, 2, 3]);
  const span = { from: routingKeyOfRoom("p"), end: `${routingKeyOfRoom("p")}!` };
  assert.deepEqual(next(machine, { fullSpans: [{ machine: "m", ...span }] }), [2, 5, 4]);
  assert.equal(next(machine, { fullSpans: [{ machine: "other", ...span }] }).length, 5);
});

test("an answer has at most 32 effects of a channel, and ends after 256 KiB", () => {
  assert.equal(next(machineOf("a".repeat(40))).length, 32);
  const large = machineOf("abc", 128 << 10);
  assert.deepEqual(next(large), [1, 2]);
  assert.equal(large.query({ kind: "list", after: 0, onlyFailed: false }, AT).effects.length, 2);
});

const HELLO = { to: "b", say: "x" };
const fail = (id: number, pauseMs = 50) => ({ kind: "settle", doneTo: 0, failure: { id, reason: "no", pauseMs } });

/** Returns a group in which room `a` has sent one effect, and its delivery. */
function groupWith(command = HELLO, setup = {}) {
  const group = new MailGroup(setup);
  group.call("a", command);
  return { group, delivery: group.deliveries()[0] };
}

for (const [what, command, fields, error] of [
  ["refuses", { say: "refuse" }, {}, "REFUSED"],
  ["throws", { say: "boom" }, {}, "MACHINE_FAULT"],
  ["does not exist", { machine: "other" }, {}, "UNKNOWN_MACHINE"],
  ["has no keys", { machine: "notes" }, {}, "UNKNOWN_MACHINE"],
  ["is too old", {}, { version: 2 }, "NOT_ACTIVE"],
  ["takes the command back", { say: "x".repeat(2_000) }, {}, "TOO_LARGE"],
] as const) {
  test(`an effect whose target ${what} fails with ${error}, and leaves no receipt`, () => {
    const { delivery } = groupWith({ ...HELLO, ...command });
    const target = new MailGroup({ limits: { resultBytesMax: 1_000 } });
    assert.deepEqual([target.effect({ ...delivery, ...fields }), target.effects().sources], [error, []]);
  });
}

test("a job goes to a machine without keys, and counts as applied even if its result was dropped", () => {
  const group = new MailGroup({ machines: [] });
  const channel = channelOf(["rooms", "a", QUEUE, "notes"]);
  const job = { kind: "deliver", group: 3, id: 1, asOf: 1, after: 0, version: 1, channel, bytes: encodeCbor("job") };
  assert.deepEqual([group.effect(job), group.log.notes().notes], ["done", [[0, "job"]]]);
  const dropped = { error: "TOO_LARGE", revision: 5, logTimeMs: 0 };
  const machine = new EffectsMachine({}, { addJob: () => dropped, onWork() {} });
  assert.deepEqual([machine.deliver(job, null).error, machine.apply(job, { logTimeMs: 0 })], ["", "done"]);
});

test("a failed effect is listed, waits for its pause, and only then can an operator retry or drop it", () => {
  const { group, delivery } = groupWith();
  const { id } = delivery;
  group.call("c", HELLO);
  const idsOf = (query) => group.effects(query).effects.map((effect) => effect.id);
  const listed = (after: number, onlyFailed: boolean) => idsOf({ kind: "list", after, onlyFailed });
  const retrying = () => idsOf(NEXT).filter((each) => each === id);
  assert.deepEqual(
    [group.effect({ kind: "retry", id }), group.effect({ kind: "drop", id }), group.effect({ kind: "drop", id: 99 })],
    Array(3).fill("absent"),
  );
  group.effect(fail(id));
  group.restart();
  assert.deepEqual([listed(0, true), listed(id, false), retrying(), group.composite.dueMs()], [[id], [id + 1], [], 50]);
  assert.deepEqual([group.effect({ kind: "retry", id }), retrying()], ["done", [id]]);
  assert.deepEqual([group.effect({ kind: "drop", id }), listed(0, false)], ["done", [id + 1]]);
});

test("an effect is finished once it is settled, but an id that may still be used is not", () => {
  const { group, delivery } = groupWith();
  const finished = (...ids: number[]) => group.effects({ kind: "finished", ids }).ids;
  assert.deepEqual(finished(delivery.id), []);
  group.effect({ kind: "settle", doneTo: delivery.id, failure: null });
  assert.deepEqual(finished(delivery.id, group.revision, group.revision + 1), [delivery.id, group.revision]);
});

for (const [kind, run] of [
  ["main", (group: MailGroup, command) => group.effect(command)],
  ["keyed", (group: MailGroup, command) => group.run(command)],
] as const) {
  test(`rule 50: a paused ${kind} group neither applies, finishes nor forgets effects until the pause expires`, () => {
    const { group, delivery } = groupWith();
    const commands = [
      delivery,
      { kind: "settle", doneTo: delivery.id, failure: null },
      { kind: "forget", group: 2, asOf: 1, ids: [] },
    ];
    const results = () => commands.map((command) => group.effect(command));
    run(group, { kind: "pause", id: "p", ttlMs: 100 });
    group.restart();
    group.log.pass(99);
    assert.deepEqual([results(), group.composite.dueMs()], [["later", "later", "later"], 100]);
    group.log.pass(1);
    assert.deepEqual(results(), ["done", "done", "done"]);
  });
}

test("a pause of the main group can be resumed once", () => {
  const { group, delivery } = groupWith();
  group.effect({ kind: "pause", id: "p", ttlMs: 100 });
  const resume = { kind: "resume", id: "p" };
  assert.deepEqual(
    [resume, resume, delivery].map((command) => group.effect(command)),
    ["done", "absent", "done"],
  );
});

test("rule 28: a delivery that the replicas have skipped is turned away for a minute", () => {
  const group = new MailGroup();
  for (const say of ["overflow", "overflow"]) group.call("a", { to: "b", say });
  const [first, second] = group.deliveries();
  const skip = (run: () => unknown) => assert.throws(run, (failure) => (failure.resume([failure.call.index]), true));
  skip(() => group.call("c", "overflow"));
  skip(() => group.effect(first));
  group.log.pass(59_999);
  skip(() => group.effect(second));
  group.restart();
  assert.deepEqual([group.effect(first), group.effect(second)], ["skipped", "skipped"]);
  group.log.pass(1);
  assert.throws(() => group.effect(first), { code: "OUT_OF_RESOURCES" });
});

test("expired notes of skipped deliveries leave the state", () => {
  const imageAfter = (...ids: number[]) => {
    const machine = new EffectsMachine({}, {});
    for (const id of ids) {
      assert.throws(
        () => machine.deliver({ group: 2, id, channel: channelOf(["m", "a", "m", "b"]) }, overflow),
        /Maximum call stack/u,
      );
      machine.settleSkipped(null, { position: { logTimeMs: id * 60_000 } });
      assert.equal(machine.isDelivering, false);
    }
    return imageBytes(machine.image());
  };
  assert.deepEqual(imageAfter(1, 2), imageAfter(2));
});

test("all effects of a sender or a target can be retried or dropped at once", () => {
  const group = new MailGroup();
  for (const [from, to] of ["ab", "ab", "cb", "ad", "cd"]) group.call(from, { to, say: "x" });
  const routes = () => group.deliveries().map(({ channel }) => routeOf(channel)[1] + routeOf(channel)[3]);
  for (const { id } of group.deliveries().slice(0, 4)) group.effect(fail(id));
  assert.equal(group.effect({ kind: "retry-all", pattern: [null, null, "rooms", "b"] }), 2);
  assert.deepEqual(
    group.effects().effects.map(({ retryMs }) => retryMs),
    [0, 0, 0, 50, 0],
  );
  assert.equal(group.effect({ kind: "drop-all", pattern: [null, null, "other", "b"] }), 0);
  assert.equal(group.effect({ kind: "drop-all", pattern: ["rooms", "a", null, null] }), 3);
  assert.deepEqual([routes(), group.effects().failed], [["cb", "cd"], 1]);
});

test("rule 49: the effects of a room with the same key in another machine do not move", () => {
  const machines = ["rooms", "halls"].map((name) => keyed(fromReducer({ ...mailer, name })));
  const [source, target] = [2, 3].map((group) => new MailGroup({ group, machines }));
  source.call("a", HELLO);
  source.move(sliceOf("a", "halls"), target);
  assert.equal(target.effects().pending, 0);
});

test("with full memory, only deliveries are refused", () => {
  const { group, delivery } = groupWith();
  const needsMemory = (command) =>
    group.composite.needsMemory({ session: 1, number: 1 }, EFFECTS_MACHINE, effectsCommands.encode(command));
  assert.deepEqual([delivery, fail(1)].map(needsMemory), [true, false]);
});

test("an image without its head is refused", () => {
  assert.throws(
    () =>
      effectsMachine({ onWork() {} })
        .restore({}, 1)
        .end(),
    { code: "LOG_CORRUPT" },
  );
});

test("rule 47: after a restart, no id is used again, also if one step has sent many effects", () => {
  const group = new MailGroup();
  group.run(decide("t", Array(5).fill(write("a", HELLO))));
  const last = group.deliveries().at(-1).id;
  group.restart();
  group.call("a", HELLO);
  assert.equal(group.deliveries().at(-1).id, last + 1);
});

test("only the built-in machine takes a command for a delivery", () => {
  const { delivery } = groupWith();
  const imitation = fromReducer({ name: "imitation", version: 1, initial: 0, apply: (state) => [state, "own"] });
  const other = new MailGroup({ machines: [imitation] });
  assert.equal(decodeCbor(other.send("imitation", encodeCbor(delivery)).bytes), "own");
});

test("rule 73: a failover reuses no id, even if the ids have run far ahead of the revision", () => {
  const group = new MailGroup();
  const [{ machine }] = machinesOf(group.composite).all.filter(
    ({ definition }) => definition.name === "quorate.effects",
  );
  const lastId = 5 * REVISION_JUMP;
  (machine as EffectsMachine).restoreHead(encodeTuple([lastId, [], [], []]));
  group.failOver();
  machinesOf(group.composite).outbox!.add(
    [{ channel: JSON.stringify(["rooms", "a", "@log", "feed"]), bytes: Uint8Array.of(1) }],
    group.revision,
  );
  assert.ok(group.effects().effects[0]!.id > lastId + REVISION_JUMP);
});

test("rule 71: a restored group has the appends of all its rooms in one channel, in their order", () => {
  const group = new MailGroup();
  for (const key of ["a", "b", "a"]) group.call(key, { append: [key] });
  group.restart();
  const [first] = group.effects().effects;
  const { effects } = group.effects({ kind: "channel", id: first!.id });
  assert.deepEqual(
    effects.map(({ bytes }) => decodeCbor(bytes)),
    ["a", "b", "a"],
  );
  assert.equal(group.effect({ kind: "settle", doneTo: effects[1]!.id, failure: null }), "done");
  assert.deepEqual(group.effects().effects, effects.slice(2));
});
