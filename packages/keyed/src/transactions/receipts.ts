/** What a group keeps of commits and moves until the standby has them (standby rules 13 and 14). */
import { Knob } from "@quorate/base";
import { spanOfPrefix } from "@quorate/ranges";
import type { GroupWrites, HalfTransaction, MachineSpan } from "./commands.ts";
import type { Receipt, ReceiptMark, Releasable } from "./queries.ts";

/** These limits decide the state, so other values need a new version of the machine. */
const RECEIPTS_MAX = new Knob("receipts.countMax", 100_000);
const WEIGHT_MAX = 64 << 20;
const WRITES_WEIGHT_MAX = new Knob("receipts.writesWeightMax", 128 << 10);
const BOUND_LENGTH_MAX = 100;
const SPAN_WEIGHT = 16;
const PAGE_WEIGHT = new Knob("receipts.pageWeight", 128 << 10);

/** The commits over several groups that this group has applied, and of which the standby may lack a part. */
export class CommitReceipts {
  /** By coordinator. */
  readonly marks: Map<number, ReceiptMark> = new Map();
  /** The groups that have receipts of this group's commits, each with the revision of the last one. */
  readonly partners: Map<number, number> = new Map();
  /** By attempt, oldest first. */
  readonly #receipts = new Map<string, Receipt>();
  #weight = 0;

  get size(): number {
    return this.#receipts.size;
  }

  values(): IterableIterator<Receipt> {
    return this.#receipts.values();
  }

  add(receipt: Receipt): void {
    this.#receipts.set(receipt.id, receipt);
    this.#weight += weighWrites(receipt.writes);
    if (this.size <= RECEIPTS_MAX.value && this.#weight <= WEIGHT_MAX) return;
    // A tenth goes at once, because an iterator is slow to pass the deleted entries of a map.
    for (const oldest of this.#receipts.values()) {
      if (this.size <= 0.9 * RECEIPTS_MAX.value && this.#weight <= 0.9 * WEIGHT_MAX) return;
      this.#delete(oldest);
      this.#raise(oldest.coordinator, "droppedTo", oldest.committedAt);
    }
  }

  /** @param resolvedTo - all participants have resolved the commits of `group` up to this revision. */
  findReleasable(group: number, resolvedTo: number): Releasable | null {
    const upTo = Math.min(resolvedTo, Math.max(0, ...this.partners.values()));
    return upTo > (this.marks.get(group)?.safeTo ?? 0) ? { upTo, groups: [...this.partners.keys()] } : null;
  }

  release(coordinator: number, upTo: number, isOwn: boolean): void {
    this.#raise(coordinator, "safeTo", upTo);
    for (const receipt of this.#receipts.values())
      if (receipt.coordinator === coordinator && receipt.committedAt <= upTo) this.#delete(receipt);
    if (isOwn) for (const [group, lastAt] of this.partners) if (lastAt <= upTo) this.partners.delete(group);
  }

  clear(): void {
    for (const map of [this.#receipts, this.marks, this.partners]) map.clear();
    this.#weight = 0;
  }

  #delete({ id, writes }: Receipt): void {
    this.#receipts.delete(id);
    this.#weight -= weighWrites(writes);
  }

  #raise(coordinator: number, bound: "safeTo" | "droppedTo", revision: number): void {
    const mark = this.marks.get(coordinator) ?? { coordinator, safeTo: 0, droppedTo: 0 };
    this.marks.set(coordinator, { ...mark, [bound]: Math.max(mark[bound], revision) });
  }
}

/** Returns as many items from `offset` on as one message should have. */
export function pageOf<T>(items: readonly T[], offset: number, writesOf: (item: T) => readonly GroupWrites[]): T[] {
  let end = offset;
  for (let weight = 0; end < items.length && weight < PAGE_WEIGHT.value; end++)
    weight += weighWrites(writesOf(items[end]!));
  return items.slice(offset, end);
}

export function pageOfHalves(halves: readonly HalfTransaction[], offset: number): HalfTransaction[] {
  return pageOf(halves, offset, ({ applied, lost }) => [...applied, ...lost]);
}

/** Estimates the size in bytes. */
function weighWrites(writes: readonly GroupWrites[]): number {
  return writes.reduce((sum, { spans }) => sum + weighSpans(spans), 0);
}

function weighSpans(spans: readonly MachineSpan[]): number {
  return spans.reduce(
    (sum, { machine, span }) => sum + SPAN_WEIGHT + machine.length + span.from.length + span.end.length,
    0,
  );
}

/** Returns `writes` if they fit into `weightMax`. Otherwise, one span covers the keys of a group in each machine. */
export function fitWrites(
  writes: readonly GroupWrites[],
  weightMax: number = WRITES_WEIGHT_MAX.value,
): readonly GroupWrites[] {
  if (weighWrites(writes) <= weightMax) return writes;
  return writes.map(({ group, spans }) => {
    const machines = [...new Set(spans.map(({ machine }) => machine))];
    return { group, spans: machines.map((machine) => cover(spans.filter((each) => each.machine === machine))) };
  });
}

function cover(spans: readonly MachineSpan[]): MachineSpan {
  const from = spans.map(({ span }) => span.from).reduce((one, other) => (one < other ? one : other));
  const end = spans.map(({ span }) => span.end).reduce((one, other) => (one > other ? one : other));
  const shortEnd = end.length > BOUND_LENGTH_MAX ? spanOfPrefix(end.slice(0, BOUND_LENGTH_MAX)).end : end;
  return { machine: spans[0]!.machine, span: { from: from.slice(0, BOUND_LENGTH_MAX), end: shortEnd } };
}
