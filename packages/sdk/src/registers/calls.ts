import { type Outcome, QuorateError } from "@quorate/base";
import { limitWait } from "@quorate/client";
import type { Value } from "@quorate/kv";
import { type CallOptions, defaultTimeoutOf } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { type ConnectionParts, partsOf } from "../connection-parts.ts";
import { changeStores, type ChangeStoresOptions, type ChangeStoresResult } from "./change.ts";
import { Crew } from "./crew.ts";
import {
  CALL_MS_MAX,
  majorityOf,
  otherNError,
  quorumOf,
  type Quorums,
  requireAtMostN,
  type StatedN,
  storesError,
} from "./quorum.ts";
import { createRecord, isOlder, newestOf, nextVersion, type RegisterRecord, VALUE_BYTES_MAX } from "./record.ts";
import { repair, type RepairOptions, type RepairResult } from "./repair.ts";
import { firstLayout, type Layout, ownersOf, ringsOf } from "./ring.ts";
import { Router } from "./router.ts";
import { isBehind, type Marked, NewerLayout, Store, type StoreRequest, type TimeLeft } from "./store.ts";
import type { RegisterCallOptions, RegisterEntry, RingRegisters } from "./types.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

interface Call {
  readonly key: string;
  readonly quorums: Quorums & StatedN;
  readonly left: TimeLeft;
  /** Whether the call may have changed the register. */
  outcome: Outcome;
  describe(): string;
  /** Applies the signal, and the limit on the age of answers. */
  wait<T>(answers: Promise<T>): Promise<T>;
}

type Send<T> = (store: Store, request: StoreRequest) => Promise<T>;

/** The algorithm of Attiya, Bar-Noy and Dolev, for many writers. */
export class QuorumRegisters implements RingRegisters {
  readonly #name: string;
  readonly #parts: ConnectionParts;
  readonly #stores: readonly Store[];
  readonly #quorums: Quorums & StatedN;
  readonly #router: Router;
  readonly #defaultTimeoutMs: number;
  readonly #pending = new Set<Promise<unknown>>();
  /** By store: the marker whose renewal has been tried. */
  readonly #renewed = new Map<Store, number>();

  /** @param areNamed - false if the keys of `stores` are only places in a list. Such a client cannot use a ring. */
  constructor(name: string, stores: ReadonlyMap<string, Quorate>, quorums: Quorums, areNamed: boolean) {
    const connections = [...stores.values()];
    const count = areNamed ? null : stores.size;
    this.#name = name;
    this.#parts = partsOf(connections[0]!);
    this.#stores = [...stores].map(([store, { kv }]) => new Store(kv, this.#parts.clock, name, store, count));
    this.#quorums = { ...quorums };
    this.#defaultTimeoutMs = Math.min(CALL_MS_MAX, ...connections.map(({ client }) => defaultTimeoutOf(client)));
    this.#router = new Router(this.#stores, areNamed ? null : firstLayout([...stores.keys()]), (store, why) =>
      partsOf(stores.get(store) ?? connections[0]!).warn(
        `Store ${store} of the registers "${name}" does not count: ${why}`,
      ),
    );
  }

  async get(key: string, options: RegisterCallOptions = {}): Promise<RegisterEntry | null> {
    const call = this.#begin("read", key, options);
    const reads = new Map<Store, { readonly layout: Layout; readonly answer: ReturnType<Store["read"]> }>();
    const answers = await this.#phase(call, "r", (store, request) => {
      const answer = this.#read(store, key, request);
      reads.set(store, { layout: request.layout, answer });
      return answer;
    });
    const newest = newestOf(answers.map(({ record }) => record));
    if (newest === null) return null;
    // Read repair. Until W stores have the value, a later read could miss it.
    await this.#phase(call, "w", async (store, request): Promise<Marked> => {
      const read = reads.get(store);
      const answer = await (read?.layout === request.layout ? read.answer : this.#read(store, key, request));
      const mayLackIt = isOlder(answer.record, newest) || isBehind(answer, request.layout);
      return mayLackIt ? store.write([[key, newest]], request) : answer;
    });
    return entryOf(key, newest);
  }

  async put(key: string, value: Value, options: RegisterCallOptions = {}): Promise<{ version: string }> {
    // A copy, because the caller may reuse its bytes before they are sent.
    const bytes = typeof value === "string" ? encoder.encode(value) : new Uint8Array(value);
    if (bytes.length <= VALUE_BYTES_MAX) return this.#write(key, bytes, options);
    const message = `The value of ${JSON.stringify(key)} has ${bytes.length} bytes, but a register holds at most ${VALUE_BYTES_MAX}. Split it.`;
    throw new QuorateError("TOO_LARGE", message, { outcome: "not-applied", detail: { key } });
  }

  delete(key: string, options: RegisterCallOptions = {}): Promise<{ version: string }> {
    return this.#write(key, null, options);
  }

  repair(options: RepairOptions = {}): Promise<RepairResult> {
    return repair(this.#newCrew("repair", options), options, options.w ?? this.#quorums.w);
  }

  changeStores(options: ChangeStoresOptions = {}): Promise<ChangeStoresResult> {
    return changeStores(() => this.#newCrew("change", options), options, this.#quorums);
  }

  async flush(): Promise<void> {
    await Promise.all(this.#pending);
  }

  #newCrew(job: string, options: CallOptions): Crew {
    const { timeoutMs = this.#defaultTimeoutMs } = options;
    return new Crew(`The ${job} of the registers "${this.#name}"`, this.#stores, this.#parts, {
      ...options,
      timeoutMs,
    });
  }

  async #write(key: string, value: Uint8Array | null, options: RegisterCallOptions): Promise<{ version: string }> {
    const { clock, newId } = this.#parts;
    const call = this.#begin("write", key, options);
    const answers = await this.#phase(call, "r", (store, request) => this.#read(store, key, request));
    const newest = newestOf(answers.map(({ record }) => record));
    const record = createRecord(nextVersion(newest, clock.wallMs(), newId()), value);
    call.outcome = "unknown";
    await this.#phase(call, "w", (store, request) => store.write([[key, record]], request));
    return { version: record.version };
  }

  async #read(store: Store, key: string, request: StoreRequest): ReturnType<Store["read"]> {
    const answer = await store.read(key, request);
    const { marker } = answer;
    if (marker === null || this.#renewed.get(store) === marker.voidFrom) return answer;
    const renewal = store.renewMarker(answer, request.left);
    if (renewal === null) return answer;
    // One attempt, because this client may lack the right to write. `repair()` renews too, and reports errors.
    this.#renewed.set(store, marker.voidFrom);
    this.#track([renewal]);
    return answer;
  }

  /** Returns the answers of R or W owners in each ring. Begins again whenever a store has a newer layout. */
  async #phase<T extends Marked>(call: Call, quorum: keyof Quorums, send: Send<T>): Promise<T[]> {
    const router = this.#router;
    for (;;) {
      const layout = router.layout ?? (await call.wait(router.discover(call.left)));
      if (layout instanceof Map)
        throw storesError(`${call.describe()} found no store that counts.`, call.outcome, layout);
      const otherN = otherNError(call.quorums.n ?? this.#quorums.n, ringsOf(layout), call.outcome);
      if (otherN !== null) {
        // No request of this client would reveal that a change has set this N meanwhile.
        await call.wait(router.refresh(call.left));
        if (router.layout === layout) throw otherN;
        continue;
      }
      if (call.outcome === "not-applied")
        for (const { n } of ringsOf(layout))
          for (const which of ["w", "r"] as const) requireAtMostN(which, this.#needed(call, which, n), n);
      try {
        return await call.wait(this.#askOwners(call, quorum, layout, send));
      } catch (error) {
        if (!(error instanceof QuorateError) || error.code === "ABORTED" || error.code === "DEADLINE") throw error;
        if (router.layout !== layout) continue;
        if (layout.epoch > 0) this.#track([router.refresh(() => ({ timeoutMs: this.#defaultTimeoutMs }))]);
        throw error;
      }
    }
  }

  #askOwners<T extends Marked>(call: Call, quorum: keyof Quorums, layout: Layout, send: Send<T>): Promise<T[]> {
    const request = { layout, left: call.left };
    const sent = new Map<string, Promise<T>>();
    const quorums = ringsOf(layout).map((ring) => {
      // At epoch 0, only their answers tell which of the given stores are the N.
      const owners = layout.epoch === 0 ? ring.names : ownersOf(ring, call.key);
      for (const name of owners)
        if (!sent.has(name))
          sent.set(
            name,
            this.#router.ask(name, layout, (store) => send(store, request)),
          );
      const needed = this.#needed(call, quorum, ring.n);
      return quorumOf(new Map(owners.map((name) => [name, sent.get(name)!])), needed, (failures) =>
        storesError(`${call.describe()} needs ${needed} of ${ring.n} stores (${quorum}).`, call.outcome, failures),
      );
    });
    this.#track([...sent.values()]);
    return new Promise((resolve, reject) => {
      Promise.all(quorums).then((answers) => resolve(answers.flat()), reject);
      // After a refusal, waiting for a silent store would use up the time of the call.
      for (const answer of sent.values())
        answer.catch((error: unknown) => {
          if (error instanceof NewerLayout) reject(error);
        });
    });
  }

  #needed(call: Call, quorum: keyof Quorums, n: number): number {
    return call.quorums[quorum] ?? this.#quorums[quorum] ?? majorityOf(n);
  }

  #begin(verb: string, key: string, options: RegisterCallOptions): Call {
    const { clock, leaseClock } = this.#parts;
    const { timeoutMs = this.#defaultTimeoutMs, signal } = options;
    const began = leaseClock.read();
    const what = (): string => `The ${verb} of ${JSON.stringify(key)} in the registers "${this.#name}"`;
    const endError = (code: "DEADLINE" | "ABORTED", why: string): QuorateError =>
      new QuorateError(code, `${what()} ended: ${why}.`, { outcome: call.outcome, detail: { key } });
    const call: Call = {
      key,
      quorums: options,
      describe: what,
      outcome: "not-applied",
      left: () => ({ timeoutMs: Math.max(1, Math.ceil(began.nowMs + timeoutMs - clock.nowMs())) }),
      wait: async (answers) => {
        const counted = await limitWait(clock, 0, signal, answers, endError);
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
