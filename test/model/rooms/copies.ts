/** The path of a change without a cluster: a runner makes a patch, and replicas that keep the room in different forms apply it. */
import assert from "node:assert/strict";
import { type AppCode, loadApp, room } from "@quorate/app";
import { decodeCbor, hasBytes, levelsOf, weightOf } from "@quorate/base";
import { decodeSealed, encodeChunked, encodeSealed } from "@quorate/machine";
import {
  applyChange,
  decodeRoom,
  type RunRecord,
  runRecordCodec,
} from "../../../packages/app/src/run-records/run-record.ts";
import { RoomCalls } from "../../../packages/app/src/runner/room-calls.ts";
import { withRoomGlobals } from "../../../sim/src/world/room-globals.ts";

export const LIMITS = { deploy: 1, dateMs: 9, resultBytesMax: 1e9, roomBytesMax: 1e9, timerRetryMs: 1 };

const bytesOf = (stored): Uint8Array => new Uint8Array(encodeChunked(stored));
const factsOf = (stored) => [weightOf(stored), levelsOf(stored), hasBytes(stored)];

export function appOf(more: object = {}): AppCode {
  return loadApp({ any: room({ name: "any", state: null, methods: { run: (c, work) => work(c) }, ...more }) });
}

/** One room in a runner, in a replica that keeps it decoded, and in two that decode it for each call: at once, and lazily. */
export class Copies {
  inRunner = null;
  busy = null;
  calls: RoomCalls;
  #idle = null;
  #lazy = null;
  #bytes: Uint8Array = new Uint8Array();

  constructor(state: unknown, app: AppCode = appOf()) {
    this.calls = new RoomCalls(app, 1, () => 0);
    this.call((c) => void (c.state = state));
  }

  /** The runner and the busy replica get the room as bytes, and decode only what they use. */
  evict(): void {
    [this.inRunner, this.busy] = [decodeRoom(this.#bytes), decodeRoom(this.#bytes)];
  }

  call(work: (c) => unknown): unknown {
    const run = () => this.calls.call("any/a", this.inRunner, ["run", work, 1], LIMITS);
    return decodeCbor(this.apply(withRoomGlobals(0, () => 0, run)));
  }

  apply({ next, record }): Uint8Array {
    const { ending, value, change, growth, isFiring } = runRecordCodec.decode(record) as RunRecord;
    if (ending !== "result") throw new Error(new TextDecoder().decode(value));
    if (change === null) return value;
    const [before, oldBytes, oldIdle] = [[this.inRunner, this.busy], this.#bytes, this.#idle];
    this.#bytes = new Uint8Array(encodeSealed(applyChange(this.#idle, change)));
    this.#idle = decodeSealed(this.#bytes);
    [this.inRunner, this.busy] = [next, applyChange(this.busy, change)];
    for (const copy of [this.inRunner, this.busy, applyChange(this.#lazy, change)]) {
      assert.deepEqual(bytesOf(copy), this.#bytes);
      assert.deepEqual(factsOf(copy), factsOf(this.#idle));
    }
    this.#lazy = decodeRoom(this.#bytes);
    if (oldIdle === null) return value;
    if (!isFiring) assert.equal(growth, Math.sign(weightOf(this.#idle.state) - weightOf(oldIdle.state)));
    for (const old of before) assert.deepEqual(bytesOf(old), oldBytes, "an old version has changed");
    return value;
  }
}
