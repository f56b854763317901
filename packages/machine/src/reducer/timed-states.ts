import { checkNullable, checkNumber, type ReviveMap } from "@quorate/base";
import { keyAtPosition, positionOf } from "@quorate/ranges";
import type { Effect, LogServices } from "../contract/extensions.ts";
import { rulesOf } from "../contract/log-rules.ts";
import { refuseForNow } from "../contract/refuse.ts";
import type { At } from "../contract/shape.ts";
import type { MachineContext } from "../contract/state-machine.ts";
import { DATE_BASE_MS, inLogTime, isDate } from "../date/due-dates.ts";
import { FROZEN_STATES } from "./old-logs/frozen-states.ts";
import { encodeState, SEALED_STATES, type StateRules, weighState } from "../state/state-rules.ts";

/** A state, and the log time at which its timer fires. */
export interface TimedState<State> {
  readonly state: State;
  /** Infinity if the timer does not run. See `DATE_BASE_MS` for dates. */
  readonly dueMs: number;
  /** Whoever keeps the state must pass these to `send`. */
  readonly effects?: readonly Effect[];
  /** Only for a plain command whose result is encoded already, because `undo` does not take them back. */
  readonly sideRows?: readonly SideRow<State>[];
}

/** A row that is written with a room, and deleted after `ttlMs`. Its key has the room's position, so both move together. */
export interface SideRow<State> {
  readonly key: string;
  readonly state: State;
  readonly ttlMs: number;
}

/** Returns a key that begins with `start`, for a side row of `room`. */
export function keyBeside(room: string, start: string): string {
  return keyAtPosition(start, positionOf(room));
}

const checkDueMs = checkNullable(checkNumber(-Number.MAX_VALUE, Number.MAX_VALUE));

/**
 * Converts a due time to the value that an image contains: null for Infinity, otherwise the same
 * number.
 */
export function encodeDueMs(dueMs: number): number | null {
  return dueMs === Infinity ? null : dueMs;
}

/** Returns the due time that `encodeDueMs` converted to `value`. */
export function decodeDueMs(value: unknown): number {
  return checkDueMs(value) ?? Infinity;
}

/** A timer that needs the date, or space for its effects, fires again after this time. */
export const POSTPONED_MS = 1_000;
const TIMER_POSTPONED =
  "its overdue timer waits for the date, or for space for its effects. Try again later, or see: quorate status";

/** What all kinds of rooms do alike in one log: they encode their states, compare due times, and send effects. */
export abstract class TimedStates<State> {
  protected readonly log: Pick<MachineContext, "logVersion"> & LogServices;

  constructor(log: Pick<MachineContext, "logVersion"> & LogServices) {
    this.log = log;
  }

  /** Returns a state with the due time of its timer. */
  abstract timed(state: State, version: number): TimedState<State>;

  /** Returns the same bytes on every replica. Use them at once, or copy them. */
  encode(state: State): Uint8Array {
    return encodeState(state);
  }

  decode(bytes: Uint8Array, revive?: ReviveMap | null): State {
    return this.rules.decode(bytes, revive) as State;
  }

  /** Like `decode`, for a state from an operator. It refuses a `PersistentMap`, unless a subclass supports them. */
  decodeImported(bytes: Uint8Array): State {
    return this.decode(bytes, null);
  }

  /** Like `decode`, for bytes from `encode`. They need no validation, so a subclass may decode them lazily. */
  decodeOwn(bytes: Uint8Array): State {
    return this.decode(bytes);
  }

  /** Returns the rough size of a state in bytes, in constant time from log version 3 on. */
  weigh(state: State): number {
    return weighState(state);
  }

  /** Converts a due time to log time, if it is a date. */
  inLogTime(dueMs: number): number {
    return inLogTime(dueMs, this.log.date);
  }

  isDue(dueMs: number, at: At): boolean {
    return isDate(dueMs) ? dueMs - DATE_BASE_MS <= (this.log.date?.nowMs ?? -1) : dueMs <= at.logTimeMs;
  }

  /** Stores the effects of a state that is kept. Returns the function that takes them back, if there are any. */
  send({ effects }: TimedState<State>, at: At): (() => void) | null {
    return effects === undefined ? null : this.log.outbox!.add(effects, at.revision);
  }

  protected get rules(): StateRules {
    return rulesOf(this.log.logVersion).sealsStates ? SEALED_STATES : FROZEN_STATES;
  }

  /** A client must not buy after the end of a sale. Deliveries go on, because the timer may be waiting for them. */
  protected refuseIfPostponed(state: State, at: At): void {
    const { date, outbox } = this.log;
    if ((!date && !outbox) || outbox?.isDelivering === true) return;
    if (this.isDue(this.timed(state, at.version).dueMs, at)) refuseForNow(TIMER_POSTPONED);
  }
}
