import assert from "node:assert/strict";
import { test } from "node:test";
import { KEYSPACE_MACHINE, keyspaceCodecs, keyspaceMachine } from "@quorate/kv";
import { keyed, RANGES_MACHINE } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { spanOfKey, tenantPrefix } from "@quorate/ranges";
import * as fc from "fast-check";
import { put, remove } from "../../kv/keyspace/group.ts";
import { decide, Group, read, reserve, reserveSlice, resolve, sliceOf, write } from "../../machine/keyed-group.ts";
import { mailer, MailGroup } from "../effects/mail.ts";
import { assertCoverage } from "../../seeded-random.ts";

const TENANT = tenantPrefix("orders", "");
const rooms = keyed(
  fromReducer({ ...mailer, sessionEnded: (state) => ({ ...state, seen: `${state.seen}<ended>` }) } as never),
);

const key = fc.constantFrom("a", "b", "c");
const roomCommand = fc.constantFrom("x", "x", "y", "look", "delete", "refuse", "boom", 30, { to: "b", say: "hi" });
const inKeyspace = (command) =>
  write("", null, { address: KEYSPACE_MACHINE, command: keyspaceCodecs.command.encode(command) });
const part = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(key, roomCommand).map(([room, command]) => write(room, command)) },
  fc.tuple(key, fc.constantFrom(0, 30)).map(([name, ttlMs]) => inKeyspace(put(TENANT + name, name, ttlMs))),
  key.map((name) => inKeyspace(remove(TENANT + name, `${TENANT}c`))),
  fc.tuple(key, fc.nat(1)).map(([room, keys]) => read(room, keys, 1e6)),
  key.map((name) => read("", 1, 12, { machine: KEYSPACE_MACHINE, span: spanOfKey(TENANT + name) })),
);
const parts = fc
  .array(part, { minLength: 1, maxLength: 4 })
  .map((all) => all.map((each, index) => ({ ...each, index })));
const claimant = fc.option(fc.record({ id: key, sinceMs: fc.nat(2) }), { freq: 2 });
const step = fc.oneof(
  { weight: 8, arbitrary: fc.record({ parts, claimant }) },
  parts.map((some) => (group) => group.run(reserve("other", some))),
  key.map((room) => (group) => group.run(reserveSlice("other", sliceOf(room)))),
  { weight: 2, arbitrary: fc.nat(1).map((committedAt) => (group) => group.run(resolve("other", committedAt))) },
  {
    weight: 2,
    arbitrary: fc.tuple(key, roomCommand).map(
      ([room, command]) =>
        (group) =>
          group.call(room, command),
    ),
  },
  fc.constantFrom(20, 2_000).map((ms) => (group) => void (group.log.nowMs += ms)),
  fc.constant((group) => group.restart()),
);

test("rule 64: apply has the results of a decide without participants, and leaves the same state", async () => {
  const outcomes = new Set();
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 30 }), (steps) => {
      const [plain, staged] = [0, 1].map(() => new MailGroup({ machines: [rooms, keyspaceMachine()] }));
      const wakes = [plain, staged].map((group) => group.watch("a"));
      for (const each of steps) {
        if (typeof each === "function") assert.deepEqual(each(plain), each(staged));
        else {
          const result = plain.run({ kind: "apply", ...each });
          assert.deepEqual(result, staged.run(decide("", each.parts, { claimant: each.claimant, votes: [] })));
          outcomes.add(result.kind ?? result.cause);
        }
        assert.equal(plain.composite.digest, staged.composite.digest);
      }
      assert.deepEqual(plain.image(), staged.image());
      assert.equal(wakes[0].wakes, wakes[1].wakes);
    }),
    { seed: 1, numRuns: 300 },
  );
  const expected = ["MACHINE_FAULT", "blocked", "changed", "committed", "moved", "refused"];
  assert.deepEqual(
    [...outcomes].filter((each) => !expected.includes(each)),
    [],
  );
  assertCoverage(outcomes.size === expected.length, `only ${[...outcomes].join(", ")} occurred`);
});

test("rule 64: a log that nodes of an earlier release may read refuses apply", () => {
  const group = new Group({ versions: { session: 5, [RANGES_MACHINE]: 2, rooms: 1 } });
  const apply = { kind: "apply", claimant: null, parts: [write("a", "x")] };
  assert.equal(group.outcome(apply), "BAD_COMMAND");
  group.activate({ session: 6 });
  assert.deepEqual([group.outcome(apply), group.seen("a")], ["committed", "x"]);
});

test("rule 64: apply refuses a room at a position that the group has never owned", () => {
  const apply = { kind: "apply", claimant: null, parts: [write("a", "x")] };
  assert.equal(new Group({ group: 3 }).outcome(apply), "moved");
});
