/**
 * The work of a runner: it executes deployed code for the node, and answers with run records. It has no I/O, so the
 * simulator runs it too.
 *
 * 1. The first frame brings the bundle. Each later one is a batch of tasks, which run in order.
 * 2. A task brings the states of its rooms, unless the runner has cached them under their slot numbers.
 * 3. For a command, the due timers of its rooms fire first. Its calls then run, each on the result of the one before.
 * 4. Answers are sent in groups. If the batch overruns its time, the remaining tasks go back to the node.
 *
 * Invariants:
 * - If a call fails, the cache keeps no change of the other calls of its command. It keeps those of the timers.
 * - A read uses a cached state only if that is the state which the log has applied.
 * - Code of the application runs only inside `RunnerHost.enter`, so that the watchdog can name the call that hangs.
 */
import { decodeCbor, decodeTuple, encodeCbor, encodeTuple, reasonOf, weightOf } from "@quorate/base";
import { expand, SEALED_STATES } from "@quorate/machine";
import type { AppCall, AppQuery } from "../machines/app-messages.ts";
import { dateBeforeTimer, yieldsTo } from "../run-records/fast-timers.ts";
import { baseOf, decodeRoom, isDue, type StampedRoom } from "../run-records/run-record.ts";
import type { AppCode, ShownFields } from "../runtime/contract.ts";
import type {
  Batch,
  CallAnswer,
  CallTask,
  Firing,
  FromRunner,
  Place,
  ReadAnswer,
  ReadTask,
  SentState,
  ToRunner,
} from "./messages.ts";
import { endingOf, type Limits, RoomCalls, requireDate, withPrototypes } from "./room-calls.ts";

/** Answers wait at most this long for the rest of their batch. */
export const FLUSH_MS = 10;
/** The most that can be read in pieces. */
const ANSWER_BYTES_MAX = 256 << 20;

/** What a runner needs from its process. */
export interface RunnerHost {
  load(code: string): AppCode;
  write(frame: Uint8Array): void;
  nowMs(): number;
  /** Runs code of the application, which may be stopped for good. */
  enter<T>(place: Place, key: string, dateMs: number | null, work: () => T): T;
}

/** Returns the function that takes the frames of the node. */
export function runTasks(host: RunnerHost): (frame: Uint8Array) => void {
  let runner: TaskRunner | null = null;
  const write = (message: FromRunner): void => host.write(encodeTuple(message));
  return (frame) => {
    const message = decodeTuple(frame) as ToRunner;
    if (message[0] === "run") return runner!.run(message, write);
    try {
      const app = host.enter({ task: -1, step: 0, inTimer: false }, "", null, () => host.load(message[1]));
      runner = new TaskRunner(host, app, message[2]);
      write(["loaded", JSON.stringify(app.manifest)]);
    } catch (error) {
      write(["unloadable", reasonOf(error)]);
    }
  };
}

class TaskRunner {
  readonly #host: RunnerHost;
  readonly #app: AppCode;
  readonly #calls: RoomCalls;
  /** By slot: the newest state of a room, unless it is absent (deploy rule 17). */
  readonly #rooms = new Map<number, StampedRoom>();
  #task = -1;

  constructor(host: RunnerHost, app: AppCode, firstStamp: number) {
    this.#host = host;
    this.#app = app;
    this.#calls = new RoomCalls(app, firstStamp, () => host.nowMs());
  }

  run([, tasks, forgotten, msMax, longTasks]: Batch, write: (message: FromRunner) => void): void {
    const answers: (CallAnswer | ReadAnswer)[] = [];
    const micros: number[] = [];
    const lastTask = this.#task + tasks.length;
    let nowMs = this.#host.nowMs();
    let flushMs = nowMs + FLUSH_MS;
    const endMs = nowMs + msMax;
    let nextLong = 0;
    for (let index = 0; index < tasks.length && (index === 0 || nowMs <= endMs); index++) {
      const task = tasks[index]!;
      const isLong = longTasks[nextLong] === index;
      if (isLong) nextLong++;
      if (answers.length > 0 && (isLong || nowMs >= flushMs)) {
        write(["answers", answers.splice(0), micros.splice(0), false]);
        nowMs = this.#host.nowMs();
        flushMs = nowMs + FLUSH_MS;
      }
      const beganMs = nowMs;
      this.#task++;
      answers.push(task[0] === "call" ? this.#call(task) : this.#read(task));
      nowMs = this.#host.nowMs();
      micros.push(Math.round(1_000 * (nowMs - beganMs)));
    }
    const isCutShort = this.#task < lastTask;
    this.#task = lastTask;
    write(["answers", answers, micros, isCutShort]);
    for (const slot of forgotten) this.#rooms.delete(slot);
  }

  #call([, deploy, dateMs, resultBytesMax, timerRetryMs, steps, roomBytesMax, claimSinceMs]: CallTask): CallAnswer {
    const setting = { deploy, dateMs, resultBytesMax, roomBytesMax, timerRetryMs };
    const commands = steps.map(([, , call]) =>
      typeof call === "string" ? ([call, null] as const) : (decodeCbor(call) as readonly [string, AppCall]),
    );
    const firings: Firing[] = [];
    // By step, for the rooms whose timers yield.
    const backdated: Limits[] = [];
    for (let step = 0; step < steps.length; step++) {
      const [slot, state, , skipsTimer] = steps[step]!;
      const room = this.#load(slot, state);
      const key = commands[step]![0];
      if (skipsTimer || !isDue(room, dateMs) || firings.some(([other]) => steps[other]![0] === slot)) continue;
      if (claimSinceMs !== null && yieldsTo(room, claimSinceMs, dateMs!)) {
        backdated[step] = { ...setting, dateMs: dateBeforeTimer(room) };
        continue;
      }
      const precedesCall = commands[step]![1] !== null;
      if (precedesCall && this.#calls.isTimerResting(key, room)) continue;
      const place = { task: this.#task, step, inTimer: true };
      const { next, record, failure } = this.#calls.fire(key, room, setting, precedesCall, (work) =>
        this.#host.enter(place, key, dateMs, work),
      );
      this.#store(slot, next);
      firings.push([step, record, failure, isDue(next, dateMs)]);
    }
    const records: Uint8Array[] = [];
    let undo: (readonly [slot: number, room: StampedRoom | null])[] = [];
    for (let step = 0; step < steps.length; step++) {
      const slot = steps[step]![0];
      const [key, call] = commands[step]!;
      if (call === null) continue;
      const room = this.#load(slot, null);
      const place = { task: this.#task, step, inTimer: false };
      const limits = backdated[step] ?? setting;
      const { next, record } = this.#host.enter(place, key, limits.dateMs, () =>
        this.#calls.call(key, room, call, limits),
      );
      records.push(record);
      if (next === undefined) {
        for (const earlier of undo.toReversed()) this.#store(...earlier);
        undo = [];
        break;
      }
      if (next !== room) undo.push([slot, room]);
      this.#store(slot, next);
    }
    const slots = steps.map(([slot]) => {
      const room = this.#load(slot, null);
      return room === null ? ([0, 0] as const) : ([baseOf(room), weightOf(room)] as const);
    });
    return [firings, records, undo.length > 0, slots];
  }

  #read([, slot, state, base, key, dateMs, bytes]: ReadTask): ReadAnswer {
    const room = slot === 0 ? decodeRoom(state!) : this.#load(slot, state);
    if (slot !== 0 && baseOf(room) !== base) throw new Error("a read has found another state than that of the log");
    const request = decodeCbor(bytes) as AppQuery | { readonly shown: ShownFields | undefined };
    const host = {
      key,
      get dateMs() {
        return requireDate(dateMs);
      },
    };
    return this.#host.enter({ task: this.#task, step: 0, inTimer: false }, key, dateMs, () => {
      try {
        const loan = SEALED_STATES.lend(expand(room), "small");
        const value =
          request !== null && "shown" in request
            ? this.#app.present(loan.state, key, request.shown)
            : this.#app.query(loan.state, request?.[0] ?? null, request?.[1], host);
        return ["result", withPrototypes(loan.check("query", value), (each) => encodeCbor(each, ANSWER_BYTES_MAX))];
      } catch (error) {
        return endingOf(error);
      }
    });
  }

  #load(slot: number, state: SentState): StampedRoom | null {
    if (state !== null) this.#store(slot, decodeRoom(state));
    return this.#rooms.get(slot) ?? null;
  }

  #store(slot: number, room: StampedRoom | null): void {
    if (room === null) this.#rooms.delete(slot);
    else this.#rooms.set(slot, room);
  }
}
