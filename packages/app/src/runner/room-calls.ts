/** Runs one method or timer, and describes what it has done. */
import {
  encodeCbor,
  findJsonLoss,
  hasBytes,
  hasChunks,
  isObject,
  isSealed,
  reasonOf,
  SizeExceeded,
  STORED_WORDS,
  weightOf,
} from "@quorate/base";
import {
  CALL_EFFECTS_MAX,
  CallRoom,
  Chunked,
  ChunkedEdit,
  expand,
  refusalTextOf,
  findUnreadiness,
  notReady,
  refuse,
  routeOf,
  SEALED_STATES,
} from "@quorate/machine";
import { APP_MACHINE } from "../machines/code-messages.ts";
import type { AppCall } from "../machines/app-messages.ts";
import {
  applyChange,
  baseOf,
  type Change,
  describeChange,
  encodeFailure,
  encodeFiring,
  type Ending,
  isDue,
  type RunRecord,
  runRecordCodec,
  type Setting,
  type StampedRoom,
  withTimerAt,
} from "../run-records/run-record.ts";
import { nextFiredMs } from "../run-records/fast-timers.ts";
import type { QueueAddOptions } from "../definitions/queue.ts";
import type { AppCode, Chunks, RoomHost } from "../runtime/contract.ts";
import { copyValue } from "../runtime/copy-value.ts";

/** A timer that is still due fires again in the same run record, up to this count and one of these times. */
const FIRINGS_MAX = 100;
const FIRING_MS_MAX = { alone: 10, portionsBeforeCall: 50, catchingUpBeforeCall: 2_000 };
/** Stored bundles must keep running, so a stricter check of effects belongs in the runtime of new bundles. */
const EFFECT_RULES_VERSION = 10;
const NO_EFFECTS: RunRecord["effects"] = [];

const CHUNKS: Chunks = {
  isChunked: (value) => value instanceof Chunked,
  expand,
  edit: (container, removed, writes) => new ChunkedEdit(container as Chunked, removed, writes),
};

export interface Limits extends Setting {
  readonly resultBytesMax: number;
  readonly roomBytesMax: number;
  readonly timerRetryMs: number;
}

type Fired =
  | { readonly next: StampedRoom | null; readonly effects: RunRecord["effects"]; readonly tookMs: number }
  | { readonly failure: string };

export class RoomCalls {
  readonly #app: AppCode;
  readonly #nowMs: () => number;
  /** It checks and encodes effects as it does for a reducer. */
  readonly #sender = new CallRoom(
    { name: APP_MACHINE, effects: true },
    { outbox: {} as never, logVersion: EFFECT_RULES_VERSION },
  );
  readonly #rests = new Map<string, { readonly timerMs: number; readonly untilMs: number }>();
  #stamp: number;

  constructor(app: AppCode, firstStamp: number, nowMs: () => number) {
    this.#app = app;
    this.#stamp = firstStamp;
    this.#nowMs = nowMs;
  }

  /** `next` is undefined if the call has failed. */
  call(
    key: string,
    room: StampedRoom | null,
    [method, input, sentBy]: AppCall,
    limits: Limits,
  ): { readonly next: StampedRoom | null | undefined; readonly record: Uint8Array } {
    const base = baseOf(room);
    try {
      if (sentBy > limits.deploy) notReady(STORED_WORDS["deploy-behind"]);
      const [next, result, effects] = this.#run(key, room, method, input, limits);
      const value = withPrototypes(result, (each) => encodeCbor(each, limits.resultBytesMax));
      const { change, growth } = describeChange(next === room ? room : this.#asGiven(room), next);
      const record = runRecordCodec.encode({
        kind: "outcome",
        isFiring: false,
        growth,
        base,
        deploy: limits.deploy,
        dateMs: limits.dateMs ?? 0,
        ending: "result",
        value,
        change,
        effects,
      });
      return { next: asInLog(room, next, change), record };
    } catch (error) {
      return { next: undefined, record: encodeFailure(base, limits, ...endingOf(error)) };
    }
  }

  /**
   * `failure` is empty unless the timer has thrown, and was moved.
   *
   * @param precedesCall - if so, it gets more time to catch up on missed dates. The call must not find a sale open.
   * @param enter - runs one firing under the watchdog, so that each has the time limit of a call.
   */
  fire(
    key: string,
    room: StampedRoom,
    limits: Limits,
    precedesCall: boolean,
    enter: (work: () => Fired) => Fired,
  ): { readonly next: StampedRoom | null; readonly record: Uint8Array; readonly failure: string } {
    let next: StampedRoom | null = room;
    let effects = NO_EFFECTS;
    let failure = "";
    let spentMs = 0;
    let isCatchingUp = false;
    for (let count = 0; isDue(next, limits.dateMs) && count < FIRINGS_MAX; count++) {
      const before: StampedRoom = next;
      const fired = enter(() => this.#fireOnce(key, before, limits));
      if ("failure" in fired) {
        // The earlier firings are kept. The next attempt meets the error first.
        if (count > 0) break;
        next = withTimerAt(this.#asGiven(room), limits.dateMs! + limits.timerRetryMs, ++this.#stamp);
        failure = fired.failure;
        break;
      }
      if (effects.length + fired.effects.length > CALL_EFFECTS_MAX) break;
      next = fired.next;
      effects = [...effects, ...fired.effects];
      spentMs += fired.tookMs;
      const timerMs = next?.timerMs ?? Infinity;
      isCatchingUp = before.timerMs! < timerMs && timerMs < limits.dateMs!;
      const beforeCallMs = isCatchingUp ? FIRING_MS_MAX.catchingUpBeforeCall : FIRING_MS_MAX.portionsBeforeCall;
      if (spentMs >= (precedesCall ? beforeCallMs : FIRING_MS_MAX.alone)) break;
    }
    if (precedesCall && !isCatchingUp && isDue(next, limits.dateMs)) this.#beginRest(key, next.timerMs!, spentMs);
    const record = encodeFiring(next === room ? room : this.#asGiven(room), next, limits, effects);
    return { next: asInLog(room, next, (runRecordCodec.decode(record) as RunRecord).change), record, failure };
  }

  /** Whether calls pass the due timer of a room, because it has just done a portion of its work. */
  isTimerResting(key: string, { timerMs }: StampedRoom): boolean {
    const rest = this.#rests.get(key);
    return rest?.timerMs === timerMs && this.#nowMs() < rest.untilMs;
  }

  /** Calls get as much time as the portions have taken. Otherwise each call of a burst would wait for its own portion. */
  #beginRest(key: string, timerMs: number, ms: number): void {
    const nowMs = this.#nowMs();
    for (const [other, { untilMs }] of this.#rests) if (untilMs <= nowMs) this.#rests.delete(other);
    this.#rests.set(key, { timerMs, untilMs: nowMs + ms });
  }

  #fireOnce(key: string, room: StampedRoom, limits: Limits): Fired {
    const beganMs = this.#nowMs();
    try {
      const [next, , effects] = this.#run(key, room, null, undefined, limits);
      if (next === room) throw new TypeError("the timer has changed nothing, and has set the same date again");
      return { next, effects, tookMs: this.#nowMs() - beganMs };
    } catch (error) {
      return { failure: reasonOf(error) };
    }
  }

  /** Returns a room in the form that a method gets. The guard of typed arrays needs plain containers. */
  #asGiven<Room extends StampedRoom | null>(room: Room): Room {
    return room !== null && this.#app.takesChunks === true && !hasBytes(room) ? room : expand(room);
  }

  #run(
    key: string,
    room: StampedRoom | null,
    method: string | null,
    input: unknown,
    setting: Limits,
  ): readonly [next: StampedRoom | null, result: unknown, effects: RunRecord["effects"]] {
    const given = this.#asGiven(room);
    const loan = SEALED_STATES.lend(given, "bytes");
    const chunks = given !== null && hasChunks(given) ? CHUNKS : undefined;
    const host = new Host(key, setting, this.#sender.begin(key, true), chunks);
    const [returned, result] = loan.check(method ?? "timer", this.#app.call(loan.state, method, input, host));
    const effects = this.#sender.end()?.map(({ channel, bytes }) => {
      const [, , machine, target] = routeOf(channel);
      return [machine, target, bytes] as const;
    });
    if (returned === loan.state || returned === undefined || returned === null)
      return [returned === loan.state ? room : null, result, effects ?? NO_EFFECTS];
    const { state, migration, fields, timerMs } = returned;
    const stamped = { state, migration, fields, timerMs, stamp: ++this.#stamp };
    const firedMs = nextFiredMs(room, timerMs, method === null, setting.dateMs);
    const next = withPrototypes<StampedRoom | null>(firedMs === undefined ? stamped : { ...stamped, firedMs }, (each) =>
      loan.keep(each as StampedRoom),
    );
    requireSpace(room, next!, setting.roomBytesMax);
    return [next, result, effects ?? NO_EFFECTS];
  }
}

/** A room that is above the limit already may still change, as long as it does not grow. */
function requireSpace(room: StampedRoom | null, next: StampedRoom, bytesMax: number): void {
  const bytes = weightOf(next.state);
  if (bytes <= bytesMax || bytes <= weightOf(room?.state)) return;
  refuse(
    `the room would grow to about ${bytes} bytes, and roomBytesMax is ${bytesMax}. Spread its data over more rooms or a table, or raise that limit`,
  );
}

/** A patch copies an old object that the new state has in a second place. A query must not tell the guess from the log. */
function asInLog(room: StampedRoom | null, next: StampedRoom | null, change: Change | null): StampedRoom | null {
  return change === null || change[0].length === 0 ? next : applyChange(room, change)!;
}

class Host implements RoomHost {
  readonly key: string;
  readonly chunks: Chunks | undefined;
  readonly #setting: Setting;
  readonly #sender: CallRoom;

  constructor(key: string, setting: Setting, sender: CallRoom, chunks: Chunks | undefined) {
    this.chunks = chunks;
    this.key = key;
    this.#setting = setting;
    this.#sender = sender;
  }

  get dateMs(): number {
    return requireDate(this.#setting.dateMs);
  }

  send(key: string, method: string, input: unknown): void {
    withPrototypes(input, (each) => this.#sender.send<AppCall>(APP_MACHINE, key, [method, each, this.#setting.deploy]));
  }

  addJob(queue: string, data: unknown, options?: QueueAddOptions): void {
    const loss = findJsonLoss(data);
    if (loss !== "") refuse(`the job for queue "${queue}" is invalid: ${loss}`);
    this.#sender.addJob(queue, data, options);
  }
}

export function requireDate(dateMs: number | null): number {
  return dateMs ?? notReady(`${STORED_WORDS["date-unknown"]}: the clocks of a majority of the nodes must agree`);
}

export function endingOf(error: unknown): readonly [ending: Ending, reason: string] {
  let refusal: string | null;
  try {
    refusal = refusalTextOf(error);
  } catch (invalid) {
    return ["fault", reasonOf(invalid)];
  }
  const lack = findUnreadiness(error);
  if (refusal !== null) return ["refusal", refusal];
  if (lack !== null) return ["not-ready", lack];
  // The code can throw anything, also an object on which `instanceof` throws.
  const isTooLarge = isObject(error) && Object.prototype.isPrototypeOf.call(SizeExceeded.prototype, error);
  return isTooLarge ? ["too-large", ""] : ["fault", reasonOf(error)];
}

/** Calls `encode`. Objects without a prototype, as from `Object.groupBy`, are rare, so only a failure looks for them. */
export function withPrototypes<T>(value: unknown, encode: (value: unknown) => T): T {
  try {
    return encode(value);
  } catch (error) {
    if (!(error instanceof TypeError) || !error.message.includes("prototype")) throw error;
    return encode(copyValue(value, isSealed));
  }
}
