import type { QuorateError } from "@quorate/base";
import type { FramePart, PeerMessage } from "@quorate/log";
import { machineNameOf, type ReadLevel, type Reply } from "@quorate/machine";
import { type DurableState, type DurableRecord, type Entry, type Output, showBallot } from "@quorate/paxos";
import type { Fault } from "../world/facts/fault.ts";
import { valueIdentity } from "../world/state/value-identity.ts";
import type { Violation } from "../world/facts/catalogue.ts";
import { showCommand, showMessage } from "../world/facts/show-message.ts";
import { type CallKind, type ObservedRun, IgnoringObserver } from "../world/facts/observer.ts";
import { describeMessage } from "./trace/describe-message.ts";
import {
  EVENTS_MAX,
  type Lane,
  type Trace,
  traceEvent,
  type TraceEvent,
  type TraceKind,
  violationEvent,
} from "./trace/trace.ts";

export const NOT_STRUCK = "has not struck";

const HEALED = "healed";
/** The highest id of a node. Ids of clients are above it. */
const NODE_ID_MAX = 1023;

/**
 * The message kinds that matter most, the most important first. A frame with several messages is
 * shown as the most important kind that it contains.
 */
const IMPORTANT_KINDS: readonly PeerMessage["kind"][] = [
  "promise",
  "prepare",
  "reject",
  "accept",
  "accepted",
  "learn",
  "resign",
  "snapshot-chunk",
];

/** The nodes that a fault involved in one run. The schedule alone does not determine them. */
export interface InvolvedNodes {
  /** The group whose members or leader the fault affected. */
  readonly group: number;
  /** The leader of this group when the fault began, whether or not the fault hit it; 0 if there was none. */
  readonly leaderAtStart: number;
  /** The nodes that the fault hit later, after waiting for an event. */
  readonly hitLater: readonly number[];
}

/** Records the events of a run as a trace. */
export class TraceRecorder extends IgnoringObserver {
  readonly #lanes = new Map<number, Lane>();
  readonly #chosen = new Set<string>();
  /** The last description of each node's role, by node and group. */
  readonly #roles = new Map<number, Map<number, string>>();
  #run: ObservedRun | null = null;
  #events: TraceEvent[] = [];
  readonly #involvedNodes = new Map<number, InvolvedNodes>();
  readonly #eventsMax: number;
  #dropped = 0;
  /** The kind and the state machine of each client call, by the number of the call. */
  readonly #calls = new Map<number, { readonly kind: CallKind; readonly machine: string }>();

  /**
   * @param eventsMax - number of events to keep. When twice as many are recorded, the earliest ones
   *   are dropped.
   */
  constructor(eventsMax: number = EVENTS_MAX) {
    super();
    this.#eventsMax = eventsMax;
  }

  protected machinesOf(group: number): ReturnType<ObservedRun["machinesOf"]> {
    return this.#run!.machinesOf(group);
  }

  /** The nodes that each fault involved. The key is the index of the fault in the schedule. */
  get faultOutcomes(): ReadonlyMap<number, InvolvedNodes> {
    return this.#involvedNodes;
  }

  /**
   * Returns the recorded trace, which ends with `violation` if there is one.
   *
   * @param faultLines - describes the faults that have struck, by their index in the schedule.
   */
  trace(violation: Violation | null, faultLines: ReadonlyMap<number, string>): Trace {
    const events = this.#eventsUpTo(violation).map((event) =>
      event.kind === "fault"
        ? { ...event, text: faultLines.get(event.id - 1) ?? `${event.what} ${NOT_STRUCK}` }
        : event,
    );
    if (violation !== null) events.push(violationEvent(violation));
    const lanes = [...this.#lanes.values()].sort((left, right) => left.id - right.id);
    return { lanes, events, droppedEvents: this.#dropped };
  }

  override runBegan(run: ObservedRun): void {
    this.#run = run;
    for (let id = 1; id <= run.nodes; id++) this.#findOrAddLane(id);
  }

  override healed(core: readonly number[]): void {
    this.add("end", 0, { what: HEALED, text: `load and faults are over; nodes ${core.join(", ")} are healed` });
  }

  override frameSent(frame: number, from: number, to: number, parts: readonly FramePart[]): void {
    this.add("send", from, { id: frame, peer: to, what: kindOf(parts), text: `to node ${to}: ${textOf(parts)}` });
  }

  override frameDelivered(frame: number, from: number, to: number, parts: readonly FramePart[]): void {
    this.add("arrive", to, { id: frame, peer: from, text: `from node ${from}: ${textOf(parts)}` });
  }

  override frameLost(frame: number, from: number, to: number, parts: readonly FramePart[]): void {
    this.add("lost", from, { id: frame, peer: to, text: `lost on the way to node ${to}: ${textOf(parts)}` });
  }

  override linkCut(from: number, to: number): void {
    this.add("cut", from, { peer: to, text: `cut off: nothing passes to ${this.nameOf(to)}` });
  }

  override linkHealed(from: number, to: number): void {
    this.add("heal", from, { peer: to, text: `no longer cut off from ${this.nameOf(to)}` });
  }

  override processStarted(process: number, count: number): void {
    this.#roles.delete(process);
    this.add("life", process, { what: "starts", text: count > 1 ? "starts again" : "starts" });
  }

  override processDied(process: number): void {
    this.add("life", process, { what: "dies", text: "dies" });
  }

  override powerLost(node: number): void {
    this.add("life", node, { what: "dies", text: "loses power" });
  }

  override processPaused(process: number): void {
    this.add("life", process, { what: "stops", text: "stops" });
  }

  override processResumed(process: number): void {
    this.add("life", process, { what: "resumes", text: "resumes" });
  }

  override processFailed(node: number, error: QuorateError): void {
    this.add("life", node, { what: "resumes", text: `stops serving: ${error.code}` });
  }

  override replicaBegan(
    node: number,
    _self: unknown,
    _life: number,
    durable: DurableState,
    _composite: unknown,
    group: number,
  ): void {
    const { promised, accepted, chosenTo } = durable;
    this.add("promise", node, {
      group,
      ballot: showBallot(promised),
      text: `${prefixOf(group)}recovers: promised ${showBallot(promised)}, ${accepted.length} votes, chosen to ${chosenTo}`,
    });
  }

  override output(node: number, { records, chosen }: Output, _clockMs: number, group: number): void {
    for (const record of records) this.#record(node, record, group);
    for (const entry of chosen) {
      const { slot } = entry;
      const value = nameOfValue(entry);
      const key = `${group} ${slot} ${value}`;
      if (this.#chosen.has(key)) continue;
      this.#chosen.add(key);
      const text = `${prefixOf(group)}knows ${value} chosen in slot ${slot}`;
      this.add("chosen", node, { group, slot, value, text });
    }
  }

  override roleChanged(node: number, leader: number, openBallot: number, _promised: number, group: number): void {
    const role =
      openBallot > 0
        ? `leads, open in ${showBallot(openBallot)}`
        : leader === 0
          ? "knows no leader"
          : `follows node ${leader}`;
    const text = prefixOf(group) + role;
    const roles = this.#roles.get(node) ?? new Map<number, string>();
    if (roles.get(group) === text) return;
    this.#roles.set(node, roles.set(group, text));
    this.add("role", node, { text, ballot: openBallot > 0 ? showBallot(openBallot) : "" });
  }

  override callInvoked(
    client: number,
    call: number,
    kind: CallKind,
    machine: string,
    level: ReadLevel | null,
    message: Uint8Array,
    group: number,
  ): void {
    this.#calls.set(call, { kind, machine });
    const text =
      kind === "call"
        ? showCommand(this.machinesOf(group), { machine, command: message })
        : `${kind} of ${machineNameOf(machine)}${this.#showQuery(machine, message, group)}`;
    const shownLevel = level === null ? "" : `, ${level}`;
    this.add("call", client, { id: call, what: kind, text: prefixOf(group) + text + shownLevel });
  }

  override callAnswered(client: number, call: number, { revision, bytes }: Reply, group: number): void {
    const { kind, machine } = this.#calls.get(call)!;
    const shownMessage = showMessage(this.machinesOf(group), machine, kind === "read" ? "answer" : "result", bytes);
    this.add("answer", client, { id: call, what: kind, text: `${shownMessage}, revision ${revision}` });
  }

  override callFailed(client: number, call: number, error: QuorateError): void {
    this.add("answer", client, { id: call, text: `${error.code}, ${error.outcome}` });
  }

  override lockHeld(lock: string, client: number, token: number): void {
    this.add("role", client, { text: `holds ${lock}, token ${token}` });
  }

  override lockGone(lock: string, client: number, token: number, lost: boolean): void {
    this.add("role", client, { text: `${lost ? "lost" : "released"} ${lock}, token ${token}` });
  }

  override faultStruck(index: number, fault: Fault, leader: number, group: number): void {
    this.#involvedNodes.set(index, { group, leaderAtStart: leader, hitLater: [] });
    this.add("fault", 0, { id: index + 1, what: fault.kind });
  }

  override faultHit(index: number, node: number): void {
    const { hitLater, ...involved } = this.#involvedNodes.get(index)!;
    if (hitLater.at(-1) === node) return;
    this.#involvedNodes.set(index, { ...involved, hitLater: [...hitLater, node] });
    this.add("hit", node, { id: index + 1, text: `is hit by fault ${index + 1}` });
  }

  override faultEnded(index: number, fault: Fault): void {
    this.add("end", 0, { id: index + 1, what: fault.kind, text: `${fault.kind} ends` });
  }

  /**
   * Returns the events up to the violation. If a run fails during the load phase, the simulator
   * still heals the nodes at the time of the violation. The trace leaves out that healing.
   */
  #eventsUpTo(violation: Violation | null): readonly TraceEvent[] {
    const healed = this.#events.findIndex(({ kind, what }) => kind === "end" && what === HEALED);
    return healed >= 0 && violation?.atMs === this.#events[healed]!.atMs ? this.#events.slice(0, healed) : this.#events;
  }

  /**
   * Formats a query. Returns "" for the query `null`, which asks a machine made by `fromReducer`
   * for its whole state.
   */
  #showQuery(machine: string, query: Uint8Array, group: number): string {
    const shownQuery = query.length === 0 ? "null" : showMessage(this.machinesOf(group), machine, "query", query);
    return shownQuery === "null" ? "" : ` ${shownQuery}`;
  }

  #record(node: number, record: DurableRecord, group: number): void {
    const prefix = prefixOf(group);
    if (record.kind === "promised") {
      const ballot = showBallot(record.ballot);
      this.add("promise", node, { group, ballot, text: `${prefix}writes the promise of ${ballot}` });
    } else if (record.kind === "accepted") {
      const { slot, ballot } = record.entry;
      const value = nameOfValue(record.entry);
      const shownBallot = showBallot(ballot);
      this.add("vote", node, {
        group,
        slot,
        ballot: shownBallot,
        value,
        text: `${prefix}writes ${value} in slot ${slot}, ballot ${shownBallot}`,
      });
    } else if (record.kind === "members") {
      const { slot, floor } = record.membership;
      this.add("role", node, { text: `${prefix}members of slot ${slot} in force, floor ${showBallot(floor)}` });
    }
  }

  /** Records an event at the current time. */
  protected add(kind: TraceKind, lane: number, fields: Partial<TraceEvent>): void {
    if (lane !== 0) this.#findOrAddLane(lane);
    this.#events.push(traceEvent(kind, this.#run!.nowMs, lane, fields));
    if (this.#events.length < 2 * this.#eventsMax) return;
    this.#dropped += this.#events.length - this.#eventsMax;
    this.#events = this.#events.slice(-this.#eventsMax);
  }

  protected nameOf(id: number): string {
    return this.#findOrAddLane(id).name;
  }

  #findOrAddLane(id: number): Lane {
    const existingLane = this.#lanes.get(id);
    if (existingLane !== undefined) return existingLane;
    const isNode = id <= NODE_ID_MAX;
    const name = isNode ? `node ${id}` : `client ${id - NODE_ID_MAX - 1}`;
    const lane: Lane = { id, name, kind: isNode ? "node" : "client" };
    this.#lanes.set(id, lane);
    return lane;
  }
}

function kindOf(parts: readonly FramePart[]): string {
  const kinds = parts.map(({ message }) => message.kind);
  return IMPORTANT_KINDS.find((kind) => kinds.includes(kind)) ?? kinds[0] ?? "refused";
}

function textOf(parts: readonly FramePart[]): string {
  return parts.length === 0
    ? "connection refused"
    : parts.map(({ group, message }) => prefixOf(group) + describeMessage(message)).join(" · ");
}

/** Names the group of an event, unless it is group 1 or the event belongs to no group. */
function prefixOf(group: number): string {
  return group > 1 ? `group ${group}: ` : "";
}

function nameOfValue({ kind, bytes, origin }: Entry): string {
  if (kind === "noop") return "no-op";
  return `${kind} ${(valueIdentity(bytes) % 46_656).toString(36).padStart(3, "0")} of ${showBallot(origin)}`;
}
