import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const IN_CLUSTER = "test/cluster/wider-schemas.slow.test.ts";
const IN_LOG = "test/log/replica/requests/reviews.test.ts";
const REVIEW = "machine/src/step/review.ts";
const REVIEWS = "log/src/replica/requests/reviews.ts";

/** Removals of rule 76, by which the leader decides which commands are invalid. */
export const REVIEWS_OF_COMMANDS: readonly Removal[] = [
  removal(76, "a replica applies a command that the leader has rejected", IN_CLUSTER, [
    "machine/src/step/call.ts",
    "if (rejection !== null) {",
    "if (rejection !== null && finding !== null) {",
  ]),
  removal(76, "a review leaves out the parts of transactions, and effects", IN_CLUSTER, [
    REVIEW,
    "part <= carried.length;",
    "part <= Math.min(0, carried.length);",
  ]),
  removal(76, "a new leader asks no old member", IN_LOG, [
    REVIEWS,
    "review.needsOlder(release)",
    "review.needsOlder(release) && nowMs < 0",
  ]),
  removal(76, "a new leader gives up on an old majority", IN_LOG, [
    REVIEWS,
    "if (older.length === 0) return false;",
    "if (older.length >= 0) return false;",
  ]),
  removal(76, "an old replica rejects a command that a newer release has applied", IN_LOG, [
    "machine/src/step/call.ts",
    "if (acceptingVersion <= version) return decoded;",
    "if (acceptingVersion >= 0 * version) return decoded;",
  ]),
  removal(76, "the leader's step uses a command that has the time of the review", IN_LOG, [
    REVIEW,
    "guards.clockReads === clockReads",
    "guards.clockReads >= clockReads",
  ]),
];
