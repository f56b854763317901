import { DATE_BASE_MS, isDate } from "@quorate/machine";
import type { KeyStates } from "./key-states.ts";
import type { RoomUploads } from "./room-uploads.ts";

/** A room as the log has it. */
export interface AppliedRoom {
  /** The encoded state; null if the room is not stored. */
  readonly bytes: Uint8Array | null;
  /** Whether its timer waits for space for its effects. */
  readonly isPostponed: boolean;
}

/** What a leader reads of the rooms whose code it runs. Nothing here changes them. */
export class LeaderView<State = unknown> {
  readonly uploads: Pick<RoomUploads, "joinRunRecord">;
  /** Whether the timer of a room yields to the claim of a transaction. */
  readonly timerYields: (key: string) => boolean;
  readonly #states: KeyStates<State>;
  readonly #reservedTest: () => ((key: string) => boolean) | undefined;

  constructor(
    states: KeyStates<State>,
    uploads: RoomUploads,
    reservedTest: () => ((key: string) => boolean) | undefined,
    timerYields: (key: string) => boolean,
  ) {
    this.timerYields = timerYields;
    this.#states = states;
    this.uploads = uploads;
    this.#reservedTest = reservedTest;
  }

  /** Returns undefined if the room is on its way from the disk. */
  read(key: string): AppliedRoom | undefined {
    const states = this.#states;
    let room: AppliedRoom | undefined;
    states.rows.attempt(() => {
      const stored = states.get(key);
      const bytes = stored === undefined ? null : states.cells.copyBytes(stored);
      room = { bytes, isPostponed: stored !== undefined && !isDate(stored.dueMs) };
      states.rows.noteProgress();
    });
    return room;
  }

  /** Returns the revision of a row's last change; 0 if it is absent, or only on the disk. */
  revisionInMemory(key: string): number {
    return this.#states.cells.get(key)?.revision ?? 0;
  }

  /** Must be called within a step. */
  readSideRow(key: string): State | undefined {
    const stored = this.#states.get(key);
    return stored === undefined ? undefined : this.#states.cells.peek(stored);
  }

  /** Visits the timers, earliest first, while `visit` returns true. Returns false if some are on their way from the disk. */
  visitTimers(visit: (key: string, dateMs: number, isReserved: boolean) => boolean): boolean {
    const { dates } = this.#states;
    const isReserved = this.#reservedTest();
    return dates.rows.attempt(() => {
      for (const [dueMs, key] of dates.list())
        if (!visit(key, dueMs - DATE_BASE_MS, isReserved?.(key) === true || this.timerYields(key))) return;
    });
  }
}
