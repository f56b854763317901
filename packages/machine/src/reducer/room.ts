import {
  argument,
  checkNullable,
  checkNumber,
  checkText,
  checkTuple,
  type Codec,
  encodeCbor,
  encodeWithMaps,
  findJobChange,
  findJsonLoss,
  mistakeOfReducer,
  reasonOf,
  tupleCodec,
} from "@quorate/base";
import type { Effect, ExtendedDefinition, LogServices, MachineNeeds, ReducerNeeds } from "../contract/extensions.ts";
import { rulesOf } from "../contract/log-rules.ts";
import { channelOf, LOG, QUEUE } from "../contract/routes.ts";
import { notReady } from "../contract/refuse.ts";
import type { MachineContext } from "../contract/state-machine.ts";
import { MACHINE_NAME_LENGTH_MAX } from "../contract/versions.ts";
import { dateUnknown } from "../date/missing-date.ts";
import { explainSmallDate, isTooSmallForDate } from "../date/wrong-clock.ts";
import type { Room, RoomJobOptions, RoomTarget } from "./definition.ts";
import { findJsonChange } from "./old-logs/strict-jobs.ts";

type Log = LogServices & Pick<MachineContext, "logVersion">;

/** These limits decide results, so they must be the same in all releases. */
export const EFFECT_BYTES_MAX: number = 32 << 10;
export const CALL_EFFECTS_MAX = 1_000;
const KEY_LENGTH_MAX = 512;
const MACHINE_NAME = /^[^@\uD800-\uDFFF]+$/u;
const PATH_PART = /^[^/\uD800-\uDFFF]+$/u;
const QUEUE_NAME_LENGTH_MAX = 128;
const LOG_NAME_LENGTH_MAX = 60;

const SEND = { target: argument.anything, key: argument.anything, command: argument.anything };
const APPEND = { log: argument.anything, value: argument.anything };
const ADD_JOB = {
  queue: argument.anything,
  data: argument.anything,
  options: /* @__PURE__ */ argument.options({ dueDateMs: argument.anything }),
};

export const jobCodec: Codec<readonly [json: string, dueDateMs: number | null]> = tupleCodec(
  checkTuple(checkText(Infinity), checkNullable(checkNumber(0, Number.MAX_SAFE_INTEGER))),
);

/** Returns what a machine needs from its log. Only reducers and rooms need anything. */
export function needsOf({ reducer, roomNeeds }: ExtendedDefinition): MachineNeeds {
  if (roomNeeds !== undefined) return roomNeeds;
  const dates = reducer !== undefined && usesDates(reducer);
  const effects = reducer?.effects === true;
  return {
    dates,
    datedQueries: dates && reducer.query !== undefined,
    effects,
    timedEffects: effects && reducer.timer !== undefined,
  };
}

function findJobFlaw(job: unknown, { logVersion }: Log): string {
  const rules = rulesOf(logVersion);
  if (rules.refusesInexactJobs) return findJobChange(job);
  if (rules.refusesLossyJobs) return findJsonLoss(job);
  return rules.refusesChangedJobs ? findJsonChange(job) : "";
}

/** The readers of a log decode plain CBOR, so the value must not hold a `PersistentMap`. */
function encodeLogValue(value: unknown): Uint8Array {
  try {
    return encodeCbor(value);
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    throw new TypeError(`room.append: the value cannot be stored in a log: ${reasonOf(cause)}`, { cause });
  }
}

function usesDates({ dates, timer }: ReducerNeeds): boolean {
  return dates === true || timer?.dueDateMs !== undefined;
}

/** The `room` argument of one reducer in one log. All calls share it, so that a reducer which ignores it pays nothing. */
export class CallRoom implements Room {
  readonly #needs: ReducerNeeds;
  readonly #log: Log;
  #key = "";
  #version = 1;
  #maySend = false;
  #effects: Effect[] | null = null;

  constructor(needs: ReducerNeeds, log: Log) {
    this.#needs = needs;
    this.#log = log;
  }

  begin(key: string, maySend: boolean, version: number = 1): this {
    this.#version = version;
    this.#key = key;
    this.#maySend = maySend;
    this.#effects = null;
    return this;
  }

  /** Returns the effects of the call; null if it has none. */
  end(): readonly Effect[] | null {
    this.#maySend = false;
    return this.#effects;
  }

  get key(): string {
    return this.#key;
  }

  get version(): number {
    return this.#version;
  }

  get dateMs(): number {
    if (!usesDates(this.#needs)) throw this.#lacksField("dateMs", "dates");
    return this.#log.date?.nowMs ?? dateUnknown();
  }

  readonly send = <Command>(
    target: RoomTarget<Command> | string,
    key: string,
    command: Command,
    ...more: unknown[]
  ): void => {
    if (rulesOf(this.#log.logVersion).checksEffectArguments)
      argument.checkArguments("room.send", SEND, [target, key, command, ...more]);
    const machine = typeof target === "string" ? target : target?.positions === undefined ? "" : target.name;
    if (machine.length > MACHINE_NAME_LENGTH_MAX || !MACHINE_NAME.test(machine))
      throw new TypeError("room.send: the target must be a machine made by keyed(), or its name.");
    if (typeof key !== "string" || key.length < 1 || key.length > KEY_LENGTH_MAX)
      throw new TypeError(`room.send: the key must be a string of 1 to ${KEY_LENGTH_MAX} characters.`);
    this.#add("send", machine, key, encodeWithMaps([key, command]));
  };

  readonly addJob = (queue: string, data: unknown, options: RoomJobOptions = {}, ...more: unknown[]): void => {
    if (rulesOf(this.#log.logVersion).checksEffectArguments)
      argument.checkArguments("room.addJob", ADD_JOB, [queue, data, options, ...more]);
    if (typeof queue !== "string" || queue.length > QUEUE_NAME_LENGTH_MAX || !PATH_PART.test(queue))
      throw new TypeError(`room.addJob: the queue must have 1 to ${QUEUE_NAME_LENGTH_MAX} characters, and no slash.`);
    const loss = data === undefined ? "" : findJobFlaw(data, this.#log);
    if (loss !== "") throw new TypeError(`room.addJob: ${loss}.`);
    const json = JSON.stringify(data) as string | undefined;
    if (json === undefined) throw new TypeError("room.addJob: the data must be a value that JSON can represent.");
    const { dueDateMs = null, ...others } = options;
    if (Object.keys(others).length > 0 || (dueDateMs !== null && !(Number.isSafeInteger(dueDateMs) && dueDateMs >= 0)))
      throw new TypeError("room.addJob: the only option is dueDateMs, a whole number of milliseconds since 1970.");
    const { refusesWrongClocks } = rulesOf(this.#log.logVersion);
    if (refusesWrongClocks && dueDateMs !== null && isTooSmallForDate(dueDateMs, () => this.#log.date?.nowMs))
      throw mistakeOfReducer(`room.addJob: dueDateMs is ${explainSmallDate(dueDateMs, "Date.now()")}`);
    this.#add("addJob", QUEUE, queue, jobCodec.encode([json, dueDateMs]));
  };

  readonly append = (log: string, value: unknown, ...more: unknown[]): void => {
    argument.checkArguments("room.append", APPEND, [log, value, ...more]);
    if (typeof log !== "string" || log.length > LOG_NAME_LENGTH_MAX || !PATH_PART.test(log))
      throw new TypeError(
        `room.append: the log must be a name of 1 to ${LOG_NAME_LENGTH_MAX} characters, without a slash.`,
      );
    if (!rulesOf(this.#log.logVersion).appendsToLogs)
      notReady("room.append works once all nodes run this release. See: quorate upgrade status");
    this.#add("append", LOG, log, encodeLogValue(value));
  };

  /** Adds an effect that another `CallRoom` has checked and encoded. */
  forward(machine: string, key: string, bytes: Uint8Array): void {
    this.#add("send", machine, key, bytes);
  }

  #add(method: string, machine: string, key: string, bytes: Uint8Array): void {
    if (this.#needs.effects !== true) throw this.#lacksField(method, "effects");
    if (!this.#maySend) throw new TypeError(`room.${method} works only during "apply", "fire" and "sessionEnded".`);
    if (bytes.length > EFFECT_BYTES_MAX)
      throw new TypeError(`room.${method}: the effect has ${bytes.length} bytes, and ${EFFECT_BYTES_MAX} are allowed.`);
    if (this.#effects?.length === CALL_EFFECTS_MAX)
      throw new TypeError(`room.${method}: one call may have at most ${CALL_EFFECTS_MAX} effects.`);
    if ((this.#log.outbox ?? null) === null) notReady("effects work once all nodes run this release");
    (this.#effects ??= []).push({ channel: channelOf([this.#needs.name, this.#key, machine, key]), bytes });
  }

  #lacksField(member: string, field: string): TypeError {
    return new TypeError(`To use room.${member}, add "${field}: true" to the reducer "${this.#needs.name}".`);
  }
}
