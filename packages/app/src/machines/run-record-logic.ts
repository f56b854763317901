import type { DeployedCode, LeaderView, RoomLogic } from "@quorate/keyed";
import {
  type At,
  BACKLOG_FULL,
  CallRoom,
  dueMsOfDate,
  KEY_RESERVED,
  POSTPONED_MS,
  refuse,
  rulesOf,
  SEALED_STATES,
  type Soon,
  OUTDATED,
  type TimedState,
  TimedStates,
} from "@quorate/machine";
import { yieldsTo } from "../run-records/fast-timers.ts";
import { decodeRoom, type StampedRoom, withoutStamp } from "../run-records/run-record.ts";
import type { AppAnswer, AppCall, AppQuery } from "./app-messages.ts";
import { applyRunRecord, EncodedResult, joinUploaded } from "./apply-run-record.ts";
import { type AppLog, codeOf, notDeployed, roomsOf } from "./code-machine.ts";
import {
  type AppCommand,
  askRoom,
  deployedCode,
  isRunRecord,
  presentRoom,
  ROOM_NEEDS,
  type Stored,
} from "./deployed-rooms.ts";
import {
  isOnceRunRecord,
  type OnceRunRecord,
  repeatResult,
  RESULT_ROWS,
  resultKeysOf,
  storeResult,
} from "./stored-results.ts";

/** Deployed rooms: the leader has run their code and their timers, and each replica applies the run records. */
export class RunRecordLogic
  extends TimedStates<Stored>
  implements RoomLogic<Stored, AppCommand, unknown, AppQuery, AppAnswer>
{
  readonly timers: null = null;
  readonly code: DeployedCode<Stored>;
  readonly #log: AppLog;
  readonly #room: CallRoom;

  constructor(log: AppLog) {
    super(log);
    this.#log = log;
    this.code = deployedCode(log);
    this.#room = new CallRoom(ROOM_NEEDS, log);
  }

  initialState(): Stored {
    return null;
  }

  override decodeOwn(bytes: Uint8Array): Stored {
    return decodeRoom(bytes);
  }

  timed(state: Stored): TimedState<Stored> {
    const dateMs = state?.timerMs ?? Infinity;
    if (dateMs === Infinity) return { state, dueMs: Infinity };
    // An import can bring any value.
    if (!Number.isFinite(dateMs)) throw new TypeError(`the timer of a room must be a date, not ${String(dateMs)}`);
    return { state, dueMs: dueMsOfDate(dateMs) };
  }

  apply(
    state: Stored,
    command: AppCommand,
    at: At,
    key: string,
    dueMs: number = Infinity,
  ): readonly [TimedState<Stored>, EncodedResult] {
    if (isOnceRunRecord(command)) return this.#applyOnce({ state, dueMs }, command, at, key);
    const isFiring = isRunRecord(command) && command.isFiring;
    if (isFiring && roomsOf(this.#log)!.timerYields(key)) throw KEY_RESERVED;
    if (!isFiring && dueMs > at.logTimeMs && dueMs <= at.logTimeMs + POSTPONED_MS) this.refuseIfPostponed(state, at);
    if (!isRunRecord(command)) return this.#refuseCall(command);
    const log = this.#log;
    const record = command.kind === "uploaded" ? joinUploaded(command, roomsOf(log)!) : command;
    const inForce = { deploy: codeOf(log).id, dateMs: log.date?.nowMs ?? null };
    const [next, result] = applyRunRecord(state, record, inForce, this.#room.begin(key, true));
    const timed = this.timed((next === state || isFiring ? next : SEALED_STATES.keep(next)) as Stored);
    const effects = this.#room.end();
    if (effects === null) return [timed, result];
    if (!log.outbox!.isFull(effects, isFiring)) return [{ ...timed, effects }, result];
    // A timer has no caller to refuse, so it waits for space.
    return isFiring ? [{ state, dueMs: at.logTimeMs + POSTPONED_MS }, result] : refuse(BACKLOG_FULL);
  }

  #applyOnce(
    before: TimedState<Stored>,
    { once, outcome: record }: OnceRunRecord,
    at: At,
    key: string,
  ): readonly [TimedState<Stored>, EncodedResult] {
    const rows = roomsOf(this.#log) as LeaderView<StampedRoom>;
    const [resultKey, usageKey] = once;
    for (const each of resultKeysOf(resultKey)) {
      const earlier = rows.readSideRow(each);
      if (earlier !== undefined) return [before, new EncodedResult(repeatResult(once, earlier))];
    }
    const [next, result] = this.apply(before.state, record, at, key, before.dueMs);
    if (result.bytes === null) return [next, result];
    const sideRows = storeResult(once, result.bytes, rows.readSideRow(usageKey), this.#log.date?.nowMs ?? 0);
    return [{ ...next, sideRows }, result];
  }

  isSideRow(key: string): boolean {
    return rulesOf(this.#log.logVersion).expiresCallResults && key.startsWith(RESULT_ROWS);
  }

  timerYieldsTo(state: Stored, sinceMs: number): boolean {
    const { logVersion, date } = this.#log;
    return rulesOf(logVersion).fastTimersYield && state !== null && yieldsTo(state, sinceMs, date?.nowMs ?? Infinity);
  }

  /** A call reaches the log if the leader could not run it. It gets the reason, or is sent again. */
  #refuseCall([, , deploy]: AppCall): never {
    this.code.require(deploy);
    if (this.code.id() === 0) notDeployed();
    throw OUTDATED;
  }

  growthOf(command: AppCommand): number {
    if (isOnceRunRecord(command)) return command.outcome.growth < 0 ? -1 : 1;
    return isRunRecord(command) ? command.growth : 0;
  }

  ask(state: Stored, query: AppQuery, key: string): Soon<AppAnswer> {
    return askRoom(this.#log, state, query, key);
  }

  present(state: Stored, key: string): Soon<unknown> {
    return presentRoom(this.#log, state, key);
  }

  handlesSessionEnd(): boolean {
    return false;
  }

  sessionEnded(state: Stored): TimedState<Stored> {
    return this.timed(state);
  }

  /** The runner migrates a room when it next uses it. */
  upgrade(state: Stored): TimedState<Stored> {
    return this.timed(state);
  }

  toImport(state: Stored): Stored {
    return withoutStamp(state);
  }
}
