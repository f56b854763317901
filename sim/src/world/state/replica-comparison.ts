/**
 * Compares the replicas of one group with each other. It needs no ghost, and reads no disk.
 *
 * The first replica that reaches a slot sets the standard for it:
 * 1. After each entry, the revision, the log time and the digest of all results must be equal (D5).
 * 2. At ever more distant slots, and whenever a snapshot begins, the whole states must be equal (D3).
 * 3. A state that was restored from a snapshot must be the one from which that snapshot was taken (E1).
 *
 * If the run has an impure machine, `impure-parts.ts` says what may differ. The keys of `kv`, the locks and the results of the other
 * machines are then compared one by one after each entry, because the digest no longer stands for them.
 */
import { type QuorateError, type RequestId, sameBytes } from "@quorate/base";
import type { SnapshotHead } from "@quorate/log";
import { type Composite, findNote, type Settlement, type SupportedMachine } from "@quorate/machine";
import type { DurableState, Entry, Member } from "@quorate/paxos";
import type { Report } from "../facts/catalogue.ts";
import { IgnoringObserver, type ObservedRun } from "../facts/observer.ts";
import { showCommand, showOutcome } from "../facts/show-message.ts";
import {
  findSharedDifference,
  hashBytes,
  mayResultDiffer,
  type Parts,
  readAllParts,
  readQuickParts,
} from "./impure-parts.ts";
import { readLiveImage } from "./live-image.ts";
import { describeDifference, type OwnedImage } from "./state-difference.ts";
import { commandsOf } from "./value.ts";

export interface ComparisonOptions {
  readonly run: Pick<ObservedRun, "machinesOf" | "impureMachine">;
  readonly group: number;
  readonly report: Report;
  /** Whether whole states are also compared at each audit of the nodes, which itself names no part that differs. */
  readonly comparesAtAudits?: boolean;
  /** Returns the image in a node's snapshot file. By default, the state from which the snapshot was taken stands for it. */
  readonly readSnapshot?: (node: number, slot: number) => readonly Uint8Array[] | null;
  /** Learns that a state is not compared, because its rows cannot be read. A fault of the disk may be the cause. */
  readonly onUnreadable?: (node: number, owner: string, error: QuorateError) => void;
  /** Whether the log begins with a state at this slot that no replica has computed. */
  readonly beginsAt?: (slot: number) => boolean;
}

/** Properties of the state after a slot that are cheap to compare at every step. */
interface Summary {
  readonly node: number;
  readonly revision: number;
  readonly logTimeMs: number;
  readonly digest: number;
  /** The results of the commands in the slot; empty if the state came from a snapshot. */
  readonly results: readonly Settlement[];
  /** Null without an impure machine. */
  readonly parts: Parts | null;
}

/** The whole state of a replica after a slot, with its hash. */
interface StateImage extends OwnedImage {
  readonly hash: number;
  readonly bytes: number;
  /** Null without an impure machine, and for a file. */
  readonly parts: Parts | null;
}

/**
 * To compare the replicas, their whole states are hashed regularly, beginning at this slot.
 * The minimum distance to the second hash is also this number of slots. It then doubles with each
 * hash, up to {@link FINAL_HASH_DISTANCE_MIN}. So short runs have some hashes too.
 */
const FIRST_HASH_SLOT = 16;
/** Minimum number of slots between two hashes of the whole state, after the first few. */
const FINAL_HASH_DISTANCE_MIN = 256;
/**
 * A large state is hashed less often: the distance to the next hash is at least one slot for each
 * 128 bytes of state.
 */
const STATE_BYTES_PER_SLOT = 128;
/**
 * Number of slots whose whole state is kept, so that a report can describe a difference. Replicas
 * usually reach a slot soon after each other. For older slots, only the hash is kept.
 */
const IMAGES_KEPT = 16;

/** A node may restart from the snapshot before its newest one, while a third is being written. */
const SNAPSHOTS_KEPT_PER_NODE = 3;

export class ReplicaComparison extends IgnoringObserver {
  readonly #options: ComparisonOptions;
  readonly #summaries: Summary[] = [];
  /**
   * For each slot at which states are compared: the state of the first replica that reached the
   * slot.
   */
  readonly #images = new Map<number, StateImage>();
  /** The slots whose whole state is still kept, not just its hash. The oldest one is first. */
  readonly #keptSlots: number[] = [];
  /** The size limits that all replicas share. They are needed to read a saved state. */
  #limits: Composite["limits"] = {};
  /** The versions of each machine that any replica has supported, by name. */
  readonly #machines = new Map<string, SupportedMachine>();
  #nextHashSlot = FIRST_HASH_SLOT;
  #hashDistanceMin = FIRST_HASH_SLOT;
  /** By node: the states from which it has taken its last snapshots, the oldest first. */
  readonly #snapshots = new Map<number, { readonly slot: number; readonly chunks: readonly Uint8Array[] }[]>();
  /** The results of the entry that is being applied. */
  #results: Settlement[] = [];

  constructor(options: ComparisonOptions) {
    super();
    this.#options = options;
  }

  /** Takes over from the comparison of an earlier timeline, whose log this timeline shares up to `chosenTo`. */
  continueFrom(earlier: ReplicaComparison, chosenTo: number): void {
    for (const [slot, summary] of earlier.#summaries.entries()) if (slot <= chosenTo) this.#summaries[slot] = summary;
    for (const [slot, image] of earlier.#images) if (slot <= chosenTo) this.#images.set(slot, image);
    for (const [name, machine] of earlier.#machines) this.#machines.set(name, machine);
    this.#limits = earlier.#limits;
  }

  override replicaBegan(id: number, _self: Member, _life: number, durable: DurableState, composite: Composite): void {
    this.#limits = composite.limits;
    for (const machine of composite.machines) {
      const known = this.#machines.get(machine.name) ?? machine;
      const versionMin = Math.min(known.versionMin, machine.versionMin);
      const versionMax = Math.max(known.versionMax, machine.versionMax);
      this.#machines.set(machine.name, { name: machine.name, versionMin, versionMax });
    }
    if (durable.base > 0) this.#checkRestoredState(id, durable.base, composite);
  }

  override settled(_id: number, _request: RequestId, settlement: Settlement): void {
    this.#results.push(settlement);
  }

  override applied(id: number, { slot, kind, bytes }: Entry, tookEffect: boolean, composite: Composite): void {
    const batch = kind === "batch" ? bytes : null;
    this.#compare("D5", slot, this.#summarize(id, composite, this.#results), batch);
    this.#results = [];
    const comparesAtAudits = this.#options.comparesAtAudits === true || this.#findImpure(composite) !== null;
    const isAudited = comparesAtAudits && batch !== null && findNote(batch) !== null;
    if (tookEffect) this.#compareState(id, slot, composite, isAudited);
  }

  override snapshotInstalled(id: number, { slot }: SnapshotHead, composite: Composite): void {
    this.#checkRestoredState(id, slot, composite);
  }

  override snapshotBegun(id: number, { slot }: SnapshotHead, composite: Composite): void {
    const image = this.#readState(id, `node ${id}`, composite);
    if (image === null) return;
    this.#compareImage("D3", slot, image);
    const begun = [...(this.#snapshots.get(id) ?? []), { slot, chunks: image.chunks }];
    this.#snapshots.set(id, begun.slice(-SNAPSHOTS_KEPT_PER_NODE));
  }

  /** Checks E1: the file lacks the entries that the replica has applied while it was written. */
  override snapshotTaken(id: number, { slot }: SnapshotHead): void {
    const saved = this.#options.readSnapshot?.(id, slot) ?? null;
    if (saved === null) return;
    const file = imageOf(`the snapshot of node ${id}`, saved);
    if (this.#options.run.impureMachine === undefined) return this.#compareImage("E1", slot, file);
    const begun = this.#snapshots.get(id)?.findLast((each) => each.slot === slot);
    if (begun !== undefined) this.#checkImagesAreEqual("E1", slot, file, imageOf(`node ${id}`, begun.chunks));
  }

  /** Checks E1: a restored state is equal to its snapshot, and to the state of other replicas after that slot. */
  #checkRestoredState(id: number, slot: number, composite: Composite): void {
    this.#compare("E1", slot, this.#summarize(id, composite, []), null);
    const restored = this.#readState(id, `node ${id}, restored from a snapshot,`, composite);
    if (restored === null) return;
    const saved = this.#options.readSnapshot?.(id, slot) ?? this.#findSnapshot(slot);
    if (saved !== null) this.#checkImagesAreEqual("E1", slot, restored, imageOf("the snapshot", saved));
    this.#compareImage("E1", slot, restored);
  }

  /** The snapshot may stem from another node. With an impure machine, several may have this slot. */
  #findSnapshot(slot: number): readonly Uint8Array[] | null {
    if (this.#options.run.impureMachine !== undefined) return null;
    return [...this.#snapshots.values()].flat().find((each) => each.slot === slot)?.chunks ?? null;
  }

  #findImpure({ versions }: Composite): string | null {
    const { impureMachine } = this.#options.run;
    return impureMachine !== undefined && versions.has(impureMachine) ? impureMachine : null;
  }

  #summarize(node: number, composite: Composite, results: readonly Settlement[]): Summary {
    const { revision, logTimeMs, digest } = composite;
    const impure = this.#findImpure(composite);
    const parts = impure === null ? null : readQuickParts(composite, impure);
    return { node, revision, logTimeMs, digest, results, parts };
  }

  /** Checks D5 or E1: the summary is equal to that of the first replica that reached the slot. */
  #compare(invariant: "D5" | "E1", slot: number, found: Summary, batch: Uint8Array | null): void {
    const { report, beginsAt } = this.#options;
    const first = this.#summaries[slot];
    if (first === undefined) {
      if (invariant === "D5" || beginsAt?.(slot) === true) this.#summaries[slot] = found;
      else report("E1", `node ${found.node} has a snapshot of the state after slot ${slot}, which no node had applied`);
      return;
    }
    const isInStep = first.revision === found.revision && first.logTimeMs === found.logTimeMs;
    const isExcused = isInStep && found.parts?.own !== first.parts?.own;
    if (!isInStep || first.digest !== found.digest) {
      const ofResult = batch === null ? null : this.#describeDifferentResult(slot, batch, found, first, isExcused);
      if (ofResult !== null || !isExcused) return report(invariant, ofResult ?? describeCounters(slot, found, first));
    }
    const machine = found.parts && first.parts && findSharedDifference(found.parts, first.parts);
    if (machine)
      report(invariant, `"${machine}" differs between nodes ${found.node} and ${first.node} after slot ${slot}`);
  }

  /**
   * Describes the first command of a slot whose result differs between two nodes; null if there is
   * none.
   *
   * @param isExcused - leaves out the results that depend on the impure machine.
   */
  #describeDifferentResult(
    slot: number,
    batch: Uint8Array,
    found: Summary,
    first: Summary,
    isExcused: boolean,
  ): string | null {
    if (found.results.length !== first.results.length) return null;
    const { run, group } = this.#options;
    const machines = run.machinesOf(group);
    for (const [index, command] of commandsOf(batch).entries()) {
      if (areAlike(found.results[index], first.results[index])) continue;
      if (isExcused && mayResultDiffer(command, run.impureMachine!)) continue;
      const [one, other] = [found, first].map(({ results }) => showOutcome(machines, command.machine, results[index]!));
      if (one === other && !isExcused) continue;
      const what = `the command ${showCommand(machines, command)} in slot ${slot}`;
      return `node ${found.node} ${one} for ${what}, but node ${first.node} ${other}`;
    }
    return null;
  }

  /** Checks D3: compares the whole state at some slots, which are the same for all replicas. */
  #compareState(node: number, slot: number, composite: Composite, isAudited: boolean): void {
    const isFirst = !this.#images.has(slot);
    if (isFirst && slot < this.#nextHashSlot && !isAudited) return;
    const image = this.#readState(node, `node ${node}`, composite);
    if (image === null) return;
    this.#compareImage("D3", slot, image);
    if (isFirst) {
      this.#nextHashSlot = slot + Math.max(this.#hashDistanceMin, Math.ceil(image.bytes / STATE_BYTES_PER_SLOT));
      this.#hashDistanceMin = Math.min(2 * this.#hashDistanceMin, FINAL_HASH_DISTANCE_MIN);
    }
  }

  /** Returns null if rows of the state cannot be read. */
  #readState(id: number, owner: string, composite: Composite): StateImage | null {
    const image = readLiveImage(composite);
    const impure = this.#findImpure(composite);
    if (image instanceof Uint8Array)
      return imageOf(owner, [image], impure === null ? null : readAllParts(composite, impure));
    this.#options.onUnreadable?.(id, owner, image);
    return null;
  }

  /** Compares the state after a slot with that of the first replica that reached the slot. */
  #compareImage(invariant: "D3" | "E1", slot: number, found: StateImage): void {
    const first = this.#images.get(slot);
    if (first !== undefined) return this.#checkImagesAreEqual(invariant, slot, found, first);
    this.#images.set(slot, found);
    if (this.#keptSlots.push(slot) <= IMAGES_KEPT) return;
    const oldest = this.#keptSlots.shift()!;
    this.#images.set(oldest, { ...this.#images.get(oldest)!, chunks: [] });
  }

  #checkImagesAreEqual(invariant: "D3" | "E1", slot: number, found: StateImage, first: StateImage): void {
    if (found.hash === first.hash) return;
    const isExcused = found.parts !== null && first.parts !== null && found.parts.own !== first.parts.own;
    const machine = isExcused ? findSharedDifference(found.parts, first.parts) : undefined;
    if (isExcused && machine === undefined) return;
    const parts = isExcused
      ? `"${machine}" differs`
      : describeDifference([...this.#machines.values()], this.#limits, found, first);
    this.#options.report(
      invariant,
      `${found.owner} has another state after slot ${slot} than ${first.owner}: ${parts}`,
    );
  }
}

/** A state that came from a snapshot has no results. */
function areAlike(one: Settlement | undefined, other: Settlement | undefined): boolean {
  if (one === undefined || other === undefined) return true;
  return one.error === other.error && one.revision === other.revision && sameBytes(one.bytes, other.bytes);
}

/** Describes how the revision, log time or digest of two replicas differ after a slot. */
function describeCounters(slot: number, found: Summary, first: Summary): string {
  const show = ({ node, revision, logTimeMs, digest }: Summary): string =>
    `node ${node} has revision ${revision}, log time ${logTimeMs} ms and digest ${digest}`;
  return `${show(found)} after slot ${slot}, but ${show(first)}`;
}

function imageOf(owner: string, image: Iterable<Uint8Array>, parts: Parts | null = null): StateImage {
  const chunks = [...image];
  const hash = chunks.reduce((earlier, chunk) => hashBytes(chunk, earlier), hashBytes(new Uint8Array(0)));
  return { owner, hash, bytes: chunks.reduce((sum, { length }) => sum + length, 0), chunks, parts };
}
