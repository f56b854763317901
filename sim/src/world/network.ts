import { keyedBits, keyedFraction, Purpose } from "./facts/keyed-random.ts";
import type { Observer } from "./facts/observer.ts";
import type { RollingHash } from "./rolling-hash.ts";
import type { Direction } from "./socket-pair.ts";
import { Stream, type StreamConditions } from "./stream.ts";
import type { VirtualTime } from "./virtual-time.ts";

/**
 * A frame between nodes that arrives with a wrong checksum is sent again after this time, in
 * milliseconds.
 */
export const RESEND_MS = 200;

/** Disturbances that apply to all links between nodes while they last. */
export interface Noise {
  /** Fraction of the frames that are lost. */
  readonly loss: number;
  /** Fraction of the frames that arrive twice. */
  readonly duplication: number;
  /** Maximum additional delay of a frame. Frames stay in order. */
  readonly delayMs: number;
  /**
   * Maximum additional delay of a frame. It is drawn for each frame, so that frames overtake each
   * other.
   */
  readonly reorderMs: number;
  /**
   * Fraction of the time for which a link is shut, that is, loses everything. Each direction is
   * shut independently.
   */
  readonly shutFraction: number;
  /** Length of each interval for which a link is either open or shut. */
  readonly flapIntervalMs: number;
  /** Fraction of the frames that are damaged in transit, including frames of clients. */
  readonly damagedFraction: number;
}

/** The value of `damage` for an undamaged frame. */
export const INTACT = -1;

/**
 * Called when a frame between nodes arrives, or with `passed` = false if it is lost. `damage` has
 * the random bits that select the damage, or {@link INTACT}.
 */
export type Arrive = (passed: boolean, damage: number) => void;

/** One direction of the link between two ends. */
interface Link {
  /** Identifies the link in random draws. */
  readonly id: number;
  /** The number of faults that cut the link now. */
  cuts: number;
  /** The number of frames sent over the link. */
  frames: number;
  /** Arrival time of the latest frame, not counting reordering. */
  lastMs: number;
}

/**
 * The simulated network between nodes and clients. It delays, loses, duplicates and damages data.
 * The parameters `from`, `to` and `end` are addresses of nodes or clients.
 */
export class SimulatedNetwork {
  readonly #time: VirtualTime;
  readonly #seed: number;
  readonly #hash: RollingHash;
  readonly #observer: Pick<Observer, "linkCut" | "linkHealed">;
  readonly #links = new Map<number, Link>();
  #noises: readonly Noise[] = [];
  /** Additional latencies of each link, in milliseconds. The largest one applies. */
  readonly #addedLatencies = new Map<number, number[]>();
  /** Bandwidth of the ends that have a limit, in bytes per millisecond. */
  readonly #bandwidthLimits = new Map<number, number>();
  /** The same for single directions of links. */
  readonly #directionLimits = new Map<number, number>();
  /** Ends whose machines have no power. */
  readonly #withoutPower = new Set<number>();
  /** When the connection of each pair of nodes last broke. */
  readonly #brokenMs = new Map<number, number>();

  constructor(time: VirtualTime, seed: number, hash: RollingHash, observer: Pick<Observer, "linkCut" | "linkHealed">) {
    this.#time = time;
    this.#seed = seed;
    this.#hash = hash;
    this.#observer = observer;
  }

  /** Cuts one direction of a link until the returned function is called. */
  cut(from: number, to: number): () => void {
    const link = this.#link(from, to);
    link.cuts += 1;
    if (link.cuts === 1) this.#observer.linkCut(from, to);
    return () => {
      link.cuts -= 1;
      if (link.cuts === 0) this.#observer.linkHealed(from, to);
    };
  }

  isCut(from: number, to: number): boolean {
    return this.#link(from, to).cuts > 0;
  }

  #link(from: number, to: number): Link {
    const id = linkIdOf(from, to);
    let link = this.#links.get(id);
    if (link === undefined) this.#links.set(id, (link = { id, cuts: 0, frames: 0, lastMs: 0 }));
    return link;
  }

  /**
   * Adds `ms` to the latency of one direction of a link until the returned function is called.
   * Frames stay in order.
   */
  addLatency(from: number, to: number, ms: number): () => void {
    const link = linkIdOf(from, to);
    this.#addedLatencies.set(link, [...(this.#addedLatencies.get(link) ?? []), ms]);
    return () => {
      const latencies = this.#addedLatencies.get(link)!;
      this.#addedLatencies.set(
        link,
        latencies.filter((_, index) => index !== latencies.indexOf(ms)),
      );
    };
  }

  /** Applies `noise` to all links between nodes until the returned function is called. */
  disturb(noise: Noise): () => void {
    this.#noises = [...this.#noises, noise];
    return () => {
      this.#noises = this.#noises.filter((each) => each !== noise);
    };
  }

  /** Sends a frame between nodes. `arrive` is called once, or twice if the frame is duplicated. */
  sendFrame(from: number, to: number, bytes: number, arrive: Arrive): void {
    const link = this.#link(from, to);
    const linkId = link.id;
    const count = ++link.frames;
    const sentMs = this.#time.nowMs;
    this.#hash.add(linkId);
    this.#hash.add(bytes);
    let loss = 0;
    let duplication = 0;
    let delayMs = 0;
    let reorderMs = 0;
    let isShut = false;
    let damagedFraction = 0;
    for (const noise of this.#noises) {
      loss = Math.max(loss, noise.loss);
      duplication = Math.max(duplication, noise.duplication);
      delayMs = Math.max(delayMs, noise.delayMs);
      reorderMs = Math.max(reorderMs, noise.reorderMs);
      isShut ||= this.#isShut(noise, linkId);
      damagedFraction = Math.max(damagedFraction, noise.damagedFraction);
    }
    const seed = this.#seed;
    const delay = keyedFraction(seed, Purpose.frameDelay, linkId, count);
    const wireMs = 0.1 + 0.9 * delay;
    const atMs = Math.max(sentMs + wireMs + delayMs * delay + this.#addedLatencyMs(linkId), link.lastMs);
    link.lastMs = atMs;
    const isLost =
      link.cuts > 0 || isShut || (loss > 0 && keyedFraction(seed, Purpose.frameLoss, linkId, count) < loss);
    const extraMs = reorderMs === 0 ? 0 : reorderMs * keyedFraction(seed, Purpose.frameReorder, linkId, count);
    const bits = damagedFraction === 0 ? 1 : keyedBits(seed, Purpose.frameCorrupt, linkId, count);
    const damage = bits / 2 ** 32 < damagedFraction ? keyedBits(seed, Purpose.frameCorrupt, linkId, count, 1) : INTACT;
    this.#time.at(atMs + extraMs, () => arrive(!isLost && this.#passes(link, from, to, sentMs), damage));
    if (!isLost && duplication > 0 && keyedFraction(seed, Purpose.frameTwice, linkId, count) < duplication) {
      const laterMs = (5 + reorderMs) * keyedFraction(seed, Purpose.frameReorder, linkId, count);
      this.#time.at(atMs + extraMs + laterMs, () => arrive(this.#passes(link, from, to, sentMs), INTACT));
    }
  }

  /**
   * Whether a frame that was sent at `sentMs` can be delivered now: the link is open, and the
   * connection has not broken since `sentMs`.
   */
  #passes(link: Link, from: number, to: number, sentMs: number): boolean {
    if (link.cuts > 0) return false;
    return this.#brokenMs.size === 0 || sentMs >= (this.#brokenMs.get(pairIdOf(from, to)) ?? 0);
  }

  #isShut({ shutFraction, flapIntervalMs }: Noise, link: number): boolean {
    if (shutFraction === 0) return false;
    const intervalIndex = Math.floor(this.#time.nowMs / flapIntervalMs);
    return keyedFraction(this.#seed, Purpose.linkFlap, link, intervalIndex) < shutFraction;
  }

  /** Breaks the connection of two nodes. Frames in transit are lost in both directions. */
  breakConnection(from: number, to: number): void {
    this.#brokenMs.set(pairIdOf(from, to), this.#time.nowMs);
  }

  /**
   * Returns the random bits that damage the next message of a connection, or
   * {@link INTACT}.
   */
  drawMessageDamage(from: number, to: number): number {
    let damagedFraction = 0;
    for (const noise of this.#noises) damagedFraction = Math.max(damagedFraction, noise.damagedFraction);
    if (damagedFraction === 0) return INTACT;
    const link = this.#link(from, to);
    const count = ++link.frames;
    const hits = keyedFraction(this.#seed, Purpose.clientCorrupt, link.id, count) < damagedFraction;
    return hits ? keyedBits(this.#seed, Purpose.clientCorrupt, link.id, count, 1) : INTACT;
  }

  /**
   * Creates one direction of a connection between a client and a node. Data that cannot arrive,
   * because the link is cut or the receiving machine has no power, is sent again later.
   */
  createStream(from: number, to: number): Direction {
    return new Stream(this.#time, this.#conditionsOf(from, to));
  }

  /**
   * Creates one direction of a connection between two nodes. TCP hides duplicated and reordered packets, and
   * sends lost ones again, so all noise appears as delay.
   */
  createPeerStream(from: number, to: number): Direction {
    const conditions = this.#conditionsOf(from, to);
    const link = this.#link(from, to);
    return new Stream(this.#time, {
      ...conditions,
      isOpen: () => conditions.isOpen() && !this.#noises.some((noise) => this.#isShut(noise, link.id)),
      latencyMs: (count) => conditions.latencyMs(count) + this.#noiseDelayMs(link),
    });
  }

  #noiseDelayMs(link: Link): number {
    if (this.#noises.length === 0) return 0;
    const count = ++link.frames;
    const delay = keyedFraction(this.#seed, Purpose.frameDelay, link.id, count);
    const luck = keyedFraction(this.#seed, Purpose.frameLoss, link.id, count);
    const delayOf = ({ delayMs, reorderMs, loss }: Noise): number =>
      (delayMs + reorderMs) * delay + (luck < loss ? RESEND_MS : 0);
    return Math.max(...this.#noises.map(delayOf));
  }

  #conditionsOf(from: number, to: number): StreamConditions {
    const link = this.#link(from, to);
    const openedMs = Math.floor(this.#time.nowMs);
    return {
      isOpen: () => link.cuts === 0 && !this.#withoutPower.has(to),
      isPowered: () => !this.#withoutPower.has(from),
      latencyMs: (count) => {
        this.#hash.add(link.id);
        const wireMs = 0.1 + 0.9 * keyedFraction(this.#seed, Purpose.clientDelay, link.id, count, openedMs);
        return wireMs + this.#addedLatencyMs(link.id);
      },
      bandwidth: () => this.#bandwidth(from, to),
    };
  }

  /**
   * Limits the bandwidth of a client until the returned function is called.
   *
   * @param end - the id of the client.
   * @param bytesPerMs - the limit for each direction of each connection, in bytes per millisecond.
   */
  limitBandwidth(end: number, bytesPerMs: number): () => void {
    this.#bandwidthLimits.set(end, bytesPerMs);
    return () => {
      this.#bandwidthLimits.delete(end);
    };
  }

  /** Like `limitBandwidth`, for one direction between two ends. It overrides the limits of the ends. */
  limitDirection(from: number, to: number, bytesPerMs: number): () => void {
    this.#directionLimits.set(linkIdOf(from, to), bytesPerMs);
    return () => {
      this.#directionLimits.delete(linkIdOf(from, to));
    };
  }

  #bandwidth(from: number, to: number): number {
    const limit = this.#directionLimits.get(linkIdOf(from, to));
    if (limit !== undefined) return limit;
    if (this.#bandwidthLimits.size === 0) return Infinity;
    return Math.min(this.#bandwidthLimits.get(from) ?? Infinity, this.#bandwidthLimits.get(to) ?? Infinity);
  }

  /** Records whether the machine at this end has lost power. */
  setPowerLost(end: number, isLost: boolean): void {
    if (isLost) this.#withoutPower.add(end);
    else this.#withoutPower.delete(end);
  }

  isPowerLost(end: number): boolean {
    return this.#withoutPower.has(end);
  }

  #addedLatencyMs(link: number): number {
    return this.#addedLatencies.size === 0 ? 0 : Math.max(0, ...(this.#addedLatencies.get(link) ?? []));
  }
}

function linkIdOf(from: number, to: number): number {
  return from * 65_536 + to;
}

function pairIdOf(one: number, other: number): number {
  return linkIdOf(Math.min(one, other), Math.max(one, other));
}
