import { catalogMachine } from "@quorate/catalog";
import { type AskNode, readSiteStatus, type SiteStatus } from "@quorate/placement";
import { isTransient } from "@quorate/sdk";
import type { Quorate } from "@quorate/sdk/browser";
import type { ObservedCluster } from "./observed.ts";

/** Pause between two readings. Each makes all nodes report their replicas and measure their links. */
const PAUSE_MS = 1_000;
const LIMIT = { timeoutMs: 2_000 };

/** Reads what `quorate site status` shows, again and again. Does nothing in a cluster without sites. */
export class SiteReader {
  /** Null until it was read. */
  status: SiteStatus | null = null;
  readonly #quorate: Quorate;
  readonly #cluster: ObservedCluster;
  #catalog: Parameters<typeof readSiteStatus>[0] | null = null;
  #dueMs = 0;

  constructor(quorate: Quorate, cluster: ObservedCluster) {
    this.#quorate = quorate;
    this.#cluster = cluster;
  }

  /** Begins a reading if one is due. */
  refresh(): void {
    if (!this.#cluster.hasSites || performance.now() < this.#dueMs) return;
    this.#dueMs = Infinity;
    void this.#read().finally(() => (this.#dueMs = performance.now() + PAUSE_MS));
  }

  async #read(): Promise<void> {
    try {
      this.#catalog = await this.#quorate.machine(catalogMachine).read(null, { ...LIMIT, level: "stale" });
    } catch (error) {
      // The last catalog still says which sites there are, so the page can show that all are down.
      if (!isTransient(error)) throw error;
    }
    if (this.#catalog !== null) this.status = await readSiteStatus(this.#catalog, this.#ask);
  }

  readonly #ask: AskNode = (id, topic, content) => {
    const node = this.#cluster.nodes.get(id);
    // After many failed attempts to connect, browsers delay all new WebSockets.
    if (node === undefined || node.report === null || this.#cluster.processes?.[id] === "ended")
      return Promise.reject(new Error(`node ${id} does not answer`));
    return this.#quorate.client.askNode(node.endpoint, topic, content, LIMIT);
  };
}
