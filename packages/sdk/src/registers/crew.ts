import { QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import type { ConnectionParts } from "../connection-parts.ts";
import type { Marker } from "./marker.ts";
import { type Failures, foreignError, givenTwiceError, notGivenError, storesError, wrongCountError } from "./quorum.ts";
import { firstLayout, type Layout, membersOf, type Ring } from "./ring.ts";
import type { Marked, Store, StoreRequest } from "./store.ts";

/** Options of a repair or change, with the time limit of each request. */
export type CrewOptions = CallOptions & { readonly timeoutMs: number };

/** The stores that take part in one repair or change. A store that fails once, or loses its marker, takes no further part. */
export class Crew {
  /** With the last marker that each has shown. */
  readonly stores: Map<Store, Marked> = new Map();
  readonly failures: Failures = new Map();
  readonly parts: ConnectionParts;
  readonly #given: readonly Store[];
  readonly #subject: string;
  readonly #options: CrewOptions;
  #layout: Layout;

  /** @param subject - begins the message of each error. */
  constructor(subject: string, given: readonly Store[], parts: ConnectionParts, options: CrewOptions) {
    this.parts = parts;
    this.#given = given;
    this.#subject = subject;
    this.#options = options;
    this.#layout = firstLayout(given.map(({ name }) => name));
  }

  get layout(): Layout {
    return this.#layout;
  }

  get request(): StoreRequest {
    const { timeoutMs, signal } = this.#options;
    return { layout: this.#layout, left: () => (signal === undefined ? { timeoutMs } : { timeoutMs, signal }) };
  }

  /** Reads all markers, and adopts the highest layout. At epoch 0, `add` and `remove` help to tell who the members are. */
  async survey(add: readonly string[] = [], remove: readonly string[] = []): Promise<void> {
    const read = async (store: Store): Promise<unknown> =>
      this.stores.set(store, await store.readMarker(this.request.left));
    await Promise.all(this.#given.map((store) => this.#try(store, () => read(store))));
    this.#requireNotAborted();
    for (const [name, error] of this.failures)
      if (error instanceof QuorateError && error.code === "BAD_OPTION") throw this.refusal(name, error);
    const layouts = [...this.stores.values()].flatMap(({ layout }) => layout ?? []);
    this.#layout = layouts.sort((one, other) => other.epoch - one.epoch)[0] ?? this.#findFirstLayout(add, remove);
    for (const [{ name }, { layout }] of this.stores)
      if (layout !== null && layout.origin !== this.#layout.origin) throw this.refusal(name, foreignError());
    for (const name of membersOf(this.#layout)) if (!this.isGiven(name)) this.failures.set(name, notGivenError());
  }

  isGiven(name: string): boolean {
    return this.#given.some((store) => store.name === name);
  }

  /** Forgets all other stores, and their failures. */
  keepOnly(names: readonly string[]): void {
    for (const store of this.#given.filter(({ name }) => !names.includes(name))) {
      this.stores.delete(store);
      this.failures.delete(store.name);
    }
  }

  /** Gives each store a marker. If it is wiped or restored later, this marker shows it. */
  async identify(): Promise<void> {
    await this.forEach(async (store, seen) => {
      const marked = seen.marker === null ? await store.beginRefill(seen, this.parts.newId(), this.request) : seen;
      if (marked.marker === null) throw lostAgainError();
      this.stores.set(store, marked);
    });
    const ids = new Set<string>();
    for (const [{ name }, { marker }] of this.stores) {
      if (ids.has(marker!.id)) throw this.refusal(name, givenTwiceError());
      ids.add(marker!.id);
    }
  }

  /** Adopts a layout that the stores have agreed on, and marks them with it. */
  async mark(layout: Layout): Promise<void> {
    this.#layout = layout;
    await this.forEach(async (store, seen) => this.note(store, await store.mark(seen, this.request)));
  }

  /** Changes each marker atomically. `change` returns null to keep it. */
  async update(change: (marker: Marker, name: string) => Marker | null): Promise<void> {
    await this.forEach(async (store, seen) =>
      this.note(store, await store.updateMarker(seen, (marker) => change(marker, store.name), this.request)),
    );
  }

  /** Reads the markers again. When this call began, each store that remains had all that it has acknowledged. */
  async confirm(): Promise<void> {
    await this.forEach(async (store) => this.note(store, await store.checkMarker(this.request)));
  }

  /** Throws if the answer shows that the store has lost its data. */
  note(store: Store, marked: Marked): void {
    if (marked.marker?.id !== this.stores.get(store)!.marker!.id) throw lostAgainError();
    this.stores.set(store, marked);
  }

  /** Returns the markers of the ring's stores that take part. */
  markersOf({ names }: Ring): Marker[] {
    return [...this.stores].flatMap(([{ name }, { marker }]) => (names.includes(name) ? [marker!] : []));
  }

  async forEach(work: (store: Store, marked: Marked) => unknown): Promise<void> {
    await Promise.all([...this.stores].map(([store, marked]) => this.#try(store, () => work(store, marked))));
    this.#requireNotAborted();
  }

  error(what: string): QuorateError {
    return storesError(`${this.#subject} ${what}`, "unknown", this.failures);
  }

  refusal(name: string, why: QuorateError): QuorateError {
    return storesError(`${this.#subject} changed nothing.`, "not-applied", new Map([[name, why]]));
  }

  /** At epoch 0, the markers have only the number of the stores. */
  #findFirstLayout(add: readonly string[], remove: readonly string[]): Layout {
    const filled = [...this.stores].flatMap(([{ name }, { marker }]) =>
      marker?.isFilled === true ? [{ name, count: marker.stores }] : [],
    );
    const given = this.#given.length;
    const members = filled.filter(({ count }) => count > 0);
    const implied = [...new Set([...this.#layout.ring.names, ...remove])].filter((name) => !add.includes(name));
    const fits = filled.every(({ name, count }) => count === (implied.includes(name) ? implied.length : 0));
    if (fits && members.length > 0) return firstLayout(implied);
    const n = Math.min(given, members[0]?.count ?? given);
    const odd = (n === given ? filled : members).find(({ count }) => count !== n);
    if (odd !== undefined) throw this.refusal(odd.name, wrongCountError(odd.count, given));
    if (n === given) return this.#layout;
    if (members.length === n) return firstLayout(members.map(({ name }) => name));
    throw this.error(`cannot tell which ${n} of the ${given} stores have the registers. Run it with only these first.`);
  }

  #requireNotAborted(): void {
    if (this.#options.signal?.aborted === true)
      throw new QuorateError("ABORTED", `${this.#subject} was cancelled by its signal. Run it again.`, {
        outcome: "unknown",
      });
  }

  async #try(store: Store, work: () => unknown): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.stores.delete(store);
      this.failures.set(store.name, error);
    }
  }
}

function lostAgainError(): QuorateError {
  const message = "it was wiped or restored during the repair or change. Run repair() again.";
  return new QuorateError("NO_QUORUM", message, { outcome: "not-applied" });
}
