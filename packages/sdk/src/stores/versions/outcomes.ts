/** The outcomes that witnesses have published (docs/internals/protocol-sqlite-versions.md). */
import { positionOfPlace, type StoredEntry } from "../../logs/entries.ts";
import type { StoreLineage } from "../local/store-lineage.ts";
import { outcomesOf } from "../shared/key-names.ts";
import { findDecisionUpTo } from "../shared/manifest.ts";
import type { StoreKeys } from "../shared/store-keys.ts";
import type { CallOutcome } from "../shared/store-versions.ts";
import { waitMs } from "../shared/waits.ts";

/** By `nameEntry`. This is a stored format. */
export type OutcomePage = Record<string, CallOutcome>;

/** After a failover, a skip or a seed, the same index may have another outcome. */
export function nameEntry(entry: StoredEntry, { manifest }: StoreLineage): string {
  return `${positionOfPlace(entry)}+${findDecisionUpTo(manifest, entry.index)}`;
}

export class OutcomeReader {
  readonly #keys: StoreKeys;
  readonly #lineage: StoreLineage;
  /** The same page of each witness. */
  #cached = { prefix: "", untilMs: 0, pages: [] as OutcomePage[] };

  constructor(keys: StoreKeys, lineage: StoreLineage) {
    this.#keys = keys;
    this.#lineage = lineage;
  }

  /** May miss an outcome that was published after the last `refresh`. */
  async find(entry: StoredEntry): Promise<CallOutcome | null> {
    const { prefix, untilMs } = this.#cached;
    if (prefix !== outcomesOf(entry.index) || this.#keys.log.connection.clock.nowMs() > untilMs)
      await this.refresh(entry);
    const name = nameEntry(entry, this.#lineage);
    const outcomes = this.#cached.pages.flatMap((page) => page[name] ?? []);
    return new Set(outcomes).size === 1 ? outcomes[0]! : null;
  }

  async refresh({ index }: StoredEntry): Promise<void> {
    const prefix = outcomesOf(index);
    const pages = [...(await this.#keys.list<OutcomePage>(prefix)).values()];
    this.#cached = { prefix, pages, untilMs: this.#keys.log.connection.clock.nowMs() + waitMs("handoverPoll") };
  }
}
