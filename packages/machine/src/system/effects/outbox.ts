import { DueKeys } from "@quorate/base";
import type { Effect, EffectId, Failure, PendingEffect } from "./messages.ts";

/** These limits decide results, so other values need a new version of the machine. */
const EFFECTS_MAX = 10_000;
const BYTES_MAX = 32 << 20;
const CHANNEL_EFFECTS_MAX = 1_000;

/** The effects that a log has not delivered yet. Only the first of a channel can have failed. */
export class Outbox {
  lastId = 0;
  /** By id, in ascending order. */
  readonly #effects = new Map<number, PendingEffect>();
  readonly #channels = new Map<string, number[]>();
  #bytes = 0;
  /** Each channel is in one of these three, by its first effect. The order of the sets is not replicated. */
  readonly fresh: Set<string> = new Set();
  readonly retrying: Set<string> = new Set();
  readonly #waiting = new DueKeys();

  get size(): number {
    return this.#effects.size;
  }

  get failedCount(): number {
    return this.#channels.size - this.fresh.size;
  }

  get(id: number): PendingEffect | undefined {
    return this.#effects.get(id);
  }

  values(): IterableIterator<PendingEffect> {
    return this.#effects.values();
  }

  /** The ids of the effects of each channel, in ascending order. */
  get channels(): ReadonlyMap<string, readonly number[]> {
    return this.#channels;
  }

  /** Whether the group, or a channel of `effects`, has reached `factor` times its limit. */
  isFull(effects: readonly Effect[], factor: number): boolean {
    return (
      this.size >= factor * EFFECTS_MAX ||
      this.#bytes >= factor * BYTES_MAX ||
      effects.some(({ channel }) => (this.#channels.get(channel)?.length ?? 0) >= factor * CHANNEL_EFFECTS_MAX)
    );
  }

  /** A restore or a failover raises the revision, and so keeps the ids of lost effects from being used again. */
  add({ channel, bytes }: Effect, awaits: EffectId | null, revision: number): number {
    this.lastId = Math.max(this.lastId + 1, revision);
    this.restore({ id: this.lastId, channel, bytes, awaits, failures: 0, reason: "", retryMs: 0 });
    return this.lastId;
  }

  restore(effect: PendingEffect): void {
    this.#effects.set(effect.id, effect);
    this.#bytes += sizeOf(effect);
    const ids = this.#channels.get(effect.channel);
    if (ids !== undefined) return void ids.push(effect.id);
    this.#channels.set(effect.channel, [effect.id]);
    this.#index(effect);
  }

  remove(id: number): void {
    const effect = this.#effects.get(id)!;
    const ids = this.#channels.get(effect.channel)!;
    this.#unindex(this.#effects.get(ids[0]!)!);
    ids.splice(ids.indexOf(id), 1);
    this.#effects.delete(id);
    this.#bytes -= sizeOf(effect);
    if (ids.length === 0) this.#channels.delete(effect.channel);
    else this.#index(this.#effects.get(ids[0]!)!);
  }

  /** Removes an effect, if it is still there, and those before it in its channel. */
  removeUpTo(last: number): void {
    const effect = this.#effects.get(last);
    if (effect === undefined) return;
    for (const id of this.#channels.get(effect.channel)!.filter((each) => each <= last)) this.remove(id);
  }

  fail({ id, reason, pauseMs }: Failure, logTimeMs: number): void {
    const effect = this.#effects.get(id);
    if (effect === undefined || this.#channels.get(effect.channel)![0] !== id) return;
    this.#replace({ ...effect, failures: effect.failures + 1, reason, retryMs: logTimeMs + pauseMs });
  }

  /** Ends the pause of a failed effect. */
  release(id: number): void {
    this.#replace({ ...this.#effects.get(id)!, retryMs: 0 });
  }

  dueMs(): number {
    return this.#waiting.dueMs();
  }

  releaseDue(logTimeMs: number): void {
    for (const channel of this.#waiting.readDue(logTimeMs, Infinity)) this.release(this.#channels.get(channel)![0]!);
  }

  #replace(first: PendingEffect): void {
    this.#unindex(this.#effects.get(first.id)!);
    this.#effects.set(first.id, first);
    this.#index(first);
  }

  #index({ channel, failures, retryMs }: PendingEffect): void {
    if (retryMs > 0) this.#waiting.add(channel, retryMs);
    else (failures === 0 ? this.fresh : this.retrying).add(channel);
  }

  #unindex({ channel, failures, retryMs }: PendingEffect): void {
    if (retryMs > 0) this.#waiting.remove(channel, retryMs);
    else (failures === 0 ? this.fresh : this.retrying).delete(channel);
  }
}

function sizeOf({ channel, bytes }: Effect): number {
  return channel.length + bytes.length;
}
