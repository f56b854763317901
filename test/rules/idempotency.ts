import type { Removal } from "./removal.ts";

const STEP = "packages/machine/src/step/idempotency.ts";
const MODEL = "test/model/idempotency.test.ts";
const UNIT = "test/machine/step/idempotency.test.ts";

/** Removals of rule 70. */
export const IDEMPOTENCY: readonly Removal[] = [
  {
    rule: 70,
    guarantee: "Idempotency keys",
    without: "the log forgets that a machine has refused a call with an idempotency key",
    patches: [{ file: STEP, anchor: "  refused: true,\n", replacement: "  refused: false,\n" }],
    test: MODEL,
  },
  {
    rule: 70,
    without: "another command with a known idempotency key gets the first result",
    patches: [{ file: STEP, anchor: "if (first[0] !== checksum)", replacement: "if (first[0] === key + checksum)" }],
    test: MODEL,
  },
  {
    rule: 70,
    without: "a snapshot lacks the idempotency keys of plain machines",
    patches: [
      {
        file: "packages/machine/src/session/first-calls.ts",
        anchor: "calls: each.calls.clone()",
        replacement: "calls: new MapContents()",
      },
    ],
    test: UNIT,
  },
  {
    rule: 70,
    without: "a log takes idempotency keys while a member would refuse them",
    patches: [
      {
        file: "packages/machine/src/contract/log-rules.ts",
        anchor: "takesIdempotencyKeys: { since: 11 }",
        replacement: "takesIdempotencyKeys: { since: 10 }",
      },
    ],
    test: UNIT,
  },
];
