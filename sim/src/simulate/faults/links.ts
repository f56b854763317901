/** The links between the processes of a run. They are known by names, so a partition outlasts a restart. */
import type { VirtualTime } from "../../world/virtual-time.ts";

/** One direction between two processes. */
export interface Link {
  /** The number of partitions that cut it now. */
  cuts: number;
  /** No message that keeps its order arrives before this time. */
  busyUntilMs: number;
}

export type Pair = readonly [from: string, to: string];

export class Links {
  /** The processes whose machines have lost power, and answer nothing until they start again. */
  readonly unpowered: Set<string> = new Set();
  readonly #time: VirtualTime;
  readonly #links: ReadonlyMap<string, ReadonlyMap<string, Link>>;

  constructor(time: VirtualTime, names: readonly string[]) {
    this.#time = time;
    this.#links = new Map(names.map((from) => [from, new Map(names.map((to) => [to, { cuts: 0, busyUntilMs: 0 }]))]));
  }

  get(from: string, to: string): Link {
    return this.#links.get(from)!.get(to)!;
  }

  /** Returns undefined if one of the two is a client. */
  find(from: string, to: string): Link | undefined {
    return this.#links.get(from)?.get(to);
  }

  /** Returns the function that heals the links. */
  cut(pairs: readonly Pair[]): () => void {
    for (const pair of pairs) this.get(...pair).cuts += 1;
    return () => {
      for (const pair of pairs) this.get(...pair).cuts -= 1;
    };
  }

  /** Returns when a message arrives that takes `ms`, and overtakes no other. It also holds up the later ones. */
  enqueue(link: Link, ms: number): number {
    return (link.busyUntilMs = Math.max(link.busyUntilMs, this.#time.nowMs + ms));
  }
}
