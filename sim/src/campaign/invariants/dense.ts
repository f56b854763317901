import type { FramePart, PeerMessage } from "@quorate/log";
import type { Sender } from "@quorate/paxos";
import { type Coverage, MOMENT_PREFIX } from "../../world/facts/coverage.ts";
import { IgnoringObserver } from "../../world/facts/observer.ts";
import { describeBreach, STUCK_MS, type Waiter } from "../../world/facts/patience.ts";

/** A leader rightly repeats some entries, because a late answer looks like a loss: so many, and half of all. */
const REPEATS_MAX = 20;
/** A call may wait for many others, so a bound on the mean finds more: it is up to so many times lower. */
const MEAN_DIVISOR_MAX = 5;
const PROMISE =
  "a write takes one round trip (README.md), and a transaction two syncs (internals/protocol-transactions.md)";
/** A node that is behind drops entries on purpose, and must get them again. */
const DROPS = ["inbox-full", "entries-above-backlog", "entries-without-space", "ignored-accept-gap"];

/** Makes a call, and judges its time. */
export type Timed = (what: string, call: () => Promise<void>) => Promise<void>;

interface Transfer {
  readonly slot: number;
  readonly bytesTotal: number;
  /** The receiver has all bytes before this one. */
  position: number;
}

/**
 * Checks K10 and K11 in one cluster: without faults, calls end soon, and no work is done twice. Under low limits, the calls
 * only have to end (K1).
 */
export class DenseChecker extends IgnoringObserver {
  readonly #world: Waiter;
  readonly #coverage: Coverage;
  /** By receiver, and then by group and sender. Null while faults may strike. */
  #transfers: Map<number, Map<string, Transfer>> | null = null;
  /** Names each entry that has arrived at a node, once for each time. Null outside the dense phase. */
  #arrivals: string[] | null = null;

  constructor(world: Waiter, coverage: Coverage) {
    super();
    this.#world = world;
    this.#coverage = coverage;
  }

  /** Most snapshots are copied right after the faults, so that check begins before the dense phase. */
  watchTransfers(isOn: boolean): void {
    this.#transfers = isOn && this.#world.hasDefaultLimits ? new Map() : null;
  }

  /** Runs the dense phase, which ends when all callers have. None of their calls may take longer than `msMax`. */
  async run(msMax: number, callers: readonly ((timed: Timed) => Promise<void>)[]): Promise<void> {
    const { report, hasDefaultLimits } = this.#world;
    const countDrops = (): number => DROPS.reduce((sum, name) => sum + this.#coverage.count(MOMENT_PREFIX + name), 0);
    const dropsBefore = countDrops();
    const arrivals: string[] = (this.#arrivals = []);
    if (this.#transfers === null) this.watchTransfers(true);
    const timesMs: number[] = [];
    const timed: Timed = async (what, call) => {
      const beganMs = this.#world.nowMs;
      await call();
      const ms = Math.round(this.#world.nowMs - beganMs);
      if (ms >= STUCK_MS) report("K1", `stuck for ${STUCK_MS} ms: ${what} does not end without any fault`);
      if (hasDefaultLimits && ms > msMax)
        report("K10", `${describeBreach({ ms: msMax, promise: PROMISE })}: ${what} takes ${ms} ms without any fault`);
      timesMs.push(ms);
    };
    await Promise.all(callers.map((caller) => caller(timed)));
    this.#arrivals = this.#transfers = null;
    if (!hasDefaultLimits) return;
    const meanMs = Math.round(timesMs.reduce((sum, ms) => sum + ms, 0) / timesMs.length);
    // Between distant sites only a few calls fit into the phase, and all of them may be transactions that conflict.
    const meanMsMax = Math.round(msMax / Math.min(MEAN_DIVISOR_MAX, Math.sqrt(timesMs.length)));
    if (meanMs > meanMsMax)
      report("K10", `${describeBreach({ ms: meanMsMax, promise: PROMISE })}: the mean call takes ${meanMs} ms`);
    const needed = new Set(arrivals).size;
    if (arrivals.length - needed > REPEATS_MAX + needed / 2 && countDrops() === dropsBefore)
      report("K11", `the nodes need ${needed} entries, but get ${arrivals.length}, although none is lost`);
  }

  override frameDelivered(_frame: number, _from: number, to: number, parts: readonly FramePart[]): void {
    if (this.#arrivals === null) return;
    for (const { group, message } of parts)
      if (message.kind === "accept" || message.kind === "learn")
        this.#arrivals.push(...message.entries.map(({ slot, ballot }) => `${to} ${group} ${slot} ${ballot}`));
  }

  override replicaBegan(node: number): void {
    this.#transfers?.delete(node);
  }

  override messageSent(
    node: number,
    _sender: Sender,
    to: readonly number[],
    message: PeerMessage,
    group: number,
  ): void {
    if (this.#transfers === null) return;
    if (message.kind === "snapshot-chunk") this.#noteChunk(to[0]!, `${group} ${node}`, message);
    if (message.kind !== "snapshot-wanted") return;
    const { slot, position } = message;
    const transfer = this.#transfers.get(node)?.get(`${group} ${to[0]}`);
    if (transfer?.slot !== slot) return;
    if (position < transfer.position) {
      const what = `${transfer.position} bytes of the snapshot of slot ${slot} of group ${group}`;
      this.#world.report("K11", `node ${node} had ${what}, and asks node ${to[0]} again from byte ${position} on`);
    }
    if (position > 0 && transfer.position === 0) this.#coverage.hit("snapshot copied without faults");
    // A request for the end reports a damaged file, which must come again.
    transfer.position = position === transfer.bytesTotal ? 0 : position;
  }

  #noteChunk(receiver: number, source: string, { slot, bytesTotal }: Omit<Transfer, "position">): void {
    const transfers = this.#transfers!.getOrInsertComputed(receiver, () => new Map());
    const known = transfers.get(source);
    if (known?.slot !== slot || known.bytesTotal !== bytesTotal)
      transfers.set(source, { slot, bytesTotal, position: 0 });
  }
}
