/**
 * Wraps a connection, so that the simulator sees each call that the user's code makes.
 *
 * A proxy follows a chain such as `q.room(accounts).at("ann").add(5)`, and keeps its text. A method that returns a
 * promise is a call. Any other that returns an object with methods continues the chain. So new parts of the client are
 * watched without a change here.
 */
import { type Caller, type MachineDefinition, machineNameOf, namesOf, type Reply, type Shape } from "@quorate/machine";
import { type Quorate, WATCH_QUERY } from "@quorate/sdk";
import { showMessage } from "../../world/facts/show-message.ts";
import { callWithinBudget } from "../platform/busy-loops.ts";
import { type CallSite, findCallSite } from "../platform/call-site.ts";
import { showTransactionPart } from "./show-transaction.ts";

/** One call, as its watcher sees it. */
export interface WatchedCall {
  /** Such as `kv.put("a", "1")`. */
  readonly text: string;
  /** The same without values, such as `kv.put`. */
  readonly shape: string;
  readonly site: CallSite;
  readonly values: readonly unknown[];
  /** Whether it sends a command, and returns once that is answered. */
  readonly isWrite: boolean;
  /** Whether it is known to return a promise, so that shrinking may fail it unsent. */
  readonly isOptional: boolean;
  readonly show: (result: unknown) => string;
}

/** Makes a call, by default with the arguments that the user has passed. */
export type Invoke = (values?: readonly unknown[]) => unknown;

export interface CallWatcher {
  /** Formats an argument or a result. */
  show(value: unknown): string;
  /** Runs a call that may be synchronous, and returns what the user's code gets. */
  run(call: WatchedCall, invoke: Invoke): unknown;
  /** Runs a function that the user has passed to a call. */
  runCallback(call: WatchedCall, values: readonly unknown[], invoke: () => unknown): Promise<unknown>;
}

interface Chain {
  text: string;
  readonly shape: string;
  /** Those of the room that the chain names. */
  readonly roomMethods: readonly string[];
  /** Those of the reducer that the chain names. */
  readonly named?: ReturnType<typeof namesOf> | undefined;
}

type Method = (...values: unknown[]) => unknown;

const WRITES = new Set(
  "add append call cancel commit compareAndSet delete deleteRange increment insert nextNumber put touch transact trim update".split(
    " ",
  ),
);
const OTHER_CALLS = new Set("acquire barrier count get range read tryAcquire withLock".split(" "));
const LEASE_CALLS = new Set(["lock.lease", "lock.extend", "lock.release", "lock.withdraw"]);
const TAKES_CALLBACK = new Set(["schedule", "transact", "withLock", "work"]);
const TAKES_DEFINITION = new Set(["actor", "keyed", "machine", "queue", "room", "table"]);
const TAKES_TRANSACTION_PARTS = /(?:^|\.)transaction\.(?:when|do|otherwise)$/u;
const CALLER_METHODS = ["call", "read", "watch", "settle", "session"] as const;

export class WatchedCalls {
  readonly #watcher: CallWatcher;
  readonly #machines: readonly MachineDefinition<Shape>[];
  readonly #chains = new WeakMap<object, Chain>();

  constructor(watcher: CallWatcher, machines: readonly MachineDefinition<Shape>[]) {
    this.#watcher = watcher;
    this.#machines = machines;
  }

  /** The result is a `Caller` too, which the option `machine` has promised. */
  wrap(quorate: Quorate): Quorate & Caller {
    const root = (text: string): Chain => ({ text, shape: text, roomMethods: [] });
    const { client } = quorate;
    const caller = Object.fromEntries(CALLER_METHODS.map((name) => [name, client[name].bind(client)]));
    const parts = {
      kv: this.#follow(quorate.kv, root("kv")),
      lock: this.#follow(quorate.lock, root("lock")),
      groups: client.groups,
    };
    return this.#follow({ ...quorate, ...(caller as unknown as Caller), ...parts }, root(""));
  }

  #follow<T extends object>(target: T, chain: Chain): T {
    if (Object.isFrozen(target)) return target;
    const proxy: T = new Proxy(target, {
      get: (_target, property) => {
        const member = Reflect.get(target, property) as Method;
        const name = property === WATCH_QUERY ? "watchQuery" : property;
        if (typeof member !== "function" || name === "constructor") return member;
        if (name === Symbol.asyncIterator) return () => this.#follow(member.call(target) as object, chain);
        if (typeof name === "symbol" || name === "return") return member.bind(target);
        const method: Method = (...values) => {
          const next = this.#extend(chain, name, values);
          const call = this.#describe(next, name, values, findCallSite(method));
          const result = callWithinBudget(call, () =>
            this.#watcher.run(call, (given = values) => member.apply(target, this.#withCallbacks(call, name, given))),
          );
          // A builder returns itself.
          if (result !== target) return this.#followResult(result, next);
          chain.text = next.text;
          return proxy;
        };
        if (!(WATCH_QUERY in member)) return method;
        const watch = (argument: unknown, ...rest: unknown[]): unknown =>
          (Reflect.get(proxy, WATCH_QUERY) as Method)([name, argument], ...rest);
        return Object.assign(method, { [WATCH_QUERY]: watch });
      },
    });
    this.#chains.set(proxy, chain);
    return proxy;
  }

  #followResult(result: unknown, chain: Chain): unknown {
    if (result instanceof Promise)
      return chain.shape === "replicate"
        ? result.then((replica: object) => this.#follow(replica, { ...chain, text: "replica" }))
        : result;
    return typeof result === "object" && result !== null && !Array.isArray(result)
      ? this.#follow(result, chain)
      : result;
  }

  #extend({ text, shape, roomMethods, named }: Chain, name: string, values: readonly unknown[]): Chain {
    const join = (start: string, rest: string): string => (start === "" ? rest : `${start}.${rest}`);
    if (TAKES_DEFINITION.has(name) && (shape === "" || shape === "tx")) {
      const { name: own = name, methods = {} } = (values[0] ?? {}) as {
        readonly name?: string;
        readonly methods?: object;
      };
      return {
        text: join(text, own),
        shape: join(shape, own),
        roomMethods: Object.keys(methods),
        named: namesOf({ name: own, ...(values[0] as object) }),
      };
    }
    const show = (value: unknown): string => this.#show(value);
    const takesParts = TAKES_TRANSACTION_PARTS.test(join(shape, name));
    const shown = (name === "replicate" || name === "seed" ? values.slice(0, 1) : values)
      .map((value) => (takesParts ? showTransactionPart(value, show) : show(value)))
      .filter((each) => each !== "");
    return { text: join(text, `${name}(${shown.join(", ")})`), shape: join(shape, name), roomMethods, named };
  }

  #describe(
    { text, shape, roomMethods, named }: Chain,
    name: string,
    values: readonly unknown[],
    site: CallSite,
  ): WatchedCall {
    const isBuffered = shape.startsWith("tx.") || shape === "atomic.call";
    const isQuery = named?.queries.includes(name) === true;
    const isCommand = named?.commands.includes(name) === true || (shape.includes(".at.") && roomMethods.includes(name));
    const isWrite = !isBuffered && !isQuery && (isCommand || WRITES.has(name));
    const isOther = isQuery || OTHER_CALLS.has(name) || LEASE_CALLS.has(shape);
    const isOptional = (isWrite || (!isBuffered && isOther)) && !site.isIndirect;
    const show = (result: unknown): string => this.#watcher.show(name === "next" ? yieldedBy(result) : result);
    const call = { text, shape, site, values, isWrite, isOptional, show };
    if (shape !== "call" && shape !== "read") return call;
    const [address, bytes] = values as [string, Uint8Array];
    const [sent, got] = shape === "call" ? (["command", "result"] as const) : (["query", "answer"] as const);
    return {
      ...call,
      text: `${machineNameOf(address)}.${shape}(${showMessage(this.#machines, address, sent, bytes)})`,
      isOptional: true,
      show: (reply) => showMessage(this.#machines, address, got, (reply as Reply).bytes),
    };
  }

  #withCallbacks(call: WatchedCall, name: string, values: readonly unknown[]): unknown[] {
    return values.map((value) => {
      if (typeof value !== "function" || !TAKES_CALLBACK.has(name)) return value;
      // A transaction notices a missing `await` by the moment at which its function returns.
      if (name === "transact")
        return (tx: object) => (value as Method)(this.#follow(tx, { text: "tx", shape: "tx", roomMethods: [] }));
      return (...given: unknown[]) => this.#watcher.runCallback(call, given, () => (value as Method)(...given));
    });
  }

  #show(value: unknown): string {
    if (typeof value === "function") return "…";
    return value === undefined ? "" : (this.#chains.get(value as object)?.text ?? this.#watcher.show(value));
  }
}

function yieldedBy(step: unknown): unknown {
  const { done, value } = step as IteratorResult<unknown, unknown>;
  return done === true ? undefined : value;
}
