/** Notices when a snapshot of the main group stands in the middle of a map, so that faults can aim at that moment. */
import type { PeerMessage, ReplicaOptions } from "@quorate/log";
import type { Composite, Image, Restore } from "@quorate/machine";
import type { Sender } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { isCheckerReading } from "../../../world/state/live-image.ts";
import { ObservedComposite } from "../../../world/state/observed-composite.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { Random } from "../../../world/facts/random.ts";

type MapStep = (typeof STEPS_BY_PROTOCOL.maps)[number];
/** Gets the latest chunk of a snapshot; null at its end. */
type OnChunk = (step: MapStep, chunk: Uint8Array | null) => void;

/** The values of a map by which its bytes are recognized. Nothing else in a snapshot has them. */
export const FILLER: readonly string[] = Array.from({ length: 80 }, () => "~".repeat(40));
const FILLER_BYTE = "~".charCodeAt(0);
const TAIL_BYTES = 4;

export const MID_MAP_EVENTS: readonly string[] = STEPS_BY_PROTOCOL.maps.flatMap((step) => [
  `fault while ${step}`,
  `crash while ${step}`,
]);

export class MapSnapshots extends IgnoringObserver {
  readonly #cluster: VirtualCluster;
  /** By node: the steps whose latest chunk has ended within the map. */
  readonly #unfinished = new Map<number, Set<MapStep>>();
  /** The steps at which the next node loses power, with the random bits of that loss. */
  readonly #crashes = new Map<MapStep, number>();

  /** Must be called before the cluster starts. */
  constructor(cluster: VirtualCluster) {
    super();
    this.#cluster = cluster;
    for (const node of cluster.nodes) {
      const onChunk: OnChunk = (step, chunk) => this.#noteChunk(node.id, step, chunk);
      const beforeOpen = (options: ReplicaOptions): ReplicaOptions =>
        options.group === MAIN_GROUP ? { ...options, machine: new ChunkReporter(options.machine, onChunk) } : options;
      node.configure({ hooks: { beforeOpen } });
    }
  }

  /** Lets the next node that takes certain steps lose power there, and restart at once. */
  armCrashes(random: Random): void {
    // Transfers are rare, and need a leader that completes its snapshots.
    for (const step of STEPS_BY_PROTOCOL.maps)
      if (step === "sending a map" || random.below(6) === 0) this.#crashes.set(step, random.below(2 ** 30));
  }

  /** A transfer counts for its receiver, which has only one at a time. */
  override messageSent(
    _node: number,
    _sender: Sender,
    to: readonly number[],
    message: PeerMessage,
    group: number,
  ): void {
    if (group !== MAIN_GROUP || message.kind !== "snapshot-chunk") return;
    for (const receiver of to) this.#noteChunk(receiver, "sending a map", message.bytes);
  }

  override faultStruck(): void {
    for (const steps of this.#unfinished.values())
      for (const step of steps) this.#cluster.coverage.note(`fault while ${step}`);
  }

  override processDied(process: number): void {
    if (this.#cluster.world.areFaultsActive)
      for (const step of this.#unfinished.get(process) ?? []) this.#cluster.coverage.note(`crash while ${step}`);
    this.#unfinished.delete(process);
  }

  override powerLost(node: number): void {
    this.processDied(node);
  }

  #noteChunk(id: number, step: MapStep, chunk: Uint8Array | null): void {
    const node = this.#cluster.node(id);
    const steps = this.#unfinished.getOrInsertComputed(id, () => new Set());
    if (node.isUp && chunk !== null && endsInFiller(chunk)) {
      steps.add(step);
      this.#cluster.reached(node, step, MAIN_GROUP);
      if (this.#crashes.has(step)) this.#cluster.time.after(0, () => this.#crash(id, step));
    } else steps.delete(step);
  }

  #crash(id: number, step: MapStep): void {
    const randomBits = this.#crashes.get(step);
    if (randomBits === undefined || !this.#cluster.world.areFaultsActive || !this.#unfinished.get(id)?.has(step))
      return;
    this.#crashes.delete(step);
    const node = this.#cluster.node(id);
    node.losePower(randomBits);
    node.supervisor.start();
  }
}

function endsInFiller(chunk: Uint8Array): boolean {
  return chunk.length >= TAIL_BYTES && chunk.subarray(-TAIL_BYTES).every((byte) => byte === FILLER_BYTE);
}

class ChunkReporter extends ObservedComposite {
  readonly #onChunk: OnChunk;

  constructor(inner: Composite, onChunk: OnChunk) {
    super(inner, {});
    this.#onChunk = onChunk;
  }

  override image(): Image {
    const image = super.image();
    if (isCheckerReading()) return image;
    return {
      next: (bytesMax) => {
        const chunk = image.next(bytesMax);
        this.#onChunk("writing a map", chunk);
        return chunk;
      },
      release: () => {
        this.#onChunk("writing a map", null);
        image.release();
      },
    };
  }

  override restore(): Restore<Composite> {
    const restore = this.inner.restore();
    return {
      push: (chunk) => {
        restore.push(chunk);
        this.#onChunk("loading a map", chunk);
      },
      end: () => new ChunkReporter(restore.end(), this.#onChunk),
    };
  }
}
