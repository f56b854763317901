import { baseOf, NO_BYTES, runRecordCodec, Runner, valueOfRead } from "@quorate/app";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { createNodeClock } from "@quorate/log/node/clock";
import { encodeSealed } from "@quorate/machine";
import { applyChange } from "../../../packages/app/src/run-records/run-record.ts";

export const DATE_MS = Date.UTC(2031, 1, 3, 4, 5, 6);

/**
 * Runs a bundle in a real runner, and applies its run records to `rooms`, as a log would. A failure is thrown as
 * `ENDING: REASON`. After a runner has ended, the next call starts another.
 */
export function runBundle(t, { code, startRunner: start }, { rooms = new Map(), ...changed } = {}) {
  const limits = { callMs: 5_000, loadMs: 5_000, bytesMax: 512 << 20, findsLine: true, ...changed };
  const [logs, effects] = [[], []];
  const onLog = (key, text) => logs.push([key, text]);
  let runner = null;
  t.after(() => runner?.close());
  const ask = (message) =>
    new Promise((answered, reject) => {
      if (runner?.isEnded !== false)
        runner = new Runner({ code, start, clock: createNodeClock(), limits, firstStamp: 1, onLog });
      runner.add({ message, answered, lost: ({ kind, why }) => reject(new Error(`${kind}: ${why}`)) }, 0);
      runner.flush();
    });
  const roomOf = (key) => rooms.get(key) ?? null;
  const bytesOf = (key) => (roomOf(key) === null ? NO_BYTES : new Uint8Array(encodeSealed(roomOf(key))));
  return {
    rooms,
    logs,
    /** The arguments of the calls that rooms have sent. */
    effects,
    async call(key, method, input) {
      const step = [1, bytesOf(key), encodeCbor([key, [method, input, 0]]), false];
      const [, [bytes]] = await ask(["call", 1, DATE_MS, 1 << 20, 60_000, [step], 32 << 20, null]);
      const { ending, value, change, effects: sent } = runRecordCodec.decode(bytes);
      if (ending !== "result") throw new Error(`${ending}: ${new TextDecoder().decode(value)}`);
      if (change !== null) rooms.set(key, applyChange(roomOf(key), change));
      effects.push(...sent.map(([, , command]) => decodeCbor(command)[1][1]));
      return decodeCbor(value);
    },
    read: async (key) =>
      valueOfRead(await ask(["read", 0, bytesOf(key), baseOf(roomOf(key)), key, DATE_MS, encodeCbor(null)])),
  };
}
