import type { Details, DetailsWanted } from "../../transport/fault-messages.ts";
import type { Applier } from "../apply/applier.ts";
import type { Digests } from "./digests.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import { RESULTS } from "./audit.ts";
import type { Audits } from "./audits.ts";
import type { Difference } from "../apply/halt-errors.ts";

/** The number of digests in one message. */
const PAGE = 1_000;
/** The repair waits for the search, so the search has little time. */
const ANSWER_MS = 300;
const SEARCH_MS = 3_000;
const SUSPECTS_MAX = 3;

/** What a search needs from its replica. */
export interface SearchParts {
  readonly context: ReplicaContext;
  readonly applier: Applier;
  readonly audits: Audits;
  readonly digests: Digests;
}

/** Returns the answer of this replica to a request for details; null if it no longer has them. */
export function readDetails(
  { audits, digests }: SearchParts,
  { slot, machine, from }: Omit<DetailsWanted, "kind">,
): Details["digests"] | null {
  if (machine !== RESULTS) return audits.find(slot)?.readKeys(machine, from, PAGE) ?? null;
  return digests.list(from, Math.min(slot, from + PAGE - 1)).map(([each, digest]) => [String(each), digest >>> 0]);
}

/**
 * Narrows a difference down to a key, by comparing details with a peer. If that fails, it names
 * commands in the slots in which the difference arose.
 */
export class DifferenceSearch {
  difference: Difference;
  isComplete = false;
  /** When the search stops waiting for the peer; Infinity if it does not wait. */
  dueMs: number = Infinity;
  readonly #parts: SearchParts;
  readonly #peer: number;
  readonly #endMs: number;
  readonly #slot: number;
  #from = 0;

  /** @param peer - a node that has the other state; 0 if none is known. */
  constructor(parts: SearchParts, difference: Difference, peer: number, nowMs: number) {
    this.#parts = parts;
    this.difference = difference;
    this.#peer = peer;
    this.#endMs = nowMs + SEARCH_MS;
    this.#slot = difference.slotTo;
    const oldestSlot = Math.max(difference.slotFrom, difference.slotTo - parts.context.limits.digestSlots + 1);
    this.#ask(difference.machine === RESULTS ? oldestSlot : 0, nowMs);
  }

  turn(nowMs: number): void {
    if (nowMs >= this.dueMs) this.#findSuspects();
  }

  receive({ slot, machine, from, digests }: Details, nowMs: number): void {
    if (this.dueMs === Infinity || slot !== this.#slot || machine !== this.difference.machine || from !== this.#from)
      return;
    const own = readDetails(this.#parts, { slot, machine, from }) ?? [];
    const others = new Map(digests);
    if (machine === RESULTS) {
      const first = own.find(([key, digest]) => (others.get(key) ?? digest) !== digest)?.[0];
      if (first === undefined) return from + PAGE <= slot ? this.#ask(from + PAGE, nowMs) : this.#findSuspects();
      const slotFrom = others.has(String(Number(first) - 1)) ? Number(first) : this.difference.slotFrom;
      this.difference = { ...this.difference, slotFrom, slotTo: Number(first) };
      return this.#findSuspects();
    }
    const key = findDifferingKey(own, digests);
    if (key === null) return own.length === PAGE ? this.#ask(from + PAGE, nowMs) : this.#findSuspects();
    this.difference = { ...this.difference, key };
    this.dueMs = Infinity;
    this.isComplete = true;
  }

  #ask(from: number, nowMs: number): void {
    const { send, sender } = this.#parts.context;
    const wanted = { kind: "details-wanted", slot: this.#slot, machine: this.difference.machine, from } as const;
    if (this.#peer === 0 || nowMs > this.#endMs || readDetails(this.#parts, wanted) === null)
      return this.#findSuspects();
    this.#from = from;
    this.dueMs = nowMs + ANSWER_MS;
    send(sender(), [this.#peer], wanted);
  }

  #findSuspects(): void {
    const { context, applier } = this.#parts;
    const { log, limits, wake } = context;
    const { slotFrom, slotTo, machine } = this.difference;
    const first = Math.max(slotFrom, log.slotFirst);
    this.dueMs = Infinity;
    this.isComplete = first > slotTo;
    if (this.isComplete) return;
    log.entries(first, slotTo, limits.supplyBytesPerTurn, (error, entries) => {
      const batches = error === null ? entries.filter(({ kind }) => kind === "batch") : [];
      const targets = batches
        .flatMap(({ bytes }) => applier.composite.findTargets?.(bytes) ?? [])
        .filter((target) => machine === RESULTS || target.machine === machine);
      const distinct = [...new Map(targets.map((target) => [`${target.machine}@${target.key}`, target])).values()];
      const keyedFirst = distinct.sort((one, other) => Number(one.key === "") - Number(other.key === ""));
      this.difference = { ...this.difference, suspects: keyedFirst.slice(0, SUSPECTS_MAX) };
      this.isComplete = true;
      wake();
    });
  }
}

/** Both lists are sorted, so at their first difference, the lower key differs or is missing in the other. */
function findDifferingKey(own: Details["digests"], others: Details["digests"]): string | null {
  for (let index = 0; index < Math.max(own.length, others.length); index++) {
    const [one, other] = [own[index], others[index]];
    if (one === undefined || other === undefined) return (one ?? other)![0];
    if (one[0] !== other[0] || one[1] !== other[1]) return one[0] < other[0] ? one[0] : other[0];
  }
  return null;
}
