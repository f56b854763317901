import {
  argument,
  type Caller,
  type CallOptions,
  type Clock,
  QuorateError,
  type ReadOptions,
  type Reply,
  type RequestId,
  type SessionLease,
  type Settled,
} from "@quorate/machine";
import { groupOf, type GroupMap } from "@quorate/ranges";
import { CALLER_ARGUMENTS } from "../arguments.ts";
import type { GroupMaps } from "./group-maps.ts";

/** Options of a {@link KeyCaller}. */
export interface KeyCallerOptions {
  readonly clock: Clock;
  readonly maps: GroupMaps;
  /** Default time limit of a call, in milliseconds. */
  readonly timeoutMs: number;
  /** The name of the keyed machine. */
  readonly machine: string;
  readonly key: string;
  /** Returns the client of a group. */
  client(group: number): Caller;
  settle(request: RequestId, options?: CallOptions): Promise<Settled>;
}

/**
 * Sends requests to the group that owns one key.
 *
 * The client's map of groups may be outdated. The group then refuses the request permanently, with
 * `WRONG_GROUP`. In this case, this class gets a newer map, and sends a new request to the right
 * group.
 */
export class KeyCaller implements Caller {
  readonly #options: KeyCallerOptions;

  constructor(options: KeyCallerOptions) {
    this.#options = options;
  }

  async call(machine: string, command: Uint8Array, options?: CallOptions): Promise<Reply> {
    argument.checkArguments("call", CALLER_ARGUMENTS.call, [machine, command, options]);
    return this.#ask(options, (client, remaining) => client.call(machine, command, remaining));
  }

  async read(machine: string, query: Uint8Array, options?: ReadOptions): Promise<Reply> {
    argument.checkArguments("read", CALLER_ARGUMENTS.read, [machine, query, options]);
    return this.#ask(options, (client, remaining) => client.read(machine, query, remaining));
  }

  watch(machine: string, request: (afterRevision: number) => Uint8Array, options?: CallOptions): AsyncIterable<Reply> {
    argument.checkArguments("watch", CALLER_ARGUMENTS.watch, [machine, request, options]);
    return this.#watch(machine, request, { ...options, timeoutMs: options?.timeoutMs ?? 0 });
  }

  async settle(request: RequestId, options?: CallOptions): Promise<Settled> {
    argument.checkArguments("settle", CALLER_ARGUMENTS.settle, [request, options]);
    return this.#options.settle(request, options);
  }

  async session(options?: CallOptions): Promise<SessionLease> {
    argument.checkArguments("session", CALLER_ARGUMENTS.session, [options]);
    return this.#ask(options, (client, remaining) => client.session(remaining));
  }

  async *#watch(
    machine: string,
    request: (afterRevision: number) => Uint8Array,
    options: CallOptions,
  ): AsyncGenerator<Reply, void> {
    const remaining = this.#limitTime(options);
    for (let map = await this.#findMap(remaining()); ;) {
      try {
        yield* this.#clientIn(map).watch(machine, request, remaining());
        return;
      } catch (error) {
        map = await this.#findNextMap(error, map, remaining());
      }
    }
  }

  async #ask<O extends CallOptions, T>(
    options: O | undefined,
    send: (client: Caller, remaining: O) => Promise<T>,
  ): Promise<T> {
    const remaining = this.#limitTime((options ?? {}) as O);
    // If the map is known, send the request without awaiting anything. So requests keep their
    // order.
    let map = this.#options.maps.find(this.#options.machine) ?? (await this.#findMap(remaining()));
    for (;;) {
      try {
        return await send(this.#clientIn(map), remaining());
      } catch (error) {
        map = await this.#findNextMap(error, map, remaining());
      }
    }
  }

  /**
   * Starts the time limit of one call, which all its requests share. Returns a function that
   * returns `options` with the remaining time.
   */
  #limitTime<O extends CallOptions>(options: O): () => O {
    const { clock, timeoutMs: defaultMs } = this.#options;
    const { timeoutMs = defaultMs } = options;
    if (timeoutMs === 0) return () => options;
    const endMs = clock.nowMs() + timeoutMs;
    return () => ({ ...options, timeoutMs: Math.max(1, Math.ceil(endMs - clock.nowMs())) });
  }

  #clientIn(map: GroupMap): Caller {
    const { machine, key, client } = this.#options;
    return client(groupOf(map, machine, key));
  }

  async #findMap(options: CallOptions): Promise<GroupMap> {
    const { maps, machine } = this.#options;
    return maps.find(machine) ?? maps.wait(machine, -1, options);
  }

  /**
   * If `error` is `WRONG_GROUP`, returns a newer map than `map`. Throws `error` if it is any other
   * error, or if there is no newer map in time.
   */
  async #findNextMap(error: unknown, map: GroupMap, options: CallOptions): Promise<GroupMap> {
    if (!(error instanceof QuorateError) || error.code !== "WRONG_GROUP") throw error;
    const { maps, machine } = this.#options;
    try {
      return await maps.wait(machine, map.version, options);
    } catch {
      throw error;
    }
  }
}
