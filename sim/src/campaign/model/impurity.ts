import type { PeerMessage, SnapshotHead } from "@quorate/log";
import type { Composite } from "@quorate/machine";
import type { DurableState, Entry, Member, Sender } from "@quorate/paxos";
import type { InvariantId } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import { IgnoringObserver } from "../../world/facts/observer.ts";
import { readLiveImage } from "../../world/state/live-image.ts";
import { hookNextApply } from "./apply-hook.ts";

/** These compare a replica with the first one that reached a slot, which may have been the impure one. */
const BETWEEN_REPLICAS: readonly InvariantId[] = ["D3", "D5", "E1", "F2"];
/** A replica gives wrong answers until it notices that it differs. */
const OF_ANSWERS: readonly InvariantId[] = ["D6", "J6"];

/** What an impure replica gets wrong. A wrong state shows in later results, but a second key never does. */
export type Deviation = "state" | "result" | "second key";

/**
 * Lets one replica of a keyed group compute a wrong state or result, and checks that the replicas
 * become equal again (D9). This happens once per group and run. The scenario `stops` has machines that differ for good.
 */
export class Impurity extends IgnoringObserver {
  /** The node that has deviated; 0 if none has. */
  node = 0;
  readonly #coverage: Coverage;
  readonly #states = new Map<number, Composite>();
  #armed: { readonly node: number; readonly deviation: Deviation } | null = null;
  #description = "";
  /** Whether the node has sent a snapshot since it deviated. Its state may then be that of the majority. */
  #mayHaveSpread = false;
  /** The model knows nothing of a stop, during which timers and the ends of sessions wait. */
  #wasStopped = false;
  #isResolved = false;

  constructor(coverage: Coverage) {
    super();
    this.#coverage = coverage;
  }

  /** Makes a node deviate at its next addition, unless the faults end first. */
  arm(node: number, deviation: Deviation): void {
    if (this.node === 0) this.#armed = { node, deviation };
  }

  /** Must be called before a node applies a batch. */
  batchBegins(node: number, slot: number): void {
    if (this.#armed?.node !== node) return;
    const { deviation } = this.#armed;
    hookNextApply((sent, apply) => {
      const [key, command] = sent as [string, { readonly amount?: number } | null];
      if (command?.amount === undefined) return apply(sent);
      this.#armed = null;
      this.node = node;
      this.#description = `node ${node} computed a wrong ${deviation} for key "${key}" in slot ${slot}`;
      if (deviation === "state") return apply([key, { ...command, amount: command.amount + 1 }]);
      if (deviation === "result") return { ...(apply(sent) as object), total: -1 };
      apply([`${key}+`, command]);
      return apply(sent);
    });
  }

  /** Whether the deviation explains a violation of this invariant in the group. */
  excuses(invariant: InvariantId): boolean {
    if (this.node === 0) return false;
    if (OF_ANSWERS.includes(invariant)) return !this.#isResolved || this.#mayHaveSpread || this.#wasStopped;
    return BETWEEN_REPLICAS.includes(invariant);
  }

  /** Describes how the states of these nodes differ; empty if they are equal, byte for byte. */
  explainDifference(nodes: readonly number[]): string {
    const images = nodes.map((node) => readLiveImage(this.#states.get(node)!));
    if (!images.every((image) => image instanceof Uint8Array)) return `${this.#description}, and rows are unreadable`;
    const [first] = images;
    const other = images.findIndex(
      (image) => image.length !== first!.length || image.some((byte, index) => byte !== first![index]),
    );
    return other < 0 ? "" : `${this.#description}, and nodes ${nodes[0]} and ${nodes[other]} still differ`;
  }

  /** Notes that all replicas are equal again. From now on, their answers must match the model. */
  resolve(): void {
    this.#isResolved = true;
  }

  override healed(): void {
    this.#armed = null;
  }

  override replicaBegan(node: number, _self: Member, _life: number, _durable: DurableState, state: Composite): void {
    this.#states.set(node, state);
  }

  override applied(node: number, _entry: Entry, _tookEffect: boolean, state: Composite): void {
    this.#states.set(node, state);
    this.#wasStopped ||= this.node !== 0 && state.stops!.round > 0;
  }

  override snapshotInstalled(node: number, _head: SnapshotHead, state: Composite): void {
    this.#states.set(node, state);
    if (node === this.node) this.#coverage.hit("impure replica took a snapshot");
  }

  override messageSent(node: number, _sender: Sender, _to: readonly number[], { kind }: PeerMessage): void {
    if (node === this.node && kind === "snapshot-chunk" && !this.#isResolved) this.#mayHaveSpread = true;
  }
}
