import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import * as machine from "@quorate/machine";
import * as fc from "fast-check";
import { buildRelease, FIRST_RELEASE, withoutHistory } from "./releases.ts";

const options = { skip: withoutHistory(FIRST_RELEASE) };

/** Changes its state in place, refuses commands by a check, and returns large results: only the first release allows all that. */
const ledger = () => ({
  name: "ledger",
  version: 1,
  initial: { zebra: 0, seen: {} as Record<string, number>, ended: [] as readonly number[] },
  checkCommand(command: unknown) {
    if (typeof command !== "number") throw new TypeError("not a number");
    return command;
  },
  apply(state: { zebra: number; seen: Record<string, number> }, command: number) {
    state.seen = { [`n${command}`]: command, ...state.seen };
    return [{ ...state, zebra: state.zebra + command }, command === 7 ? new Uint8Array(5 << 20) : null] as const;
  },
  sessionEnded: (state: { ended: readonly number[] }, session: number) => ({
    ...state,
    ended: [...state.ended, session],
  }),
});

function listClaims(composite: machine.Composite, { codecs }: typeof lockMachine): unknown {
  const answer = codecs.answer.decode(
    composite.query("lock", codecs.query.encode({ kind: "list", prefix: "", after: "", limit: 9 })),
  );
  assert.equal(answer.kind, "list");
  return answer.locks.map(({ name, occupants, waiters }) => [
    name,
    [...occupants, ...waiters].map(({ session, state, token }) => [session, state, token]),
  ]);
}

const key = fc.constantFrom("a", "b", "c");
const claim = fc.integer({ min: 1, max: 3 });
const bytes = fc.constantFrom(Uint8Array.of(49), Uint8Array.of(0, 255));
const put = fc.tuple(fc.constant(1), key, bytes, fc.constantFrom(0, 1, 2), fc.constantFrom(0, 150));
const to = (name: string, ...commands: fc.Arbitrary<unknown>[]) => fc.tuple(fc.constant(name), fc.oneof(...commands));
const small = fc.constantFrom(1, 2 ** 33, -(2 ** 31) - 5, 0.5, "refused");
const step = fc.record({
  afterMs: fc.constantFrom(0, 0, 40, 200),
  session: fc.nat(2),
  repeats: fc.constantFrom(false, false, false, true),
  releases: fc.boolean(),
  call: fc.oneof(
    to(
      "kv",
      put,
      put,
      key.map((from) => [2, [2, from, ""], 0, 1]),
      key.map((name) => [4, name, 2 ** 40]),
      put.map((one) => [6, [[6, "a", 3]], [], [one]]),
      fc.constant("nonsense"),
    ),
    to(
      "lock",
      fc.tuple(claim, key).map(([id, lock]) => ({
        kind: "acquire",
        claim: id,
        wants: [{ lock, mode: "exclusive", permits: 0, permitsMax: 0 }],
        wait: true,
        delayMs: 100,
        beliefMs: 500,
        value: new Uint8Array(0),
      })),
      claim.map((id) => ({ kind: "cancel", claim: id })),
      key.map((lock) => ({ kind: "force", lock, token: 0, now: false, reason: "" })),
    ),
    // Command 7 costs as much as hundreds of others, so it is rare.
    to("ledger", small, small, small, fc.oneof(small, small, small, small, fc.constant(7))),
    to("session", fc.constantFrom([2], [2], [3], [4, 1])),
  ),
});

test(
  "any log of the first release replays to the results and the state that it had there, from any checkpoint",
  options,
  async () => {
    const load = (name: string) =>
      import(pathToFileURL(join(buildRelease(FIRST_RELEASE), `packages/${name}/dist/index.js`)).href);
    const [old, oldKv, oldLock] = await Promise.all(["machine", "kv", "lock"].map(load));
    const whole = (image: machine.Image): Uint8Array[] => {
      const chunks = [];
      for (let chunk = image.next(999); chunk !== null; chunk = image.next(999)) chunks.push(chunk.slice());
      return chunks;
    };
    const create = (chunks: readonly Uint8Array[] = []): machine.Composite => {
      const fresh = machine.compose([kvMachine(), lockMachine, machine.fromReducer(ledger() as never)] as never, {
        onFault: () => undefined,
      });
      if (chunks.length === 0) return fresh;
      const restore = fresh.restore();
      for (const chunk of chunks) restore.push(chunk);
      return restore.end();
    };
    await fc.assert(
      fc.property(fc.array(step, { minLength: 30, maxLength: 60 }), fc.nat(29), (steps, checkpointAt) => {
        const original: machine.Composite = old.compose([
          oldKv.kvMachine(),
          oldLock.lockMachine,
          old.fromReducer(ledger()),
        ]);
        const replicas = [create()];
        let logTimeMs = 0;
        const apply = (command: machine.BatchCommand): machine.Settlement => {
          const batch = old.encodeBatch(logTimeMs, [command]);
          const settlements: machine.Settlement[] = [];
          for (const each of [original, ...replicas])
            each.step(batch, (_request, settlement) => settlements.push(settlement));
          const brief = settlements.map(({ error, revision, bytes: result }) => [
            error,
            revision,
            error === "" && command.machine !== "ledger" && command.command[1] !== 4 ? [...result] : null,
          ]);
          for (const other of brief) assert.deepEqual(other, brief[0]);
          return settlements[0]!;
        };
        const sessions = [0, 0, 0];
        let number = 0;
        for (const [index, { afterMs, session, repeats, releases, call }] of steps.entries()) {
          logTimeMs += afterMs;
          sessions[session] ||= apply({
            request: { session: 0, number: index + 1 },
            releasedTo: 0,
            machine: "session",
            command: old.encodeCbor([1, 900]),
          }).revision;
          if (!repeats || number === 0) number++;
          const command =
            call[0] === "lock" ? oldLock.lockMachine.codecs.command.encode(call[1]) : old.encodeCbor(call[1]);
          const request = { session: sessions[session]!, number };
          if (
            apply({ request, releasedTo: releases ? number - 1 : 0, machine: call[0], command }).error ===
            "SESSION_ENDED"
          )
            sessions[session] = 0;
          if (index === checkpointAt)
            replicas.push(create(whole(original.image())), create(whole(replicas[0]!.image())));
        }
        for (const replica of replicas) {
          const activations = replica.machines.map(({ name, versionMax }) => replica.activation(name, versionMax));
          replica.step(machine.encodeBatch(logTimeMs, [], activations), () => undefined);
          assert.deepEqual(whole(replica.image()), whole(replicas[0]!.image()));
          const answer = machine.decodeCbor(replica.query("ledger", machine.encodeCbor(null)));
          assert.deepEqual(answer, old.decodeCbor(original.query("ledger", old.encodeCbor(null))));
          const everyKey = old.encodeCbor([2, [2, "", ""], "", 0, 0, 0]);
          assert.deepEqual([...replica.query("kv", everyKey)], [...original.query("kv", everyKey)]);
          assert.deepEqual(listClaims(replica, lockMachine), listClaims(original, oldLock.lockMachine));
        }
      }),
      { numRuns: 60, seed: 1, endOnFailure: true },
    );
  },
);
