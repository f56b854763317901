import { DueKeys } from "@quorate/base";
import { type Effect, LOG } from "@quorate/machine";
import { Budgets } from "./budgets.ts";
import { type Channel, channelNameOf, emptyChannel } from "./channel.ts";
import { type EffectId, type Exchange, type Failure, type PendingEffect } from "./messages.ts";

/** The effects that a log has not delivered yet. Only the first of a channel can have failed. */
export class Outbox {
  lastId = 0;
  /** By id, in ascending order. */
  readonly #effects = new Map<number, PendingEffect>();
  readonly #channels = new Map<string, Channel>();
  readonly budgets: Budgets = new Budgets();
  /** Each channel is in one of these three, by its first effect. The order of the sets is not replicated. */
  readonly fresh: Set<Channel> = new Set();
  readonly retrying: Set<Channel> = new Set();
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

  get channels(): ReadonlyMap<string, Channel> {
    return this.#channels;
  }

  /** Returns an empty channel, which is not stored, if there are no effects in it. */
  channelFor(effect: Pick<Effect, "channel">): Channel {
    const name = channelNameOf(effect);
    return this.#channels.get(name) ?? emptyChannel(name);
  }

  /** A restore or a failover raises the revision, and so keeps the ids of lost effects from being used again. */
  add(effect: Effect, awaits: EffectId | null, revision: number, cause?: Exchange): number {
    const { channel, bytes } = effect;
    // An append causes nothing, so it belongs to no exchange.
    const exchange = cause !== undefined && this.channelFor(effect).machine === LOG ? undefined : cause;
    this.lastId = Math.max(this.lastId + 1, revision);
    this.restore({ id: this.lastId, channel, bytes, awaits, failures: 0, reason: "", retryMs: 0, exchange });
    return this.lastId;
  }

  restore(effect: PendingEffect): void {
    const channel = this.channelFor(effect);
    this.#effects.set(effect.id, effect);
    this.budgets.book(channel, effect, 1);
    if (channel.ids.push(effect.id) > 1) return;
    this.#channels.set(channel.name, channel);
    this.#index(effect);
  }

  remove(id: number): void {
    const channel = this.channelFor(this.#effects.get(id)!);
    this.#take(channel, (ids) => ids.splice(ids.lastIndexOf(id), 1));
  }

  /** Removes an effect, if it is still there, and those before it in its channel. */
  removeUpTo(last: number): void {
    const effect = this.#effects.get(last);
    if (effect === undefined) return;
    const channel = this.channelFor(effect);
    this.#take(channel, (ids) => ids.splice(0, ids.indexOf(last) + 1));
  }

  /** Removes some effects of a channel. */
  removeAll(channel: Channel, unwanted: readonly number[]): void {
    const isUnwanted = new Set(unwanted);
    this.#take(channel, (ids) => {
      for (const id of ids.splice(0)) if (!isUnwanted.has(id)) ids.push(id);
      return unwanted;
    });
  }

  fail({ id, reason, pauseMs }: Failure, logTimeMs: number): void {
    const effect = this.#effects.get(id);
    if (effect === undefined || this.channelFor(effect).ids[0] !== id) return;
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
    for (const channel of this.#waiting.readDue(logTimeMs, Infinity))
      this.release(this.#channels.get(channel)!.ids[0]!);
  }

  /** @param cut - removes ids from the list, and returns them. */
  #take(channel: Channel, cut: (ids: number[]) => readonly number[]): void {
    const { ids } = channel;
    const first = this.#effects.get(ids[0]!)!;
    this.#unindex(first);
    for (const id of cut(ids)) {
      this.budgets.book(channel, this.#effects.get(id)!, -1);
      this.#effects.delete(id);
    }
    if (ids.length === 0) this.#channels.delete(channel.name);
    else this.#index(this.#effects.get(ids[0]!)!);
  }

  #replace(first: PendingEffect): void {
    this.#unindex(this.#effects.get(first.id)!);
    this.#effects.set(first.id, first);
    this.#index(first);
  }

  #index(first: PendingEffect): void {
    const { failures, retryMs, exchange } = first;
    const channel = this.channelFor(first);
    channel.origin = exchange?.origin ?? channel.from;
    if (retryMs > 0) this.#waiting.add(channel.name, retryMs);
    else (failures === 0 ? this.fresh : this.retrying).add(channel);
  }

  #unindex(first: PendingEffect): void {
    const { failures, retryMs } = first;
    const channel = this.channelFor(first);
    if (retryMs > 0) this.#waiting.remove(channel.name, retryMs);
    else (failures === 0 ? this.fresh : this.retrying).delete(channel);
  }
}
