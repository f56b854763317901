import type { RevisionedOperation, ObservationKind } from "../../../packages/check/src/internal.ts";
import * as fc from "fast-check";

/** The random choices for one call of a generated run. */
interface Choice {
  readonly process: number;
  readonly key: string;
  readonly kind: "read" | "write";
  readonly value: string | null;
  readonly observation: ObservationKind;
  /** Time from the call to its effect (`before`), and from the effect to the return (`after`). */
  readonly before: number;
  readonly after: number;
  readonly end: "known" | "applied, unknown" | "never applied, unknown";
  /** Number of revisions that unrecorded writes took just before this call. */
  readonly skipped: number;
}

/**
 * A false statement about one operation: its index, the field, and the difference from the truth.
 */
export interface Lie {
  readonly index: number;
  readonly about: "revision" | "observedValue" | "observedModRevision" | "value" | "invokedAt" | "returnedAt";
  readonly by: number;
}

const choice: fc.Arbitrary<Choice> = fc.record({
  process: fc.nat(3),
  key: fc.constantFrom("a", "a", "b"),
  kind: fc.constantFrom("write", "read"),
  value: fc.constantFrom("x", "y", "z", null),
  observation: fc.constantFrom<ObservationKind>(
    "entry",
    "entry",
    "nothing",
    "value",
    "version",
    "not-value",
    "not-version",
  ),
  before: fc.nat(25),
  after: fc.nat(25),
  end: fc.constantFrom("known", "known", "applied, unknown", "never applied, unknown"),
  skipped: fc.constantFrom(0, 0, 0, 1),
});

/** Generates runs of a correct store. Step `n` takes effect at time `10 n`. */
export function arbitraryRun(stepsMax: number): fc.Arbitrary<RevisionedOperation[]> {
  return fc.array(choice, { minLength: 1, maxLength: stepsMax, size: "max" }).map(runOf);
}

/** Generates the argument of `lieAbout`. */
export const arbitraryLie: fc.Arbitrary<Lie> = fc.record({
  index: fc.nat(100),
  about: fc.constantFrom("revision", "observedValue", "observedModRevision", "value", "invokedAt", "returnedAt"),
  by: fc.constantFrom(-2, -1, 1, 2),
});

/**
 * Returns the run with one operation falsified. The run stays unchanged where the lie does not
 * apply.
 */
export function lieAbout(run: readonly RevisionedOperation[], lie: Lie): RevisionedOperation[] {
  const at = lie.index % run.length;
  return run.map((operation, index) => (index === at ? lied(operation, lie) : operation));
}

function lied(operation: RevisionedOperation, { about, by }: Lie): RevisionedOperation {
  switch (about) {
    case "revision":
      return operation.revision === 0 ? operation : { ...operation, revision: Math.max(1, operation.revision + by) };
    case "observedModRevision":
      return { ...operation, observedModRevision: Math.max(0, operation.observedModRevision + by) };
    case "observedValue":
      return { ...operation, observedValue: ["x", "y", "", "z", null][by + 2]! };
    case "value":
      return operation.kind === "read" ? operation : { ...operation, value: ["x", "y", "", "z", null][by + 2]! };
    case "invokedAt":
      return { ...operation, invokedAt: Math.min(operation.returnedAt, operation.invokedAt + by * 15) };
    case "returnedAt":
      return { ...operation, returnedAt: Math.max(operation.invokedAt, operation.returnedAt + by * 15) };
  }
}

function runOf(choices: readonly Choice[]): RevisionedOperation[] {
  const entries: Map<string, { value: string | null; version: number }> = new Map();
  let revision = 0;
  return choices.map((each, step) => {
    revision += each.skipped;
    const { value, version } = entries.get(each.key) ?? { value: null, version: 0 };
    const write = each.kind === "write";
    const applied = each.end !== "never applied, unknown";
    if (write && applied) {
      revision++;
      entries.set(each.key, { value: each.value, version: each.value === null ? 0 : revision });
    }
    const observation = !write && each.observation === "nothing" ? "entry" : each.observation;
    const truthful = observation !== "not-value" && observation !== "not-version";
    return {
      process: each.process,
      kind: each.kind,
      key: each.key,
      invokedAt: step * 10 - each.before,
      returnedAt: each.end === "known" ? step * 10 + each.after : Infinity,
      revision: write && each.end !== "known" ? 0 : revision,
      value: write ? each.value : null,
      observation,
      observedValue:
        observation === "version" || observation === "nothing" || observation === "not-version"
          ? null
          : truthful
            ? value
            : `not ${value}`,
      observedModRevision:
        observation === "version" || observation === "entry"
          ? version
          : observation === "not-version"
            ? version + 1
            : 0,
    };
  });
}
