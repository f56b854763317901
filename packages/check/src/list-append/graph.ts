import type { Scalar } from "../operation.ts";

/** Kinds of edges, as bits. An edge that leaves a hub is a `LINK`, which every search follows. */
export const LINK = 1;
export const WW = 2;
export const WR = 4;
export const RW = 8;
export const PROCESS = 16;
export const REALTIME = 32;

/** `from` precedes `to` in each valid serial order. */
export interface Edge {
  readonly from: number;
  readonly to: number;
  readonly kind: number;
  readonly key?: string;
  /** The element that `from` appended, and the one that `to` appended. */
  readonly earlier?: Scalar;
  readonly later?: Scalar;
}

/**
 * A graph whose first nodes are the transactions. The others are hubs: where each of m transactions
 * precedes each of n others, a hub needs m + n edges instead of m × n.
 */
export class Graph {
  readonly #transactions: number;
  readonly #edgesFrom: Edge[][];
  /** Number of edges that `path` has looked at. */
  steps = 0;

  constructor(transactions: number) {
    this.#transactions = transactions;
    this.#edgesFrom = Array.from({ length: transactions }, () => []);
  }

  addHub(): number {
    return this.#edgesFrom.push([]) - 1;
  }

  add(edge: Edge): void {
    if (edge.from !== edge.to) this.#edgesFrom[edge.from]!.push(edge);
  }

  /** Returns the edges of one kind that lie on a cycle, given the components. */
  *edgesWithin(components: Int32Array, kind: number): Generator<Edge> {
    for (const edges of this.#edgesFrom)
      for (const edge of edges) if (edge.kind === kind && components[edge.from] === components[edge.to]) yield edge;
  }

  /**
   * Numbers the strongly connected components under the edges of `kinds`, by Tarjan's algorithm.
   * No such edge leads to a higher number.
   */
  components(kinds: number): Int32Array {
    const size = this.#edgesFrom.length;
    const [component, order] = [new Int32Array(size), new Int32Array(size)];
    const [low, nextEdge] = [new Int32Array(size), new Int32Array(size)];
    const open: number[] = [];
    let [visited, closed] = [0, 0];
    // From the newest node, so that the numbers roughly follow time, and bound searches well.
    for (let root = size - 1; root >= 0; root--) {
      const trail = order[root] === 0 ? [root] : [];
      while (trail.length > 0) {
        const node = trail.at(-1)!;
        if (order[node] === 0) {
          order[node] = low[node] = ++visited;
          open.push(node);
        }
        const edge = this.#edgesFrom[node]![nextEdge[node]!];
        if (edge === undefined) {
          trail.pop();
          if (low[node] !== order[node]) continue;
          closed += 1;
          while (component[node] === 0) component[open.pop()!] = closed;
        } else if ((edge.kind & (kinds | LINK)) === 0) nextEdge[node]!++;
        else if (order[edge.to] === 0) trail.push(edge.to);
        else {
          if (component[edge.to] === 0) low[node] = Math.min(low[node]!, low[edge.to]!);
          nextEdge[node]!++;
        }
      }
    }
    return component;
  }

  /** Returns the path through the fewest transactions, by edges of `kinds` and nodes that are allowed. */
  path(from: number, to: number, kinds: number, isAllowed: (node: number) => boolean): Edge[] | null {
    const reachedBy = new Map<number, Edge | null>([[from, null]]);
    const queue = [from];
    const hubs: number[] = [];
    for (let head = 0; !reachedBy.has(to);) {
      const node = hubs.pop() ?? queue[head++];
      if (node === undefined) return null;
      for (const edge of this.#edgesFrom[node]!) {
        this.steps += 1;
        if ((edge.kind & (kinds | LINK)) === 0 || reachedBy.has(edge.to) || !isAllowed(edge.to)) continue;
        reachedBy.set(edge.to, edge);
        (edge.to < this.#transactions ? queue : hubs).push(edge.to);
      }
    }
    const path: Edge[] = [];
    for (let edge = reachedBy.get(to); edge; edge = reachedBy.get(edge.from)) path.push(edge);
    return path.reverse();
  }
}
