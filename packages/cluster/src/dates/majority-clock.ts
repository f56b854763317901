import { checkNumber, type Codec, QuorateError, showDuration, tupleCodec } from "@quorate/base";
import type { NodeContext } from "../runtime/node-context.ts";

/** The node request for the reading of one node's wall clock. */
export const WALL_CLOCK_TOPIC = "wall-clock";
export const wallClockCodec: Codec<number> = tupleCodec(checkNumber(-Number.MAX_VALUE, Number.MAX_VALUE));

/** If a majority agrees this closely, the other nodes are not waited for. */
const CLOSE_MS = 250;
/** A clock that is further from the majority is wrong. */
export const WRONG_MS = 2_000;
/** How long a majority that disagrees waits for the other nodes. */
const PATIENCE_MS = 500;
const NO_NODE = 0;

/** Bounds of a date, as offsets from the monotonic clock of this node. */
export interface DateBounds {
  readonly earliestMs: number;
  readonly latestMs: number;
}

export interface MajorityBounds extends DateBounds {
  /** The part of the distance between the bounds that the delay of messages does not explain. */
  readonly spreadMs: number;
}

interface Sample extends DateBounds {
  readonly node: number;
}

/** Whether the bounds can give a log its first date: a majority agrees, or the median is known. */
export function settlesDate({ earliestMs, latestMs, spreadMs }: MajorityBounds): boolean {
  return spreadMs <= WRONG_MS || latestMs - earliestMs <= WRONG_MS;
}

/** Reads the wall clocks of several nodes, so that no minority of them decides the date (rule 45). */
export class MajorityClock {
  /** What is wrong with the clock of a node, as last seen. */
  readonly problems: Map<number, string> = new Map();
  readonly #context: NodeContext;
  /** All groups share a request. An answer is not kept, because its clock may be corrected at any time. */
  readonly #asked = new Map<number, Promise<Sample | null>>();

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /**
   * @param isQuorum - whether these nodes can run the group alone. With zones, they may be a minority. A majority of
   * them then decides, so that the date does not stop a group that works.
   * @throws QuorateError `OVERLOADED` if neither a majority of `nodes` answers, nor a quorum.
   */
  measure(
    nodes: readonly number[],
    isQuorum: (answered: readonly number[]) => boolean = () => false,
  ): Promise<MajorityBounds> {
    const samples: Sample[] = [];
    let unanswered = nodes.length;
    let isImpatient = false;
    return new Promise((resolve, reject) => {
      const decide = (): void => {
        let bounds = boundsOf(samples, Math.floor(nodes.length / 2) + 1);
        if (bounds === null && (isImpatient || unanswered === 0) && isQuorum(samples.map(({ node }) => node)))
          bounds = boundsOf(samples, Math.floor(samples.length / 2) + 1);
        if (bounds !== null && (bounds.spreadMs <= CLOSE_MS || isImpatient || unanswered === 0)) resolve(bounds);
        if (unanswered > 0) return;
        cancelTimer();
        if (bounds !== null) return this.#judge(samples, bounds);
        reject(
          new QuorateError("OVERLOADED", "the date is unknown: no majority has sent its clock", {
            outcome: "not-applied",
          }),
        );
      };
      const cancelTimer = this.#context.clock.after(PATIENCE_MS, () => {
        isImpatient = true;
        this.#context.bugs.guard("dates", decide, reject);
      });
      const add = (sample: Sample | null): void => {
        if (sample !== null) samples.push(sample);
        unanswered -= 1;
        decide();
      };
      for (const node of nodes) this.#context.bugs.guard("dates", () => this.#sample(node).then(add), reject);
    });
  }

  #sample(node: number): Promise<Sample | null> {
    return this.#asked.getOrInsertComputed(node, () => this.#read(node).finally(() => this.#asked.delete(node)));
  }

  async #read(node: number): Promise<Sample | null> {
    const { node: self, clock, ask } = this.#context;
    const askedMs = clock.nowMs();
    try {
      const wallMs =
        node === self ? clock.wallMs() : wallClockCodec.decode(await ask(node, WALL_CLOCK_TOPIC, new Uint8Array(0)));
      return { node, earliestMs: wallMs - clock.nowMs(), latestMs: wallMs - askedMs };
    } catch {
      // The node is down. `measure` fails if too many are.
      return null;
    }
  }

  #judge(samples: readonly Sample[], { earliestMs, latestMs, spreadMs }: MajorityBounds): void {
    const nodes = samples.map(({ node }) => node).sort((one, other) => one - other);
    const disagreement = `the clocks of nodes ${nodes.join(", ")} differ by ${showDuration(spreadMs)}, and no majority agrees. The date may lag until you correct them`;
    this.#note(NO_NODE, spreadMs > WRONG_MS ? disagreement : null);
    if (spreadMs > WRONG_MS) return;
    for (const sample of samples) {
      const [aheadMs, behindMs] = [sample.earliestMs - latestMs, earliestMs - sample.latestMs];
      const distance = aheadMs > 0 ? `${showDuration(aheadMs)} ahead of` : `${showDuration(behindMs)} behind`;
      const problem = `the clock of node ${sample.node} is ${distance} the majority, and is ignored. Correct it`;
      this.#note(sample.node, Math.max(aheadMs, behindMs) > WRONG_MS ? problem : null);
    }
  }

  #note(node: number, problem: string | null): void {
    if (problem === null) return void this.problems.delete(node);
    if (!this.problems.has(node)) this.#context.warn("clock-wrong", problem);
    this.problems.set(node, problem);
  }
}

/** A majority has reached the lower bound, and a majority has not passed the upper one. Null without a majority. */
function boundsOf(samples: readonly DateBounds[], majority: number): MajorityBounds | null {
  if (samples.length < majority) return null;
  const lows = samples.map(({ earliestMs }) => earliestMs).sort((one, other) => one - other);
  const highs = samples.map(({ latestMs }) => latestMs).sort((one, other) => one - other);
  return {
    earliestMs: lows.at(-majority)!,
    latestMs: highs[majority - 1]!,
    spreadMs: lows[majority - 1]! - highs.at(-majority)!,
  };
}
