/**
 * One endpoint, and the connection to it. `Link` dials, matches replies to requests, and keeps what the node has reported.
 *
 * 1. An `idle` link may be dialled from `dialFromMs` on, which backs off while connections keep failing.
 * 2. It is `dialling` until the node's hello arrives, and then `open`.
 * 3. Each open connection has a failure detector of its own, `Liveness`. The link sends its pings, and closes when it finds the connection dead.
 * 4. When the connection ends, each open request and watch gets `lost`, and the link is `idle` again.
 *
 * An open link is _bypassed_ while its node is silent and others answer, is left behind by a failover, or belongs to a
 * cluster that the client has not chosen. Requests then use other links.
 *
 * Invariants:
 * - A handler gets either its last frame or `lost`, unless it is cancelled or the link is closed by `close`.
 * - Events of an earlier connection are ignored, and a frame id is never used twice.
 */
import { type Clock, IdMap } from "@quorate/base";
import type {
  ClientFrame,
  Connection,
  ConnectionEnd,
  Dial,
  GroupLeader,
  NodeEndpoint,
  ServedTimeline,
  ServerFrame,
  ServerHello,
  SitesReport,
} from "./dial.ts";
import { choosePauseMs } from "../keyed-random.ts";
import type { ClientLimits } from "../limits.ts";
import { Liveness } from "./liveness.ts";
import { RenewalLane } from "./renewal-lane.ts";

/** A command of this size may hold up a slow connection. */
const LARGE_COMMAND_BYTES = 16 * 1024;
/** After a leader has stopped, other nodes may still report it for this long. */
const STALE_REPORT_MS = 1500;

/** Receives the answer to one request, or the events of one watch. */
export interface ResponseHandler {
  /** Whether this is a watch. It may get no frame for a long time, because there are no events. */
  readonly isWatch?: boolean;
  /** Whether the request is a renewal, or another call that may overtake those of its session (see `RenewalLane`). */
  readonly isUrgent?: boolean;
  /** Whether the request is a call to the main group that the node may relay. */
  readonly isRelayedMainCall?: boolean;
  /** Called when a second copy of an urgent call is sent. A refusal then no longer proves that the call was not applied. */
  copied?(): void;
  /**
   * Returns whether the request leaves a silent replica for another one. If so, it is cancelled, and
   * `lost` follows. By default, it stays.
   */
  movesOn?(): boolean;
  /** Returns whether its caller waits for an answer that only this node can give, and only once. By default, no. */
  isIrreplaceable?(): boolean;
  /** Whether the request is for the node itself, so that no other cluster can answer it. */
  readonly isForNode?: boolean;
  received(frame: ServerFrame, link: Link): void;
  /** Called when the connection ended. The request may or may not have arrived. */
  lost(why: string): void;
}

/** State of the connection to one endpoint. */
export interface EndpointStatus {
  readonly endpoint: string;
  /** The node at this endpoint, as reported by itself or by other nodes. 0 means unknown. */
  readonly node: number;
  readonly state: "open" | "dialling" | "idle";
  /** Why the last attempt to use the endpoint failed; empty if it did not fail. */
  readonly why: string;
}

/** Options of a `Link`. */
export interface LinkOptions {
  readonly endpoint: string;
  /** The node expected at this endpoint. 0 means unknown. */
  readonly node: number;
  /** Index of this link in its client. It makes the random pauses of the client's links differ. */
  readonly index: number;
  readonly dial: Dial;
  readonly clock: Clock;
  readonly seed: number;
  readonly limits: ClientLimits;
  opened(link: Link, hello: ServerHello): void;
  /** Called when the replica reports the current addresses of all nodes. */
  endpointsReported(endpoints: readonly NodeEndpoint[], link: Link): void;
  /** Called when the replica has reported which node leads each group. */
  leadersReported(link: Link): void;
  /** Called when the replica has reported `Link.timeline`. `isFirst` concerns the present connection. */
  timelineReported?(isFirst: boolean): void;
  /** Called when the replica has answered a ping. */
  ponged?(link: Link): void;
  /**
   * Called when a request is sent while no earlier one waits for an answer. From then on, silence may
   * mean that the connection is dead.
   */
  requestSent(): void;
  closed(link: Link): void;
}

export class Link {
  /** What the node has reported on the present connection. */
  timeline: ServedTimeline | null = null;
  /** See the frame `cluster`. Null if the node has sent none on the present connection. */
  clusterId: number | null = null;
  /**
   * Numbers the period in which the client has had a working connection to this node's cluster without a break. A cluster can
   * be rolled back only between two periods. It is 0 until the node has named a cluster on the present connection.
   */
  contact = 0;
  /** When the last frame arrived. */
  heardMs = 0;
  /** The addresses of all nodes, as this one has last reported them. */
  addresses: readonly NodeEndpoint[] = [];
  readonly endpoint: string;
  readonly index: number;
  node: number;
  /** Why the last connection failed; empty while one is open, unless it `isForeign`. */
  why = "";
  /** See `ConnectionEnd.hasWarned`. */
  hasDialWarned = false;
  /**
   * `WRONG_CLUSTER` or `DENIED` if the replica refused this client when it was last dialled; empty if
   * not.
   */
  clientRefusal: ConnectionEnd["code"] = "";
  state: "open" | "dialling" | "idle" = "idle";
  /** Earliest time for the next dial. */
  dialFromMs = 0;
  dialledAtMs: number = -Infinity;
  /**
   * The node that leads each group, by group, as this replica has last reported. Null if it has not
   * reported the leaders on the present connection.
   */
  leaders: ReadonlyMap<number, number> | null = null;
  /**
   * When the replica reported that it knows no leader of any group; Infinity if it knows one, or has
   * not reported yet.
   */
  leaderlessSinceMs: number = Infinity;
  /** What has come with `leaders`, and when. Null in a cluster of one site. */
  sites: SitesReport | null = null;
  reportedMs = 0;
  readonly #options: LinkOptions;
  /** The open requests and watches on the connection, by frame id. */
  readonly #handlers = new IdMap<ResponseHandler>();
  #connection: Connection | null = null;
  #nextId = 1;
  readonly #renewalLane: RenewalLane;
  /** The id of the last large call; 0 once the node has answered it or a later request. */
  #uploadId = 0;
  /** Whether a part of a frame has arrived since the last check for silence. */
  #isDownloading = false;
  /** The node names its cluster before its first leaders and its first pong. */
  #introduction: "missing" | "requested" | "received" = "missing";
  /**
   * Number of consecutive connections that failed, ended soon after they were opened, or were to a
   * replica without a leader.
   */
  #failures = 0;
  /** From this time on, the failures since the last open connection make the node `isUnreachable`. */
  #unreachableFromMs = Infinity;
  /** When the present connection was opened. */
  openedMs = 0;
  clusterName = "";
  /** The failure detector of the present connection. While there is none, it expects no answer. */
  #liveness: Liveness;
  /**
   * Whether a request waits in the client until fewer bytes wait to be sent here. All later requests
   * must then wait for the next turn, in which the groups send in a fair order.
   */
  isAwaited = false;
  /** Whether requests avoid this link, for one of the next three reasons. Only `#deriveBypass` assigns it. */
  isBypassed = false;
  /** Whether `bypass` was called, and nothing has arrived since. */
  #isAvoidedForSilence = false;
  /** Whether the connection stays open only for an irreplaceable answer (see `leave`). No new request may use it. */
  isLeft = false;
  /** Whether the node belongs to a cluster that the client has not chosen (see `hold`). */
  isHeld = false;

  constructor(options: LinkOptions) {
    this.endpoint = options.endpoint;
    this.index = options.index;
    this.node = options.node;
    this.#options = options;
    this.#liveness = new Liveness(options.clock, options.limits, 0, 0);
    this.#renewalLane = new RenewalLane({
      endpoint: options.endpoint,
      dial: options.dial,
      lateMs: options.limits.pingMs / 2,
      expected: () => ({ clusterId: this.clusterId, timeline: this.timeline?.number ?? null }),
      copied: (id) => this.#handlers.get(id)?.copied?.(),
      answered: (reply) => this.#removeHandler(reply.id)?.received(reply, this),
    });
  }

  get isOpen(): boolean {
    return this.state === "open";
  }

  /** Whether the client has decided against the cluster of the connected node. */
  get isForeign(): boolean {
    return this.isHeld && this.why !== "";
  }

  /** Whether requests that do not need this particular replica may use the link. */
  get isUsable(): boolean {
    return this.state === "open" && !this.isBypassed;
  }

  /**
   * Whether a request waits for a reply, a watch is open, or the replica has sent nothing since the
   * last request.
   */
  get isBusy(): boolean {
    return this.#liveness.isBusy;
  }

  /** Whether the last `checkOverdue` found its ping unanswered, and nothing has arrived since. */
  get isOverdue(): boolean {
    return this.#liveness.isOverdue;
  }

  set isOverdue(isOverdue: boolean) {
    this.#liveness.isOverdue = isOverdue;
  }

  /** When `suspect` was called; Infinity if it was not, or if something has arrived since then. */
  get suspectedAtMs(): number {
    return this.#liveness.suspectedAtMs;
  }

  set suspectedAtMs(atMs: number) {
    this.#liveness.suspectedAtMs = atMs;
  }

  /**
   * Whether nothing had arrived for `pingMs` after a request, at the last check for silence. An open
   * watch alone does not make a connection silent, because there may be no events.
   */
  get isSilent(): boolean {
    return this.#liveness.isSilent(0);
  }

  /**
   * Whether the silence is too long for a node that works. A large call gets more time: behind a proxy that forwards
   * only whole messages, the node cannot tell that the call is arriving.
   */
  get seemsCutOff(): boolean {
    return this.#liveness.isSilent(this.#uploadId === 0 ? 0 : 2 * this.#options.limits.pingMs);
  }

  /** Whether the network seems to keep this client from the node. Other nodes may still reach it. */
  get isUnreachable(): boolean {
    if (this.isOpen) return this.isBypassed && this.isOverdue;
    if (this.why !== "") return this.clientRefusal === "" && this.#options.clock.nowMs() >= this.#unreachableFromMs;
    return this.state === "dialling" && !this.isDialledWithin(this.#options.limits.hedgeMs);
  }

  get hasRelayedMainCalls(): boolean {
    return this.#handlers.values().some((handler) => handler.isRelayedMainCall === true);
  }

  /** From this time on, a check finds the connection silent. Infinity if no reply is due. */
  get silentFromMs(): number {
    return this.#liveness.silentFromMs;
  }

  /** Whether so many bytes wait to be sent that new requests must wait in the client. */
  get isFull(): boolean {
    return this.isAwaited || (this.#connection?.queuedBytes ?? 0) >= this.#options.limits.queuedBytesMax;
  }

  /** Whether the endpoint was dialled less than `ms` milliseconds ago, and may still answer. */
  isDialledWithin(ms: number): boolean {
    // `Endpoints.nextWakeMs` uses the same sum. A difference could round to "not yet" when it plans no further run.
    return this.state === "dialling" && this.#options.clock.nowMs() < this.dialledAtMs + ms;
  }

  /** Whether the endpoint can be dialled now. False if it is connected, or has just failed. */
  get canBeDialled(): boolean {
    return this.state === "idle" && this.#options.clock.nowMs() >= this.dialFromMs;
  }

  /**
   * Whether the replica has just refused this client. After a pause, it must be dialled again: an
   * operator may have corrected the tokens of the node.
   */
  get refusesClient(): boolean {
    return this.clientRefusal !== "" && this.state === "idle" && !this.canBeDialled;
  }

  /** Dials the endpoint if `canBeDialled`. */
  dialIfDue(): void {
    if (this.canBeDialled) this.dial();
  }

  dial(): void {
    if (this.state !== "idle") return;
    const { dial, clock } = this.#options;
    this.state = "dialling";
    this.dialledAtMs = clock.nowMs();
    const connection: Connection = dial(this.endpoint, {
      opened: (hello) => {
        if (this.#connection === connection) this.#open(hello);
      },
      received: (frame) => {
        if (this.#connection === connection) this.#receive(frame);
      },
      receiving: () => {
        if (this.#connection !== connection) return;
        this.#isDownloading = true;
        this.#noteSignOfLife(clock.nowMs());
      },
      closed: ({ code, why, hasWarned = false }) => {
        if (this.#connection !== connection) return;
        this.hasDialWarned = hasWarned;
        this.#end(code, why);
      },
    });
    this.#connection = connection;
  }

  #open(hello: ServerHello): void {
    const { clock, limits, opened } = this.#options;
    this.state = "open";
    this.openedMs = clock.nowMs();
    this.#liveness = new Liveness(clock, limits, this.dialledAtMs, this.openedMs);
    // The reasons of the last failure.
    this.why = "";
    this.clientRefusal = "";
    this.#unreachableFromMs = Infinity;
    // What the node has said about itself.
    this.node = hello.node;
    this.clusterName = hello.cluster;
    this.addresses = hello.endpoints;
    this.timeline = null;
    this.clusterId = null;
    this.contact = 0;
    this.#introduction = "missing";
    this.leaderlessSinceMs = Infinity;
    opened(this, hello);
  }

  #receive(frame: ServerFrame): void {
    const handler = this.#takeHandler(frame);
    this.heardMs = this.#options.clock.nowMs();
    this.#noteSignOfLife(this.heardMs);
    switch (frame.kind) {
      case "cluster":
        this.clusterId = frame.clusterId;
        return;
      case "endpoints":
        this.addresses = frame.endpoints;
        return this.#options.endpointsReported(frame.endpoints, this);
      case "timeline":
        return this.#handleTimeline(frame);
      case "leaders":
        this.sites = frame.sites ?? null;
        return this.#handleLeaders(frame.leaders);
      case "pong":
        this.#introduction = "received";
        this.#options.ponged?.(this);
        return handler?.received(frame, this);
      default:
        return handler?.received(frame, this);
    }
  }

  #noteSignOfLife(nowMs: number): void {
    this.#liveness.noteSignOfLife(nowMs);
    if (this.#isAvoidedForSilence) this.#endSilenceBypass();
  }

  #handleLeaders(leaders: readonly GroupLeader[]): void {
    const { clock, leadersReported } = this.#options;
    this.#introduction = "received";
    this.leaders = new Map(leaders.map(({ group, node }) => [group, node]));
    this.leaderlessSinceMs = leaders.length > 0 ? Infinity : Math.min(this.leaderlessSinceMs, clock.nowMs());
    this.reportedMs = clock.nowMs();
    leadersReported(this);
  }

  /**
   * Sends a request under a new id, and returns the id. `createFrame` returns the frame for this
   * id. `handler` gets the replies.
   */
  ask(createFrame: (id: number) => ClientFrame, handler: ResponseHandler): number {
    const id = this.#nextId++;
    if (this.#liveness.noteRequest(handler.isWatch === true)) this.#options.requestSent();
    this.#handlers.set(id, handler);
    const frame = createFrame(id);
    if (frame.kind === "call" && frame.command.length >= LARGE_COMMAND_BYTES) this.#uploadId = id;
    if (handler.isUrgent === true) this.#renewalLane.add(frame, this.#options.clock.nowMs());
    this.#connection?.send(frame);
    return id;
  }

  /**
   * Returns whether `clusterId` is final. If not, asks for a pong, so that a node which dies right after its
   * hello counts as silent.
   */
  requireIntroduction(): boolean {
    if (this.#introduction === "missing") {
      this.#introduction = "requested";
      this.ask((id) => ({ kind: "ping", id }), { received: () => undefined, lost: () => undefined });
    }
    return this.#introduction === "received";
  }

  /** Sends a frame that gets no reply. */
  send(frame: ClientFrame): void {
    this.#connection?.send(frame);
  }

  /** Cancels the request `id`. Its reply is ignored. */
  cancel(id: number): void {
    if (this.#removeHandler(id) !== undefined) this.#connection?.send({ kind: "cancel", id });
  }

  /** The node may have caught up. If not, `timelineReported` leaves it again. */
  #handleTimeline(timeline: ServedTimeline): void {
    const isFirst = this.timeline === null;
    this.timeline = timeline;
    this.isLeft = false;
    this.#deriveBypass();
    this.#options.timelineReported?.(isFirst);
  }

  /** Returns the handler of a frame, if there is one. Removes it if the frame is the last for it. */
  #takeHandler(frame: ServerFrame): ResponseHandler | undefined {
    if (!("id" in frame)) return undefined;
    if (frame.id >= this.#uploadId) this.#uploadId = 0;
    return frame.kind === "event" ? this.#handlers.get(frame.id) : this.#removeHandler(frame.id);
  }

  #removeHandler(id: number): ResponseHandler | undefined {
    const handler = this.#handlers.delete(id);
    if (handler === undefined) return undefined;
    this.#liveness.noteEnd(handler.isWatch === true);
    if (handler.isUrgent === true) this.#renewalLane.remove(id);
    return handler;
  }

  /**
   * Must be called if the replica has probably failed. If a reply is due on this connection, and
   * nothing arrives within `hedgeMs`, `checkSilence` closes it.
   */
  suspect(): void {
    if (this.isOpen && this.#liveness.suspect() === "ping") this.ping();
  }

  ping(): void {
    this.#liveness.notePing();
    this.send({ kind: "ping", id: this.#nextId++ });
  }

  /** When `checkOverdue` has something to do; Infinity if no reply is due. */
  get overdueCheckMs(): number {
    return this.#liveness.overdueCheckMs;
  }

  /** Pings the replica if a reply is late, and sets `isOverdue` if the pong is late, too. */
  checkOverdue(nowMs: number): void {
    if (this.#liveness.checkOverdue(nowMs) === "ping") this.ping();
  }

  /** Sends the requests that can move on to other replicas. The connection stays open for the rest. */
  bypass(): void {
    this.#isAvoidedForSilence = true;
    this.#sendAway((handler) => handler.movesOn?.() === true, "it is silent, and other nodes answer");
  }

  /**
   * Keeps requests to groups away until `release`, and takes back those that were sent before the node had named
   * its cluster.
   *
   * @param why - empty while the client may still choose this cluster.
   */
  hold(why: string): void {
    this.isHeld = true;
    this.why = why || this.why;
    this.#sendAway((handler) => handler.isForNode !== true, "its cluster is not confirmed");
  }

  release(): void {
    if (!this.isHeld) return;
    this.isHeld = false;
    this.why = "";
    this.#endSilenceBypass();
  }

  #endSilenceBypass(): void {
    this.#isAvoidedForSilence = false;
    this.#deriveBypass();
  }

  #deriveBypass(): void {
    this.isBypassed = this.#isAvoidedForSilence || this.isLeft || this.isHeld;
  }

  #sendAway(mustGo: (handler: ResponseHandler) => boolean, why: string): void {
    this.#deriveBypass();
    for (const [id, handler] of this.#handlers.entries()) {
      if (!mustGo(handler)) continue;
      this.cancel(id);
      handler.lost(why);
    }
  }

  /** Must be called if this process was busy: see `Liveness.restartSuspicion`. */
  restartSuspicion(nowMs: number): void {
    this.#liveness.restartSuspicion(nowMs);
  }

  /** Pings a silent connection, and closes it if it stays silent. */
  checkSilence(nowMs: number): void {
    if (this.state !== "open") return;
    const action = this.#liveness.checkSilence(nowMs, this.#connection?.queuedBytes ?? 0);
    if (action === "close") return this.fail(this.#liveness.verdict);
    if (action === "ping") this.send({ kind: "ping", id: this.#nextId++ });
    if (this.#isDownloading || this.#uploadId !== 0) this.#renewalLane.openIfLate(nowMs);
    this.#isDownloading = false;
  }

  /** Restarts the time of `closeIfUnused`, which does not notice requests that end between two checks. */
  keepOpen(): void {
    this.#liveness.noteUse();
  }

  closeIfUnused(nowMs: number): void {
    if (this.isOpen && this.#liveness.isUnused(nowMs)) this.close();
  }

  /** Closes the connection, and reports the loss to all requests and watches that use it. */
  fail(why: string): void {
    this.#connection?.close();
    this.#end("", why);
  }

  /** Closes the connection without notifying the requests and watches on it. */
  close(): void {
    this.#connection?.close();
    this.#forgetConnection();
    this.#handlers.clear();
  }

  #forgetConnection(): void {
    const { clock, limits } = this.#options;
    this.#connection = null;
    this.#liveness = new Liveness(clock, limits, 0, 0);
    this.#renewalLane.clear();
    this.#uploadId = 0;
    this.leaders = null;
    this.sites = null;
    this.state = "idle";
    this.isLeft = false;
    this.isHeld = false;
    this.#endSilenceBypass();
  }

  /**
   * Ends the connection to a node that must not be used, and dials it again after a pause. While an
   * irreplaceable answer is due, the connection stays open for it alone, and the caller must call again later: the
   * node that runs `site failover` may name the new timeline later than others.
   */
  leave(why: string): void {
    const isReplaceable = (handler: ResponseHandler): boolean => handler.isIrreplaceable?.() !== true;
    this.isLeft = !this.#handlers.values().every(isReplaceable);
    if (this.isLeft) return this.#sendAway(isReplaceable, why);
    this.#connection?.close();
    this.leaderlessSinceMs = 0;
    this.#end("", why);
  }

  #end(code: ConnectionEnd["code"], why: string): void {
    const { clock, limits, seed, index, closed } = this.#options;
    const nowMs = clock.nowMs();
    const worked =
      this.state === "open" && nowMs - this.openedMs >= limits.pingMs && this.leaderlessSinceMs === Infinity;
    if (worked) this.#failures = 0;
    this.#unreachableFromMs = Math.min(this.#unreachableFromMs, this.isUnreachable ? nowMs : nowMs + STALE_REPORT_MS);
    this.#forgetConnection();
    this.why = why;
    this.clientRefusal = code;
    // If the connection had worked for a while, dial again immediately. Otherwise wait first; the
    // pause grows with each failure. It is longer if the replica refuses this client.
    this.dialFromMs = code === "" ? nowMs : nowMs + limits.redialMsMax;
    if (!worked) {
      this.dialFromMs += choosePauseMs(limits.redialMsMin, limits.redialMsMax, this.#failures, seed, index);
      this.#failures += 1;
    }
    const handlers = this.#handlers.values();
    this.#handlers.clear();
    closed(this);
    for (const handler of handlers) handler.lost(why);
  }
}
