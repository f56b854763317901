import type { Clock } from "@quorate/base";
import type { ReceivedMessage } from "../codec/index.ts";
import { CloseCode, type HandshakeRefusal } from "../handshake.ts";

/** How often a node looks at the address of a former member. */
export const PROBE_MS = 5_000;
/** The same for one that has long been silent. */
export const RARE_PROBE_MS = 60_000;
/** A node that was not met for this long has probably stopped. */
const FORGET_MS = 3 * PROBE_MS;

/** Recognizes and remembers the nodes of other clusters that have the name of this one. */
export class OtherClusters {
  /** Undefined while this node belongs to no cluster. */
  ownId: number | undefined;
  readonly #clock: Clock;
  readonly #met = new Map<number, { readonly id: number; readonly endpoint: string; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a refusal if the sender announces another cluster. */
  check(messages: readonly ReceivedMessage[]): HandshakeRefusal | null {
    for (const { from, message } of messages) {
      if (message.kind !== "announcement") continue;
      const { clusterId: id, addresses } = message;
      if (id === undefined || this.ownId === undefined) continue;
      if (id === this.ownId) {
        this.#met.delete(from.node);
        continue;
      }
      const { endpoint = "" } = addresses.find(({ node }) => node === from.node) ?? this.#met.get(from.node) ?? {};
      this.#met.set(from.node, { id, endpoint, atMs: this.#clock.nowMs() });
      const reason = "the nodes belong to two clusters with the same name";
      return { code: CloseCode.wrongCluster, reason, counter: "refused-wrong-cluster" };
    }
    return null;
  }

  /** Returns a sentence for each node that was met recently. Neither side can know which cluster is the right one. */
  describe(self: number): readonly string[] {
    return [...this.#met]
      .filter(([, { atMs }]) => this.#clock.nowMs() - atMs < FORGET_MS)
      .map(
        ([node, { id, endpoint }]) =>
          `there are two clusters with the same name: node ${self} belongs to ${this.ownId!.toString(16)}, and ` +
          `node ${node}${endpoint === "" ? "" : ` at ${endpoint}`} to another cluster, ${id.toString(16)}. If emptied ` +
          `nodes were started without --join, stop them all, move their data folders aside, and start them with --join`,
      );
  }
}
