import { compareKeys, createSortedMap, type SortedMap } from "@quorate/base";
import { isOneKey, overlaps, type Span } from "@quorate/ranges";
import type { MachineSpan } from "./commands.ts";
import type { Access } from "../../contract/shardable.ts";

export interface MachineAccess extends Access, MachineSpan {}

export interface Holder {
  readonly accesses: readonly MachineAccess[];
}

interface Entry<H> extends Access {
  readonly holder: H;
}

/** Most spans are single keys, so the wider ones are only scanned. */
interface Entries<H> {
  readonly byKey: SortedMap<string, readonly Entry<H>[]>;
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
    if (isOneKey(span)) found.push(...(entries.byKey.get(span.from) ?? []));
    else {
      for (const [key, ofKey] of entries.byKey.entries(span.from)) {
        if (key >= span.end) break;
        found.push(...ofKey);
      }
    }
    return writes ? found : found.filter((entry) => entry.writes);
  }

  #update(machine: string, span: Span, change: (entries: readonly Entry<H>[]) => readonly Entry<H>[]): void {
    const entries = this.#byMachine.get(machine) ?? { byKey: createSortedMap(compareKeys), wide: [] };
    this.#byMachine.set(machine, entries);
    if (!isOneKey(span)) return void (entries.wide = change(entries.wide));
    const changed = change(entries.byKey.get(span.from) ?? []);
    if (changed.length === 0) entries.byKey.delete(span.from);
    else entries.byKey.set(span.from, changed);
  }
}
