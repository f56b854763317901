import assert from "node:assert/strict";
import { test } from "node:test";
import { EffectsMachine } from "../../packages/machine/src/effects/effects-machine.ts";
import { channelOf, pendingField } from "../../packages/machine/src/effects/messages.ts";
import { messageCodec } from "../../packages/machine/src/message-codec.ts";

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

function next(machine: EffectsMachine, limit: number, retryLimit: number, busy: number[] = []): number[] {
  return machine.query({ kind: "next", limit, retryLimit, busy }, AT).effects.map(({ id }) => id);
}

test("fresh and failed channels each have their own limit, which busy channels do not use up", () => {
  const machine = machineOf("aabcDdE");
  assert.deepEqual(next(machine, 9, 9), [1, 2, 3, 4, 5, 7]);
  assert.deepEqual(next(machine, 2, 1), [1, 2, 3, 5]);
  assert.deepEqual(next(machine, 0, 2), [5, 7]);
  assert.deepEqual(next(machine, 1, 0), [1, 2]);
  assert.deepEqual(next(machine, 1, 1, [1, 5]), [3, 7]);
});

test("an answer has at most 32 effects of a channel, and ends after 256 KiB", () => {
  assert.equal(next(machineOf("a".repeat(40)), 9, 9).length, 32);
  const large = machineOf("abc", 128 << 10);
  assert.deepEqual(next(large, 9, 9), [1, 2]);
  assert.equal(large.query({ kind: "list", after: 0, onlyFailed: false }, AT).effects.length, 2);
});
