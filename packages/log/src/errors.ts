import { type Refusal } from "@quorate/paxos";
import { describeThrown, errorWithReason, type Outcome, QuorateError, reasonOf, type RequestId } from "@quorate/base";

/**
 * Creates the error for a request to a node that does not lead the group. `outcome` is `unknown` if
 * this node had proposed the request before it stopped leading. Such a request may still be
 * applied. If the client repeats it, it must use the same request number (rule 24).
 */
export function noLeader(group: number, leader: number, outcome: Outcome, request: RequestId | null): QuorateError {
  const hint = leader === 0 ? "no leader is known here; ask another node" : `ask node ${leader}`;
  const outcomeAdvice =
    outcome === "unknown" ? "it may still be applied: retry it under the same number" : "nothing was applied";
  return new QuorateError("NO_LEADER", `this node does not lead group ${group}: ${hint} (${outcomeAdvice})`, {
    outcome,
    detail: { group, leader },
    request,
  });
}

/**
 * Creates the error for a request that was refused because a limit was reached. `what` is the name
 * of the limit.
 */
export function overloaded(group: number, what: string, limit: number, request: RequestId | null): QuorateError {
  return new QuorateError(
    "OVERLOADED",
    `group ${group} is overloaded: the limit ${what}=${limit} is reached. Retry a little later`,
    { outcome: "not-applied", detail: { group, what, limit }, request },
  );
}

/**
 * Creates the error for a command above `commandBytesMax`. The lowest limit of all members applies;
 * `node` is the member that has it.
 */
export function tooLarge(
  group: number,
  bytes: number,
  bytesMax: number,
  node: number,
  request: RequestId,
): QuorateError {
  return new QuorateError(
    "TOO_LARGE",
    `a command for group ${group} has ${bytes} bytes, and node ${node} accepts at most ${bytesMax}: split the command, ` +
      `or restart the nodes with a higher commandBytesMax`,
    { outcome: "not-applied", detail: { group, bytes, bytesMax, node }, request },
  );
}

/**
 * Creates the error for a node whose new limits are too low for an entry that is already in its
 * log.
 */
export function limitsTooLow(node: number, bytes: number): QuorateError {
  return new QuorateError(
    "BAD_OPTION",
    `node ${node} cannot start: its log holds an entry of ${bytes} bytes, and segmentBytes and unitBytesMax allow less. ` +
      `Start it with its previous limits, and lower them after the next checkpoint`,
    { outcome: "not-applied", detail: { node, bytes } },
  );
}

/** Creates the error for a request whose numbers or names are invalid. */
export function malformed(group: number, why: string, request: RequestId): QuorateError {
  return new QuorateError("BAD_COMMAND", `group ${group} refused a malformed request: ${why}`, {
    outcome: "not-applied",
    detail: { group },
    request,
  });
}

/** Creates the error for an operator's request that the engine refused. Nothing was changed. */
export function requestRefused(group: number, leader: number, leads: boolean, { why, isBusy }: Refusal): QuorateError {
  const words = `group ${group} refused the request: ${why}`;
  if (leads && isBusy === true) return errorWithReason("leader-busy", words, { detail: { group, leader } });
  return new QuorateError(leads ? "BAD_OPTION" : "NO_LEADER", words, {
    outcome: "not-applied",
    detail: { group, leader },
  });
}

/** Creates the error for a write while the log waits for disk space. Reads still work. */
export function writesPaused(group: number, request: RequestId): QuorateError {
  return new QuorateError(
    "DISK_FULL",
    `group ${group} refuses writes, because too few of its nodes have disk space. "quorate status" says how much data to delete, or space to add; writes then resume by themselves`,
    { outcome: "not-applied", detail: { group }, request },
  );
}

/** Creates the refusal of a write that fits once checkpoints have ended. Clients retry it. */
export function writesWait(group: number, request: RequestId): QuorateError {
  return new QuorateError(
    "OVERLOADED",
    `group ${group} delays writes until checkpoints have regained disk space. Retry a little later; larger disks make this rarer`,
    { outcome: "not-applied", detail: { group }, request },
  );
}

/** Creates the error for a write that needs memory while the memory of `node` is full. */
export function memoryFull(group: number, node: number, request: RequestId): QuorateError {
  return new QuorateError(
    "MEMORY_FULL",
    `group ${group} refuses writes that need memory, because the memory of node ${node} is full, and the others are no quorum. Restart the node with more memory, or delete data that stays in memory, such as keys of kv; writes resume by themselves`,
    { outcome: "not-applied", detail: { group, node }, request },
  );
}

/** Creates the error for a command that would have to read too much of its group from disk. */
export function readsTooMuch(
  group: number,
  node: number,
  bytes: number,
  bytesMax: number,
  request: RequestId,
): QuorateError {
  return new QuorateError(
    "MEMORY_FULL",
    `the command would read about ${bytes} bytes of group ${group} from disk, and the memory of node ${node} allows ${bytesMax} for one command. Give its ranges a limit, or split it into several commands`,
    { outcome: "not-applied", detail: { group, node, bytes, bytesMax }, request },
  );
}

/**
 * Creates the error for a closing node that could not finish its last checkpoint within
 * `closeMsMax`.
 */
export function checkpointAborted(group: number): QuorateError {
  const words =
    `the last checkpoint of group ${group} took too long and was aborted. Nothing is lost, but the next start applies the log ` +
    `since the previous checkpoint again, which takes a while. Raise closeMsMax to wait longer`;
  return new QuorateError("CLOSED", words, { outcome: "not-applied", detail: { group } });
}

export function mendAborted(group: number): QuorateError {
  const words = `the snapshot of group ${group} is not mended, because the replica has stopped or is getting another one`;
  return new QuorateError("TOO_STALE", words, { outcome: "not-applied", detail: { group } });
}

/** Creates the error for the download of a snapshot that a newer one has replaced, or that a stopping replica gave up. */
export function snapshotGone(group: number, slot: number): QuorateError {
  return new QuorateError(
    "COMPACTED",
    `the snapshot of group ${group} at slot ${slot} is no longer kept: start the download again`,
    { outcome: "not-applied", detail: { group, slot } },
  );
}

/** Creates the error for the download of a snapshot that a newer one has replaced on a disk without space for both. */
export function snapshotRevoked(group: number, node: number, slot: number): QuorateError {
  const words =
    `node ${node} has dropped the snapshot of group ${group} during the backup, because writes needed its disk space. ` +
    `Save again when fewer clients write, or double the node's disk space`;
  return new QuorateError("COMPACTED", words, { outcome: "not-applied", detail: { group, node, slot } });
}

/** Creates the error for a download that has found damage. Clients retry this code, and the repair has begun. */
export function snapshotDamaged(group: number, slot: number, damage: QuorateError): QuorateError {
  const { file = "a file", offset = 0 } = damage.detail;
  const words = `the snapshot of group ${group} at slot ${slot} is damaged (${String(file)} at offset ${String(offset)}), and is being replaced: start the download again`;
  return new QuorateError("COMPACTED", words, { outcome: "not-applied", detail: { group, slot }, cause: damage });
}

/**
 * Creates the error for a read on a replica that is at `revision` and did not reach `wanted` in
 * time.
 */
export function tooStale(group: number, revision: number, wanted: number): QuorateError {
  return new QuorateError(
    "TOO_STALE",
    `this replica of group ${group} is at revision ${revision} and did not reach ${wanted} in time: retry, or ask another node`,
    { outcome: "not-applied", detail: { group, revision, wanted } },
  );
}

/** The replica has requested the entry of a chosen slot for too long, and so serves no watches. */
export function cannotCatchUp(group: number, slot: number): QuorateError {
  return new QuorateError(
    "TOO_STALE",
    `this replica of group ${group} serves no watches, because it still lacks the chosen slot ${slot}: ask another node`,
    { outcome: "not-applied", detail: { group, slot } },
  );
}

/** Creates the error for a request to a closed host, replica or watcher. */
export function closed(what: string, outcome: Outcome, request: RequestId | null): QuorateError {
  return new QuorateError("CLOSED", `${what} is closed: retry here or at another node`, { outcome, request });
}

/** Creates the error for requests to a replica that has left its group. */
export function leftGroup(group: number): QuorateError {
  const words = `this node has left group ${group}: ask another node`;
  return new QuorateError("CLOSED", words, { outcome: "not-applied", detail: { group } });
}

/** Creates the error for a data folder that belongs to another cluster or node. */
export function wrongCluster(found: string, wanted: string): QuorateError {
  return new QuorateError(
    "WRONG_CLUSTER",
    `the data folder belongs to ${found}, but this process was started as ${wanted}: start it with the right folder or name`,
    { outcome: "not-applied", detail: { found, wanted } },
  );
}

/**
 * Creates the error for a data folder that lacks writes which its node has already reported to
 * peers (rule 14).
 */
export function oldCopy(node: number, why: string): QuorateError {
  return wiped(node, `its data folder is an old copy and lacks later votes: ${why}`);
}

/**
 * Creates the error for a node that must not vote, because its data folder may lack votes that the
 * node has cast. For example, the folder was emptied or is an old copy.
 */
export function wiped(node: number, why: string): QuorateError {
  return new QuorateError(
    "WIPED",
    `node ${node} must not vote: ${why}. Restore its latest data folder. If that is lost and the other nodes have a quorum, ` +
      `move this folder aside, and ${adviseJoin("replace", node)}`,
    { outcome: "not-applied", detail: { node } },
  );
}

/** Advice to join must name the second step, because a node that has only joined answers calls without a vote. */
export function adviseJoin(verb: "add" | "replace", node: number | "ID"): string {
  return `start the node with join (--join). Then give it a vote: await node.members.${verb}(${node}), or run quorate member ${verb} ${node}`;
}

/** Creates the error for a node that does not belong to a formed cluster. */
export function notFormed(node: number, why: string): QuorateError {
  return new QuorateError("NOT_FORMED", `node ${node} does not belong to a cluster: ${why}`, {
    outcome: "not-applied",
    detail: { node },
  });
}

/** Creates the error for bytes on disk that differ from what was written. */
export function logCorrupt(file: string, offset: number, why: string, cause?: unknown): QuorateError {
  return new QuorateError(
    "LOG_CORRUPT",
    `${file} is damaged at offset ${offset}: ${why}. Keep the data folder. If the node cannot repair it and the other nodes have a quorum, ` +
      `move the folder aside, and ${adviseJoin("replace", "ID")}. Without a quorum, save all folders (quorate snapshot save --data)`,
    { outcome: "not-applied", detail: { file, offset }, cause },
  );
}

/**
 * Creates the error for a snapshot with intact checksums that the state machines cannot read. Another copy would have
 * the same bytes, so the error never blames the disk.
 */
export function unreadableImage(group: number, slot: number, thrown: unknown): QuorateError {
  const what = `the snapshot of group ${group} at slot ${slot} cannot be loaded`;
  if (thrown instanceof QuorateError && thrown.code !== "LOG_CORRUPT") {
    const { code, message, detail, cause } = thrown;
    if (code !== "MACHINE_FAULT") return thrown;
    return new QuorateError(code, `${what}. ${message}`, {
      outcome: "not-applied",
      detail: { ...detail, group, slot },
      cause,
    });
  }
  const words =
    `${what}: the state machines cannot read it (${describeThrown(thrown)}). The checksums hold, so keep the data folder. ` +
    `Start the node with the machines that wrote the snapshot, or with corrected ones`;
  return new QuorateError("MACHINE_FAULT", words, { outcome: "not-applied", detail: { group, slot }, cause: thrown });
}

/**
 * Returns the error for the callers of a replica that has stopped with `failure`. To a client, `MACHINE_FAULT` would say
 * that its command was applied and has thrown, so it would try no other node.
 */
export function refusalAfter(failure: QuorateError): QuorateError {
  if (failure.code !== "MACHINE_FAULT") return failure;
  return new QuorateError("OUT_OF_RESOURCES", failure.message, {
    outcome: "not-applied",
    detail: failure.detail,
    cause: failure,
  });
}

/** Creates the error for a file in a newer format than this program knows. */
export function logNewer(file: string, version: number, known: number): QuorateError {
  return new QuorateError(
    "LOG_NEWER",
    `${file} has format version ${version}, and this program supports up to ${known}: start the newer program`,
    { outcome: "not-applied", detail: { file, version, known } },
  );
}

/** Creates the error for a failed assertion or an unforeseen exception in a replica, which then sends and records nothing more. */
export function assertionFailed(node: number, thrown: unknown): QuorateError {
  return new QuorateError(
    "ASSERTION",
    `node ${node} stopped: ${reasonOf(thrown)}. This is a bug in Quorate or a memory error. Keep a copy of the data folder, ` +
      "report the bug with the node's log, and restart the node",
    { outcome: "not-applied", detail: { node }, cause: thrown },
  );
}

/** Creates the error for a node that a failover has left behind. `peer` has said so; 0 if the folder does. */
export function superseded(node: number, peer: number | "arbiter", timeline: number): QuorateError {
  const witness = peer === "arbiter" ? "the arbiter has recorded" : `node ${peer} is in`;
  const source = peer === 0 ? "its data folder says so" : `${witness} timeline ${timeline}`;
  return new QuorateError(
    "SUPERSEDED",
    `node ${node} must not serve, because a failover has left it behind: ${source}. Move its folder aside, and start ` +
      `the node with --join. Then run quorate node add ${node}. The old folder may hold writes that the failover has lost (quorate snapshot save --data)`,
    { outcome: "not-applied", detail: { node } },
  );
}

/** Replaces `superseded` for a node with `autoRejoin` that has just marked its folder. */
export function mayRejoin(node: number, cause: QuorateError): QuorateError {
  const message = `node ${node} must not serve, because a failover has left it behind. At its next start, it rejoins if that failover has lost nothing`;
  return new QuorateError("SUPERSEDED", message, { outcome: "not-applied", detail: { node, rejoin: "marked" }, cause });
}

export function cannotRejoin(node: number, why: string): QuorateError {
  const message = `${superseded(node, 0, 0).message}. It cannot rejoin by itself, because ${why}`;
  return new QuorateError("SUPERSEDED", message, { outcome: "not-applied", detail: { node } });
}

/** Ends the start of a node whose next start will set its data aside. `createNode` starts it again at once. */
export function invitedToRejoin(node: number, timeline: number): QuorateError {
  const message = `node ${node} starts again, to set its data aside and rejoin: timeline ${timeline} has all its writes`;
  return new QuorateError("SUPERSEDED", message, { outcome: "not-applied", detail: { node, rejoin: "invited" } });
}

/** Whether another start takes the node a step further on its return. */
export function isRejoinStep(error: unknown): error is QuorateError {
  return error instanceof QuorateError && error.detail["rejoin"] !== undefined;
}
