import { backoffMs, type Clock, type Code, isLaterRefusal, nextBackoffMs, QuorateError } from "@quorate/base";
import type { Caller, CallOptions } from "@quorate/machine";
import { hasKey, hintsOfMap, KEYSPACE_MACHINE, type RangeHint, type Span } from "@quorate/ranges";
import { limitCall, shareTimeLimit } from "../retry/limit-call.ts";
import { limitWait } from "../retry/limit-wait.ts";
import type { GroupMaps } from "./group-maps.ts";
import { locateCodecs } from "./locate-messages.ts";
import { RangeCache } from "./range-cache.ts";

/** Options of a {@link RangeRouter}. */
export interface RangeRouterOptions {
  readonly clock: Clock;
  /** Default time limit of a call, in milliseconds. */
  readonly timeoutMs: number;
  readonly maps: GroupMaps;
  /** Sends the node request `LOCATE_TOPIC` to any node. */
  askToLocate(request: Uint8Array, options: CallOptions): Promise<Uint8Array>;
  callerOf(group: number, endsWithClient: boolean): Caller;
  noteRevision(group: number, revision: number): void;
}

/** Sends one request for keys of `range`, with the time that is left. */
export type SendInRange<O, T> = (caller: Caller, range: RangeHint, remaining: O) => Promise<T>;

/** Time limit of the first request to a node, which gives up earlier. It doubles whenever it was too short. */
const LOOKUP_TIMEOUT_MS = 3_000;
/** For this long, a lookup waits for an earlier one at the same position, whose answer may serve both. */
const SHARE_MS = 100;
const POSITION_LENGTH = 4;
const PAUSE_MS_MAX = 200;
/** Errors of a lookup after which another one is useless. */
const FINAL: ReadonlySet<Code> = new Set<Code>([
  "ABORTED",
  "BAD_COMMAND",
  "CLOSED",
  "DENIED",
  "NOT_ACTIVE",
  "TOO_LARGE",
  "UNKNOWN_MACHINE",
  "WRONG_CLUSTER",
]);

/**
 * Finds the groups of routing keys, and caches their ranges. Rooms begin with the ranges of the group map,
 * keyspaces with none. Hints may be outdated: the group then refuses with `WRONG_GROUP`.
 */
export class RangeRouter {
  readonly #options: RangeRouterOptions;
  readonly #caches = new Map<string, RangeCache>([[KEYSPACE_MACHINE, new RangeCache()]]);
  /** By machine and position: resolves when the running lookup has ended, or is no longer worth the wait. */
  readonly #lookups = new Map<string, Promise<void>>();
  #isAskingForLater = false;

  constructor(options: RangeRouterOptions) {
    this.#options = options;
  }

  /** Returns the cached range of a key; null if there is none. */
  find(machine: string, key: string): RangeHint | null {
    return this.#findCache(machine)?.find(key) ?? null;
  }

  /** Returns the range of a key, from the cache if possible. */
  async locate(machine: string, key: string, options: CallOptions = {}): Promise<RangeHint> {
    const remaining = this.limitTime(options);
    if (this.#findCache(machine) === null) await this.#options.maps.wait(machine, -1, options);
    return this.find(machine, key) ?? this.#lookUp(machine, key, -1, remaining);
  }

  /** Returns the ranges that overlap `span`, uncut and in ascending order. Each begins at the end of the last. */
  async owners(machine: string, span: Span, options: CallOptions = {}): Promise<readonly RangeHint[]> {
    const remaining = this.limitTime(options);
    const ranges: RangeHint[] = [];
    for (let from = span.from; from < span.end; from = ranges.at(-1)!.end) {
      const range = this.find(machine, from) ?? (await this.locate(machine, from, remaining()));
      // A lookup may have changed the bounds of the ranges before.
      ranges.push(ranges.length === 0 ? range : { ...range, from });
    }
    return ranges;
  }

  /** Drops all hints. Must be called when the client continues in another cluster, which may have other groups. */
  forget(): void {
    this.#caches.clear();
    this.#caches.set(KEYSPACE_MACHINE, new RangeCache());
  }

  /** Drops a hint after `WRONG_GROUP`. The next `locate` in it asks a node. */
  refused(machine: string, range: RangeHint): void {
    this.#findCache(machine)?.refuse(range);
  }

  /**
   * Returns a newer range of `key` than `range`, whose group has answered `error`. Other keys keep the
   * hint, because a move takes only a slice at a time.
   *
   * @param refusals - the number of earlier refusals of this call.
   * @throws `error`, unless it is `WRONG_GROUP`; and the error of the lookup if no node names the owner in time.
   */
  async relocate(
    machine: string,
    key: string,
    range: RangeHint,
    error: unknown,
    refusals: number,
    remaining: () => CallOptions,
  ): Promise<RangeHint> {
    if (!(error instanceof QuorateError) || error.code !== "WRONG_GROUP") throw error;
    if (refusals > 1) await this.#pause(refusals, remaining());
    return this.#lookUp(machine, key, range.revision, remaining);
  }

  /**
   * Calls `send` for the range of `key`, and again after each `WRONG_GROUP`, within one time limit. If the
   * range is cached, the first call is synchronous, so requests keep their order.
   */
  async ask<O extends CallOptions, T>(
    machine: string,
    key: string,
    options: O | undefined,
    send: SendInRange<O, T>,
    endsWithClient: boolean = false,
  ): Promise<T> {
    const remaining = this.limitTime((options ?? {}) as O);
    let range = this.find(machine, key) ?? (await this.locate(machine, key, remaining()));
    for (let refusals = 0; ; refusals++) {
      try {
        return await send(this.#options.callerOf(range.group, endsWithClient), range, remaining());
      } catch (error) {
        range = await this.relocate(machine, key, range, error, refusals, remaining);
      }
    }
  }

  /** Returns the caller of a group. It does not check its arguments. */
  callerOf(group: number, endsWithClient: boolean = false): Caller {
    return this.#options.callerOf(group, endsWithClient);
  }

  /** Later watches, and reads of level `session`, see this revision of the group or a later one. */
  noteRevision(group: number, revision: number): void {
    this.#options.noteRevision(group, revision);
  }

  /** Starts the time limit of a call. The result returns `options` with the time that is left. */
  limitTime<O extends CallOptions>(options: O): () => O {
    return shareTimeLimit(this.#options.clock, options, this.#options.timeoutMs);
  }

  /** Returns null for rooms while no map is known. */
  #findCache(machine: string): RangeCache | null {
    const known = this.#caches.get(machine);
    if (known !== undefined) return known;
    const map = this.#options.maps.find(machine);
    if (map === null) return null;
    const cache = new RangeCache();
    this.#caches.set(machine, cache);
    for (const hint of hintsOfMap(map, machine)) this.#add(cache, hint, -1);
    return cache;
  }

  #add(cache: RangeCache, hint: RangeHint, confirmedAt: number): void {
    cache.add(hint, confirmedAt);
    if (hint.revision > 0) this.noteRevision(hint.group, hint.revision);
  }

  /** Asks nodes, unless another lookup brings a hint for `key` above the revision `outdated`. */
  async #lookUp(machine: string, key: string, outdated: number, remaining: () => CallOptions): Promise<RangeHint> {
    const name = `${key.slice(0, POSITION_LENGTH)} ${machine}`;
    await this.#joinLookup(machine, name, remaining());
    const known = this.find(machine, key);
    if (known !== null && known.revision > outdated) return known;
    const lookup = this.#askUntilFound(machine, key, remaining());
    if (!this.#lookups.has(name)) this.#share(name, lookup);
    return lookup;
  }

  /** Waits for the lookup of another call, if there is one. Its limits are not those of this call. */
  #joinLookup(machine: string, name: string, options: CallOptions): Promise<void> | undefined {
    const shared = this.#lookups.get(name);
    if (shared === undefined) return undefined;
    const { clock, timeoutMs: defaultMs } = this.#options;
    const { timeoutMs = defaultMs, signal } = options;
    return limitWait(clock, timeoutMs, signal, shared, (code, why) =>
      notFound(machine, new QuorateError(code, `A lookup ended: ${why}.`, { outcome: "not-applied" })),
    );
  }

  #share(name: string, lookup: Promise<unknown>): void {
    const shared = new Promise<void>((resolve) => {
      const end = (): void => {
        cancel();
        if (this.#lookups.get(name) === shared) this.#lookups.delete(name);
        resolve();
      };
      const cancel = this.#options.clock.after(SHARE_MS, end);
      lookup.then(end, end);
    });
    this.#lookups.set(name, shared);
  }

  async #askUntilFound(machine: string, key: string, options: CallOptions): Promise<RangeHint> {
    const { clock, timeoutMs: defaultMs } = this.#options;
    const { timeoutMs = defaultMs } = options;
    const endMs = timeoutMs === 0 ? Infinity : clock.nowMs() + timeoutMs;
    const within = (msMax: number): CallOptions => ({
      ...options,
      timeoutMs: Math.max(1, Math.min(msMax, Math.ceil(endMs - clock.nowMs()))),
    });
    for (let tries = 0, lookupMs = LOOKUP_TIMEOUT_MS; ; tries++) {
      const beganMs = clock.nowMs();
      try {
        await this.#askNode(machine, key, within(lookupMs));
        const range = this.find(machine, key);
        if (range !== null) return range;
        throw new QuorateError("DEADLINE", "The keys are moving, and the nodes name an earlier owner.", {
          outcome: "not-applied",
        });
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        // A watch has no time limit, and follows its keys through a later refusal.
        if (FINAL.has(error.code) && !(endMs === Infinity && isLaterRefusal(error))) throw notFound(machine, error);
        if (clock.nowMs() + 1 >= beganMs + lookupMs) lookupMs = nextBackoffMs(lookupMs);
        if (clock.nowMs() + pauseMsAfter(tries) >= endMs) {
          if (timeoutMs < LOOKUP_TIMEOUT_MS) this.#askForLaterCalls(machine, key);
          throw notFound(machine, error);
        }
      }
      await this.#pause(tries, within(Infinity));
    }
  }

  /** Otherwise, calls whose time limit is shorter than a lookup, as between sites, would never find a range that has moved. */
  #askForLaterCalls(machine: string, key: string): void {
    if (this.#isAskingForLater) return;
    this.#isAskingForLater = true;
    // The call has failed with its own error, and the next one will ask again.
    const end = (): void => void (this.#isAskingForLater = false);
    this.#askNode(machine, key, { timeoutMs: LOOKUP_TIMEOUT_MS }).then(end, end);
  }

  async #askNode(machine: string, key: string, options: CallOptions): Promise<void> {
    const { maps, askToLocate } = this.#options;
    const cache = this.#findCache(machine);
    if (cache === null) {
      // The cluster was replaced during this lookup.
      await maps.wait(machine, -1, options);
      return;
    }
    const isFresh = cache.knows(key);
    const confirmedAt = isFresh ? cache.time : -1;
    const answer = await askToLocate(locateCodecs.request.encode({ machine, key, isFresh }), options);
    const hint = locateCodecs.answer.decode(answer);
    if (!hasKey(hint, key))
      throw new QuorateError("BAD_COMMAND", "A node has named another range.", { outcome: "not-applied" });
    this.#add(cache, hint, confirmedAt);
  }

  #pause(tries: number, { signal }: CallOptions): Promise<void> {
    return new Promise((resolve, reject) => {
      limitCall(this.#options.clock, pauseMsAfter(tries), signal, (code, why) =>
        code === "DEADLINE"
          ? resolve()
          : reject(new QuorateError(code, `A lookup ended: ${why}.`, { outcome: "not-applied" })),
      );
    });
  }
}

function pauseMsAfter(tries: number): number {
  return backoffMs(2, tries, PAUSE_MS_MAX);
}

function notFound(machine: string, cause: QuorateError): QuorateError {
  const what = machine === KEYSPACE_MACHINE ? "a keyspace" : `machine "${machine}"`;
  const message = `The group with the keys of ${what} was not found. ${cause.message}`;
  return new QuorateError(cause.code, message, { outcome: "not-applied", detail: cause.detail, cause });
}
