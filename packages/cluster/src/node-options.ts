import type { Clock, QuorateError } from "@quorate/base";
import type { Dial, StatusFields } from "@quorate/client";
import type { Disk, Host, HostOptions, Replica, ReplicaOptions, Transport } from "@quorate/log";
import type { MachineCall, MachineFault } from "@quorate/machine";
import type { ClientPortOptions, PeerTransport, ServedReplica } from "@quorate/net";
import type { RangeLimits, startStep } from "@quorate/placement";
import type { PassSigner } from "./actor-passes.ts";
import type { RunnerLimits } from "./deploys/runner-pool.ts";
import type { GroupMachinesOptions } from "./groups/group-machines.ts";
import type { Pulse } from "./health/machine-meter.ts";
import type { Warn } from "./runtime/warnings.ts";
import type { ConnectArbiter } from "./standby/arbiter.ts";

/** Options of `assembleNode`. Those without a comment are described at `NodeOptions` of `createNode`. */
export interface AssembleNodeOptions extends Omit<GroupMachinesOptions, "onFault"> {
  readonly disk: Disk;
  readonly transport: Transport;
  /** The addresses of the nodes, and the state of the links that `transport` uses. */
  readonly peers: Pick<PeerTransport, "endpoints" | "status">;
  readonly clock: Clock;
  /** A random integer below 2^53, new at each start. All random numbers of the node derive from it. */
  readonly seed: number;
  /** Another such number, for ids that other clients see: they must not learn `seed`. Simulations leave it out. */
  readonly idSeed?: number;
  /** A third one, for `ComposeOptions.seed`, because ids that derive from the others can reveal them. Simulations leave it out. */
  readonly hashSeed?: number;
  readonly cluster: string;
  readonly id: number;
  /** The id of the process, for the status. */
  readonly pid: number;
  /** See `HostOptions.nodeJs`. */
  readonly nodeJs?: string;
  /** See `HostOptions.initialNodes`. */
  readonly initialNodes: readonly number[];
  readonly join: boolean;
  readonly autoRejoin?: boolean | undefined;
  /** See `HostOptions.diskBudgetBytes`. */
  readonly diskBudgetBytes?: number | undefined;
  /** Empty if it is not set. */
  readonly zone: string;
  readonly site?: string | undefined;
  /** Without it, the node cannot use the arbiter of a standby site. */
  readonly connectArbiter?: ConnectArbiter;
  /** Returns where the clients of etcd reach this node. Without it, the node does not serve them. */
  readonly etcdUrl?: (() => string) | undefined;
  /** Without it, the node tells the workers of actors to serve every caller. */
  readonly passSigner?: PassSigner | undefined;
  readonly groups?: number | undefined;
  readonly leaseMs?: number | undefined;
  readonly repairAfterMs?: number | undefined;
  /** Lifetime of the sessions that the node opens for its own calls, in milliseconds. */
  readonly ownSessionTtlMs?: number;
  readonly upgradesAutomatically: boolean;
  readonly skippedSteps?: readonly Pick<MachineCall, "group" | "slot" | "index">[] | undefined;
  readonly trustedGroups?: readonly number[] | undefined;
  readonly hostLimits: Pick<
    HostOptions,
    | "limits"
    | "walLimits"
    | "snapshotLimits"
    | "protocol"
    | "isMemoryFull"
    | "memoryShortage"
    | "dataBytesMax"
    | "blockReadsMax"
    | "openRowFilesMax"
  >;
  readonly portLimits: NonNullable<ClientPortOptions["limits"]>;
  readonly rangeLimits?: Partial<RangeLimits>;
  readonly runnerLimits?: Partial<RunnerLimits>;
  /** Returns for how many milliseconds the process has been busy. Without it, no group splits by load. */
  readonly busyMs?: () => number;
  /** Returns the CPU time of the process, which tells a busy node from a starved one. The default returns 0. */
  readonly cpuMs?: () => number;
  /** Tells a machine that waits for I/O from a pause of the process. Without it, only repeated waits are noticed. */
  readonly pulse?: Pulse;
  readonly hooks: NodeHooks;
}

/** How the program around a node observes it: the server for logs and metrics, the simulator for its checks. */
export interface NodeHooks {
  /** Called before a replica is opened. Returns the options to use, for instance with an observer. */
  readonly beforeOpen: (options: ReplicaOptions) => ReplicaOptions;
  /** Called when a replica is open. Returns what clients reach: a plain object, which the node's parts copy. */
  readonly serve: (replica: Replica) => ServedReplica;
  /** Called once if the node stops permanently after `start` has resolved. */
  readonly onFailed: (error: QuorateError) => void;
  /** Called with an error that stopped the replica of a keyed group. */
  readonly onGroupFailed: (error: QuorateError) => void;
  /** Called with an error that the node survives: a machine threw, a replica is halted, or a checkpoint failed. */
  readonly onError: (error: QuorateError) => void;
  /** Called at a limited rate with a bug of Quorate that the node survives. Its `cause` has the stack. */
  readonly onBug: (bug: QuorateError) => void;
  /** Called each time a machine throws. `onError` gets these faults at a limited rate. */
  readonly onMachineFault?: (group: number, fault: MachineFault) => void;
  readonly onWarning?: Warn;
  /** Called each second until the node serves. `isNew` says whether the reason has changed. */
  readonly onWaiting?: (what: string, isNew: boolean) => void;
  /** Returns more fields for the status of the node. */
  readonly moreStatus?: () => StatusFields;
  /** Wraps the connections for the node's own calls. */
  readonly wrapOwnDial?: (dial: Dial) => Dial;
  /** Wraps `startStep` of the placement, which it must call unless it refuses the step. */
  readonly startStep?: (step: Parameters<typeof startStep>[0], replica: Replica, done: StepDone) => void;
  /** Replaces `createHost`, so that a test can run the node without Paxos and disks. */
  readonly createHost?: (options: HostOptions) => Host;
  readonly relayObserver?: NonNullable<ClientPortOptions["relays"]>["observer"];
}

type StepDone = Parameters<typeof startStep>[2];
