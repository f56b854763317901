/**
 * The rows in which rooms keep the results of calls with an idempotency key (rule 70, and deploy rule 30).
 *
 * 1. Each call has a result row, whose key holds a checksum of what names the call.
 * 2. A usage row sums up the results of a room, by the hour.
 * 3. A move takes all rows of a position in one step. So beyond `MOVABLE_BYTES_MAX`, a result goes to an overflow row,
 *    which moves do not list. A pin row then keeps the position in its group.
 *
 * Invariants:
 * - The rows have the position of their room, so the same group owns them. They outlast a deletion of the room.
 * - A pin row expires after all overflow rows of its room. No result is evicted before its time.
 * - Snapshots and moves treat a row like a room. Replays depend on all keys and constants here.
 */
import { encodeCbor } from "@quorate/base";
import { checksumOf, keyBeside, KEYS_KEPT_MS, type SideRow } from "@quorate/machine";

const HOUR_MS = 3_600_000;
const KEPT_HOURS = KEYS_KEPT_MS / HOUR_MS;
const PIN_MS = KEYS_KEPT_MS + 60_000;
const MOVABLE_BYTES_MAX = 32 << 20;
const ROW_BYTES = 200;

/** `call` names the room and the idempotency key in full. */
export type StoredResult = readonly [call: string, inputChecksum: string, result: Uint8Array];
export type ResultUsage = readonly (readonly [hour: number, bytes: number])[];
export type ResultRowKeys = readonly [resultKey: string, usageKey: string];

export class ResultRows {
  /** The keys of all rows begin with it. */
  readonly prefix: string;
  readonly #overflowPrefix: string;
  readonly #pinPrefix: string;

  constructor(prefix: string) {
    this.prefix = prefix;
    this.#overflowPrefix = `${prefix}overflow/`;
    this.#pinPrefix = `${prefix}pin/`;
  }

  keysOf(room: string, call: string): ResultRowKeys {
    return [
      keyBeside(room, `${this.prefix}call/${checksumOf(encodeCbor(call))}/`),
      keyBeside(room, `${this.prefix}room/${checksumOf(encodeCbor(room))}/`),
    ];
  }

  /** Returns the keys of the rows that may have the result of a call. */
  resultKeysOf(resultKey: string): readonly string[] {
    return [resultKey, this.#siblingOf(resultKey, this.#overflowPrefix)];
  }

  /** Returns the keys of all rows that a call may read or write. */
  allKeysOf([resultKey, usageKey]: ResultRowKeys): readonly string[] {
    return [...this.resultKeysOf(resultKey), usageKey, this.#siblingOf(usageKey, this.#pinPrefix)];
  }

  isOverflowRow(key: string): boolean {
    return key.startsWith(this.#overflowPrefix);
  }

  isPinRow(key: string): boolean {
    return key.startsWith(this.#pinPrefix);
  }

  /**
   * Returns the rows that store a new result.
   *
   * @param nowMs - of a clock that continues when the usage row moves.
   */
  store(
    [resultKey, usageKey]: ResultRowKeys,
    stored: StoredResult,
    before: ResultUsage,
    nowMs: number,
  ): readonly SideRow<StoredResult | ResultUsage | null>[] {
    const [call, , result] = stored;
    const hour = Math.floor(nowMs / HOUR_MS);
    const usage = new Map(before.filter(([each]) => each >= hour - KEPT_HOURS));
    usage.set(hour, (usage.get(hour) ?? 0) + ROW_BYTES + call.length + result.length);
    if ([...usage.values()].reduce((sum, bytes) => sum + bytes) > MOVABLE_BYTES_MAX) {
      return [
        { key: this.#siblingOf(resultKey, this.#overflowPrefix), state: stored, ttlMs: KEYS_KEPT_MS },
        { key: this.#siblingOf(usageKey, this.#pinPrefix), state: null, ttlMs: PIN_MS },
      ];
    }
    return [
      { key: resultKey, state: stored, ttlMs: KEYS_KEPT_MS },
      { key: usageKey, state: [...usage], ttlMs: KEYS_KEPT_MS },
    ];
  }

  #siblingOf(key: string, prefix: string): string {
    return keyBeside(key, prefix + key.slice(this.prefix.length));
  }
}

/** The name of a deployed room has no dot. */
export const DEPLOYED_RESULTS: ResultRows = /* @__PURE__ */ new ResultRows("quorate.results/");
/** The rooms of a reducer may have any other key. */
export const REDUCER_RESULTS: ResultRows = /* @__PURE__ */ new ResultRows("\0quorate.results/");
