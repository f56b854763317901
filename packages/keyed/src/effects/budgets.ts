import type { Channel } from "./channel.ts";
import { LOG } from "@quorate/machine";
import { type Exchange, type PendingEffect } from "./messages.ts";

/** All these limits decide results, so other values need a new version of the machine. */
const CHANNEL_EFFECTS_MAX = 1_000;
/** For one sender or target; in version 1, for the group. */
const EFFECTS_MAX = 10_000;
const BYTES_MAX = 32 << 20;
/** For the first hop of one exchange. Commands and timers get half of it, and later hops up to half more. */
const EXCHANGE_EFFECTS_MAX = 150_000;
const EXCHANGE_BYTES_MAX = 128 << 20;
/** The exchanges of a group share space for this many effects. */
const SHARED_EFFECTS = 2 * EXCHANGE_EFFECTS_MAX;
/** An exchange with fewer effects can always send, whatever others have piled up. */
const EXCHANGE_EFFECTS_MIN = 100;
/** For the appends of a group to one log, which also have `BYTES_MAX`. Those to all logs may be four times as many. */
const APPENDS_MAX = 100_000;
const ALL_LOGS_FACTOR = 4;

interface Account {
  effects: number;
  bytes: number;
  barriers: number;
}

const NOTHING: Readonly<Account> = { effects: 0, bytes: 0, barriers: 0 };

/** Counts the pending effects of a log by sender, target and exchange (rules 51 and 52), and appends apart (rule 75). */
export class Budgets {
  readonly #total: Account = { ...NOTHING };
  readonly #senders = new Map<string, Account>();
  readonly #targets = new Map<string, Account>();
  readonly #origins = new Map<string, Account>();
  readonly #allLogs: Account = { ...NOTHING };
  readonly #logs = new Map<string, Account>();

  /** Books an effect that is added (1) or removed (-1). */
  book(channel: Channel, effect: PendingEffect, sign: 1 | -1): void {
    if (channel.machine === LOG) {
      addTo(this.#allLogs, effect, sign);
      bookIn(this.#logs, channel.to, effect, sign);
      return;
    }
    addTo(this.#total, effect, sign);
    bookIn(this.#senders, channel.from, effect, sign);
    bookIn(this.#targets, channel.to, effect, sign);
    bookIn(this.#origins, effect.exchange?.origin ?? channel.from, effect, sign);
  }

  /** The largest part of its limit that a channel, its sender or its target uses. */
  loadOf(channel: Channel): number {
    if (channel.machine === LOG)
      return Math.max(appendLoadOf(this.#logs.get(channel.to)), appendLoadOf(this.#allLogs) / ALL_LOGS_FACTOR);
    return loadOf(channel.ids.length, this.#senders.get(channel.from), this.#targets.get(channel.to));
  }

  /**
   * Like `loadOf`, but without senders and targets that have a barrier. Their effects wait for deliveries from
   * another group, so holding those deliveries back for them would be a deadlock.
   */
  drainableLoadOf(channel: Channel): number {
    const [sender, target] = [this.#senders.get(channel.from), this.#targets.get(channel.to)].map((account) =>
      account?.barriers === 0 ? account : undefined,
    );
    return loadOf(sender === undefined ? 0 : channel.ids.length, sender, target);
  }

  /** The load in version 1, in which all channels of a group share one limit. */
  groupLoadOf(channel: Channel): number {
    return loadOf(channel.ids.length, this.#total, undefined);
  }

  exchangeSize(origin: string): number {
    return sizeOf(this.#origins.get(origin));
  }

  /**
   * An exchange may grow to the size of the space that is still free, so each further one finds some. The largest may
   * always grow to its own limit: otherwise many finite ones could fill the space together, and none would end.
   * That limit rises with each hop, so that effects which have filled it find space for those that they cause.
   */
  hasSpaceFor({ origin, hops }: Exchange): boolean {
    const size = this.exchangeSize(origin);
    if (size >= EXCHANGE_EFFECTS_MAX * (1.5 - 1 / (hops + 1))) return false;
    if (size < Math.max(EXCHANGE_EFFECTS_MIN, SHARED_EFFECTS - sizeOf(this.#total))) return true;
    for (const other of this.#origins.values()) if (sizeOf(other) > size) return false;
    return true;
  }
}

function bookIn(accounts: Map<string, Account>, name: string, effect: PendingEffect, sign: 1 | -1): void {
  let account = accounts.get(name);
  if (account === undefined) accounts.set(name, (account = { ...NOTHING }));
  addTo(account, effect, sign);
  if (account.effects === 0) accounts.delete(name);
}

function addTo(account: Account, { channel, bytes, awaits, exchange }: PendingEffect, sign: 1 | -1): void {
  account.effects += sign;
  account.bytes += sign * (channel.length + bytes.length + (exchange?.origin.length ?? 0));
  if (awaits !== null) account.barriers += sign;
}

function loadOf(length: number, one = NOTHING, other = NOTHING): number {
  return Math.max(
    length / CHANNEL_EFFECTS_MAX,
    Math.max(one.effects, other.effects) / EFFECTS_MAX,
    Math.max(one.bytes, other.bytes) / BYTES_MAX,
  );
}

function appendLoadOf({ effects, bytes } = NOTHING): number {
  return Math.max(effects / APPENDS_MAX, bytes / BYTES_MAX);
}

/** In effects, of which large ones count as several. */
function sizeOf({ effects, bytes } = NOTHING): number {
  return Math.max(effects, (bytes / EXCHANGE_BYTES_MAX) * EXCHANGE_EFFECTS_MAX);
}
