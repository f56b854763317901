/** Decides when one end of a connection probes its peer, and when it gives up, as Linux does. */
import type { KeepAliveSettings } from "../platform/tcp-stack.ts";

/** Linux retransmits for this long, unless TCP_USER_TIMEOUT is set. */
const RETRANSMIT_MS = 924_000;
/** An impatient end looks this often whether the load has ended. */
const IMPATIENT_MS = 1_000;

interface Prober {
  /** The time of the machine, which goes on while its process is paused. */
  nowMs(): number;
  /** Starts a timer on that clock. */
  after(ms: number, task: () => void): void;
  isReachable(): boolean;
  isLoaded(): boolean;
  /** A peer that has lost the connection answers with a reset. */
  probe(): void;
  giveUp(): void;
}

export class KeepAlive {
  readonly #settings: KeepAliveSettings;
  readonly #prober: Prober;
  #heardAtMs: number;
  #unanswered = 0;
  #isStopped = false;

  constructor(settings: KeepAliveSettings, prober: Prober) {
    this.#settings = settings;
    this.#prober = prober;
    this.#heardAtMs = prober.nowMs();
    this.#checkAfter(settings.idleMs);
  }

  noteHeard(): void {
    this.#heardAtMs = this.#prober.nowMs();
    this.#unanswered = 0;
  }

  /** Learns for how long the peer has not acknowledged data. */
  noteUnacknowledged(ms: number): void {
    if (ms >= (this.#settings.userTimeoutMs ?? RETRANSMIT_MS)) this.#prober.giveUp();
  }

  stop(): void {
    this.#isStopped = true;
  }

  #checkAfter(ms: number): void {
    const check = (): void => {
      if (!this.#isStopped) this.#check();
    };
    // A rounding error must not leave the silence just short of its limit.
    this.#prober.after(Math.ceil(this.#settings.isImpatient ? Math.min(ms, IMPATIENT_MS) : ms), check);
  }

  #check(): void {
    const { idleMs, intervalMs, probes, userTimeoutMs, isImpatient } = this.#settings;
    const prober = this.#prober;
    const silentMs = prober.nowMs() - this.#heardAtMs;
    if (prober.isReachable() && (silentMs >= idleMs || (isImpatient && !prober.isLoaded()))) {
      this.noteHeard();
      prober.probe();
      return this.#checkAfter(idleMs);
    }
    if (silentMs < idleMs) return this.#checkAfter(idleMs - silentMs);
    const isOver =
      userTimeoutMs === undefined ? this.#unanswered >= probes : this.#unanswered > 0 && silentMs >= userTimeoutMs;
    if (isOver) return prober.giveUp();
    this.#unanswered += 1;
    this.#checkAfter(intervalMs);
  }
}
