import { type Clock, Knob, QuorateError } from "@quorate/base";
import type { Quorate } from "@quorate/sdk";

/** A session costs a write at each renewal, so an unused client is closed after this many milliseconds. */
const IDLE_MS = new Knob("sessions.ownIdleMs", 3_000);

/** The client with which a node calls groups. It exists only while it is needed. */
export class OwnClient {
  readonly #clock: Clock;
  readonly #connect: () => Quorate;
  #quorate: Quorate | null = null;
  #users = 0;
  #cancelClose: () => void = () => undefined;
  #isClosed = false;

  constructor(clock: Clock, connect: () => Quorate) {
    this.#clock = clock;
    this.#connect = connect;
  }

  get isInUse(): boolean {
    return this.#users > 0;
  }

  /** @param idleMs - for how long the connection waits for further work. A rare call passes 0, and leaves no session. */
  async use<T>(work: (quorate: Quorate) => Promise<T>, idleMs: number = IDLE_MS.value): Promise<T> {
    if (this.#isClosed) throw new QuorateError("NO_REPLICA", "the node stops", { outcome: "not-applied" });
    this.#cancelClose();
    this.#users++;
    try {
      return await work((this.#quorate ??= this.#connect()));
    } finally {
      if (--this.#users === 0 && !this.#isClosed) {
        if (idleMs === 0) await this.#disconnect();
        else this.#cancelClose = this.#clock.after(idleMs, () => void this.#disconnect());
      }
    }
  }

  /** Fails all requests that are under way. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelClose();
    await this.#disconnect();
  }

  async #disconnect(): Promise<void> {
    const quorate = this.#quorate;
    this.#quorate = null;
    await quorate?.close();
  }
}
