import { type Clock, Knob, QuorateError } from "@quorate/base";
import type { CatalogState } from "@quorate/catalog";
import { SILENT_AFTER_MS } from "../limits.ts";
import { briefReportRequestCodec, findUnreported, lacksMainMembers } from "../messages/brief-report.ts";
import { forwardedRequestCodec } from "../messages/forwarded-request.ts";
import { Nodes } from "../nodes.ts";
import { findOutage } from "../outage.ts";
import type { NodeReport, View } from "../view.ts";
import { type AskNode, readView, TOPICS } from "./read-cluster.ts";

/** In a cluster of at most so many nodes, the controller always asks for whole reports. */
const WHOLE_REPORTS_MAX = new Knob("controller.wholeReportsMax", 12);

/**
 * Sends the requests of a controller to nodes, and remembers for how long each node has not
 * answered, or has been crashing again and again.
 *
 * Heartbeats are not enough to know whether a node works: a node may still send them, but receive
 * nothing or answer nothing. A missing answer is not enough either: only the link between the
 * controller and the node may be broken. So if another node hears the heartbeats, the request is
 * sent again through that node.
 */
export class NodeRequests {
  /** The node that the controller runs on. */
  readonly #self: number;
  readonly #ask: AskNode;
  readonly #clock: Clock;
  /** For each node that did not answer the last request: when the first request in a row failed. */
  readonly #sinceMs = new Map<number, number>();
  /** The nodes whose last answer was that they do not serve yet. */
  readonly #starting = new Set<number>();
  /** For each node that has started, and has not been stable since: when it first answered. */
  readonly #unstableSinceMs = new Map<number, number>();
  /** The nodes whose silences the next reports must have: they sent no report, or a direct request to them failed. */
  readonly #doubted = new Set<number>();
  /** The reports in the last view. */
  #reports: readonly NodeReport[] = [];
  /** The nodes whose silences these reports have; null for all. */
  #listed: readonly number[] | null = [];

  constructor(self: number, ask: AskNode, clock: Clock) {
    this.#self = self;
    this.#ask = ask;
    this.#clock = clock;
  }

  /** Sends a request, and returns the answer. */
  readonly ask: AskNode = async (node, topic, content) => {
    this.#starting.delete(node);
    try {
      const answer = await this.#askOrForward(node, topic, content);
      this.#sinceMs.delete(node);
      return answer;
    } catch (error) {
      if (!isUnanswered(error)) this.#sinceMs.delete(node);
      else if (!this.#sinceMs.has(node)) this.#sinceMs.set(node, this.#clock.nowMs());
      if (error instanceof QuorateError && error.code === "NOT_FORMED") this.#starting.add(node);
      throw error;
    }
  };

  /**
   * Asks all nodes for their reports. Whole ones would together grow with the square of the nodes, so a large cluster
   * sends brief ones. If these lack something that the plan needs, all nodes are asked again.
   */
  async readView(catalog: CatalogState, repairAfterMs: number | undefined): Promise<View> {
    const read = async (listed: readonly number[] | null): Promise<View> => {
      const content = listed === null ? new Uint8Array(0) : briefReportRequestCodec.encode(listed);
      this.#doubted.clear();
      const view = await readView(catalog, (node, topic) => this.ask(node, topic, content), repairAfterMs);
      for (const node of findUnreported(view)) this.#doubted.add(node);
      return view;
    };
    const present = catalog.nodes.filter(({ state }) => state !== "removed");
    // The plan for a standby reads the members that non-voters report.
    if (present.length <= WHOLE_REPORTS_MAX.value || catalog.standby !== undefined) {
      this.#listed = null;
      return this.#addTo(await read(null));
    }
    const doubted = [...this.#doubted];
    const brief = await read(doubted);
    const isEnough = [...this.#doubted].every((node) => doubted.includes(node)) && !lacksMainMembers(brief);
    const view = isEnough ? brief : await read(null);
    // No helper was known for these nodes, so only the links to them may be broken.
    for (const node of this.#sinceMs.keys())
      if (this.#listed?.includes(node) === false) this.#sinceMs.set(node, this.#clock.nowMs());
    this.#listed = isEnough ? doubted : null;
    return this.#addTo(view);
  }

  /** Returns the view with `ViewedNode.unansweredMs` and `ViewedNode.unstableMs`. */
  #addTo(view: View): View {
    const nowMs = this.#clock.nowMs();
    this.#reports = view.nodes.flatMap(({ report }) => report ?? []);
    const nodes = view.nodes.map((node) => {
      return { ...node, unansweredMs: nowMs - (this.#sinceMs.get(node.node) ?? nowMs) };
    });
    this.#watchStarts(new Nodes({ ...view, nodes }), nowMs);
    return {
      ...view,
      nodes: nodes.map((node) => ({ ...node, unstableMs: nowMs - (this.#unstableSinceMs.get(node.node) ?? nowMs) })),
    };
  }

  #watchStarts(nodes: Nodes, nowMs: number): void {
    // The nodes probably failed for the same reason, and will be stable once it is gone.
    if (findOutage(nodes) !== null) return this.#unstableSinceMs.clear();
    for (const { node, report } of nodes.present) {
      // A node that does not answer may be between two starts.
      if (this.#sinceMs.has(node)) continue;
      const isUnstable = report === null ? this.#starting.has(node) : report.upMs < nodes.stableAfterMs;
      if (!isUnstable) this.#unstableSinceMs.delete(node);
      else if (!this.#unstableSinceMs.has(node)) this.#unstableSinceMs.set(node, nowMs);
    }
  }

  async #askOrForward(node: number, topic: string, content: Uint8Array): Promise<Uint8Array> {
    try {
      return await this.#ask(node, topic, content);
    } catch (error) {
      this.#doubted.add(node);
      const helper = isUnanswered(error) ? this.#findHelper(node) : null;
      if (helper === null) throw error;
      const request = forwardedRequestCodec.encode({ node, topic, content });
      // The first error is about the node itself. The second one may be about the helper.
      return this.#ask(helper, TOPICS.forward, request).catch(() => Promise.reject(error));
    }
  }

  /**
   * Returns the node that has heard a node last; null if no node hears it. This is usually another
   * node in each round, so one more broken link does no harm.
   */
  #findHelper(node: number): number | null {
    let helper: number | null = null;
    let shortestMs = SILENT_AFTER_MS;
    for (const report of this.#reports) {
      const silentMs = report.silences.find((silence) => silence.node === node)?.silentMs ?? Infinity;
      if (report.node === this.#self || silentMs >= shortestMs) continue;
      helper = report.node;
      shortestMs = silentMs;
    }
    return helper;
  }
}

/**
 * Returns whether a request failed because no answer came. Any other error is an answer: for example,
 * a node that starts refuses to report.
 */
function isUnanswered(error: unknown): boolean {
  return error instanceof QuorateError && (error.code === "NO_REPLICA" || error.code === "DEADLINE");
}
