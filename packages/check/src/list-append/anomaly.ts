import { type ListTransaction, showTransaction } from "./transaction.ts";

/** Anomalies that the reads of one key prove. */
export type KeyAnomalyType =
  | "internal"
  | "garbage-read"
  | "duplicate-elements"
  | "G1a"
  | "G1b"
  | "lost-update"
  | "incompatible-order";

export type CycleType = "G0" | "G1c" | "G-single" | "G2";

/** A cycle with a suffix needs the order of a process, or of real time: it violates only strictness. */
export type AnomalyType = KeyAnomalyType | CycleType | `${CycleType}-${"process" | "realtime"}`;

export interface Anomaly {
  readonly type: AnomalyType;
  /** Indexes of the transactions involved; those of a cycle are in its order. */
  readonly transactions: readonly number[];
  /** The proof in words, in several lines. */
  readonly text: string;
}

/** In the order in which anomalies are reported: causes before their effects. */
const TITLES: Readonly<Record<KeyAnomalyType | CycleType, string>> = {
  internal: "a transaction contradicts itself",
  "garbage-read": "read of an element that nobody appended",
  "duplicate-elements": "an append was applied twice",
  G1a: "aborted read",
  G1b: "intermediate read",
  "lost-update": "two updates of the same version",
  "incompatible-order": "no single order of appends",
  G0: "write cycle",
  G1c: "circular information flow",
  "G-single": "cycle with one anti-dependency",
  G2: "cycle with several anti-dependencies",
};

const SHOWN_LINES_MAX = 20;

/** Keeps the first example of each type of anomaly. */
export class Findings {
  readonly #history: readonly ListTransaction[];
  readonly #byType: Map<string, Anomaly> = new Map();

  constructor(history: readonly ListTransaction[]) {
    this.#history = history;
  }

  add(
    base: KeyAnomalyType | CycleType,
    transactions: readonly number[],
    reasons: readonly string[],
    type: AnomalyType = base,
  ): void {
    if (this.#byType.has(base)) return;
    const involved = [...new Set(transactions)];
    const shown = involved.map((index) => showTransaction(this.#history[index]!, index));
    const text = [`${type} (${TITLES[base]})`, ...abridge(shown), ...abridge(reasons)].join("\n  ");
    this.#byType.set(base, { type, transactions: involved, text });
  }

  list(): Anomaly[] {
    return Object.keys(TITLES).flatMap((type) => this.#byType.get(type) ?? []);
  }
}

function abridge(lines: readonly string[]): readonly string[] {
  if (lines.length <= SHOWN_LINES_MAX) return lines;
  const half = SHOWN_LINES_MAX / 2;
  return [...lines.slice(0, half), `… ${lines.length - SHOWN_LINES_MAX} more`, ...lines.slice(-half)];
}
