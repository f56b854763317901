import type { Removal } from "./removal.ts";

const STEP = "packages/machine/src/step/idempotency.ts";
const TABLE = "packages/machine/src/session/first-calls.ts";
const PAGES = "packages/machine/src/session/paged-generation.ts";
const INDEX = "packages/machine/src/session/hash-index.ts";
const MODEL = "test/model/idempotency.test.ts";
const UNIT = "test/machine/step/idempotency.test.ts";
const TABLE_TEST = "test/machine/session/first-calls.test.ts";

function ofTable(without: string, file: string, anchor: string, replacement: string): Removal {
  return { rule: 70, without, patches: [{ file, anchor, replacement }], test: TABLE_TEST };
}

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
    patches: [
      {
        file: STEP,
        anchor: "if (first[0] !== call.checksum)",
        replacement: "if (first[0] === call.key + call.checksum)",
      },
    ],
    test: MODEL,
  },
  {
    rule: 70,
    without: "a snapshot lacks the idempotency keys of plain machines",
    patches: [{ file: TABLE, anchor: "pages: each.freeze()", replacement: "pages: []" }],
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
  ofTable(
    "a replica appends idempotency keys to pages while a member would sort them",
    "packages/machine/src/contract/log-rules.ts",
    "appendsKeysToPages: { since: 12 }",
    "appendsKeysToPages: { since: 11 }",
  ),
  ofTable(
    "a sorted generation of idempotency keys goes on growing after the upgrade of the log",
    TABLE,
    "&& newest instanceof SortedGeneration) return false;",
    "&& newest.bytes < 0) return false;",
  ),
  ofTable(
    "a generation of idempotency keys gets more pages than addresses can name",
    TABLE,
    " && !newest.isFull;",
    ";",
  ),
  ofTable(
    "an image gets pages that were completed after it began",
    PAGES,
    "index < count; index++) yield",
    "index < Math.max(count, complete.length); index++) yield",
  ),
  ofTable(
    "a page of idempotency keys ends where its buffer does, which differs after a restore",
    PAGES,
    "this.#used > 0 && needed > pageBytes",
    "this.#used > 0 && needed > Math.min(pageBytes, this.#last.length)",
  ),
  ofTable(
    "idempotency keys with the same hash count as equal",
    PAGES,
    "areEqual(page, keyFrom, keyEndOf(page, at), call.bytes, call.keyFrom, call.keyEnd)",
    "call.keyEnd > 0",
  ),
  ofTable(
    "machines without rooms share their idempotency keys",
    PAGES,
    "areEqual(page, at + HEAD_BYTES, keyFrom, utf8, 0, utf8.length)",
    "utf8.length > 0",
  ),
  ofTable(
    "the hash of idempotency keys ignores half of its seed",
    "packages/machine/src/session/half-sip-hash.ts",
    "let v1 = (seed / 2 ** 32) | 0;",
    "let v1 = 0;",
  ),
  ofTable(
    "a lookup misses the idempotency keys that a growing index has not copied yet",
    INDEX,
    "address !== NO_ADDRESS || this.#old === null ? address",
    "this.#count > 0 || this.#old === null ? address",
  ),
  ofTable("the index of idempotency keys does not count as memory", PAGES, " + this.#index.bytes;", ";"),
];
