import { type Code, codes, type Outcome, type Reason, REASON_CODES } from "@quorate/base";
import type { RefusalCode } from "@quorate/kv";

const REFUSED: readonly Outcome[] = ["not-applied"];
const IN_DOUBT: readonly Outcome[] = ["not-applied", "unknown"];

const REASON_MEANINGS: { readonly [R in Reason]: string } = {
  "key-reserved": "A transaction or a move holds the key. The client retries automatically.",
  "key-reused":
    "An earlier call to a machine or a room, or an earlier `q.transact`, had this `idempotencyKey` with another command, argument or request. Or an earlier request for a lease had this `requestId` with other terms, another token or another owner.",
  "backlog-full": "The room's effects have piled up. The refusal comes from Quorate, not from your code.",
  "deploy-behind": "The call or the moved room comes from a newer deploy, which this group does not have yet.",
  "date-unknown": "The group has no date: the clocks of a majority have never agreed, or an upgrade is not complete.",
  "no-application": "The nodes do not allow deploys, so there are no rooms with methods.",
  "needs-admin": "The request needs a token with the role admin.",
  "needs-pause": "The group can be backed up only while transactions are paused. A backup does that automatically.",
  "code-does-not-load": "A node cannot load the bundle of a deploy.",
  "not-understood": "The machine cannot decode the request, or not all nodes run a release that can.",
  "lock-busy": "Another client holds the lock or is ahead in its queue, or a lock delay is running.",
  "lock-held-by-self": "The client has waited for a lock that it holds. Locks are not re-entrant.",
  "lock-unanswered": "The cluster is unreachable, has no leader, or is too slow. The lock may be free.",
  "lock-held-too-long": "The holder has not released the lock within `holdMsMax`.",
  "lock-revoked":
    "Somebody has [revoked the lock](locks.md#inspect-and-revoke-locks), so another holder may follow soon.",
  "lock-not-confirmed": "The cluster has not confirmed the lock in time: it is unreachable, or the holder was paused.",
  "lock-session-ended": "The holder's session has ended, and its locks with it.",
  "lock-client-closing": "The holder's own client is closing.",
  "lease-ended":
    "The [lease](../guide/leases.md) has expired or was released, or a restore or a failover with a loss has ended it. From `lease`: the request with this `requestId` has ended, so draw a new one.",
  "record-exists": "`insert` found that a record with this key already exists.",
  "record-missing": "`update` found no record with this key.",
  "not-unique": "Another record of the tenant has the same values in a unique index.",
  "bad-record": "A direct write to the table's keyspace stored a value that is not a record, or a migration failed.",
  "leader-busy": "The leader cannot change members or hand over yet. `node.members` waits and tries again.",
  "not-a-member": "The node to remove is not a member of the main group.",
};

/** The outcomes with which a call can fail. Null stands for a code that reports the state of a node. */
export const OUTCOMES: { readonly [C in Code]: readonly Outcome[] | null } = {
  DEADLINE: [...IN_DOUBT, "applied"],
  ABORTED: [...IN_DOUBT, "applied"],
  CLOSED: [...IN_DOUBT, "applied"],
  SESSION_ENDED: IN_DOUBT,
  RELEASED: ["unknown"],
  NO_REPLICA: REFUSED,
  NO_LEADER: IN_DOUBT,
  OVERLOADED: IN_DOUBT,
  DISK_FULL: REFUSED,
  MEMORY_FULL: REFUSED,
  TOO_LARGE: ["not-applied", "applied"],
  BAD_COMMAND: ["not-applied", "applied"],
  UNKNOWN_MACHINE: REFUSED,
  NOT_ACTIVE: REFUSED,
  DENIED: REFUSED,
  WRONG_CLUSTER: REFUSED,
  WRONG_GROUP: REFUSED,
  COMPACTED: REFUSED,
  TOO_STALE: REFUSED,
  BURNT: REFUSED,
  REFUSED: IN_DOUBT,
  MACHINE_STOPPED: REFUSED,
  MACHINE_FAULT: ["applied", "not-applied", "unknown"],
  NO_QUORUM: IN_DOUBT,
  NO_WORKER: IN_DOUBT,
  ACTOR_FAILED: IN_DOUBT,
  TRIMMED: ["not-applied", "applied"],
  LOG_CHANGED: IN_DOUBT,
  HALTED: ["not-applied", "applied"],
  RESULT_LOST: ["applied"],
  LOCK_LOST: ["not-applied", "applied"],
  FENCED: REFUSED,
  BAD_OPTION: REFUSED,
  LOG_FAILED: null,
  LOG_CORRUPT: null,
  LOG_NEWER: null,
  LOG_OLDER: null,
  UPGRADE_FAILED: null,
  FOLDER_IN_USE: null,
  NOT_FORMED: null,
  WIPED: null,
  SUPERSEDED: null,
  DIVERGED: null,
  ASSERTION: null,
  OUT_OF_RESOURCES: null,
  PORT_IN_USE: null,
  NOT_WRITABLE: null,
};

const REFUSALS: { readonly [R in RefusalCode]: string } = {
  TOO_LARGE: "A key or a value is above its limit. Store it in parts.",
  RESULT_TOO_LARGE: "The result would be too large. Ask for fewer keys, or leave out their values.",
  TOO_MANY: "The call has too many operations, or reads or changes too many keys. Split it.",
  STORE_FULL: "The store has reached its size limit. Delete keys.",
  KEY_ABSENT: "`touch` needs a key that exists.",
  NOT_A_NUMBER: "`increment` has found a value that is not a whole number.",
  OUT_OF_RANGE: "The sum of `increment` would be too large for a JavaScript number.",
  NO_SESSION: "An ephemeral key needs a living session. Put it again.",
  COMPACTED: "The revision is older than the history. Read the present state.",
};

/** Returns `docs/reference/errors.md`. */
export function errorsPage(): string {
  const sorted = codes.toSorted((one, other) => (one.code < other.code ? -1 : 1));
  const ofCalls = sorted.flatMap(({ code, meaning, action }) => {
    const outcomes = OUTCOMES[code]?.map((outcome) => `\`${outcome}\``).join(", ");
    return outcomes === undefined ? [] : [`| \`${code}\` | ${outcomes} | ${meaning} | ${withCode(action)} |`];
  });
  const ofNodes = sorted
    .filter(({ code }) => OUTCOMES[code] === null)
    .map(({ code, meaning, action }) => `| \`${code}\` | ${meaning} | ${withCode(action)} |`);
  const reasons = Object.entries(REASON_CODES).map(
    ([reason, code]) => `| \`${reason}\` | \`${code}\` | ${REASON_MEANINGS[reason as Reason]} |`,
  );
  const refusals = Object.entries(REFUSALS).map(([refusal, text]) => `| \`${refusal}\` | ${text} |`);
  return `# Error codes

<!-- Generated by npm run docs, from packages/base/src/errors.ts and site/errors-page.ts. -->

Every error of Quorate is a \`QuorateError\`. Its \`code\` stays the same across releases, and its message says what to do.
Before you repeat a call, look at its [\`outcome\`](../guide/client.md#calls-happen-once), not at its code. Commands print
the code in brackets. A call that [has run your function](../guide/client.md#calls-that-run-your-function) can report any code as \`applied\`.

## Errors of calls

| code | outcome | cause | what to do |
| --- | --- | --- | --- |
${ofCalls.join("\n")}

## Errors of nodes

These appear in a node's log and in \`quorate status\`, or come from \`createNode\` and the commands for backups.
[When something fails](../operating/failures.md) has the longer procedures.

| code | cause | what to do |
| --- | --- | --- |
${ofNodes.join("\n")}

## Reasons

Some errors have a \`reason\`, which is more specific than the code, and equally stable across releases. For all others, it is \`null\`.
What your own code has passed to \`refuse\` is in \`detail.reason\`.

| reason | code | cause |
| --- | --- | --- |
${reasons.join("\n")}

## Refusals of keys

\`kv\` and keyspaces throw a \`KvError\`, whose \`refusal\` is more exact than its code. Its outcome is \`not-applied\`.

| refusal | cause, and what to do |
| --- | --- |
${refusals.join("\n")}
`;
}

/** The texts are written for terminals, so few of their commands and flags have backticks. */
function withCode(text: string): string {
  const command = /quorate (?:status|snapshot save --data|(?:upgrade|token|member|node) \w+)|--[a-z-]+(?: FILE)?/gu;
  return text
    .replaceAll("`", "")
    .replaceAll(command, "`$&`")
    .replaceAll(/\b(?:timeoutMs|detail\.reason|settle|repair\(\))(?!\w)/gu, "`$&`");
}
