/** What the parts of a node and of a cluster see of their owners, `VirtualNode` and `VirtualCluster`. */
import type { QuorateError } from "@quorate/base";
import type { AssembledNode } from "@quorate/cluster";
import type { DiskOperation, FramePart, MemoryNetwork, NodeAddress, PeerMessage, Replica } from "@quorate/log";
import type { Socket } from "@quorate/net";
import type { Sender } from "@quorate/paxos";
import type { FaultKind } from "./facts/fault.ts";
import type { Observer } from "./facts/observer.ts";
import type { ActiveMemberships } from "./active-memberships.ts";
import type { DataLossGuard } from "./data-loss-guard.ts";
import type { FaultyDisk } from "./faulty-disk.ts";
import type { NodeOptionsSource } from "./node-options.ts";
import type { Process } from "./process.ts";
import type { StepTraps } from "./step-traps.ts";
import type { StrayFrames } from "./stray-frames.ts";
import type { End } from "./traffic.ts";
import type { VirtualWorld } from "./virtual-world.ts";

interface ProcessView {
  readonly process: Process;
  readonly started: Promise<void>;
  readonly hasStarted: boolean;
  fail(error: unknown): void;
}

export interface NodeView extends End {
  readonly id: number;
  readonly cluster: ClusterView;
  readonly disk: FaultyDisk;
  readonly supervisor: { handleFailure(error: QuorateError): boolean; beganToServe(): void };
  readonly failures: QuorateError[];
  readonly errors: QuorateError[];
  readonly warnings: string[];
  readonly sockets: Set<Socket>;
  readonly process: Process | null;
  readonly running: ProcessView | null;
  readonly assembled: AssembledNode;
  readonly replicas: readonly Replica[];
  readonly areAllServing: boolean;
  readonly startCount: number;
  savedAddresses: readonly NodeAddress[];
  incarnation: number;
  release: number;
  replicaOf(group: number): Replica | null;
  openBallotIn(group: number): number;
  configure(changes: NodeOptionsSource): void;
  launch(): ProcessView;
  stop(): Promise<void>;
  kill(): void;
  cutPower(): void;
  wipe(): void;
}

export interface ClusterView extends Pick<VirtualWorld, "seed" | "time" | "network" | "hash" | "coverage" | "report"> {
  readonly world: VirtualWorld;
  readonly name: string;
  readonly wire: boolean;
  readonly faultKinds: readonly FaultKind[];
  readonly bufferBytes: number;
  readonly readsFrames: boolean;
  readonly hasControllers: boolean;
  readonly nodes: readonly NodeView[];
  readonly groups: readonly { readonly id: number; readonly members: ActiveMemberships }[];
  readonly observer: Observer;
  readonly strayFrames: StrayFrames;
  readonly stepTraps: StepTraps;
  readonly peers: MemoryNetwork;
  readonly dataLossGuard: DataLossGuard;
  node(id: number): NodeView;
  endpointOf(id: number): string;
  addressOf(id: number): number;
  hasLastRelease(node: NodeView): boolean;
  groupOpens(id: number): void;
  reached(node: NodeView, moment: string, group?: number): void;
  diskOperates(node: NodeView, operation: DiskOperation): void;
  frameLeaves(from: number, to: number, parts: readonly FramePart[]): number;
  sent(node: number, sender: Sender, to: readonly number[], message: PeerMessage, group: number): void;
}
