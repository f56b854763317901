/**
 * Keeps the first calls of a reducer's rooms in result rows (`result-rows.ts`), and hides those rows from users.
 *
 * Invariant: such a row has `RESULT_VERSION`. So it is never outdated, and no code of the reducer gets it.
 */
import { type At, type FirstCall, type FirstCalls, type IdempotentCall, SEALED_STATES } from "@quorate/machine";
import { RESULT_VERSION } from "./hidden-rows.ts";
import type { KeyStates } from "./key-states.ts";
import { REDUCER_RESULTS, type ResultUsage, type StoredResult } from "./result-rows.ts";
import { NO_EXTRAS } from "./room-extras.ts";
import { NO_SESSIONS, type StoredKey } from "./stored-key.ts";

/** No call has this checksum, so the log refuses a key whose row is taken by another one. */
const COLLISION: FirstCall = ["", new Uint8Array(0)];

export class RoomFirstCalls<State> implements FirstCalls {
  readonly #states: KeyStates<State>;

  constructor(states: KeyStates<State>) {
    this.#states = states;
  }

  find(room: string, { key }: IdempotentCall): FirstCall | undefined {
    const call = nameCall(room, key);
    for (const rowKey of REDUCER_RESULTS.resultKeysOf(REDUCER_RESULTS.keysOf(room, call)[0])) {
      const stored = this.#read(this.#states.get(rowKey)) as StoredResult | undefined;
      if (stored !== undefined) return stored[0] === call ? [stored[1], stored[2]] : COLLISION;
    }
    return undefined;
  }

  add(room: string, { key, checksum }: IdempotentCall, outcome: Uint8Array, { logTimeMs, revision }: At): void {
    const states = this.#states;
    const call = nameCall(room, key);
    const rowKeys = REDUCER_RESULTS.keysOf(room, call);
    const usageRow = states.get(rowKeys[1]);
    const usage = (this.#read(usageRow) ?? []) as ResultUsage;
    // A row that has moved keeps its clock, as a room does.
    const clockOf = (row: StoredKey<State> | undefined): number => logTimeMs + (row?.extras.clockOffsetMs ?? 0);
    for (const row of REDUCER_RESULTS.store(rowKeys, [call, checksum, outcome], usage, clockOf(usageRow))) {
      const before = row.key === rowKeys[1] ? usageRow : states.get(row.key);
      const [dueMs, extras] = [clockOf(before) + row.ttlMs, before?.extras ?? NO_EXTRAS];
      const state = SEALED_STATES.keep(row.state) as State;
      const content = { state, dueMs, version: RESULT_VERSION, sessions: NO_SESSIONS, revision, extras };
      states.set(row.key, before, content, false);
    }
  }

  prefetch(room: string, key: string): void {
    if (this.#states.rows.isWhole) return;
    for (const rowKey of REDUCER_RESULTS.allKeysOf(REDUCER_RESULTS.keysOf(room, nameCall(room, key))))
      this.#states.prefetch(rowKey);
  }

  #read(stored: StoredKey<State> | undefined): unknown {
    return stored?.version === RESULT_VERSION ? this.#states.cells.peek(stored) : undefined;
  }
}

function nameCall(room: string, key: string): string {
  return JSON.stringify([room, key]);
}
