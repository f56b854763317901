import {
  LIVE_PATH,
  type LiveData,
  type LiveRanges,
  type LiveReplica,
  type LiveSites,
  type LiveSlot,
} from "@quorate/sdk";
import type { ReplicaReport } from "@quorate/sdk/browser";
import { LagMeter } from "./lag.ts";

/** What this page knows about one node. */
export interface ObservedNode {
  readonly id: number;
  endpoint: string;
  /** The last status; `null` if the node does not answer. */
  report: ReplicaReport | null;
  /** Time of the last answer, by `performance.now()`. */
  heardMs: number;
  /** The last slots of the node's log, by number. */
  slots: ReadonlyMap<number, LiveSlot>;
  slotLast: number;
  /** Undefined until the page can tell. */
  slotsBehind?: number | undefined;
  /** Whether the node has refused the token of the last request. */
  refusesToken?: boolean;
  /** See `LiveData`. */
  logTimeMs?: number | undefined;
  lockCount?: number | undefined;
  /** The replicas of the node; none if the cluster has only one group. */
  replicas: readonly LiveReplica[];
  ranges?: LiveRanges | undefined;
}

/** The state of a node's process, if `quorate up` started the node. */
export type ProcessState = "runs" | "frozen" | "cut-off" | "ended";

/** Milliseconds between two requests for the state of a node. */
const POLL_MS = 500;
/** Milliseconds without an answer after which a node counts as silent. */
const SILENT_AFTER_MS = 2_500;
/** Milliseconds after which the page gives up a request and sends a new one. */
const REQUEST_TIMEOUT_MS = 5_000;

/**
 * Reads the present state of one node. Returns null if the node refuses the token.
 *
 * Each call sends a new request, instead of reading one endless response. A browser opens at most
 * six connections to one address. With endless responses, six open pages would use all of them, and
 * a seventh page would not load.
 */
export async function readNode(endpoint: string, token: string): Promise<LiveData | null> {
  const headers = token === "" ? {} : { authorization: `Bearer ${token}` };
  const url = `${endpoint.replace(/^ws/u, "http")}${LIVE_PATH}`;
  const response = await fetch(url, { headers, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
  if (response.status === 401) return null;
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as LiveData;
}

/** Requests the state of every node at intervals, and keeps the latest answer of each. */
export class ObservedCluster {
  readonly nodes = new Map<number, ObservedNode>();
  /**
   * State of each node's process. `null` unless `quorate up` started the cluster and this page may
   * control the processes.
   */
  processes: Readonly<Record<number, ProcessState>> | null = null;
  /** Null unless `quorate up --sites` started the cluster. */
  upSites: LiveSites | null = null;
  #hasSites = false;
  #controlUrl = "";
  /**
   * When the next request to each node is due, by node id. Infinity while a request is under way.
   */
  readonly #dueMs = new Map<number, number>();
  /** When the page started or resumed its requests to the nodes; null while they are paused. */
  #resumedMs: number | null = null;
  /** Counts the actions that have ended. A list of processes that was requested before one is out of date. */
  #actionCount = 0;
  readonly #lag = new LagMeter();
  readonly #token: string;

  /** @param first - the first state that the node at `endpoint` sent. */
  constructor(endpoint: string, token: string, first: LiveData) {
    this.#token = token;
    this.#storeState(first, endpoint, performance.now());
  }

  /** The node that leads, according to the reports of all nodes; `null` if there is none. */
  get leader(): ObservedNode | null {
    const leaders = [...this.nodes.values()].filter(({ report }) => report?.role === "leader");
    // Two nodes may claim to lead, because a leader that was cut off does not know its successor
    // yet. The successor has the higher ballot counter.
    leaders.sort((one, other) => Number(other.report!.round) - Number(one.report!.round));
    return leaders[0] ?? null;
  }

  /** Whether a node has ever reported a site. */
  get hasSites(): boolean {
    return this.#hasSites;
  }

  /** Whether `quorate up` has started the cluster. `processes` says whether it still answers. */
  get isFromUp(): boolean {
    return this.#controlUrl !== "";
  }

  /** Whether the page knows nothing, because its token was revoked or is no longer an administrator's. */
  get refusesToken(): boolean {
    const nodes = [...this.nodes.values()];
    return nodes.some(({ refusesToken }) => refusesToken) && nodes.every(({ report }) => report === null);
  }

  /** The node from which to read the state: the leader, or else the one that has applied most. Null if none can answer. */
  get source(): ObservedNode | null {
    const serving = [...this.nodes.values()].filter(
      ({ id, report }) => report?.applied !== undefined && this.processes?.[id] !== "frozen",
    );
    serving.sort((one, other) => Number(other.report!.revision) - Number(one.report!.revision));
    const { leader } = this;
    return serving.find((node) => node === leader) ?? serving[0] ?? null;
  }

  /** Resolves once the other nodes have answered or count as silent. Before, they would seem to be missing. */
  async awaitFirstAnswers(): Promise<void> {
    const others = [...this.nodes.values()].filter(({ report }) => report === null);
    const answers = Promise.all(others.map((node) => this.#ask(node, performance.now())));
    await Promise.race([answers, new Promise((resolve) => setTimeout(resolve, SILENT_AFTER_MS))]);
  }

  /**
   * Requests the state of each node whose next request is due, and marks silent nodes. Call it at
   * short intervals.
   */
  refresh(): void {
    const nowMs = performance.now();
    this.#resumedMs ??= nowMs;
    for (const node of this.nodes.values()) {
      if (nowMs - Math.max(node.heardMs, this.#resumedMs) > SILENT_AFTER_MS) node.report = null;
      if (nowMs >= (this.#dueMs.get(node.id) ?? 0)) void this.#ask(node, nowMs);
    }
    void this.#readProcesses();
  }

  /**
   * Must be called when the page stops asking the nodes. The time until the next `refresh` then
   * does not count as silence of the nodes.
   */
  pause(): void {
    this.#resumedMs = null;
  }

  async #ask(node: ObservedNode, nowMs: number): Promise<void> {
    this.#dueMs.set(node.id, Infinity);
    try {
      const state = await readNode(node.endpoint, this.#token);
      node.refusesToken = state === null;
      if (state !== null) this.#storeState(state, node.endpoint, nowMs);
    } catch {
      // `refresh` sends the next request, and marks the node if it stays silent.
      node.refusesToken = false;
    } finally {
      this.#dueMs.set(node.id, nowMs + POLL_MS);
    }
  }

  #storeState(state: LiveData, endpoint: string, askedMs: number): void {
    const { control, endpoints, report, slots, replicas, ranges } = state;
    if (control !== "") this.#controlUrl = control;
    const node = this.#findOrAddNode(report.node, endpoint);
    node.report = report;
    this.#hasSites ||= report.site !== undefined;
    node.heardMs = performance.now();
    node.slots = new Map(slots.map((slot) => [slot.slot, slot]));
    node.slotLast = slots.at(-1)?.slot ?? 0;
    node.slotsBehind = this.#lag.measure(report, askedMs, node.heardMs) ?? undefined;
    node.logTimeMs = state.logTimeMs;
    node.lockCount = state.lockCount;
    node.replicas = replicas;
    node.ranges = ranges;
    for (const [id, address] of Object.entries(endpoints)) {
      const other = this.#findOrAddNode(Number(id), address);
      // A silent node may have a new address.
      if (other.report === null) other.endpoint = address;
    }
  }

  #findOrAddNode(id: number, endpoint: string): ObservedNode {
    return this.nodes.getOrInsertComputed(id, () => ({
      id,
      endpoint,
      report: null,
      heardMs: 0,
      slots: new Map(),
      slotLast: 0,
      replicas: [],
    }));
  }

  async #readProcesses(): Promise<void> {
    if (this.#controlUrl === "") return;
    // `quorate up` serves this URL. The request fails if `quorate up` has ended, even if its nodes
    // still run.
    try {
      const read = async (path: string): Promise<unknown> =>
        (await fetch(this.#controlUrl + path, { signal: AbortSignal.timeout(SILENT_AFTER_MS) })).json();
      const actionCount = this.#actionCount;
      const [processes, upSites] = await Promise.all([read(""), this.hasSites ? read("/sites") : null]);
      if (actionCount !== this.#actionCount) return;
      this.processes = processes as Readonly<Record<number, ProcessState>>;
      this.upSites = upSites as LiveSites | null;
      // After a quick restart, the report of the dead process would pass for one of the new process.
      for (const node of this.nodes.values()) if (this.processes[node.id] === "ended") node.report = null;
    } catch {
      this.processes = null;
      this.upSites = null;
    }
  }

  /** Asks `quorate up` to perform an action, such as `kill` or `restart`, on a node, a site or a link. */
  async control(action: string, target: number | string): Promise<void> {
    const response = await fetch(`${this.#controlUrl}/${action}/${target}`, { method: "POST" }).catch((cause) => {
      throw new Error("quorate up does not answer. Start it again.", { cause });
    });
    if (!response.ok) throw new Error(((await response.json()) as { error: string }).error);
    this.#actionCount += 1;
    await this.#readProcesses();
  }
}
