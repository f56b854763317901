/**
 * Decides what the failure of a replica stops. No replica ends itself: it throws from its turn, or its opening is
 * refused. `Groups.fail` then carries out the decision.
 *
 * | when | cause | code | stops |
 * | --- | --- | --- | --- |
 * | start, install, apply | the program lacks a machine or version | `UNKNOWN_MACHINE`, `LOG_NEWER`, `LOG_OLDER` | group |
 * | start, install, apply | a machine throws in its restore | `MACHINE_FAULT`, `OUT_OF_RESOURCES`, `UPGRADE_FAILED` | group |
 * | start, install | the limits differ from those of the log | `BAD_OPTION` | group |
 * | start | the data is damaged, and no other member has it | `LOG_CORRUPT` | group |
 * | apply | an entry is not a batch | `LOG_CORRUPT` | group |
 * | any time | the disk fails | `LOG_FAILED` | node |
 * | any time | a broken invariant, or any other exception | `ASSERTION` | node |
 *
 * A node cannot serve without the main group, so each failure of that group stops the node.
 *
 * These do not end a replica. It reports them, shows them in its state, and tries again:
 * - A call of a machine fails, Quorate's own state differs, rows cannot be read, or a rebuild fails. It halts (`Repair`).
 * - A machine of the application differs. The log stops that machine (`Doubts`).
 * - A machine throws in a checkpoint or an audit. The replica keeps its log, and does not compare that machine.
 * - A peer's snapshot is damaged or cannot be read from the disk. The peer offers it again.
 */
import { type Code, QuorateError } from "@quorate/base";
import { assertionFailed } from "../errors.ts";
import { MAIN_GROUP } from "../main-group.ts";

/**
 * Codes of errors that concern only the log, the snapshot or the state machines of one group. After
 * any other error, such as a broken invariant, the state of all groups in this
 * process may be wrong.
 */
const GROUP_ERRORS: ReadonlySet<Code> = new Set<Code>([
  "BAD_OPTION",
  "LOG_CORRUPT",
  "LOG_NEWER",
  "LOG_OLDER",
  "MACHINE_FAULT",
  "NOT_ACTIVE",
  "OUT_OF_RESOURCES",
  "TOO_LARGE",
  "UNKNOWN_MACHINE",
  "UPGRADE_FAILED",
]);

export interface Failure {
  readonly stops: "group" | "node";
  readonly error: QuorateError;
}

/** @param thrown - what has ended the replica of `group`, or its opening. */
export function judgeFailure(node: number, group: number, thrown: unknown): Failure {
  const error = thrown instanceof QuorateError ? thrown : assertionFailed(node, thrown);
  if (group === MAIN_GROUP) return { stops: "node", error };
  return { stops: GROUP_ERRORS.has(error.code) ? "group" : "node", error: withGroup(group, error) };
}

/** Names the group in an error. The cause stays the same, because logs print only its stack. */
function withGroup(group: number, error: QuorateError): QuorateError {
  const { code, outcome, message, detail, request, cause, reason } = error;
  return new QuorateError(code, `Group ${group}: ${message}`, {
    outcome,
    detail: { ...detail, group },
    request,
    cause,
    reason,
  });
}
