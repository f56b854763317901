import { brandClass } from "./copies.ts";
import { type InnerReason, type Reason, REASON_CODES } from "./reasons.ts";
import type { Refusal, RefusalFields } from "./refusal-fields.ts";
import { hideCredentials } from "./text/hide-credentials.ts";

/**
 * Every error code; docs/reference/errors.md has the outcomes of each, and what to do. `DEADLINE`, `ABORTED`, `CLOSED`,
 * `SESSION_ENDED` and `RELEASED` have the outcome `unknown` if the request was sent and no result is known.
 */
export type Code =
  // A call ended without a result.
  | "DEADLINE"
  | "ABORTED"
  | "CLOSED"
  | "SESSION_ENDED"
  | "RELEASED"
  // The request was not applied.
  | "NO_REPLICA"
  | "NO_LEADER"
  | "OVERLOADED"
  | "DISK_FULL"
  | "MEMORY_FULL"
  | "TOO_LARGE"
  | "BAD_COMMAND"
  | "UNKNOWN_MACHINE"
  | "NOT_ACTIVE"
  | "DENIED"
  | "WRONG_CLUSTER"
  | "WRONG_GROUP"
  | "COMPACTED"
  | "TOO_STALE"
  | "BURNT"
  | "REFUSED"
  | "MACHINE_STOPPED"
  // The request was applied, and the state machine threw. This result is final.
  | "MACHINE_FAULT"
  // Registers and actors.
  | "NO_QUORUM"
  | "NO_WORKER"
  | "ACTOR_FAILED"
  // Logs and stores.
  | "TRIMMED"
  | "LOG_CHANGED"
  | "HALTED"
  | "RESULT_LOST"
  // Locks: stop the work that the lock protects.
  | "LOCK_LOST"
  | "FENCED"
  // A node stopped serving. The error message says what to do.
  | "LOG_FAILED"
  | "LOG_CORRUPT"
  | "LOG_NEWER"
  | "LOG_OLDER"
  | "UPGRADE_FAILED"
  | "FOLDER_IN_USE"
  | "NOT_FORMED"
  | "WIPED"
  | "SUPERSEDED"
  | "DIVERGED"
  | "ASSERTION"
  | "OUT_OF_RESOURCES"
  // An option or the environment of this program is wrong.
  | "BAD_OPTION"
  | "PORT_IN_USE"
  | "NOT_WRITABLE";

/**
 * What a code says about the cluster. Code that waits or retries derives its errors from these classes (`error-classes.ts`).
 *
 * - `unavailable`: the nodes are silent, busy, behind or without a leader. That usually passes by itself.
 * - `stopped`: why a replica has stopped serving. That may need an operator. A call that times out has the code of its
 *   last refusal, so these codes also reach the clients of a halted group.
 * - `full`: writes that add data are refused.
 */
export type ErrorClass = "unavailable" | "stopped" | "full" | "other";

export const ERROR_CLASSES: { readonly [C in Code]: ErrorClass } = {
  DEADLINE: "unavailable",
  ABORTED: "other",
  CLOSED: "other",
  SESSION_ENDED: "other",
  RELEASED: "other",
  NO_REPLICA: "unavailable",
  NO_LEADER: "unavailable",
  OVERLOADED: "unavailable",
  DISK_FULL: "full",
  MEMORY_FULL: "full",
  TOO_LARGE: "other",
  BAD_COMMAND: "other",
  UNKNOWN_MACHINE: "other",
  NOT_ACTIVE: "other",
  DENIED: "other",
  WRONG_CLUSTER: "other",
  COMPACTED: "other",
  WRONG_GROUP: "other",
  TOO_STALE: "unavailable",
  BURNT: "other",
  REFUSED: "other",
  MACHINE_STOPPED: "other",
  MACHINE_FAULT: "other",
  NO_QUORUM: "other",
  NO_WORKER: "other",
  ACTOR_FAILED: "other",
  TRIMMED: "other",
  LOG_CHANGED: "other",
  HALTED: "other",
  RESULT_LOST: "other",
  LOCK_LOST: "other",
  FENCED: "other",
  LOG_FAILED: "stopped",
  LOG_CORRUPT: "stopped",
  LOG_NEWER: "other",
  LOG_OLDER: "other",
  UPGRADE_FAILED: "stopped",
  FOLDER_IN_USE: "other",
  NOT_FORMED: "unavailable",
  WIPED: "stopped",
  SUPERSEDED: "stopped",
  DIVERGED: "stopped",
  ASSERTION: "other",
  OUT_OF_RESOURCES: "stopped",
  BAD_OPTION: "other",
  PORT_IN_USE: "other",
  NOT_WRITABLE: "other",
};

const CODE_NAMES = /* @__PURE__ */ Object.keys(ERROR_CLASSES) as readonly Code[];

/** Whether this release knows the code. */
export function isCode(code: unknown): code is Code {
  return CODE_NAMES.includes(code as Code);
}

/** Whether the failed request was applied. If this is `unknown`, call `settle` to find out. */
export type Outcome = "applied" | "not-applied" | "unknown";

/** The id of one request of one session. It is never reused. */
export interface RequestId {
  /**
   * The id of the session, which is the revision of the step that opened it. A request that opens a
   * session has 0 here.
   */
  readonly session: number;
  /**
   * The number of the request in its session: 1 or more, used once. A request that opens a session
   * has a random number below 2^49, by which the log recognizes copies of the request.
   */
  readonly number: number;
  /**
   * The group to whose log the request belongs. Absent for group 1. Sessions in different groups may
   * have equal ids.
   */
  readonly group?: number;
}

/** Names a request in error messages, after the word "request": `5 of session 7`. */
export function nameRequest({ session, number, group }: RequestId): string {
  return `${number} of session ${session}${group === undefined ? "" : ` of group ${group}`}`;
}

/** Numbers and names from the error message, for programs to read. */
export type Detail = Readonly<Record<string, string | number>>;

/** A hidden key of a `Detail`, so that an error which is reworded with the same `detail` keeps its refusal. */
const REFUSAL: unique symbol = /* @__PURE__ */ Symbol.for("quorate.refusal-fields");
/** The hidden key of the error's `refused`. A copy of 0.9.0 in the same process reads and writes only this one. */
const REFUSED: unique symbol = /* @__PURE__ */ Symbol.for("quorate.refusal-of-detail");

/** Returns the `detail` of a `REFUSED` error. The error gets its `refused` from there. */
export function detailWithRefusal(detail: Detail, refusal: RefusalFields): Detail {
  const hidden = { [REFUSAL]: { value: refusal }, [REFUSED]: { value: refusal.refused ?? undefined } };
  return Object.defineProperties({ ...detail, reason: refusal.reason }, hidden);
}

/** Returns null unless a machine or an actor has refused the request. */
export function refusalOf({ detail }: { readonly detail: Detail }): RefusalFields | null {
  return (detail as { readonly [REFUSAL]?: RefusalFields } | null)?.[REFUSAL] ?? null;
}

/** Ends the message of a request whose outcome is unknown. */
export const SETTLE_HINT = "Whether it was applied is not known yet: settle() asks the log.";

/** The fields of a new `QuorateError`, besides its code and message. */
export interface QuorateErrorOptions {
  /** Whether the request was applied. It has no default, because callers decide by it whether to repeat a call. */
  readonly outcome: Outcome;
  /** Numbers and names from the message, for programs to read. */
  readonly detail?: Detail | undefined;
  /** The request that failed. */
  readonly request?: RequestId | null | undefined;
  /** The error that has led to this one. */
  readonly cause?: unknown;
  /** By default, that of `cause`. It is dropped if it belongs to another code. */
  readonly reason?: Reason | null | undefined;
  /**
   * By default, that of `cause`.
   * @hidden
   */
  readonly innerReason?: InnerReason | null | undefined;
}

type NamedArguments = [message: string, options: QuorateErrorOptions];
type PositionalArguments = [
  outcome: Outcome,
  message: string,
  detail?: Detail | undefined,
  request?: RequestId | null | undefined,
  cause?: unknown,
  reason?: Reason | null | undefined,
];

function nameArguments(given: NamedArguments | PositionalArguments): NamedArguments {
  // In JavaScript, the message may be a caught error.
  if (typeof given[1] === "object" && given[1] !== null && !(given[1] instanceof Error)) return given as NamedArguments;
  const [outcome, message, detail, request, cause, reason] = given as PositionalArguments;
  return [message, { outcome, detail, request, cause, reason }];
}

/**
 * The class of all errors that Quorate throws. `code` is stable between releases. The message says
 * what failed, on what, and what to do next.
 */
export class QuorateError extends Error {
  /** What has failed. docs/reference/errors.md says what to do for each code. */
  readonly code: Code;
  /** More exact than the code; null for most errors. What was passed to `refuse` is in `detail.reason`. */
  readonly reason: Reason | null;
  /** Whether the request was applied. */
  readonly outcome: Outcome;
  /**
   * The request that failed. Pass it to `settle` to find out whether it was applied. Null if the
   * error does not concern a request.
   */
  readonly request: RequestId | null;
  /** Numbers and names from the message, for programs to read. */
  readonly detail: Detail;
  /** With `REFUSED`: the code and data that were passed to `refuse`, if any. */
  declare readonly refused?: Refusal;
  /** @hidden */
  declare readonly innerReason?: InnerReason;

  constructor(code: Code, message: string, options: QuorateErrorOptions);
  /** Takes the fields of `QuorateErrorOptions` by position. */
  constructor(
    code: Code,
    outcome: Outcome,
    message: string,
    detail?: Detail,
    request?: RequestId | null,
    cause?: unknown,
    reason?: Reason | null,
  );
  constructor(code: Code, ...given: NamedArguments | PositionalArguments) {
    const [message, options] = nameArguments(given);
    const { outcome, detail = {}, request = null, cause } = options;
    const inherited = cause instanceof QuorateError ? cause : null;
    const { reason = inherited?.reason ?? null, innerReason = inherited?.innerReason ?? null } = options;
    // A message may quote the error of an auxiliary request, whose doubt does not concern this outcome.
    const text = outcome === "unknown" ? `${message}` : `${message}`.replaceAll(` ${SETTLE_HINT}`, "");
    // A refusal has the application's own words, which may be meant for its users and must stay exact.
    super(code === "REFUSED" ? text : hideCredentials(text), { cause });
    this.name = "QuorateError";
    this.code = code;
    this.reason = reason !== null && REASON_CODES[reason] === code ? reason : null;
    this.outcome = outcome;
    this.request = request;
    this.detail = detail;
    const refused = (detail as { readonly [REFUSED]?: Refusal } | null)?.[REFUSED];
    if (refused !== undefined) this.refused = refused;
    // It is not enumerable, so that users do not find it in a printed error.
    if (innerReason !== null) Object.defineProperty(this, "innerReason", { value: innerReason });
  }

  static {
    brandClass(this, "QuorateError");
  }
}

/** Returns the error for a request that was not applied. The reason decides its code. */
export function errorWithReason(
  reason: Reason,
  message: string,
  { detail, cause }: Pick<QuorateErrorOptions, "detail" | "cause"> = {},
): QuorateError {
  return new QuorateError(REASON_CODES[reason], message, { outcome: "not-applied", detail, cause, reason });
}

/** What an error code means, and what to do about it: one line each. */
export interface CodeEntry {
  readonly code: Code;
  readonly meaning: string;
  readonly action: string;
}

type Explanation = readonly [meaning: string, action: string];

const TOO_LARGE: Explanation = [
  "The request or its result is larger than a limit.",
  "Split the command, or read in several parts.",
];
const MACHINE_FAULT: Explanation = [
  "Your code threw an error on the nodes, or took too much time or memory, or the state machine did not understand the command. The state is as before.",
  "Read what it threw, in the message or in the log of a node. Correct the call or the code.",
];

/** Clients must not refer to this table, or each page would have to load it. */
const MEANINGS: { readonly [C in Code]: Explanation } = {
  DEADLINE: [
    "No answer came within the time limit of the call.",
    "If the outcome is unknown, call settle. If it is not-applied, call again, perhaps with a higher timeoutMs.",
  ],
  ABORTED: ["The signal of the caller fired before an answer came.", "If the outcome is unknown, call settle."],
  CLOSED: [
    "The client or the connection was closed before an answer came.",
    "Open a new client. The request can only be settled while its session is alive.",
  ],
  SESSION_ENDED: [
    "The session was closed or has expired. Nobody can tell any more whether its open requests were applied.",
    "Read whether the request took effect, and call again if not. The client opens a new session by itself.",
  ],
  RELEASED: [
    "A request was repeated after its result had been dropped.",
    "Read whether the request took effect. In a client of your own, check that it never releases a result that it still waits for.",
  ],
  NO_REPLICA: ["None of the given nodes could be reached.", "Check the addresses, and whether the nodes run."],
  NO_LEADER: [
    "The group has no leader, because too few nodes reach each other.",
    "Call again later. If the error stays, run quorate status to see which nodes are down or cut off.",
  ],
  OVERLOADED: [
    "The cluster gets more requests than it can answer in time, or a limit was reached. The message says which.",
    "Call again later, with fewer requests at the same time. If results wait to be released, release them first.",
  ],
  DISK_FULL: [
    "Too few nodes have disk space for more data.",
    "The command `quorate status` says how much data to delete, or space to add. Writes then resume by themselves. Reads always work. Locks and the workers of queues go on within a margin.",
  ],
  MEMORY_FULL: [
    "The command needs memory, and the memory of a node is full. Or it would read too much from disk at once.",
    "Restart the node with more memory, or delete data that stays in memory. Reads, locks and commands that need no memory still work. Split a command that reads too much.",
  ],
  TOO_LARGE,
  BAD_COMMAND: [
    "The state machine does not know this command, query or request.",
    "Check the arguments. Use the same version of Quorate in clients and nodes.",
  ],
  UNKNOWN_MACHINE: [
    "The cluster has no state machine with this name, or a node lacks one that its data needs.",
    "Check the name. Start all nodes with --machine FILE, --allow-deploy or --actors.",
  ],
  NOT_ACTIVE: [
    "The command needs something that is not in force yet: a deploy, an index, or a newer version of a state machine.",
    "Deploy the application, build the index, or upgrade the nodes that quorate upgrade status names. Then call again.",
  ],
  DENIED: [
    "The token or certificate does not allow this, or the nodes do not know it.",
    "The message names the missing right. Make a token that has it with quorate token add, and copy the tokens file to all nodes.",
  ],
  WRONG_CLUSTER: ["The node belongs to another cluster.", "Check the address and the name of the cluster."],
  COMPACTED: [
    "The requested part of the history was deleted.",
    "Read the present state, and watch from its revision on.",
  ],
  WRONG_GROUP: [
    "Another group owns the key. The client of this package follows by itself.",
    "In a client of your own, get a newer map of the groups, and send the command as a new request to the group that it names.",
  ],
  TOO_STALE: [
    "The replica has not applied the requested revision yet.",
    "Ask again, ask another node, or read with level linearizable.",
  ],
  BURNT: [
    "The request was settled as not applied, and can never be applied later.",
    "If the command is still wanted, send it as a new request.",
  ],
  REFUSED: [
    "A method, a reducer or an actor has refused the call, or the room's effects have piled up. Nothing was changed.",
    "Read the reason in the message, or in detail.reason.",
  ],
  MACHINE_STOPPED: [
    "The replicas of this state machine differ, so the cluster has stopped it. All else goes on.",
    "Correct the machine, check its state, and run quorate machine resume.",
  ],
  MACHINE_FAULT,
  NO_QUORUM: [
    "Too few stores of the registers have answered, or are known to be intact.",
    "Check the stores that the message names, and run repair(). Or call with a lower w and r.",
  ],
  NO_WORKER: [
    "No worker has served the actor in time.",
    "Check whether workers run, and whether their URLs can be reached.",
  ],
  ACTOR_FAILED: [
    "A function of the actor threw, took too long, or returned something that cannot be stored.",
    "Read the message. Correct the call or the actor.",
  ],
  TRIMMED: ["The log no longer has the entries that were asked for.", "Read from detail.first on, or trim later."],
  LOG_CHANGED: [
    "The log has lost an entry that the reader has seen, through a restore, a failover or a write to its keyspace. Or the position belongs to another log.",
    "Check the name and the endpoints. Then move aside the data that was built from the log, and read the log anew, or seed from that data.",
  ],
  HALTED: [
    "A function of your store has thrown an error, so this replica has stopped. The other replicas go on.",
    "Remove the cause, and call replicate again. If the outcome is applied, do not repeat the call.",
  ],
  RESULT_LOST: [
    "The call was applied. But this replica caught up by loading a snapshot, so it never computed the result.",
    "Read the store. Do not repeat the call.",
  ],
  LOCK_LOST: [
    "The client does not hold the lock any more, or cannot be sure that it does.",
    "Stop the work that the lock protects. If the outcome is applied, check what the work has done. Then acquire the lock again, with a new fencing token.",
  ],
  FENCED: [
    "The protected resource has already seen a higher fencing token.",
    "Stop the work: another client holds the lock now.",
  ],
  LOG_FAILED: [
    "A write or sync of the log failed, so the content of the disk is uncertain.",
    "Correct the cause, or copy the data folder to another disk. Then restart the node. It recovers from what it can read.",
  ],
  LOG_CORRUPT: [
    "Bytes of the log or of a snapshot are damaged.",
    "Restart the node if it has stopped. It repairs them from other nodes once it reads them. If it cannot and each group has a leader, move its data folder aside and replace the node. Otherwise keep all folders, and save them with quorate snapshot save --data, or restore a backup.",
  ],
  LOG_NEWER: [
    "A newer release wrote the log or the snapshot.",
    "Start that release. A log cannot return to an older one.",
  ],
  LOG_OLDER: [
    "The log or the snapshot needs an old version of a state machine that this release does not support.",
    "Start the release that the message names, let it finish the upgrade, and stop it normally. Then start this one.",
  ],
  UPGRADE_FAILED: [
    "A state machine threw an error while it converted its state to a new version. The old version stays in force.",
    "Correct the upgrade function, and start the nodes with it. Nothing is lost.",
  ],
  FOLDER_IN_USE: [
    "Another process uses the data folder.",
    "Stop the process that the message names, or choose another folder.",
  ],
  NOT_FORMED: [
    "The cluster has not been formed yet, or was formed without this node.",
    "Start all initial members, each with the same list of members. Start a further node with join, and then add it as a member.",
  ],
  WIPED: [
    "The data folder is empty or an old copy, although the cluster exists. The node may have forgotten votes.",
    "If the other nodes have a quorum, move the folder aside, start the node with --join, and run quorate member replace or quorate node add. Otherwise keep all folders, and save them with quorate snapshot save --data.",
  ],
  SUPERSEDED: [
    "A failover has made another site the primary without this node. Its log may differ from the cluster's.",
    "Move the data folder aside, and start the node with --join. Then add it to the cluster again. The old folder may hold writes that the failover has lost.",
  ],
  DIVERGED: [
    "Two replicas applied the same entries with different results.",
    "A replica that differs from the majority repairs itself. Find the code that depends on more than its arguments, or that was changed without a new version.",
  ],
  ASSERTION: [
    "Something happened that the protocol rules out. The program has a bug, or the memory is faulty.",
    "Keep the data folder and report the message. You can start the node again; it recovers from its log.",
  ],
  OUT_OF_RESOURCES: [
    "A state machine failed on this node: it ran out of memory or stack, met an I/O error, or called failReplica.",
    "Remove the cause that the message names, and start the node again. If its group stays halted, correct the machine, or start the nodes with --skip-step.",
  ],
  BAD_OPTION: [
    "An option or a setting is missing, unknown or outside its limits.",
    "Correct the option that the message names.",
  ],
  PORT_IN_USE: ["Another process uses the port.", "Choose another port, or stop that process."],
  NOT_WRITABLE: [
    "The process cannot write to the data folder.",
    "Give it the right to write there, or choose another folder.",
  ],
};

/** The entries of all error codes, in the order of `Code`. */
export const codes: readonly CodeEntry[] = /* @__PURE__ */ CODE_NAMES.map(codeEntry);

/** Returns the entry of `code`. */
export function codeEntry(code: Code): CodeEntry {
  const [meaning, action] = MEANINGS[code];
  return { code, meaning, action };
}

/** Like `codeEntry`, for the two errors that an applied request can have. */
export function appliedCodeEntry(code: Code): CodeEntry {
  const [meaning, action] = code === "TOO_LARGE" ? TOO_LARGE : MACHINE_FAULT;
  return { code, meaning, action };
}
