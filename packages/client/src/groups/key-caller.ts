import { argument, type RequestId } from "@quorate/base";
import {
  type Caller,
  type CallOptions,
  endingWithCluster,
  isClusterReplaced,
  type ReadOptions,
  type Reply,
  type SessionLease,
  type Settled,
} from "@quorate/machine";
import { routingKeyOfRoom } from "@quorate/ranges";
import { CALLER_ARGUMENTS } from "../caller-arguments.ts";
import { type OptionsWithOrigin, ORIGIN } from "../requests/origin.ts";
import type { RangeRouter, SendInRange } from "./range-router.ts";

/** Options of a {@link KeyCaller}. */
export interface KeyCallerOptions {
  readonly router: RangeRouter;
  /** The name of the keyed machine. */
  readonly machine: string;
  readonly key: string;
  /** See `GroupCallers.callerOf`. */
  readonly endsWithClient: boolean;
  settle(request: RequestId, options?: CallOptions): Promise<Settled>;
}

/**
 * Sends requests to the group that owns one room.
 *
 * The room may have moved. Its old group then refuses the request permanently, with `WRONG_GROUP`, and
 * this class sends a new request to the new one.
 */
export class KeyCaller implements Caller {
  readonly #options: KeyCallerOptions;
  readonly #routingKey: string;

  constructor(options: KeyCallerOptions) {
    this.#options = options;
    this.#routingKey = routingKeyOfRoom(options.key);
  }

  /** Not `async`: passing on a promise would take three more microtasks for each call. */
  call(machine: string, command: Uint8Array, options?: CallOptions): Promise<Reply> {
    try {
      argument.checkArguments("call", CALLER_ARGUMENTS.call, [machine, command, options]);
    } catch (error) {
      return Promise.reject(error as Error);
    }
    return this.#ask(options, (client, _range, remaining) =>
      client.call(machine, command, this.#withOrigin(remaining)),
    );
  }

  async read(machine: string, query: Uint8Array, options?: ReadOptions): Promise<Reply> {
    argument.checkArguments("read", CALLER_ARGUMENTS.read, [machine, query, options]);
    return this.#ask(options, (client, _range, remaining) => client.read(machine, query, this.#withOrigin(remaining)));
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
    return this.#ask(options, (client, _range, remaining) => client.session(remaining));
  }

  async *#watch(
    address: string,
    request: (afterRevision: number) => Uint8Array,
    options: CallOptions,
  ): AsyncGenerator<Reply, void> {
    const { router, machine, endsWithClient } = this.#options;
    const remaining = router.limitTime(options);
    let range = await router.locate(machine, this.#routingKey, remaining());
    for (let refusals = 0; ; refusals++) {
      try {
        yield* router.callerOf(range.group, endsWithClient).watch(address, request, endingWithCluster(remaining()));
        return;
      } catch (error) {
        // Another group may have the room in the new cluster, and the old group may not exist there.
        if (isClusterReplaced(error)) range = await router.locate(machine, this.#routingKey, remaining());
        else range = await router.relocate(machine, this.#routingKey, range, error, refusals, remaining);
      }
    }
  }

  /** Rooms take turns, so that a busy one does not hold up the client's other rooms. */
  #withOrigin(options: ReadOptions): ReadOptions & OptionsWithOrigin {
    return { ...options, [ORIGIN]: { key: this.#options.key } };
  }

  #ask<O extends CallOptions, T>(options: O | undefined, send: SendInRange<O, T>): Promise<T> {
    const { router, machine, endsWithClient } = this.#options;
    return router.ask(machine, this.#routingKey, options, send, endsWithClient);
  }
}
