import type { StoredRecord } from "@quorate/log";
import type { Composite } from "@quorate/machine";
import { type DurableState, NO_BYTES } from "@quorate/paxos";
import { type InvariantId, INVARIANTS } from "../../sim/src/world/facts/catalogue.ts";
import { Coverage } from "../../sim/src/world/facts/coverage.ts";
import { type ObservedRun, type Observer, combineObservers } from "../../sim/src/world/facts/observer.ts";
import type { DiskReader, LogPart, RecordOnDisk, SnapshotOnDisk } from "../../sim/src/world/state/disk-reader.ts";
import { Ghost } from "../../sim/src/campaign/ghost/ghost.ts";
import { Checker } from "../../sim/src/campaign/invariants/checker.ts";
import { consensusCheckers } from "../../sim/src/campaign/invariants/consensus.ts";
import { LivenessChecker } from "../../sim/src/campaign/invariants/liveness.ts";
import { recordsOf } from "./disk.ts";
import type { MachineState } from "./lab-node.ts";

/** The only group of a lab. */
export const GROUP = 1;

/** A violated invariant. `id` is its name in the simulator's list of invariants. */
export class ViolationError extends Error {
  readonly id: InvariantId;

  constructor(id: InvariantId, witness: string) {
    super(`${id}: ${witness} (${INVARIANTS[id]})`);
    this.name = "ViolationError";
    this.id = id;
  }
}

/** The properties of a node that the invariants depend on. */
export interface JudgedNode {
  readonly id: number;
  readonly incarnation: number;
  readonly durable: DurableState;
  /** Whether the replica has left the group, and its snapshots are deleted. */
  readonly hasLeft: boolean;
  /** Speed of its clock relative to real time; 1 is exact. */
  readonly rate: number;
}

/**
 * Checks a lab with the simulator's checkers. The lab reports to `observer` what happens, in the
 * same way as a simulated run. A violation throws a {@link ViolationError}.
 */
export class Judge implements DiskReader {
  readonly ghost: Ghost;
  readonly observer: Observer;
  readonly #nodes: readonly JudgedNode[];
  /** The records of the sync that is being reported. */
  #synced: readonly RecordOnDisk[] = [];

  constructor(nodes: readonly JudgedNode[], clock: { readonly nowMs: number }, more: readonly Observer[], isOn = true) {
    this.#nodes = nodes;
    const run: ObservedRun = {
      seed: 0,
      nodes: Math.max(...nodes.map(({ id }) => id)),
      clients: 1,
      machinesOf: () => [],
      get nowMs() {
        return clock.nowMs;
      },
      clockMs: (id) => clock.nowMs * this.#node(id).rate,
      clockRate: (id) => this.#node(id).rate,
      hasAlwaysKeptDriftBound: () => true,
      sleepCount: () => 0,
      filePaths: () => [],
      durableContent: () => NO_BYTES,
      isReadable: () => true,
    };
    this.ghost = new Ghost(run, GROUP, this);
    const report = (id: InvariantId, witness: string): never => {
      throw new ViolationError(id, witness);
    };
    const coverage = new Coverage();
    const checkers = [
      ...consensusCheckers(this.ghost, report, coverage),
      new LivenessChecker(this.ghost, report, coverage),
    ];
    this.ghost.setListeners(checkers, Checker.prototype);
    this.observer = combineObservers(isOn ? [this.ghost, ...checkers, ...more] : more);
  }

  /** Reports that records became durable. */
  synced(node: number, records: readonly StoredRecord[]): void {
    this.#synced = records.map((record) => ({ record, moved: false }));
    this.observer.bytesSynced(node, "log", { from: 0, end: 0, image: NO_BYTES });
  }

  /** Reports that a snapshot became durable, and that the log was trimmed up to its slot. */
  snapshotSaved(node: number): void {
    this.observer.fileRenamed(node, "snapshot/new");
    this.synced(node, recordsOf(this.#node(node).durable, false).slice(0, 1));
  }

  /** Reports that the replica of a node has left the group, and has deleted its data. */
  replicaLeft(node: number): void {
    const { durable, hasLeft } = this.#node(node);
    this.synced(node, recordsOf(durable, hasLeft).slice(0, 1));
    this.observer.fileRemoved(node, "snapshot/old");
  }

  #node(id: number): JudgedNode {
    return this.#nodes.find((node) => node.id === id)!;
  }

  // ── the disks, which hold records instead of bytes ──

  syncedRecords(): readonly RecordOnDisk[] {
    return this.#synced;
  }

  incarnationOf(node: number): number {
    return this.#node(node).incarnation;
  }

  logOf(node: number): readonly LogPart[] {
    const { durable, hasLeft } = this.#node(node);
    return [{ intact: recordsOf(durable, hasLeft).map((record) => ({ record, moved: true })), damaged: [] }];
  }

  isSnapshot(): boolean {
    return true;
  }

  newestSnapshot(node: number): SnapshotOnDisk | null {
    const { durable, hasLeft } = this.#node(node);
    return hasLeft ? null : { slot: durable.base, membership: durable.memberships[0]! };
  }

  imageOf(): null {
    return null;
  }
}

/** Returns a state machine that the checkers can compare. */
export function compositeOf({ revision, digest }: Pick<MachineState, "revision" | "digest">): Composite {
  const image = { next: () => null, release: () => undefined };
  return { revision, digest, logTimeMs: 0, limits: {}, machines: [], image: () => image } as unknown as Composite;
}
