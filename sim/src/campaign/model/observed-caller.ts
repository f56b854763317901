import type { QuorateError, RequestId } from "@quorate/base";
import type { Caller, CallOptions, ReadLevel, ReadOptions, Reply, SessionLease, Settled } from "@quorate/machine";
import { NO_BYTES } from "@quorate/paxos";
import type { CallKind } from "../../world/facts/observer.ts";

/** Observes the calls of one client. */
export interface CallObserver {
  /**
   * Called before each call or read. Returns null if the client may make the call. Otherwise
   * returns a promise that rejects, which the client program gets as the result of the call.
   */
  rejectIfOmitted(): Promise<never> | null;
  /**
   * Called when a call begins. `message` is the encoded command or query; it is empty for a watch.
   * Returns the number of the call.
   */
  invoked(kind: CallKind, machine: string, level: ReadLevel | null, message: Uint8Array): number;
  answered(call: number, reply: Reply): void;
  /** Called when a command was applied. */
  commandApplied(machine: string, reply: Reply): void;
  /** Called when a query was answered. */
  queryAnswered(machine: string, query: Uint8Array, reply: Reply): void;
  failed(call: number, error: QuorateError): void;
  /** Called when a watch has delivered everything up to this revision. */
  watchDelivered(revision: number): void;
}

/**
 * A `Caller` that reports each call and its result to an observer before the client program sees
 * it.
 */
export class ObservedCaller implements Caller {
  readonly #inner: Caller;
  readonly #observer: CallObserver;

  constructor(inner: Caller, observer: CallObserver) {
    this.#inner = inner;
    this.#observer = observer;
  }

  call(machine: string, command: Uint8Array, options?: CallOptions): Promise<Reply> {
    const omitted = this.#observer.rejectIfOmitted();
    if (omitted !== null) return omitted;
    const call = this.#observer.invoked("call", machine, null, command);
    const report = (reply: Reply): void => this.#observer.commandApplied(machine, reply);
    return this.#reportResult(call, this.#inner.call(machine, command, options), report);
  }

  read(machine: string, query: Uint8Array, options?: ReadOptions): Promise<Reply> {
    const omitted = this.#observer.rejectIfOmitted();
    if (omitted !== null) return omitted;
    const call = this.#observer.invoked("read", machine, options?.level ?? "linearizable", query);
    const report = (reply: Reply): void => this.#observer.queryAnswered(machine, query, reply);
    return this.#reportResult(call, this.#inner.read(machine, query, options), report);
  }

  watch(machine: string, request: (afterRevision: number) => Uint8Array, options?: CallOptions): AsyncIterable<Reply> {
    this.#observer.invoked("watch", machine, null, NO_BYTES);
    const watch = this.#inner.watch(machine, request, options);
    return { [Symbol.asyncIterator]: () => this.#reportDeliveries(watch[Symbol.asyncIterator]()) };
  }

  #reportDeliveries(events: AsyncIterator<Reply, undefined>): AsyncIterator<Reply, undefined> {
    return {
      next: async () => {
        const result = await events.next();
        if (result.done !== true) this.#observer.watchDelivered(result.value.revision);
        return result;
      },
      return: () => events.return!(),
    };
  }

  settle(request: RequestId, options?: CallOptions): Promise<Settled> {
    return this.#inner.settle(request, options);
  }

  session(options?: CallOptions): Promise<SessionLease> {
    return this.#inner.session(options);
  }

  #reportResult(call: number, reply: Promise<Reply>, report: (reply: Reply) => void): Promise<Reply> {
    reply.then(
      (value) => {
        report(value);
        this.#observer.answered(call, value);
      },
      (error: QuorateError) => this.#observer.failed(call, error),
    );
    return reply;
  }
}
