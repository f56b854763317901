/** Holds back, repeats or hides the commands of Quorate's own protocols, at the leaders that get them. */
import { type Clock, QuorateError } from "@quorate/base";
import type { Done } from "@quorate/log";
import type { Reply } from "@quorate/machine";
import type { VirtualTime } from "./virtual-time.ts";

/** After this time, the participants of a first attempt have asked for its outcome. */
export const TOO_LATE_MS = 2_600;

/** A command that has reached the leader of its group. */
export interface Arrival {
  readonly clock: Clock;
  /** Passes a copy of the command on. */
  readonly submit: (done: Done<Reply>) => void;
  /** Answers its sender. */
  readonly done: Done<Reply>;
}

interface Trap {
  /** Null matches all steps. */
  readonly step: string | null;
  /** The number of commands that it still hits. */
  left: number;
  readonly hit: (arrival: Arrival) => void;
}

/** `step` is a name of `nameCommand`. */
export class StepTraps {
  /** When the last command that a trap holds is passed on. */
  endMs = 0;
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
      submit(done);
      this.#later(clock, afterMs, () => submit(() => undefined));
    });
  }

  /** The commands are applied, but their senders learn no outcome, as when a leader resigns. */
  hideOutcome(step: string | null, count: number): () => void {
    const unknown = new QuorateError("NO_LEADER", "unknown", "the leader has resigned");
    return this.#arm(step, count, ({ submit, done }) => submit(() => done(unknown, undefined as never)));
  }

  beforeNext(step: string, act: () => void): void {
    this.#arm(step, 1, ({ submit, done }) => {
      act();
      submit(done);
    });
  }

  disarm(): void {
    this.#traps.clear();
  }

  /** Returns what must happen to a command instead of its submission; undefined if no trap waits for it. */
  take(step: string): Trap["hit"] | undefined {
    for (const trap of this.#traps) {
      if ((trap.step ?? step) !== step) continue;
      if (--trap.left === 0) this.#traps.delete(trap);
      return trap.hit;
    }
    return undefined;
  }

  #arm(step: string | null, left: number, hit: Trap["hit"]): () => void {
    const trap = { step, left, hit };
    this.#traps.add(trap);
    return () => void this.#traps.delete(trap);
  }

  #later(clock: Clock, ms: number, run: () => void): void {
    this.endMs = Math.max(this.endMs, this.#time.nowMs + ms);
    clock.after(ms, run);
  }
}
