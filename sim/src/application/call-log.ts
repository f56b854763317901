import { type Clock, QuorateError, showData } from "@quorate/base";
import type { Atomic, Quorate, Transaction } from "@quorate/sdk";

export interface LoggedCall {
  /** Stays the same when other calls are left out. */
  readonly id: string;
  line: string;
}

/** Dates and fractions in a command probably come from a clock, and differ between runs. */
const TIMES = /\d{10,}(?:\.\d+)?|\d+\.\d+/gu;

type Method = (...values: never[]) => unknown;

/** Records the commands and transactions of the clients in one run, and leaves out those that shrinking has removed. */
export class CallLog {
  readonly calls: LoggedCall[] = [];
  readonly #kept: ReadonlySet<string> | null;
  readonly #nowMs: () => number;
  readonly #counts = new Map<string, number>();
  readonly #names = new WeakMap<object, string>();

  constructor(kept: readonly string[] | null, nowMs: () => number) {
    this.#kept = kept === null ? null : new Set(kept);
    this.#nowMs = nowMs;
  }

  wrap(quorate: Quorate, client: number, clock: Clock): Quorate {
    const send = <T>(what: string, run: () => Promise<T>, details?: () => string): Promise<T> =>
      this.#send(`client ${client}: ${what}`, clock, run, details);
    const logCalls = <T extends { call: Method }>(target: T, name: string): T => {
      this.#names.set(target, name);
      const { call } = target;
      const logged: Method = (...values) =>
        send(`${name}.call(${showData(values[0])})`, () => call(...values) as Promise<unknown>);
      return Object.assign(target, { call: logged });
    };
    return {
      ...quorate,
      machine: (definition) => logCalls(quorate.machine(definition), definition.name),
      keyed(definition) {
        const rooms = quorate.keyed(definition);
        return { ...rooms, at: (key) => logCalls(rooms.at(key), `${definition.name}.at(${showData(key)})`) };
      },
      room(room) {
        const rooms = quorate.room(room);
        const at: typeof rooms.at = (id, options) => {
          const handle = rooms.at(id, options);
          const methods = { ...handle } as Record<string, Method>;
          for (const name of Object.keys(room.methods)) {
            const logged: Method = (...values) =>
              send(`${room.name}.at(${showData(id)}).${name}(${showAll(values)})`, async () =>
                methods[name]!(...values),
              );
            Object.assign(handle, { [name]: logged });
          }
          return handle;
        };
        return { ...rooms, at };
      },
      atomic: () => {
        const atomic: Atomic = quorate.atomic();
        const { commit } = atomic;
        let parts = "";
        for (const method of ["call", "when", "do", "otherwise"] as const)
          spy(atomic, method, (target, ...rest) => (parts += `.${method}(${this.#nameOf(target)}, ${showAll(rest)})`));
        atomic.commit = (options) => send(`atomic()${parts}`, () => commit(options));
        return atomic;
      },
      transact: (run, options) => {
        let steps: string[] = [];
        const runLogged = (transaction: Transaction): ReturnType<typeof run> =>
          run(this.#logSteps(transaction, (steps = [])));
        return send(
          "transact",
          () => quorate.transact(runLogged, options),
          () => `(${steps.join("; ")})`,
        );
      },
    };
  }

  #logSteps(transaction: Transaction, steps: string[]): Transaction {
    const noteCalls = <View extends object>(view: View, name: string, methods: readonly string[]): View => {
      for (const method of methods)
        spy(view, method, (...values) => steps.push(`${name}.${method}(${showAll(values)})`));
      return view;
    };
    return {
      room: (room) => ({
        at: (id) =>
          noteCalls(transaction.room(room).at(id), `${room.name}.at(${showData(id)})`, [
            "read",
            ...Object.keys(room.methods),
          ]),
      }),
      table: (table) => ({
        at: (tenant) =>
          noteCalls(transaction.table(table).at(tenant), `${table.name}.at(${showData(tenant)})`, [
            "get",
            "put",
            "delete",
          ]),
      }),
      queue: (queue) => noteCalls(transaction.queue(queue), queue.name, ["add"]),
      in: (target) => {
        const view = transaction.in(target);
        if (this.#names.has(target)) noteCalls(view as object, this.#nameOf(target), ["read", "call"]);
        return view;
      },
    };
  }

  #nameOf(target: unknown): string {
    return this.#names.get(target as object) ?? "keyspace";
  }

  async #send<T>(what: string, clock: Clock, run: () => Promise<T>, details = (): string => ""): Promise<T> {
    const kind = what.replace(TIMES, "…");
    const count = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, count);
    const id = `${kind} #${count}`;
    if (this.#kept?.has(id) === false) {
      // Time must pass, or a client that retries at once would never end.
      await new Promise<void>((resolve) => clock.after(1, resolve));
      throw new QuorateError("DEADLINE", "not-applied", "The simulator has left this call out.");
    }
    const start = `${(this.#nowMs() / 1000).toFixed(3)} s: ${what}`;
    const call = { id, line: `${start} → no reply` };
    this.calls.push(call);
    try {
      const result = await run();
      call.line = `${start}${details()} → ${showData(result)}`;
      return result;
    } catch (error) {
      call.line = `${start}${details()} → ${error instanceof QuorateError ? `${error.code}, ${error.outcome}` : String(error)}`;
      throw error;
    }
  }
}

function spy(target: object, method: string, note: (...values: unknown[]) => unknown): void {
  const methods = target as Record<string, (...values: unknown[]) => unknown>;
  const original = methods[method]!;
  methods[method] = (...values) => {
    note(...values);
    return original(...values);
  };
}

function showAll(values: readonly unknown[]): string {
  return values.map((value) => showData(value)).join(", ");
}
