/** Holds back, repeats or hides commands at the leaders that get them. */
import { type Clock, QuorateError } from "@quorate/base";
import type { Done } from "@quorate/log";
import type { Reply } from "@quorate/machine";
import type { VirtualTime } from "./virtual-time.ts";

/** After this time, the participants of a first attempt have asked for its outcome. */
export const TOO_LATE_MS = 2_600;

/** Longer than the time limit of any call of a node. */
const WITHHELD_MS = 11_000;

/** A command that has reached the leader of its group. */
export interface Command {
  readonly step: string;
  readonly group: number;
  readonly session: number;
  readonly number: number;
}

export interface Arrival extends Command {
  readonly clock: Clock;
  readonly needsMemory: () => boolean;
  /** Passes a copy of the command on. */
  readonly submit: (done: Done<Reply>) => void;
  /** Answers its sender. */
  readonly done: Done<Reply>;
}

interface Trap {
  readonly matches: (command: Command) => boolean;
  /** The number of commands that it still hits. */
  left: number;
  readonly hit: (arrival: Arrival) => void;
}

/** `step` is a name of `nameCommand`. Null matches all steps. */
export class StepTraps {
  /** When the last command that a trap holds is passed on. */
  endMs = 0;
  /** When a fault last closed a session. Its client could not know that, so it may have relied on it for too long. */
  sessionClosedMs: number = -Infinity;
  /** The sessions that faults have closed, as `group/session`. */
  readonly closedSessions: Set<string> = new Set();
  /** The latest command with a session, by step. That of any step is under the empty name. */
  readonly latest: Map<string, Command> = new Map();
  readonly #withheld = new Set<() => void>();
  readonly #time: VirtualTime;
  readonly #traps = new Set<Trap>();

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  delay(step: string | null, count: number, ms: number): () => void {
    return this.#arm(step, count, ({ clock, submit, done }) => this.#later(clock, ms, () => submit(done)));
  }

  delayReply(step: string | null, count: number, ms: number): () => void {
    return this.#arm(step, count, ({ clock, submit, done }) =>
      submit((...reply) => this.#later(clock, ms, () => done(...reply))),
    );
  }

  repeat(step: string | null, count: number, afterMs: number): () => void {
    return this.#arm(step, count, ({ clock, submit, done }) => {
      let isWithdrawn = false;
      submit((error, reply) => {
        // Senders count their copies, and no connection doubles one. So what never reached the log cannot come back.
        isWithdrawn = error?.outcome === "not-applied" && error.detail["revision"] === undefined;
        done(error, reply);
      });
      this.#later(clock, afterMs, () => (isWithdrawn ? undefined : submit(() => undefined)));
    });
  }

  /** The commands are applied, but their senders learn no outcome, as when a leader resigns. */
  hideOutcome(step: string | null, count: number): () => void {
    return this.#arm(step, count, (arrival) => arrival.submit(() => answerUnknown(arrival)));
  }

  /** Sends a reply only after its receiver has given up, or at `disarm`. */
  withhold(clock: Clock, reply: () => void): void {
    const release = (): void => {
      if (this.#withheld.delete(soon)) reply();
    };
    const soon = (): void => void clock.after(0, release);
    this.#withheld.add(soon);
    clock.after(WITHHELD_MS, release);
  }

  beforeNext(step: string, act: () => void): void {
    this.#arm(step, 1, ({ submit, done }) => {
      act();
      submit(done);
    });
  }

  disarm(): void {
    this.#traps.clear();
    for (const release of this.#withheld) release();
  }

  /** Returns what must happen to a command instead of its submission; undefined if no trap waits for it. */
  take(command: Command): Trap["hit"] | undefined {
    this.notePassed([command]);
    for (const trap of this.#traps) {
      if (!trap.matches(command)) continue;
      if (--trap.left === 0) this.#traps.delete(trap);
      return trap.hit;
    }
    return undefined;
  }

  /** Whether `take` would return a trap. */
  awaits(command: Command): boolean {
    return this.#traps.values().some((trap) => trap.matches(command));
  }

  notePassed(commands: readonly Command[]): void {
    for (const command of commands) if (command.session !== 0) this.latest.set(command.step, command).set("", command);
  }

  /** Lets `hit` handle the next `left` commands that match. */
  intercept(matches: Trap["matches"], left: number, hit: Trap["hit"]): () => void {
    const trap = { matches, left, hit };
    this.#traps.add(trap);
    return () => void this.#traps.delete(trap);
  }

  #arm(step: string | null, count: number, hit: Trap["hit"]): () => void {
    return this.intercept((command) => step === null || step === command.step, count, hit);
  }

  #later(clock: Clock, ms: number, run: () => void): void {
    this.endMs = Math.max(this.endMs, this.#time.nowMs + ms);
    clock.after(ms, run);
  }
}

export function answerUnknown({ done }: Arrival): void {
  done(new QuorateError("NO_LEADER", "the leader has resigned", { outcome: "unknown" }), undefined as never);
}
