/** What has happened in one run, in the user's terms. */
import type { Ledger } from "../../faults/ledger.ts";
import { showTimeSpan } from "../../world/facts/show-time-span.ts";
import type { VirtualWorld } from "../../world/virtual-world.ts";
import { PrintedLines } from "../platform/printed-lines.ts";
import { CallTally } from "./call-tally.ts";
import { type Clues, NO_CLUES } from "./clues.ts";
import { showResult } from "./show-value.ts";
import type { Exchange } from "./statements/exchange.ts";
import type { TrafficObserver } from "./traffic.ts";
import type { ConnectionObserver } from "./connections.ts";

export interface StoryEvent {
  readonly kind: "call" | "left-out" | "fault" | "note" | "traffic" | "draw";
  readonly atMs: number;
  /** Such as `client 2`; empty for a fault of the cluster. */
  readonly who: string;
  readonly what: string;
  /** The place in the user's code, if there is one. */
  readonly line: string;
  /** How often the client has asked `isLoaded()`, which it does between two pieces of work. */
  readonly round?: number;
  /** Tells apart the calls of one line. */
  site?: string;
  /** How a call has ended. */
  result?: string;
  /** Whether a report should prefer it, as it does a failed call. */
  isNotable?: boolean;
  /** Whether it comes from `note()`. */
  isOfUser?: boolean;
  /** When a call has ended, if that was before the violation. */
  endMs?: number;
  /** Whether it usually tells nothing, as a repeated heartbeat does. */
  isRoutine?: boolean;
  /** Whether no report shows it, as for a handshake that has succeeded. */
  isHidden?: boolean;
  /** Returns the fields that are known only after the run. */
  atEnd?: () => Partial<StoryEvent>;
}

/** What a simulation counts. Those after `locksHeld` are the conditions under which mistakes tend to show. */
export const COUNTED = {
  calls: "calls",
  successes: "successful calls",
  locksHeld: "locks held",
  locksLost: "locks lost",
  sessionsLost: "sessions lost",
  unknownOutcomes: "unknown outcomes",
  pauses: "clients paused",
  kills: "clients killed",
  snapshotsRestored: "snapshots restored",
  dateJumps: "jumps of the date",
} as const;

/** A summary names these only if they have occurred, or if the clients use the feature that they belong to. */
export const COUNTED_IF_USED = {
  overloads: "overloads",
  clockOffsets: "unequal clocks",
  lags: "lagging nodes",
  reruns: "reruns of transactions",
  repeatedJobs: "repeated jobs",
  lateEffects: "late effects",
  compacted: "compacted watches and reads",
  trimmed: "reads behind a trim",
  storesLoaded: "snapshots loaded by stores",
  locksKept: "locks held at return",
  keysKept: "clients with ephemeral keys at return",
  connections: "connections",
  connectionsRefused: "connections refused",
  connectionsReset: "connections reset",
  connectionsHalfOpen: "half-open connections",
  writesSplit: "writes split into chunks",
  statements: "statements",
  databaseRestarts: "restarts of databases",
  lockWaits: "waits for locks",
  requestsLeftOut: "requests left out",
  skippedRuns: "runs skipped by fc.pre",
  invariantsSkipped: "invariants skipped for lack of history",
} as const;

/** What a simulation with `processes` also counts. */
export const COUNTED_OF_HOSTS = {
  messages: "messages sent",
  messagesReceived: "messages received",
  messagesLost: "messages lost",
  messagesDuplicated: "messages duplicated",
  messagesDelayed: "messages delayed",
  partitions: "partitions",
  writes: "disk writes",
  writesLost: "losses of unsynced writes",
} as const;

export class Story {
  readonly events: StoryEvent[] = [];
  /** By the texts of `COUNTED`, and by the user's own conditions. */
  readonly counts: Map<string, number> = new Map();
  readonly tally: CallTally = new CallTally();
  /** The ids of the calls that were sent, and that shrinking may leave out. */
  readonly sentCalls: string[] = [];
  /** The ids of the clients' requests that were sent, and that shrinking may leave out. */
  readonly sentRequests: string[] = [];
  /** The statements that have reached a database, in their order. */
  readonly exchanges: Exchange[] = [];
  /** It is apart from the events, because a repeated run may print other lines, such as its memory use. */
  readonly output: PrintedLines = new PrintedLines();
  /** Learns of each event, and again of a call when it ends. */
  onEvent: (event: StoryEvent) => void = () => undefined;
  /** Set only while a trace is recorded, because describing each message would slow down the search. */
  traffic: TrafficObserver | null = null;
  connections: ConnectionObserver | null = null;
  /** What the violation names. Known only while a failed run is repeated for its report. */
  clues: Clues = NO_CLUES;
  readonly #world: VirtualWorld;
  readonly #rounds = new Map<string, number>();

  constructor(world: VirtualWorld, ledger: Ledger) {
    this.#world = world;
    ledger.onRecord = ({ target, text, line = "" }) => void this.#add("fault", target, text, line);
  }

  get nowMs(): number {
    return this.#world.nowMs;
  }

  get isOver(): boolean {
    return this.#world.violation !== null;
  }

  show(value: unknown): string {
    return showResult(value, this.clues);
  }

  /** Faults come from the ledger. */
  add(kind: Exclude<StoryEvent["kind"], "fault">, who: string, what: string, line: string = ""): StoryEvent {
    return this.#add(kind, who, what, line);
  }

  /** Clients go on for a moment after a violation. That is no part of the story. */
  #add(kind: StoryEvent["kind"], who: string, what: string, line: string): StoryEvent {
    const event = { kind, atMs: this.#world.nowMs, who, what, line, round: this.#rounds.get(who) ?? 0 };
    if (this.#world.violation !== null) return event;
    this.events.push(event);
    this.onEvent(event);
    return event;
  }

  print(who: string, fd: 1 | 2, bytes: Uint8Array): void {
    if (!this.isOver) this.output.add(who, fd, bytes, this.nowMs);
  }

  remove(event: StoryEvent): void {
    const index = this.events.lastIndexOf(event);
    if (index >= 0) this.events.splice(index, 1);
  }

  endCall(event: StoryEvent, result: string, isNotable: boolean): void {
    const tookMs = this.#world.nowMs - event.atMs;
    event.result = tookMs < 300 ? result : `${result} after ${showTimeSpan(tookMs)}`;
    event.isNotable = isNotable;
    if (this.#world.violation === null) event.endMs = this.#world.nowMs;
    this.onEvent(event);
  }

  beginRound(who: string): void {
    this.#rounds.set(who, (this.#rounds.get(who) ?? 0) + 1);
  }

  /** Lets the summary say so if no run meets this condition. */
  expect(name: string): void {
    this.counts.getOrInsert(name, 0);
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }
}

export function showEvent({ kind, atMs, who, what, line, result = "has not returned" }: StoryEvent): string {
  const subject = who === "" ? "" : `${who}${kind === "call" || kind === "left-out" ? ":" : ""} `;
  const ending = kind === "call" ? ` → ${result}` : kind === "left-out" ? " → fails, not-applied" : "";
  return `${(atMs / 1000).toFixed(3)} s: ${subject}${what}${ending}${line === "" ? "" : `  (${line})`}`;
}
