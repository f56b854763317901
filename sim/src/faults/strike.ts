import { must } from "@quorate/paxos";
import { showTimeSpan } from "../world/facts/show-time-span.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import type { CoverageEvent } from "../world/facts/coverage.ts";
import type { WorldConfig } from "../world/facts/config.ts";
import type { Fault, FaultKind } from "../world/facts/fault.ts";

/** Ends the effect of a fault. */
export type Undo = () => void;

/** An undo function that does nothing, for faults without a lasting effect. */
export const DO_NOTHING: Undo = () => undefined;

/** Returned in place of an undo function by a fault that cannot strike now. */
export const MISSED: Undo = () => undefined;

/** A fault, and the group, nodes and client that it may hit in a run. */
export interface FaultTargets<Cluster extends VirtualCluster = VirtualCluster> {
  readonly cluster: Cluster;
  readonly config: WorldConfig;
  readonly fault: Fault;
  /** The group whose members or leader the fault affects. */
  readonly group: Cluster["groups"][number];
  readonly node: VirtualNode;
  /** The other end of a link. It may be the same as `node`. */
  readonly peer: VirtualNode;
  readonly client: Cluster["clients"][number];
  /** Strength of the fault, from 0 to less than 1. */
  readonly strength: number;
}

/** Names of the possible targets, for descriptions. */
export interface TargetNames {
  /** Names the group, as in " of group 2"; empty for group 1. */
  readonly ofGroup: string;
  /** The leader when the fault strikes. */
  readonly leader: string;
  readonly node: string;
  readonly peer: string;
  readonly client: string;
}

/** The effect and the description of one kind of fault. */
export interface FaultDefinition<Cluster extends VirtualCluster = VirtualCluster> {
  /**
   * Starts the fault and returns a function that ends it. Does nothing if the fault does not apply,
   * for example if the process to kill is dead already.
   */
  readonly strike: (hit: FaultTargets<Cluster>) => Undo;
  /**
   * The coverage event that is counted when this fault strikes. If it is absent, nothing is counted
   * at that time, but other code may count the effects of the fault.
   */
  readonly coverageEvent?: CoverageEvent;
  /** Returns the duration in milliseconds. The default is `forMs` of the fault. */
  durationMs?(fault: Fault): number;
  /** Describes the fault in plain language. The description does not say when the fault strikes. */
  describe(names: TargetNames, fault: Fault): string;
}

/** The kinds of fault that a run supports. */
export type FaultTable<Cluster extends VirtualCluster = VirtualCluster> = Readonly<
  Partial<Record<FaultKind, FaultDefinition<Cluster>>>
>;

export function findDefinition<Cluster extends VirtualCluster>(
  table: FaultTable<Cluster>,
  { kind }: Fault,
): FaultDefinition<Cluster> {
  const definition = table[kind];
  must(definition !== undefined, "a schedule has only the kinds of fault that its run supports");
  return definition;
}

export function showFaultLine(atMs: number, text: string): string {
  return `${(atMs / 1000).toFixed(3)} s: ${text}`;
}

/** Combines several undo functions into one. */
export function undoAll(...undos: readonly Undo[]): Undo {
  return () => {
    for (const undo of undos) undo();
  };
}

/** Wraps an undo function so that only its first call has an effect. */
export function once(undo: Undo): Undo {
  let isDone = false;
  return () => {
    if (!isDone) undo();
    isDone = true;
  };
}

/** Returns the strength of a fault, from 0 to less than 1. */
export function strengthOf({ randomBits }: Fault): number {
  return (randomBits % 1000) / 1000;
}

/** Describes how long a fault lasts. */
export function describeDuration({ forMs }: Pick<Fault, "forMs">): string {
  return `for ${showTimeSpan(forMs)}`;
}
