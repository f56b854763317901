import { argument, asWrite, guardHandle, type Outcome, QuorateError } from "@quorate/base";
import { limitWait } from "@quorate/client";
import { KV_LIMITS, type Value } from "@quorate/kv";
import { type CallOptions, defaultTimeoutOf } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { CONNECTION_RULE, type ConnectionParts, partsOf } from "../connection-parts.ts";
import { NAME_RULE } from "../recipes/name-rule.ts";
import { CALL_MS_MAX, quorumOf, storesError } from "./quorum.ts";
import { createRecord, isOlder, newestOf, nextVersion, type RegisterRecord, VALUE_BYTES_MAX } from "./record.ts";
import { Repair, type RepairOptions, type RepairResult } from "./repair.ts";
import { keyPrefixOf, type Marked, Store, type TimeLeft } from "./store.ts";

/** How many of the N stores a call waits for. If the lowest R plus the lowest W exceeds N, each key is linearizable. */
export interface Quorums {
  /** The stores that must have a value before `put` or `get` returns it. The default is a majority. */
  readonly w?: number;
  /** The stores whose versions `put` and `get` compare. The default is a majority. */
  readonly r?: number;
}

/** Options of {@link registers}. Its quorums are the defaults of the calls. */
export interface RegistersOptions extends Quorums {
  readonly name: string;
  /** Connections to N independent clusters. All clients must use the same clusters, in any order. */
  readonly stores: readonly Quorate[];
}

/** Options of a call. `timeoutMs` is at most 10,000. Its default is the shortest `defaultTimeoutMs` of the stores. */
export interface RegisterCallOptions extends Quorums, CallOptions {}

/** The value of a register. */
export interface RegisterEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** The value as text. Throws TypeError if it is not valid UTF-8. */
  readonly text: string;
  /** Of two versions of a key, the greater string wins. */
  readonly version: string;
}

/** Keys that are stored in several clusters, without a leader among them. Calls throw `NO_QUORUM` if too few count. */
export interface Registers {
  /** Returns null if the key was never written, or is deleted. */
  get(key: string, options?: RegisterCallOptions): Promise<RegisterEntry | null>;
  put(key: string, value: Value, options?: RegisterCallOptions): Promise<{ readonly version: string }>;
  /** Writes a tombstone, which stays for good. */
  delete(key: string, options?: RegisterCallOptions): Promise<{ readonly version: string }>;
  /**
   * Makes all stores equal, and lets new, wiped and restored stores count. That takes 15 s more, unless all are new.
   *
   * @throws QuorateError `NO_QUORUM` if a store is left out. The others are then equal.
   */
  repair(options?: RepairOptions): Promise<RepairResult>;
  /** Resolves when the slower stores have answered the calls so far, or their time is over. */
  flush(): Promise<void>;
}

const STORES_MAX = 31;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Returns the registers of this name. Run `repair()` once before their first use.
 *
 * @example
 * ```ts
 * import { connect, registers } from "quorate";
 *
 * const stores = ["east:7401", "west:7401", "north:7401"].map((address) => connect(address));
 * const carts = registers({ name: "carts", stores });
 * await carts.put("ann", "3 apples", { w: 1, r: 1 }); // works while only one store answers
 * ```
 */
export function registers(options: RegistersOptions): Registers {
  const { abortSignal, checkArguments, duration, fields, flag, knownFields, listOf, optional, wholeNumber } = argument;
  const storesRule = listOf(CONNECTION_RULE, 1, STORES_MAX);
  const required = { name: NAME_RULE, stores: storesRule };
  checkArguments("registers", { options: fields(required) }, [options]);
  const quorum = wholeNumber(1, options.stores.length);
  checkArguments("registers", { options: knownFields({ ...required, w: optional(quorum), r: optional(quorum) }) }, [
    options,
  ]);
  const keyBytesMax = KV_LIMITS.keyBytesMax - encoder.encode(keyPrefixOf(options.name)).length;
  const key: argument.ArgumentRule = (value) =>
    argument.text(1)(value) ||
    (encoder.encode(value as string).length > keyBytesMax ? `a string of at most ${keyBytesMax} bytes` : "");
  const timeoutMs: argument.ArgumentRule = (value) =>
    typeof value === "number" && value > 0 && value <= CALL_MS_MAX ? "" : `above 0 and at most ${CALL_MS_MAX}`;
  const callOptions = argument.options({ w: quorum, r: quorum, timeoutMs, signal: abortSignal });
  const handle = guardHandle("registers", new QuorumRegisters(options), options);
  return argument.withCheckedArguments<Registers>("registers", handle, {
    get: { key, options: callOptions },
    put: asWrite({ key, value: argument.textOrBytes, options: callOptions }),
    delete: { key, options: callOptions },
    repair: asWrite({
      options: argument.options({ w: quorum, acceptLoss: flag, timeoutMs: duration, signal: abortSignal }),
    }),
    flush: null,
  });
}

interface Call {
  readonly left: TimeLeft;
  /** Whether the call may have changed the register. */
  outcome: Outcome;
  /** Waits for R or W of `answers`, which has one for each store. */
  wait<T extends Marked>(quorum: keyof Quorums, answers: readonly Promise<T>[]): Promise<T[]>;
}

/** The algorithm of Attiya, Bar-Noy and Dolev, for many writers. */
class QuorumRegisters implements Registers {
  readonly #name: string;
  readonly #parts: ConnectionParts;
  readonly #stores: readonly Store[];
  readonly #quorums: Required<Quorums>;
  readonly #defaultTimeoutMs: number;
  readonly #pending = new Set<Promise<unknown>>();
  /** By store: the marker whose renewal has been tried. */
  readonly #renewed = new Map<Store, number>();

  constructor({ name, stores, w, r }: RegistersOptions) {
    const majority = Math.floor(stores.length / 2) + 1;
    this.#name = name;
    this.#parts = partsOf(stores[0]!);
    this.#stores = stores.map(({ kv }, index) => new Store(kv, this.#parts.clock, name, index, stores.length));
    this.#quorums = { w: w ?? majority, r: r ?? majority };
    this.#defaultTimeoutMs = Math.min(CALL_MS_MAX, ...stores.map(({ client }) => defaultTimeoutOf(client)));
  }

  async get(key: string, options: RegisterCallOptions = {}): Promise<RegisterEntry | null> {
    const call = this.#begin("read", key, options);
    const reads = this.#stores.map((store) => this.#read(store, key, call));
    const newest = newestOf((await call.wait("r", reads)).map(({ record }) => record));
    if (newest === null) return null;
    // Read repair. Until W stores have the value, a later read could miss it.
    const copies = this.#stores.map(async (store): Promise<Marked> => {
      const answer = await reads[store.index]!;
      return isOlder(answer.record, newest) ? store.write([[key, newest]], call.left) : answer;
    });
    await call.wait("w", copies);
    return entryOf(key, newest);
  }

  async put(key: string, value: Value, options: RegisterCallOptions = {}): Promise<{ version: string }> {
    // A copy, because the caller may reuse its bytes before they are sent.
    const bytes = typeof value === "string" ? encoder.encode(value) : new Uint8Array(value);
    if (bytes.length <= VALUE_BYTES_MAX) return this.#write(key, bytes, options);
    const message = `The value of ${JSON.stringify(key)} has ${bytes.length} bytes, but a register holds at most ${VALUE_BYTES_MAX}. Split it.`;
    throw new QuorateError("TOO_LARGE", "not-applied", message, { key });
  }

  delete(key: string, options: RegisterCallOptions = {}): Promise<{ version: string }> {
    return this.#write(key, null, options);
  }

  repair(options: RepairOptions = {}): Promise<RepairResult> {
    const { timeoutMs = this.#defaultTimeoutMs } = options;
    const repair = new Repair(this.#name, this.#stores.length, this.#parts, { ...options, timeoutMs });
    return repair.run(this.#stores, options.w ?? this.#quorums.w);
  }

  async flush(): Promise<void> {
    await Promise.all(this.#pending);
  }

  async #write(key: string, value: Uint8Array | null, options: RegisterCallOptions): Promise<{ version: string }> {
    const { clock, newId } = this.#parts;
    const call = this.#begin("write", key, options);
    const reads = this.#stores.map((store) => this.#read(store, key, call));
    const newest = newestOf((await call.wait("r", reads)).map(({ record }) => record));
    const record = createRecord(nextVersion(newest, clock.wallMs(), newId()), value);
    call.outcome = "unknown";
    const writes = this.#stores.map((store) => store.write([[key, record]], call.left));
    await call.wait("w", writes);
    return { version: record.version };
  }

  async #read(store: Store, key: string, { left }: Call): ReturnType<Store["read"]> {
    const answer = await store.read(key, left);
    const { marker } = answer;
    if (marker === null || this.#renewed.get(store) === marker.voidFrom) return answer;
    const renewal = store.renewMarker(answer, left);
    if (renewal === null) return answer;
    // One attempt, because this client may lack the right to write. `repair()` renews too, and reports errors.
    this.#renewed.set(store, marker.voidFrom);
    this.#track([renewal]);
    return answer;
  }

  #begin(verb: string, key: string, options: RegisterCallOptions): Call {
    const { clock, leaseClock } = this.#parts;
    const { timeoutMs = this.#defaultTimeoutMs, signal } = options;
    const began = leaseClock.read();
    const what = (): string => `The ${verb} of ${JSON.stringify(key)} in the registers "${this.#name}"`;
    const endError = (code: "DEADLINE" | "ABORTED", why: string): QuorateError =>
      new QuorateError(code, call.outcome, `${what()} ended: ${why}.`, { key });
    const call: Call = {
      outcome: "not-applied",
      left: () => ({ timeoutMs: Math.max(1, Math.ceil(began.nowMs + timeoutMs - clock.nowMs())) }),
      wait: async (quorum, answers) => {
        const needed = options[quorum] ?? this.#quorums[quorum];
        const lack = `needs ${needed} of ${answers.length} stores (${quorum}).`;
        this.#track(answers);
        const waiting = quorumOf(answers, needed, (failures) =>
          storesError(`${what()} ${lack}`, call.outcome, failures),
        );
        const counted = await limitWait(clock, 0, signal, waiting, endError);
        // Timers do not notice a pause of this process, during which a store that has answered may be refilled.
        if (leaseClock.read().elapsedMsMax - began.elapsedMsMax > CALL_MS_MAX)
          throw endError("DEADLINE", `it took more than ${CALL_MS_MAX} ms`);
        return counted;
      },
    };
    return call;
  }

  #track(requests: readonly Promise<unknown>[]): void {
    const ended: Promise<unknown> = Promise.allSettled(requests).then(() => this.#pending.delete(ended));
    this.#pending.add(ended);
  }
}

function entryOf(key: string, { value: stored, version }: RegisterRecord): RegisterEntry | null {
  if (stored === null) return null;
  // A copy, because the read repair may still have to send the record.
  const value = stored.slice();
  const entry = { key, value, version };
  return Object.defineProperty(entry, "text", { get: () => decoder.decode(value) }) as RegisterEntry;
}
