import { QuorateError } from "@quorate/base";
import { type AskNode, RANGE_TOPICS, rangeCodecs, type RangeLimits, type SplitRules } from "@quorate/placement";
import type { RangeView } from "./range-view.ts";

/** What the nodes say about splits. Some repairs hold a whole group in memory, so the smallest node decides. */
export class NodeSplitRules {
  readonly #byNode = new Map<number, SplitRules>();

  /** A silent node counts with its last answer. */
  async read({ catalog, reports }: RangeView, ask: AskNode): Promise<readonly SplitRules[]> {
    await Promise.all(reports.map(({ node }) => this.#learn(node, ask)));
    return catalog.nodes.flatMap(({ node, state }) => (state === "removed" ? [] : (this.#byNode.get(node) ?? [])));
  }

  /** Returns undefined if the node has never answered. */
  async readOne(node: number, ask: AskNode): Promise<SplitRules | undefined> {
    await this.#learn(node, ask);
    return this.#byNode.get(node);
  }

  async #learn(node: number, ask: AskNode): Promise<void> {
    try {
      this.#byNode.set(node, rangeCodecs.rules.decode(await ask(node, RANGE_TOPICS.rules, new Uint8Array(0))));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }
}

/** The size at which a group splits while that would relieve no node. */
export function lowestLateBytes(rules: readonly Pick<RangeLimits, "splitBytes" | "splitLateBytes">[]): number {
  return Math.min(...rules.map(({ splitBytes, splitLateBytes = 0 }) => Math.max(splitBytes, splitLateBytes)));
}
