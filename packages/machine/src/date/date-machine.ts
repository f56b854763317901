import { checkBoolean, checkInt, checkNull, checkNullable, checkTuple, type Codec, tupleCodec } from "@quorate/base";
import type { LogDate } from "../contract/extensions.ts";
import { rulesOf } from "../contract/log-rules.ts";
import { corruptImage, recordImage, recordRestore } from "../contract/record-image.ts";
import type { At, Image, MachineContext, MachineDefinition } from "../contract/state-machine.ts";
import type { ActiveMachines } from "../step/active-machines.ts";
import type { SystemMachine } from "../step/step.ts";

export const DATE_MACHINE = "quorate.date";
/** A command takes a while to reach the log, so a date is too late only this far above `latestMs`. */
export const DATE_SLACK_MS = 250;
/** A date that is further ahead of the clocks is reported, and can be reset. */
export const DATE_AHEAD_MS = 2_000;

/** A majority of the clocks has reached `earliestMs`, and a majority has not passed `latestMs`. */
export type SetDate = readonly [earliestMs: number, latestMs: number, isAgreed: boolean];
/** `runningMs` advances with log time. The date is above it while it stands still. */
type DateReading = readonly [runningMs: number, dateMs: number];

export interface DateShape {
  /** Null lets a date that stands still go back to the running date. Its result is the reading from before. */
  command: SetDate | null;
  result: DateReading | null;
  query: null;
  answer: null;
  watch: null;
  event: null;
}

type Log = MachineContext & { readonly position?: { readonly revision: number; readonly logTimeMs?: number } };
type Stored = readonly [offsetMs: number | null, floorMs: number];

const checkDateMs = checkInt(0, Number.MAX_SAFE_INTEGER);
const checkOffsetMs = checkInt(-Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
const storedCodec: Codec<Stored> = tupleCodec(checkTuple(checkNullable(checkOffsetMs), checkDateMs));
const nothing = tupleCodec(checkNull);

/** Keeps the date of a log as an offset from log time. Only logs with code of the application have it. */
export const dateMachine: MachineDefinition<DateShape> = {
  name: DATE_MACHINE,
  version: 1,
  ignoresFullMemory: true,
  codecs: {
    command: tupleCodec(checkNullable(checkTuple(checkDateMs, checkDateMs, checkBoolean))),
    result: tupleCodec(checkNullable(checkTuple(checkOffsetMs, checkDateMs))),
    query: nothing,
    answer: nothing,
    watch: nothing,
    event: nothing,
  },
  create: (log) => new DateMachine(log, [null, 0]),
  restore(log) {
    const records: Stored[] = [];
    return recordRestore(
      (bytes) => records.push(storedCodec.decode(bytes)),
      () => {
        if (records.length !== 1) throw corruptImage("it must have one date");
        return new DateMachine(log, records[0]!);
      },
    );
  },
};

class DateMachine implements SystemMachine<DateShape>, LogDate {
  readonly #log: Log;
  /** The running date minus log time. */
  #offsetMs: number | null;
  /** The date stands still here until the running date has caught up. */
  #floorMs: number;

  constructor(log: Log, [offsetMs, floorMs]: Stored) {
    this.#log = log;
    this.#offsetMs = offsetMs;
    this.#floorMs = floorMs;
  }

  joinLog(log: ActiveMachines): void {
    log.date = this;
  }

  dateOf(command: SetDate | null): number {
    return command?.[0] ?? 0;
  }

  get nowMs(): number | null {
    return this.dateAt(this.#log.position?.logTimeMs ?? 0);
  }

  get reachedMs(): number | null {
    return this.#floorMs === 0 ? null : this.#floorMs;
  }

  dateAt(logTimeMs: number): number | null {
    return this.#offsetMs === null ? null : Math.max(this.#floorMs, Math.floor(logTimeMs) + this.#offsetMs);
  }

  logTimeOf(dateMs: number): number {
    if (this.#offsetMs === null) return Infinity;
    return dateMs <= this.#floorMs ? 0 : Math.max(0, dateMs - this.#offsetMs);
  }

  raiseTo(dateMs: number): void {
    this.#floorMs = Math.max(this.#floorMs, dateMs);
  }

  apply(command: SetDate | null, at: At): DateReading | null {
    const logTimeMs = Math.floor(at.logTimeMs);
    return command === null ? this.#reset(logTimeMs) : this.#set(command, logTimeMs);
  }

  #reset(logTimeMs: number): DateReading | null {
    if (this.#offsetMs === null) return null;
    const [runningMs, dateMs] = [logTimeMs + this.#offsetMs, this.nowMs!];
    if (dateMs - runningMs > DATE_AHEAD_MS) this.#floorMs = runningMs;
    return [runningMs, dateMs];
  }

  /** Moves the running date into the bounds, and no further: one of them may come from a wrong clock. */
  #set([earliestMs, latestMs, isAgreed]: SetDate, logTimeMs: number): DateReading | null {
    if (this.#offsetMs === null && !isAgreed) {
      if (rulesOf(this.#log.logVersion).hasOneDate) this.raiseTo(earliestMs);
      return null;
    }
    this.raiseTo(this.nowMs ?? 0);
    let runningMs = this.#offsetMs === null ? earliestMs : Math.max(earliestMs, logTimeMs + this.#offsetMs);
    if (runningMs > latestMs + DATE_SLACK_MS) runningMs = latestMs;
    this.#offsetMs = runningMs - logTimeMs;
    return [runningMs, Math.max(runningMs, this.#floorMs)];
  }

  image(): Image {
    return recordImage([storedCodec.encode([this.#offsetMs, this.#floorMs])].values());
  }
}
