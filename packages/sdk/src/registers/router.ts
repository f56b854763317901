import { QuorateError } from "@quorate/base";
import { type Failures, foreignError, notGivenError, unmarkedError, wrongCountError } from "./quorum.ts";
import { firstLayout, type Layout, membersOf } from "./ring.ts";
import { type Marked, NewerLayout, type Store, type TimeLeft } from "./store.ts";

/** Keeps the highest layout that a client has seen, and warns of the stores that do not count under it. */
export class Router {
  readonly #stores: ReadonlyMap<string, Store>;
  readonly #warn: (store: string, why: string) => void;
  /** The stores that have not counted since their warning. */
  readonly #warned = new Set<string>();
  #layout: Layout | null;
  #refreshing: Promise<unknown> | null = null;

  /** @param layout - null if it must be read from the stores. */
  constructor(stores: readonly Store[], layout: Layout | null, warn: (store: string, why: string) => void) {
    this.#stores = new Map(stores.map((store) => [store.name, store]));
    this.#layout = layout;
    this.#warn = warn;
  }

  get layout(): Layout | null {
    return this.#layout;
  }

  /** Asks all stores. Resolves with the first layout, because an old one is safe, or else with the failures. */
  discover(left: TimeLeft): Promise<Layout | Failures> {
    return new Promise((resolve) => {
      const failures: Failures = new Map();
      for (const store of this.#stores.values())
        this.#learnFrom(store, left).then(resolve, (error: unknown) => {
          if (failures.set(store.name, error).size === this.#stores.size) resolve(failures);
        });
    });
  }

  /** Follows a failed call: all owners of its key may have been removed. That call has reported the errors. */
  async refresh(left: TimeLeft): Promise<void> {
    this.#refreshing ??= Promise.allSettled(
      [...this.#stores.values()].map((store) => this.#learnFrom(store, left)),
    ).then(() => (this.#refreshing = null));
    await this.#refreshing;
  }

  /** Sends a request of a call to one store of `layout`. */
  async ask<T extends Marked>(name: string, { epoch, ring }: Layout, send: (store: Store) => Promise<T>): Promise<T> {
    const store = this.#stores.get(name);
    if (store === undefined) throw notGivenError();
    const answer = await send(store).catch((error: unknown) => {
      if (error instanceof NewerLayout) this.adopt(error.layout);
      else if (error instanceof QuorateError && error.code === "BAD_OPTION") this.#warnOnce(name, error);
      throw error;
    });
    const { marker } = answer;
    if (marker?.isFilled !== true) this.#warnOnce(name, unmarkedError());
    else if (epoch === 0 && marker.stores !== ring.n)
      throw marker.stores === 0 ? unmarkedError() : wrongCountError(marker.stores, ring.n);
    else this.#warned.delete(name);
    return answer;
  }

  /** Returns the layout in force, which may be a higher one. */
  adopt(layout: Layout): Layout {
    if (this.#layout !== null && this.#layout.epoch >= layout.epoch) return this.#layout;
    this.#layout = layout;
    for (const name of membersOf(layout)) if (!this.#stores.has(name)) this.#warnOnce(name, notGivenError());
    return layout;
  }

  async #learnFrom(store: Store, left: TimeLeft): Promise<Layout> {
    const { marker, layout } = await store.readMarker(left);
    const origin = this.#layout?.origin ?? "";
    if (layout !== null && origin !== "" && origin !== layout.origin) throw foreignError();
    if (layout !== null) return this.adopt(layout);
    if (marker?.isFilled !== true || marker.stores === 0) throw unmarkedError();
    return this.adopt(firstLayout([...this.#stores.keys()], marker.stores));
  }

  #warnOnce(name: string, { message }: Error): void {
    if (!this.#warned.has(name)) this.#warn(name, message);
    this.#warned.add(name);
  }
}
