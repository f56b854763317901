import type { Delivery } from "./messages.ts";

/** What a log knows about the effects of one group. A delivery that was read before `fence` is refused. */
export type SourceReceipts = readonly [group: number, fence: number, last: readonly (readonly [string, number])[]];

interface Source {
  fence: number;
  /** By channel: the id of the last effect that was applied. */
  readonly last: Map<string, number>;
}

/** Recognizes effects that were applied before (rule 48). */
export class Receipts {
  readonly #sources = new Map<number, Source>();

  /** The groups for whose effects there are receipts. */
  get groups(): number[] {
    return [...this.#sources].filter(([, { last }]) => last.size > 0).map(([group]) => group);
  }

  judge({ group, channel, id, asOf, after }: Delivery): "due" | "applied" | "later" {
    const source = this.#sources.get(group);
    const lastId = source?.last.get(channel) ?? 0;
    if (id <= lastId) return "applied";
    // Its receipt may have been deleted.
    if (asOf < (source?.fence ?? 0)) return "later";
    return after <= lastId ? "due" : "later";
  }

  /** Returns whether this is the only receipt for `group`. */
  add(group: number, channel: string, id: number): boolean {
    const { last } = this.#sourceOf(group);
    const wasEmpty = last.size === 0;
    last.set(channel, Math.max(id, last.get(channel) ?? 0));
    return wasEmpty;
  }

  idsOf(group: number, limit: number): number[] {
    return [...(this.#sources.get(group)?.last.values() ?? [])].slice(0, limit);
  }

  forget(group: number, asOf: number, ids: readonly number[]): void {
    const source = this.#sourceOf(group);
    const finished = new Set(ids);
    source.fence = Math.max(source.fence, asOf);
    for (const [channel, id] of source.last) if (finished.has(id)) source.last.delete(channel);
  }

  /** Returns a copy of all fences, and of the receipts of the wanted channels. */
  copy(isWanted: (channel: string) => boolean): SourceReceipts[] {
    return [...this.#sources].map(([group, { fence, last }]) => [
      group,
      fence,
      [...last].filter(([channel]) => isWanted(channel)),
    ]);
  }

  merge(sources: readonly SourceReceipts[]): void {
    for (const [group, fence, last] of sources) {
      const source = this.#sourceOf(group);
      source.fence = Math.max(fence, source.fence);
      for (const [channel, id] of last) this.add(group, channel, id);
    }
  }

  #sourceOf(group: number): Source {
    if (!this.#sources.has(group)) this.#sources.set(group, { fence: 0, last: new Map() });
    return this.#sources.get(group)!;
  }
}
