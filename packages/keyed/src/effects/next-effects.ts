/** Chooses the effects that the leader sends next (rule 53). The choice is not replicated. */
import { Knob } from "@quorate/base";
import { LOG } from "@quorate/machine";
import { hasKey } from "@quorate/ranges";
import type { Channel } from "./channel.ts";
import { type NextQuery, type PendingEffect } from "./messages.ts";
import type { Outbox } from "./outbox.ts";

/** The effects of one channel that are sent together. */
const RUN_EFFECTS_MAX = new Knob("effects.runMax", 32);
/** From this many hops on, an exchange is slowed. */
const LONG_HOPS = new Knob("effects.longHops", 100);

export function isInLongExchange({ exchange }: PendingEffect): boolean {
  return exchange !== undefined && exchange.hops >= LONG_HOPS.value;
}

/** The lane in which a channel waits before `first` is sent; null if it need not wait. */
export function waitingLaneOf(first: PendingEffect): string | null {
  if (first.awaits !== null) return `barriers for group ${first.awaits.group}`;
  return isInLongExchange(first) ? "long exchanges" : null;
}

/** Fresh and failed channels each have the limit, and alternate, so that neither kind holds up the other. */
export function* nextEffects(outbox: Outbox, query: NextQuery): Generator<PendingEffect> {
  const { limit, fullSpans, fullLanes } = query;
  const busy = new Set(query.busy);
  const isReady = ({ ids, machine, routingKey }: Channel): boolean =>
    !fullSpans.some((span) => span.machine === machine && hasKey(span, routingKey)) &&
    !busy.has(ids[0]!) &&
    (fullLanes.length === 0 || !fullLanes.includes(waitingLaneOf(outbox.get(ids[0]!)!) ?? ""));
  const fresh = chooseFairly(outbox.fresh, isReady, limit);
  const retrying = chooseFairly(outbox.retrying, isReady, limit);
  for (let index = 0; index < Math.max(fresh.length, retrying.length); index++) {
    const ids = [retrying[index]?.ids.slice(0, 1) ?? [], runOf(fresh[index])];
    for (const id of ids.flat()) yield outbox.get(id)!;
  }
}

/** The leader asks for the appends of a channel separately, because it sends far more of them at once. */
function runOf(channel: Channel | undefined): readonly number[] {
  return channel?.ids.slice(0, channel.machine === LOG ? 1 : RUN_EFFECTS_MAX.value) ?? [];
}

/** Takes the oldest channels, but a second one of a sender, an exchange or a target only after the first of all others. */
function chooseFairly(channels: Iterable<Channel>, isReady: (channel: Channel) => boolean, limit: number): Channel[] {
  const [senders, targets] = [new Set<string>(), new Set<string>()];
  const firsts: Channel[] = [];
  const others: Channel[] = [];
  for (const channel of channels) {
    if (firsts.length >= limit) break;
    const isFirst = !senders.has(channel.origin) && !senders.has(channel.from) && !targets.has(channel.to);
    if ((!isFirst && others.length >= limit) || !isReady(channel)) continue;
    (isFirst ? firsts : others).push(channel);
    if (!isFirst) continue;
    senders.add(channel.origin).add(channel.from);
    targets.add(channel.to);
  }
  return [...firsts, ...others].slice(0, limit);
}
