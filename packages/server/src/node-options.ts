import type { IncomingMessage, ServerResponse } from "node:http";

import type { QuorateError, RequestId } from "@quorate/base";
import type { MachineDefinition, Shape } from "@quorate/machine";
import type { NodeLimits } from "./node-limits.ts";
import type { NodeEvent } from "./observe/node-event.ts";

/** Options of `createNode`. */
export interface NodeOptions {
  /**
   * Name of the cluster, 1 … 64 characters, the same on every node. It is stored in the data folder
   * and cannot be changed later.
   */
  readonly cluster: string;
  /** Id of this node, 1 … 1023, unique in the cluster. */
  readonly id: number;
  /** Data folder. No other node may use it. It is created if it does not exist. */
  readonly data: string;
  /**
   * Addresses of all initial members by node id, including this node's own: a `Map`, or an object
   * such as `{ 1: "127.0.0.1:7401" }`. Only loopback addresses are accepted, unless `tls` or
   * `insecure` is set.
   */
  readonly peers: ReadonlyMap<number, string> | Readonly<Record<number, string>>;
  /**
   * With an empty data folder, joins the running cluster that `peers` names instead of forming a
   * new one. The node serves calls, but votes only after `node.members.add` or `quorate member add`.
   * Use this also for a node whose disk was lost. The default is false.
   */
  readonly join?: boolean;
  /**
   * After a failover that has left this node behind and provably lost nothing, `createNode` sets the old data aside, and
   * the node becomes a member again. A running node still fails with `SUPERSEDED`: close it, and create it again.
   * The default is false.
   */
  readonly autoRejoin?: boolean;
  /**
   * How much disk space the node may use for its log, snapshots and reserves; at least four segments of the log (64 MiB).
   * The node then behaves as on a disk of that size. Set it if several nodes share a file system. To change it, create the
   * node again. By default, the node counts all free space as its own.
   */
  readonly diskBudgetBytes?: number;
  /** Address to listen on, as `host:port`. The default is this node's address in `peers`. */
  readonly listen?: string;
  /**
   * Address at which the node serves etcd's v3 API on the keys of `kv`, as `host:port`. `tls`, `tokens`, `insecure` and
   * `origins` apply there, too. By default, that port is closed.
   */
  readonly etcd?: string;
  /** The URL of the `etcd` port in the list of members, if clients reach it under another address. */
  readonly etcdUrl?: string;
  /**
   * The PEM file of a further authority whose client certificates the `etcd` port accepts. Such a client gets the rights of the token
   * that is named like its common name; without `tokens`, it gets all. It needs `tls`.
   */
  readonly etcdCa?: string;
  /** The PEM file of the certificate that the `etcd` port presents in place of the one in `tls`. */
  readonly etcdCert?: string;
  /** The PEM file of the private key for `etcdCert`. */
  readonly etcdKey?: string;
  /**
   * State machines besides `kv` and `lock`. Must be the same on every node. The default is none.
   *
   * The keys of machines made by `keyed` are distributed over many groups (see `groups`), each with
   * its own log. All other machines share one log with `kv` and `lock`.
   */
  readonly machines?: readonly MachineDefinition<Shape>[];
  /** Adds the keyed machine that stores actors. Must be the same on every node. The default is false. */
  readonly actors?: boolean;
  /**
   * Lets `quorate deploy` put an application into the cluster. **Its code runs on this node, without a sandbox.** With
   * `tokens` or `tls`, a deploy needs a token with that right. Without `tls`, all addresses must be on loopback.
   * Must be the same on every node, and cannot be turned off again. The default is false.
   */
  readonly allowDeploy?: boolean;
  /**
   * Number of groups that keyspaces and machines made by `keyed` begin with, 1 … 2,000. The default is
   * one per three nodes. Once the groups exist, they split and merge by themselves, but with this option
   * new nodes get no group of their own.
   */
  readonly groups?: number;
  /**
   * Zone of this node; at most 64 characters. Give the same name to all nodes that can fail
   * together, for example because they are in the same rack. Copies of the same data are then put
   * into different zones if there are enough. By default, each node is a zone of its own.
   */
  readonly zone?: string;
  /**
   * Data centre of this node: 1 … 64 letters, digits, dots, hyphens and underscores. Copies of the same
   * data are spread over sites first, and then over the zones of each site. Give all nodes a site, or
   * none. The default is none.
   */
  readonly site?: string;
  /**
   * If a node is silent for this many milliseconds, the cluster copies its data to other nodes.
   * Must be at least 1,000, and longer than a restart. The default is 300,000. Use the same value
   * on every node.
   *
   * A node that has just started gets no data from other nodes for a fifth of this time, but at
   * most for a minute.
   */
  readonly repairAfterMs?: number;
  /**
   * Folder with the certificates of this node in PEM format: `ca.crt`, `tls.crt` and `tls.key`.
   * `quorate certs` makes it. The node then accepts other nodes only if they have a certificate of
   * the same cluster. Clients also need such a certificate, or a token from the file in `tokens`.
   * If the files in the folder change, the node uses the new ones within a second. By default, the
   * node does not use TLS.
   */
  readonly tls?: string;
  /**
   * File with the tokens of clients and what each allows. `quorate token add` makes it. Clients
   * then need a token, or a certificate of this cluster, which allows everything. Changes apply
   * within a second, also to open connections. By default, no tokens are used.
   */
  readonly tokens?: string;
  /** The option `tls` of `connect`, for the connection to the arbiter of a standby site. */
  readonly arbiterTls?: string;
  /** The option `token` of `connect`, for the connection to the arbiter of a standby site. */
  readonly arbiterToken?: string;
  /**
   * Allows addresses other than loopback without TLS. Everybody who reaches them can then read and
   * change everything, so the network must be trusted. The default is false.
   */
  readonly insecure?: boolean;
  /**
   * Length of the leader's read lease in milliseconds: 0, or 50 … 60,000. Must be the same on every
   * node. While the lease lasts, the leader answers reads of level `lease` without asking other
   * nodes. After a leader has died, the next one must wait until the old lease has expired. With 0,
   * reads of level `lease` ask a quorum, as linearizable reads do. The default is the present
   * setting of the cluster, or 0 for a new cluster.
   */
  readonly leaseMs?: number;
  /**
   * Milliseconds without a message from the leader after which the other nodes elect a new one, 100
   * … 60,000. While messages from other nodes arrive late, a node raises its timeout by itself, up
   * to eightfold, and lowers it again later. Set a higher value for links with a round trip above
   * 150 ms. A leader whose process ends is replaced immediately, without this timeout. The default
   * is 300.
   */
  readonly electionTimeoutMs?: number;
  /**
   * Limits that differ from the defaults (`NODE_LIMITS`), for instance `memoryBytesMax` or
   * `logBytesMax`. docs/reference/limits.md has the range and the meaning of each.
   */
  readonly limits?: Partial<NodeLimits>;
  /**
   * Requests to skip. No state machine applies them, and each fails with `MACHINE_FAULT`. The
   * default is none.
   *
   * Prefer `skippedSteps`. Nothing checks this list: it must be the same on every node, and contain
   * only requests that no node has applied.
   */
  readonly skippedRequests?: readonly RequestId[];
  /**
   * Steps of state machines to give up, as the log of a halted or blocked node names them
   * (`GROUP:SLOT:INDEX`). The default is none. Nodes skip a step by themselves if all replicas fail at
   * it. This option is for a step that never ends, or that a dead or restarted node may have applied.
   */
  readonly skippedSteps?: readonly { readonly group: number; readonly slot: number; readonly index: number }[];
  /**
   * Groups that are halted with `DIVERGED`, and in which the state of this node shall count. Give it
   * to one node, and remove it once the group serves again. The default is none.
   */
  readonly trustedGroups?: readonly number[];
  /**
   * Called each second until the node serves, with the reason why it does not serve yet, for
   * instance `reads its log`. By default, the node prints each new reason to stderr.
   */
  readonly onWaiting?: (what: string) => void;
  /**
   * When new versions of state machines come into force. `automatic`: as soon as all voters support
   * them. `manual`: only after `quorate upgrade activate`; until then, each node can still return
   * to the previous release. The first keyed machine of an existing cluster waits for this command,
   * too. The default is `automatic`.
   */
  readonly upgrades?: "automatic" | "manual";
  /**
   * Called with errors that the node survives: a state machine threw, a replica is halted, or a
   * checkpoint failed.
   * An error that a machine repeats within 10 s is not reported again, only counted in `status()`.
   * By default, the node prints the error to stderr.
   *
   * `cause` is the value that the machine threw, usually an `Error` with the original stack. It is
   * null for a request in `skippedRequests`. If this function throws, the node prints both errors to
   * stderr, and continues.
   */
  readonly onError?: (error: QuorateError) => void;
  /**
   * Called once if the node fails after it has started and can no longer serve. By default, the node
   * prints the error to stderr.
   */
  readonly onFailed?: (error: QuorateError) => void;
  /**
   * Called with each event that an operator may want to know about, such as a changed leader, a
   * lost peer or a full disk. If this function throws, the node prints the error to stderr, and
   * continues.
   */
  readonly onEvent?: (event: NodeEvent) => void;
  /**
   * Origins of web pages that may connect to this node, for instance `https://admin.example.org`.
   * The default is none. Pages of this node itself, such as those of `http`, may always connect if
   * they are opened at `localhost` or an IP address.
   *
   * This option also affects the node's own pages with data, such as `/metrics`. They can be read
   * only at `localhost`, at IP addresses, at the host names of the cluster's nodes, and at the host
   * names of these origins.
   */
  readonly origins?: readonly string[];
  /**
   * Handles HTTP requests for all paths that the node does not serve itself (`/`, `/live.json`,
   * `/livez`, `/readyz`, `/metrics`, and the five paths of locks in `/v1/lock/`). This function must
   * check who may send them. By default, the node replies with 404.
   */
  readonly http?: (request: IncomingMessage, response: ServerResponse) => void;
}
