import { compareKeys, createSortedMap, type SortedMap } from "@quorate/base";
import { isOneKey, overlaps, type Span } from "@quorate/ranges";
import type { MachineSpan } from "./commands.ts";
import type { Access } from "@quorate/machine";

export interface MachineAccess extends Omit<Access, "isShared">, MachineSpan {}

export interface Holder {
  readonly accesses: readonly MachineAccess[];
}

interface Entry<H> extends Access {
  readonly holder: H;
}

/** Most spans are single keys, so the wider ones are only scanned. */
interface Entries<H> {
  readonly byKey: Map<string, readonly Entry<H>[]>;
  /** The keys of `byKey`. Only a search for a wider span needs their order, so it is null until then. */
  sorted: SortedMap<string, null> | null;
  wide: readonly Entry<H>[];
}

/** Intents or claims, by id and by span. */
export class SpanIndex<H extends Holder> {
  readonly #holders = new Map<string, H>();
  readonly #byMachine = new Map<string, Entries<H>>();

  get size(): number {
    return this.#holders.size;
  }

  get(id: string): H | undefined {
    return this.#holders.get(id);
  }

  /** In the order in which they were set. */
  values(): IterableIterator<H> {
    return this.#holders.values();
  }

  set(id: string, holder: H): void {
    this.delete(id);
    this.#holders.set(id, holder);
    for (const { machine, span, writes } of holder.accesses)
      this.#update(machine, span, (entries) => [...entries, { span, writes, holder }]);
  }

  delete(id: string): void {
    const holder = this.#holders.get(id);
    if (holder === undefined) return;
    this.#holders.delete(id);
    for (const { machine, span } of holder.accesses)
      this.#update(machine, span, (entries) => entries.filter((entry) => entry.holder !== holder));
  }

  /** Returns the entries that overlap `span`; only those that write, unless `writes`. */
  conflicts(machine: string, span: Span, writes: boolean): Entry<H>[] {
    const entries = this.#holders.size === 0 ? undefined : this.#byMachine.get(machine);
    if (entries === undefined) return [];
    const found = entries.wide.filter((entry) => overlaps(entry.span, span));
    if (isOneKey(span)) {
      const ofKey = entries.byKey.get(span.from);
      if (ofKey !== undefined) found.push(...ofKey);
    } else {
      for (const [key] of (entries.sorted ??= sortKeys(entries.byKey.keys())).entries(span.from)) {
        if (key >= span.end) break;
        found.push(...entries.byKey.get(key)!);
      }
    }
    return writes ? found : found.filter((entry) => entry.writes);
  }

  #update(machine: string, span: Span, change: (entries: readonly Entry<H>[]) => readonly Entry<H>[]): void {
    const entries = this.#byMachine.get(machine) ?? { byKey: new Map(), sorted: null, wide: [] };
    this.#byMachine.set(machine, entries);
    if (!isOneKey(span)) return void (entries.wide = change(entries.wide));
    const changed = change(entries.byKey.get(span.from) ?? []);
    if (changed.length > 0) {
      entries.byKey.set(span.from, changed);
      entries.sorted?.set(span.from, null);
      return;
    }
    entries.byKey.delete(span.from);
    entries.sorted?.delete(span.from);
    if (entries.byKey.size === 0) entries.sorted = null;
  }
}

function sortKeys(keys: Iterable<string>): SortedMap<string, null> {
  const sorted = createSortedMap<string, null>(compareKeys);
  for (const key of keys) sorted.set(key, null);
  return sorted;
}
