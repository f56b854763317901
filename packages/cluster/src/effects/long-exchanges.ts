import type { Clock } from "@quorate/base";
import { type Backlog, isInLongExchange, type PendingEffect } from "@quorate/keyed";
import { nameEnds, nameRoom } from "./effect-calls.ts";

/** An effect waits 1 ms for this many hops before it. So 10,000 hops take a minute, and a million take six days. */
const HOPS_PER_MS = 1_000;
const PAUSE_MS_MAX = 1_000;
/** A wide exchange makes few hops, so it is also named once its hops times its size reach this. */
const WIDE_EFFECTS = 100_000;
/** Longer than the pause of an effect that waits for space. */
const NAMED_MS = 10_000;
const NAMED_MAX = 5;

/** How long the effects of one channel wait before they are sent together. */
export function slowdownMs(run: readonly PendingEffect[]): number {
  const hops = run.reduce((sum, { exchange }) => sum + (exchange?.hops ?? 0), 0);
  return isInLongExchange(run[0]!) ? Math.min(PAUSE_MS_MAX, Math.floor(hops / HOPS_PER_MS)) : 0;
}

/** Names the exchanges that may be endless. Their effects pass from group to group, so it remembers them for a while. */
export class LongExchanges {
  readonly #clock: Clock;
  /** By origin, the least recent first. */
  readonly #seen = new Map<string, { readonly effect: PendingEffect; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Must be called for the effects that are sent. */
  note(effect: PendingEffect, { exchangeSize }: Backlog): void {
    const { exchange } = effect;
    if (exchange === undefined || (!isInLongExchange(effect) && exchange.hops * exchangeSize < WIDE_EFFECTS)) return;
    this.#seen.delete(exchange.origin);
    this.#seen.set(exchange.origin, { effect, atMs: this.#clock.nowMs() });
    if (this.#seen.size > NAMED_MAX) this.#seen.delete(this.#seen.keys().next().value!);
  }

  /** One line for each. */
  describe(): string[] {
    return [...this.#seen].flatMap(([origin, { effect, atMs }]) => {
      if (this.#clock.nowMs() - atMs > NAMED_MS) return [];
      const at = origin.indexOf("@");
      const [from, to] = nameEnds(effect.channel);
      const start = nameRoom(origin.slice(0, at), origin.slice(at + 1));
      return [
        `the exchange that began at ${start} may be endless: hop ${effect.exchange!.hops} goes from ${from} to ${to}`,
      ];
    });
  }
}
