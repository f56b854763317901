/**
 * Limits that are fixed in production, and that the simulator lowers, so that a short run crosses them. Many decide
 * results, so they change for the whole process, and only while none of its nodes runs.
 */
let lowered: Readonly<Record<string, number>> | null = null;

/** A constant that the simulator may lower. Read `value` at each use. */
export class Knob {
  readonly #name: string;
  readonly #normal: number;

  /** @param name - as in `sim/src/world/facts/low-limits.ts`, or in the `limits` of a model test. */
  constructor(name: string, normal: number) {
    this.#name = name;
    this.#normal = normal;
  }

  get value(): number {
    return lowered === null ? this.#normal : (lowered[this.#name] ?? this.#normal);
  }
}

/** Returns default limits, each of which is a knob with the name `part.limit`. */
export function asKnobs<Limits extends object>(part: string, limits: Limits): Limits {
  if (lowered === null) return limits;
  const entries = Object.entries(limits).map(([name, normal]) => [name, lowered![`${part}.${name}`] ?? normal]);
  return Object.fromEntries(entries) as Limits;
}

/** Sets knobs by their names, until the returned function is called. */
export function lowerKnobs(values: Readonly<Record<string, number>>): () => void {
  lowered = values;
  return () => {
    lowered = null;
  };
}
