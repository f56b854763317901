/** Keys that users choose must not let one mistake fill the log. */
const VARIANTS_MAX = 5;

type Kind = "alias" | "hole" | "late-read" | "shared";

/** Reports code that works, but probably not as its author thinks. Each mistake is reported once. */
export class Warnings {
  readonly #report: (text: string) => void;
  readonly #reported = new Map<string, Set<string>>();
  #room = "";
  #name = "";

  constructor(report: (text: string) => void) {
    this.#report = report;
  }

  /** Names the function that runs from now on. */
  enter(room: string, name: string): void {
    this.#room = room;
    this.#name = name;
  }

  /** @param variant - distinguishes the mistakes of one kind in one function. */
  add(kind: Kind, variant: string, predicate: string): void {
    const subject = `${this.#room}.${this.#name}`;
    const variants = this.#reported.get(`${kind} ${subject}`) ?? new Set();
    if (variants.has(variant) || variants.size >= VARIANTS_MAX) return;
    this.#reported.set(`${kind} ${subject}`, variants.add(variant));
    this.#report(`${subject} ${predicate}.`);
  }
}
