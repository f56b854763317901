import { type Code, describeThrown, nameNodes, QuorateError } from "@quorate/base";
import { type CallFailure, nameStep } from "@quorate/machine";
import type { Step } from "../../transport/fault-messages.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

type Where = Pick<ReplicaContext, "group" | "node">;

/** Creates the report of a call that has just failed on this replica. */
export function callFailed({ group }: Where, failure: CallFailure): QuorateError {
  const step = nameStep({ ...failure.call, group });
  const words = `group ${group}, step ${step}: ${failure.message}. If all replicas fail at it, they skip it. Otherwise this one takes a snapshot from another`;
  return new QuorateError(failure.code, words, {
    outcome: "unknown",
    detail: { ...failure.detail, group, step },
    request: failure.request,
    cause: failure.cause,
  });
}

/** Creates the report of a machine that has thrown on the leader, before its new version was proposed. */
export function upgradeUnprepared({ group }: Where, machine: string, version: number, thrown: unknown): QuorateError {
  const words =
    `group ${group}: machine "${machine}" threw while it prepared version ${version}: ${describeThrown(thrown)}. ` +
    `The old version stays in force. Correct the machine, and start the nodes with it. To go back to the old release, stop each node with SIGTERM`;
  return new QuorateError("UPGRADE_FAILED", words, {
    outcome: "not-applied",
    detail: { group, machine, version },
    cause: thrown,
  });
}

/** Creates the error for the callers of a replica whose peers have got past the call at which it failed. */
export function takesSnapshot({ group, node }: Where): QuorateError {
  const words = `node ${node} could not apply an entry of group ${group}, and takes a snapshot from a peer: ask another node`;
  return new QuorateError("NO_LEADER", words, { outcome: "not-applied", detail: { group, leader: 0 } });
}

/** Creates the error for the operator of a replica that cannot read rows, and for its callers while no peer has them. */
export function rowsLost({ group, node }: Where, damage: QuorateError): QuorateError {
  const { file = "a file", offset = 0 } = damage.detail;
  const words =
    `group ${group} is halted on node ${node}: ${String(file)} cannot be read at offset ${String(offset)}, and its data is not in memory. ` +
    `The replica serves again once a peer has sent a snapshot, or the peers have the rows that it lacks, or the file is readable. If no replica has them, restore a backup. Check the disk of this node`;
  return new QuorateError("LOG_CORRUPT", words, {
    outcome: "not-applied",
    detail: { group, node, file, offset },
    cause: damage,
  });
}

/** Adds to the error of `rowsLost` why the last attempt at a repair has failed. */
export function notMended(damage: QuorateError, why: QuorateError): QuorateError {
  const { code, outcome, message, detail } = damage;
  return new QuorateError(code, `${message}. The last repair has failed: ${why.message}`, {
    outcome,
    detail,
    cause: why,
  });
}

/** Creates the error for the callers of a replica that cannot read rows, while a peer may have them. */
export function replacesRows({ group, node }: Where): QuorateError {
  const words = `node ${node} cannot read data of group ${group} from its disk, and asks its peers for a snapshot or for rows: ask another node`;
  return new QuorateError("NO_LEADER", words, { outcome: "not-applied", detail: { group, leader: 0 } });
}

/** Creates the error for the callers of a replica that has lacked descriptors or memory for a read. */
export function waitsForResources({ group, node }: Where, shortage: QuorateError): QuorateError {
  const words = `node ${node} cannot read data of group ${group} at the moment: ${shortage.message}`;
  return new QuorateError("NO_LEADER", words, { outcome: "not-applied", detail: { group, leader: 0 } });
}

/** Creates the error for the callers of a replica whose peers have got ahead while it waits for its disk. */
export function readsStalled({ group, node }: Where): QuorateError {
  const words = `node ${node} has been waiting for data of group ${group} from its disk for seconds: ask another node`;
  return new QuorateError("NO_LEADER", words, { outcome: "not-applied", detail: { group, leader: 0 } });
}

/** A call at which a replica has waited for too long. */
export interface StuckCall extends Step {
  readonly code: Code;
  readonly what: string;
  /** The nodes that have not renounced the call. */
  readonly missing: readonly number[];
  /** Why this replica cannot store its ruling or rebuild its state; null if it can. */
  readonly problem: QuorateError | null;
}

/** Creates the error for the callers and the operator of a replica that is stuck at a call. */
export function stuckAtCall({ group, node }: Where, call: StuckCall): QuorateError {
  const { code, what, missing, problem } = call;
  const step = nameStep({ ...call, group });
  const why =
    problem !== null
      ? `Node ${node} cannot go on: ${problem.message}`
      : `It is not skipped, because ${nameNodes(missing)} may have applied it`;
  const words =
    `group ${group} is halted on node ${node} at step ${step}: ${what}. ${why}. Start the nodes that are down, remove the cause, or restart ` +
    `with a corrected machine or a larger stack. To give up the step, even if a caller has its result, restart the nodes with --skip-step ${step}`;
  return new QuorateError(code, words, { outcome: "not-applied", detail: { group, node, step } });
}

/** How a replica differs from its peers. */
export interface Difference {
  /**
   * - `minority`: a majority of the voters has another state.
   * - `no-majority`: a voter has another state, and no majority has the same.
   * - `keeper`: the keeper of a dispute has another state.
   * - `results`: half of the voters or more have other results.
   * - `sealed`: the log says that the majority had another state.
   * - `replayed`: an earlier process of this node had other results.
   * - `unchecked`: an earlier process of this node ran another major version of Node.js, so the state may differ.
   */
  readonly kind: "minority" | "no-majority" | "keeper" | "results" | "sealed" | "replayed" | "unchecked";
  /** The difference arose in these slots. */
  readonly slotFrom: number;
  readonly slotTo: number;
  /** The machine whose state differs; empty if only results are known to differ. */
  readonly machine: string;
  /** A key whose state differs; empty if none is known. */
  readonly key: string;
  /** Commands in these slots, one of which has probably caused the difference. */
  readonly suspects: readonly { readonly machine: string; readonly key: string }[];
}

const OTHERS: Readonly<Record<Exclude<Difference["kind"], "unchecked">, string>> = {
  minority: "from the majority",
  "no-majority": "from another voter, and no majority agrees",
  keeper: "from the state that counts since a machine was stopped",
  results: "from half of the voters or more",
  sealed: "from what the majority had when these entries were acknowledged",
  replayed: "from those that this node had before its restart",
};

/**
 * Creates the error for a replica whose state or results differ from those of its peers.
 *
 * @param otherNodeJs - see `ReplayCheck.describeOtherNodeJs`, and `describeRefusal` for the kind `unchecked`.
 * @param mayGoOn - whether the replica goes on if it gets no snapshot (stop rule 7).
 */
export function diverged(
  { group, node }: Where,
  difference: Difference,
  otherNodeJs: string = "",
  mayGoOn: boolean = false,
): QuorateError {
  const { kind, slotFrom, slotTo, suspects } = difference;
  if (kind === "unchecked") {
    const refusal =
      `group ${group} is halted on node ${node}: ${otherNodeJs}, whose results may differ. ` +
      `It takes a snapshot from a replica that agrees with a majority, if there is one. Otherwise start the node with the earlier Node.js, ` +
      `wait until it is ready, stop it with SIGTERM, and start it with the new one. To accept the results of the replay, restart one node with --trust-state ${group}`;
    return new QuorateError("DIVERGED", refusal, { outcome: "not-applied", detail: { group, node, slotFrom, slotTo } });
  }
  const nameTarget = ({ machine, key }: Difference["suspects"][number]): string =>
    `machine "${machine}"${key === "" ? "" : `, key ${JSON.stringify(key)}`}`;
  const what = difference.machine === "" ? "its results differ" : `the state of ${nameTarget(difference)} differs`;
  const commands = suspects.length === 0 ? "" : `, with commands for ${suspects.map(nameTarget).join("; ")}`;
  const likelyCause = otherNodeJs === "" ? "" : `${otherNodeJs}. `;
  const lastResort = mayGoOn
    ? ""
    : `. If the group stays halted, restart the node whose state shall count with --trust-state ${group}`;
  const words =
    `group ${group} ${mayGoOn ? "pauses" : "is halted"} on node ${node}: ${what} ${OTHERS[kind]} (slots ${slotFrom} to ${slotTo}${commands}). ${likelyCause}` +
    `It takes a snapshot from a replica with the right state, if there is one. Either a machine was changed without a new "version": ` +
    `start the old release, and raise the version. Or it is not deterministic: correct it${lastResort}`;
  const { machine, key } = difference.key === "" ? (suspects[0] ?? difference) : difference;
  const target = { ...(machine === "" ? {} : { machine }), ...(key === "" ? {} : { key }) };
  return new QuorateError("DIVERGED", words, {
    outcome: "not-applied",
    detail: { group, node, slotFrom, slotTo, ...target },
  });
}
