import type { SnapshotHead } from "@quorate/log";
import { type Composite, findNote, type SupportedMachine } from "@quorate/machine";
import type { DurableState, Entry, Member, Output } from "@quorate/paxos";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { readLiveImage } from "../../world/state/live-image.ts";
import { showCommand, showOutcome } from "../../world/facts/show-message.ts";
import { describeDifference, type OwnedImage } from "../../world/state/state-difference.ts";
import type { SettledRequest } from "../../world/state/step-outcomes.ts";
import { commandsOf, showValue } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/** Properties of the state after a slot that are cheap to compare at every step. */
interface Summary {
  readonly node: number;
  readonly revision: number;
  readonly logTimeMs: number;
  readonly digest: number;
  /** The results of the commands in the slot; empty if the state came from a snapshot. */
  readonly results: readonly SettledRequest[];
}

/** The whole state of a replica after a slot, with its hash. */
interface StateImage extends OwnedImage {
  readonly hash: number;
  readonly bytes: number;
}

/**
 * To compare the replicas, the checker regularly hashes their whole states, beginning at this slot.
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

/**
 * Checks that every replica applies the chosen entries in order and once each, and then has the
 * same state and results (D1 to D5). It also checks that snapshots have the state of their slot
 * (E1).
 */
export class ApplyChecker extends Checker {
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

  override continueFrom(earlier: this, chosenTo: number): void {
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

  /** Checks D4: the slot up to which a replica knows the log as chosen never decreases. */
  override outputProduced(node: GhostNode, { chosenTo }: Output): void {
    if (chosenTo < node.chosenTo) {
      this.report(
        "D4",
        `node ${node.id} reports the chosen slots up to ${chosenTo}, but had reported them up to ${node.chosenTo}`,
      );
    }
  }

  override applied(id: number, entry: Entry, tookEffect: boolean, composite: Composite): void {
    const node = this.ghost.node(id);
    const { log } = this.ghost;
    const { slot } = entry;
    if (slot !== node.appliedTo + 1) {
      this.report(
        "D1",
        `node ${id} applies slot ${slot} right after slot ${node.appliedTo}, but must apply slot ${node.appliedTo + 1} next`,
      );
    }
    node.appliedTo = slot;
    const value = this.ghost.values.valueOf(entry);
    const chosen = slot <= log.chosenTo ? log.chosen(slot) : null;
    if (value !== chosen) {
      const instead = chosen === null ? "no value is chosen there" : `${showValue(chosen)} is chosen there`;
      this.report("D2", `node ${id} applies ${showValue(value)} in slot ${slot}, but ${instead}`);
    }
    this.#compare("D5", { node: id, composite, results: this.ghost.outcomes.all }, slot);
    const isAudited =
      this.ghost.run.hasUserMachines === true && value.kind === "batch" && findNote(value.bytes) !== null;
    if (tookEffect) this.#compareState(id, slot, composite, isAudited);
  }

  override snapshotInstalled(id: number, head: SnapshotHead, composite: Composite): void {
    const node = this.ghost.node(id);
    if (head.slot <= node.appliedTo) {
      this.report(
        "D1",
        `node ${id} installs a snapshot of slot ${head.slot}, but has already applied slot ${node.appliedTo}`,
      );
    }
    this.coverage.hit("snapshot installed while running");
    node.appliedTo = head.slot;
    this.#checkRestoredState(id, head.slot, composite);
  }

  /**
   * Checks that the state that a replica is about to save is equal to that of other replicas (D3).
   * {@link snapshotTaken} later compares the saved bytes with this state.
   */
  override snapshotBegun(id: number, { slot }: SnapshotHead, composite: Composite): void {
    const image = this.#readState(id, `node ${id}`, composite);
    if (image !== null) this.#compareImage("D3", slot, image);
  }

  /**
   * Checks E1: the snapshot has the state that the replica had when it began to write the snapshot.
   * Entries that the replica applied during the write must not be included.
   */
  override snapshotTaken(id: number, { slot }: SnapshotHead): void {
    const savedChunks = this.ghost.imageOf(id, slot);
    if (savedChunks !== null) this.#compareImage("E1", slot, imageOf(`the snapshot of node ${id}`, savedChunks));
  }

  /**
   * Checks E1: a restored state is equal to its snapshot, and to the state of other replicas after
   * that slot.
   */
  #checkRestoredState(id: number, slot: number, composite: Composite): void {
    this.#compare("E1", { node: id, composite, results: [] }, slot);
    const restored = this.#readState(id, `node ${id}, restored from a snapshot,`, composite);
    if (restored === null) return;
    const savedImage = this.ghost.imageOf(id, slot);
    if (savedImage !== null) this.#checkImagesAreEqual("E1", slot, restored, imageOf("the snapshot", savedImage));
    this.#compareImage("E1", slot, restored);
  }

  /**
   * Checks D5 or E1: the revision, log time and digest of all results are equal to those of the
   * first replica that reached the slot.
   */
  #compare(
    invariant: "D5" | "E1",
    { node, composite, results }: Pick<Summary, "node" | "results"> & { readonly composite: Composite },
    slot: number,
  ): void {
    const { revision, logTimeMs, digest } = composite;
    const first = this.#summaries[slot];
    const summary: Summary = { node, revision, logTimeMs, digest, results };
    if (first === undefined) {
      if (invariant === "D5" || slot === this.ghost.log.takeover?.emptyAt) this.#summaries[slot] = summary;
      else this.report("E1", `node ${node} has a snapshot of the state after slot ${slot}, which no node had applied`);
      return;
    }
    if (first.revision === revision && first.logTimeMs === logTimeMs && first.digest === digest) return;
    this.report(
      invariant,
      this.#describeDifferentResult(slot, summary, first) ?? describeCounters(slot, summary, first),
    );
  }

  /**
   * Describes the first command of a slot whose result differs between two nodes; null if there is
   * none.
   */
  #describeDifferentResult(slot: number, found: Summary, first: Summary): string | null {
    const value = this.ghost.log.chosen(slot);
    if (value?.kind !== "batch" || found.results.length !== first.results.length) return null;
    const machines = this.ghost.run.machinesOf(this.ghost.group);
    for (const [index, command] of commandsOf(value.bytes).entries()) {
      const [one, other] = [found, first].map(({ results }) =>
        showOutcome(machines, command.machine, results[index]!.settlement),
      );
      if (one === other) continue;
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

  /** Checks E9. Returns null if rows of the state cannot be read. */
  #readState(id: number, owner: string, composite: Composite): StateImage | null {
    const image = readLiveImage(composite);
    if (image instanceof Uint8Array) return imageOf(owner, [image]);
    if (!this.ghost.node(id).isDamaged) this.report("E9", `${owner} cannot read its rows: ${image.message}`);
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
    const parts = describeDifference([...this.#machines.values()], this.#limits, found, first);
    this.report(invariant, `${found.owner} has another state after slot ${slot} than ${first.owner}: ${parts}`);
  }
}

/** Describes how the revision, log time or digest of two replicas differ after a slot. */
function describeCounters(slot: number, found: Summary, first: Summary): string {
  const show = ({ node, revision, logTimeMs, digest }: Summary): string =>
    `node ${node} has revision ${revision}, log time ${logTimeMs} ms and digest ${digest}`;
  return `${show(found)} after slot ${slot}, but ${show(first)}`;
}

function imageOf(owner: string, image: Iterable<Uint8Array>): StateImage {
  const chunks = [...image];
  let hash = 0x811c9dc5;
  let bytes = 0;
  for (const chunk of chunks) {
    // A CRC would not work here: an image may end with its own CRC, and the CRC of such data is
    // always the same number.
    for (let index = 0; index < chunk.length; index++) hash = Math.imul(hash ^ chunk[index]!, 0x01000193);
    bytes += chunk.length;
  }
  return { owner, hash: hash >>> 0, bytes, chunks };
}
