import {
  baseOf,
  type Loss,
  nameRoom,
  NO_BYTES,
  type ReadAnswer,
  type RoomRead,
  type Runner,
  valueOfRead,
} from "@quorate/app";
import { QuorateError, weightOf } from "@quorate/base";
import { encodeChunked } from "@quorate/machine";
import type { Attempts } from "./code-health.ts";
import type { GroupRuns, GroupRunsContext } from "./group-runs.ts";
import type { Guess } from "./guesses.ts";
import { Entrant } from "./runner-gate.ts";

/** A runner keeps a heavier state for the next read. */
const KEPT_WEIGHT_MIN = 2_048;

export interface RoomReadsContext extends GroupRunsContext {
  readonly runsOf: (group: number) => GroupRuns | undefined;
  /** Calls `enterNew` and then flushes the runners, at the end of this turn. */
  readonly wake: () => void;
  readonly onQueryFailed: (group: number, key: string, reason: string) => void;
}

interface NewRead {
  readonly group: number;
  readonly read: RoomRead;
  readonly resolve: (answer: ReadAnswer) => void;
  readonly reject: (error: QuorateError) => void;
}

interface PendingRead extends NewRead, Attempts {
  readonly entrant: Entrant;
}

/** Runs the reads of a node that need deployed code (deploy rule 23). */
export class RoomReads {
  readonly #context: RoomReadsContext;
  /** A read learns its reader only after the machine has returned. */
  #new: NewRead[] = [];
  #lastSerial = 0;

  constructor(context: RoomReadsContext) {
    this.#context = context;
  }

  async read(group: number, read: RoomRead): Promise<unknown> {
    this.#context.wake();
    const answer = await new Promise<ReadAnswer>((resolve, reject) => this.#new.push({ group, read, resolve, reject }));
    if (answer[0] === "fault") this.#context.onQueryFailed(group, read.key, String(answer[1]));
    return valueOfRead(answer);
  }

  enterNew(): void {
    if (this.#new.length === 0) return;
    const reads = this.#new;
    this.#new = [];
    for (const read of reads) this.#enter(read);
  }

  #enter(given: NewRead): void {
    const { gate, health } = this.#context;
    const { group, read, resolve, reject } = given;
    const { key, name, reader } = read;
    const entrant = new Entrant({
      caller: reader === null ? "watches" : reader.caller,
      serial: ++this.#lastSerial,
      calls: [{ key, method: name }],
      isRead: true,
      findLane: () => (pending.isSlow ? "slow" : health.laneOf(key, name)),
      begin: () => this.#begin(pending),
    });
    const pending: PendingRead = { group, read, resolve, reject, entrant, isSlow: false, deaths: 0 };
    if (reader?.hasGivenUp === true) return this.#drop(pending);
    reader?.onGiveUp(() => {
      if (entrant.state === "waiting") this.#drop(pending);
    });
    gate.enter(entrant);
  }

  #begin(pending: PendingRead): void {
    const { pool, gate, health, guesses, explainLack } = this.#context;
    const { entrant, read } = pending;
    const { stored, key, name, dateMs, request } = read;
    const runner = pool.get(read.deploy, entrant.lane);
    if (runner.isEnded) return this.#fail(pending, explainLack(runner, runner.failure));
    pending.isSlow = entrant.lane === "slow";
    const { guess, slot, isKept } = this.#keep(runner, pending);
    const encodeState = (): Uint8Array => (stored === null ? NO_BYTES : new Uint8Array(encodeChunked(stored)));
    runner.add({
      // Until then, all waiting reads share the state of the replica.
      get message() {
        const [state, base] = [isKept ? null : encodeState(), slot === 0 ? 0 : baseOf(stored)];
        return ["read", slot, state, base, key, dateMs, request] as const;
      },
      expectedMs: entrant.costMs,
      answered: (answer, tookMs) => {
        health.noteTime(key, name, entrant.lane, tookMs);
        gate.finish(entrant, tookMs);
        pending.resolve(answer as ReadAnswer);
      },
      lost: (loss) => {
        // The runner may live on, without the state that this read should have brought.
        if (!isKept && guess?.slot === slot) guesses.drop(guess);
        this.#handleLoss(pending, loss, runner);
      },
    });
  }

  /** Chooses the slot in which the runner keeps a large state. `isKept` says whether it has the state already. */
  #keep(
    runner: Runner,
    { group, read: { stored, key }, entrant }: PendingRead,
  ): { readonly guess: Guess | null; readonly slot: number; readonly isKept: boolean } {
    const { guesses, runsOf } = this.#context;
    const runs = runsOf(group);
    if (runs === undefined || entrant.lane !== "fast" || weightOf(stored) < KEPT_WEIGHT_MIN)
      return { guess: null, slot: 0, isKept: false };
    // Reads share a second slot while the guess is ahead of the log, or of a read that has waited.
    const ofCalls = runs.guesses.get(key);
    const mayBeBehind = entrant.sinceMs !== Infinity && ofCalls?.base !== baseOf(stored);
    const guess = guesses.use(mayBeBehind || (ofCalls?.open ?? 0) > 0 ? runs.readStates : runs.guesses, key);
    const isKept = guess.runner === runner && guess.base === baseOf(stored);
    if (guess.runner !== runner) guesses.drop(guess);
    guess.runner = runner;
    guesses.update(guess, baseOf(stored), weightOf(stored));
    const { slot } = guess;
    guesses.release(guess);
    return { guess, slot, isKept };
  }

  #handleLoss(pending: PendingRead, loss: Loss, runner: Runner): void {
    const { gate, health, explainLack, onQueryFailed } = this.#context;
    const { key, name, reader } = pending.read;
    if (loss.kind === "unavailable") return this.#fail(pending, explainLack(runner, loss.why));
    if (loss.kind === "stopped" && loss.isCertain) gate.finish(pending.entrant, runner.callMsMax);
    if (loss.kind === "stopped" && !health.mayRetry(pending, loss, key, name)) {
      const message = `"${name}" of ${nameRoom(key)} was stopped, because ${loss.why}`;
      onQueryFailed(pending.group, key, message);
      return this.#fail(pending, new QuorateError("MACHINE_FAULT", message, { outcome: "not-applied" }));
    }
    if (reader?.hasGivenUp === true) this.#drop(pending);
    else gate.enqueue(pending.entrant);
  }

  #drop(pending: PendingRead): void {
    this.#fail(pending, new QuorateError("DEADLINE", "the client has given up this read", { outcome: "not-applied" }));
  }

  #fail({ entrant, reject }: PendingRead, error: QuorateError): void {
    this.#context.gate.leave(entrant);
    reject(error);
  }
}
