import { argument } from "@quorate/base";
import type { ReplicaReport } from "@quorate/client";
import { type ClusterMembers, type LocalState, openLocalState } from "@quorate/cluster";
import { isRejoinStep, type Replica } from "@quorate/log";
import type { CallOptions, ReducerMachineDefinition } from "@quorate/machine";
import { type Quorate } from "@quorate/sdk";
import { CREATE_NODE_ARGUMENTS } from "./arguments.ts";
import { guardSources } from "./guard-sources.ts";
import { refuseNodeInSimulation } from "./connect.ts";
import { connectNodeClient } from "./node-client.ts";
import type { NodeOptions } from "./node-options.ts";
import { NodeParts } from "./node-parts.ts";
import { nodeSettings } from "./node-settings.ts";
import type { Readiness } from "./http/health.ts";
import { tokenSource } from "./security/node-security.ts";
import { machinesOfNode } from "./node-machines.ts";

/** Allows for a further failover during a return, but ends the attempts of a node that cannot mark its folder. */
const STARTS_MAX = 6;

/**
 * A node that runs in this process, and a client of its cluster: `node.kv`, `node.lock` and
 * `node.machine(…)` work as after `connect`. If the nodes use `tokens` without `tls`, they refuse
 * this client, because it has neither a token nor a certificate. Use `connect` with a token
 * instead. `await using` closes the node at the end of the block.
 */
export interface EmbeddedNode extends Quorate {
  /** Address of this node for `connect`, as `ws://host:port`. */
  readonly endpoint: string;
  /** This node's replica of the main group: `kv`, `lock`, and all machines that are not keyed. */
  readonly replica: Replica;
  /** Returns a report on this node, as `client.status` does for any node. */
  status(): ReplicaReport;
  /**
   * Cuts this node off from all others, as a broken cable would, or connects it again. Clients can
   * still reach the node. For tests and demonstrations.
   */
  cutOff(isCutOff: boolean): void;
  /**
   * Ends the client's session, settles pending requests, closes the log cleanly and unlocks the
   * data folder.
   */
  close(): Promise<void>;
  /** Lists and changes the members of the cluster, as `quorate member` does. */
  readonly members: ClusterMembers;
  /**
   * Says whether this node can serve now, as `/readyz` does: it is a member, has caught up, and a quorum confirms its
   * leader. It does not wait for that.
   */
  ready(): Promise<Readiness>;
  /**
   * Gives synchronous access to the state of a reducer on this node. Resolves once that state has all acknowledged writes.
   *
   * @throws QuorateError `UNKNOWN_MACHINE` if it is not among the node's `machines`; `BAD_OPTION` if it is keyed or not
   * a reducer. When the time is over, the error says why the node has no current state.
   */
  local<State, Command, Result, Query, Answer>(
    machine: ReducerMachineDefinition<State, Command, Result, Query, Answer>,
    options?: CallOptions,
  ): Promise<LocalState<State>>;
}

/**
 * Starts a node. Resolves once the cluster is formed and the node's replicas serve.
 *
 * If there are machines made by `keyed`, `createNode` also waits until their groups have leaders,
 * but at most for a second. In a new cluster, these groups are created soon after all nodes have
 * started. `createNode` does not wait for that. Calls of clients wait instead.
 *
 * @throws QuorateError `PORT_IN_USE`, `NOT_WRITABLE`, `FOLDER_IN_USE`, `WRONG_CLUSTER`, `WIPED`,
 * `NOT_FORMED`, `SUPERSEDED`, `LOG_CORRUPT`, `LOG_FAILED` or `BAD_OPTION`; `UNKNOWN_MACHINE`, `LOG_OLDER` or
 * `LOG_NEWER` if the data needs a machine or a version that is missing; `MACHINE_FAULT` if a machine throws in its restore.
 * After an error, nothing is left running. On a full disk, it waits for space, and tells `onWaiting`.
 * @example
 * ```ts
 * import { createNode } from "quorate";
 *
 * const node = await createNode({ cluster: "demo", id: 1, data: "data", peers: { 1: "127.0.0.1:7401" } });
 * await node.kv.put("greeting", "hello");
 * await node.close();
 * ```
 */
export async function createNode(options: NodeOptions): Promise<EmbeddedNode> {
  refuseNodeInSimulation("createNode");
  argument.checkArguments("createNode", CREATE_NODE_ARGUMENTS, arguments);
  guardSources();
  // A return takes up to three starts: one marks the folder, one gets the invitation, and one sets the data aside.
  for (let count = 1; ; count++) {
    try {
      return await startNode(options);
    } catch (error) {
      if (!isRejoinStep(error) || count === STARTS_MAX) throw error;
    }
  }
}

async function startNode(options: NodeOptions): Promise<EmbeddedNode> {
  const settings = nodeSettings(options);
  const parts = new NodeParts(
    { ...options, machines: machinesOfNode(options) },
    settings,
    await tokenSource(options.tokens),
  );
  const { endpoint, replica, usersReplica } = await parts.start();
  const quorate = connectNodeClient(options, settings.endpoints, parts.acceptOwnClient);
  const close = async (): Promise<void> => {
    parts.endOwnWork();
    await quorate.close();
    await parts.close();
  };
  return {
    ...quorate,
    endpoint,
    replica: usersReplica,
    status: () => parts.status(replica),
    members: parts.createMembers(quorate),
    ready: () => parts.ready(),
    local: (...values) => openLocalState(parts.localNode(replica), ...values),
    cutOff: (isCutOff) => parts.cutOff(isCutOff),
    close,
    [Symbol.asyncDispose]: close,
  };
}
