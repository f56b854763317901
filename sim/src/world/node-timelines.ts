import { FIRST_TIMELINE, isSameTimeline, type Timeline } from "@quorate/log";
import type { VirtualNode } from "./virtual-node.ts";

/** Knows in which timeline each node of a cluster acts. */
export class NodeTimelines {
  readonly #nodes: readonly VirtualNode[];
  /** Each timeline as its first node has opened it. That is a participant, so it has the takeover. */
  readonly #opened: Timeline[] = [FIRST_TIMELINE];
  readonly #byNode = new Map<number, Timeline>();

  constructor(nodes: readonly VirtualNode[]) {
    this.#nodes = nodes;
  }

  /** Returns the same object for all nodes of a timeline. A node that is down or paused stays in its last one. */
  of(id: number): Timeline {
    const last = this.#byNode.get(id) ?? FIRST_TIMELINE;
    const current = this.#nodes[id - 1]?.running?.node.host?.timelines?.current;
    if (current?.isOpen !== true || isSameTimeline(current, last)) return last;
    const known = this.#opened.find((each) => isSameTimeline(each, current));
    if (known === undefined) this.#opened.push(current);
    this.#byNode.set(id, known ?? current);
    return known ?? current;
  }
}
