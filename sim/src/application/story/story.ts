/** What has happened in one run, in the user's terms. */
import type { VirtualWorld } from "../../world/virtual-world.ts";
import { CallTally } from "./call-tally.ts";
import type { TrafficObserver } from "./traffic.ts";
import { UUID } from "./watched-calls.ts";

export interface StoryEvent {
  readonly kind: "call" | "left-out" | "fault" | "note" | "traffic";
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

const LINES_MAX = 18;
const NAMED_NOTES_MAX = 4;
const LINES_MAX_WITH_TRAFFIC = 36;

export class Story {
  readonly events: StoryEvent[] = [];
  /** By the texts of `COUNTED`, and by the user's own conditions. */
  readonly counts: Map<string, number> = new Map();
  readonly tally: CallTally = new CallTally();
  /** The ids of the calls that were sent, and that shrinking may leave out. */
  readonly sentCalls: string[] = [];
  /** Learns of each event, and again of a call when it ends. */
  onEvent: (event: StoryEvent) => void = () => undefined;
  /** Set only while a trace is recorded, because describing each message would slow down the search. */
  traffic: TrafficObserver | null = null;
  readonly #world: VirtualWorld;
  readonly #rounds = new Map<string, number>();

  constructor(world: VirtualWorld) {
    this.#world = world;
  }

  /** Clients go on for a moment after a violation. That is no part of the story. */
  add(kind: StoryEvent["kind"], who: string, what: string, line: string = ""): StoryEvent {
    const event = { kind, atMs: this.#world.nowMs, who, what, line, round: this.#rounds.get(who) ?? 0 };
    if (this.#world.violation !== null) return event;
    this.events.push(event);
    this.onEvent(event);
    return event;
  }

  endCall(event: StoryEvent, result: string, isNotable: boolean): void {
    const tookMs = this.#world.nowMs - event.atMs;
    event.result = tookMs < 300 ? result : `${result} after ${showSeconds(tookMs)}`;
    event.isNotable = isNotable;
    this.onEvent(event);
  }

  beginRound(who: string): void {
    this.#rounds.set(who, (this.#rounds.get(who) ?? 0) + 1);
  }

  /** Lets the summary say so if no run meets this condition. */
  expect(name: string): void {
    if (!this.counts.has(name)) this.counts.set(name, 0);
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }
}

export function showSeconds(ms: number): string {
  if (ms > 0 && ms < 5) return `${Math.ceil(ms)} ms`;
  return `${Number((ms / 1000).toFixed(2))} s`;
}

export function showEvent({ kind, atMs, who, what, line, result = "has not returned" }: StoryEvent): string {
  const subject = who === "" ? "" : `${who}${kind === "call" || kind === "left-out" ? ":" : ""} `;
  const ending = kind === "call" ? ` → ${result}` : kind === "left-out" ? " → fails, not-applied" : "";
  return `${(atMs / 1000).toFixed(3)} s: ${subject}${what}${ending}${line === "" ? "" : `  (${line})`}`;
}

/** Returns about one screen: the faults, the failed calls, those with an id of the witness, the end, and the events nearest to these. */
export function tellBriefly(all: readonly StoryEvent[], witness: string): readonly string[] {
  const events = withoutIdleAttempts(all);
  const ids = findIds(witness);
  const linesMax = events.some(({ kind }) => kind === "traffic") ? LINES_MAX_WITH_TRAFFIC : LINES_MAX;
  const anchors = events.flatMap((event, index) => {
    if (ids.some((id) => event.what.includes(id))) return [index];
    const isOpen = event.kind === "call" && event.result === undefined;
    return event.kind === "fault" ||
      event.kind === "left-out" ||
      event.isNotable === true ||
      isOpen ||
      index === events.length - 1
      ? [index]
      : [];
  });
  const distances = events.map(() => Infinity);
  for (const anchor of anchors) {
    // An event of another client is further away than one of the same client.
    for (const direction of [-1, 1]) {
      let own = events[anchor]!.kind === "fault" ? 0 : 1;
      let other = own + 1;
      for (let index = anchor; events[index] !== undefined && own < linesMax; index += direction)
        distances[index] = Math.min(distances[index]!, events[index]!.who === events[anchor]!.who ? own++ : other++);
    }
  }
  for (const index of findKeyNotes(events, ids)) distances[index] = -1;
  const byDistance = [...events.keys()].sort((one, other) => distances[one]! - distances[other]! || other - one);
  const shown = byDistance.slice(0, linesMax).sort((one, other) => one - other);
  return shown.flatMap((index, place) => {
    const skipped = index - (shown[place - 1] ?? -1) - 1;
    const gap = skipped === 1 ? showEvent(events[index - 1]!) : `… ${skipped} more`;
    return [...(skipped === 0 ? [] : [gap]), showEvent(events[index]!)];
  });
}

/** Returns the indexes of the user's last notes with an id of the witness, and of the two after them. Else, of the last two. */
function findKeyNotes(events: readonly StoryEvent[], ids: readonly string[]): number[] {
  const notes = [...events.keys()].filter((index) => events[index]!.isOfUser === true);
  const named = notes.filter((index) => ids.some((id) => events[index]!.what.includes(id))).slice(-NAMED_NOTES_MAX);
  if (named.length === 0) return notes.slice(-2);
  return [...named, ...notes.filter((index) => index > named.at(-1)!).slice(0, 2)];
}

/**
 * A call that was left out matters only if other calls of the same piece of work were sent. A timer that polls
 * `isLoaded()` cuts that work into many rounds. So a call also counts if its site only ever follows a call that was sent.
 */
function withoutIdleAttempts(events: readonly StoryEvent[]): readonly StoryEvent[] {
  const roundOf = ({ who, round }: StoryEvent): string => `${who} ${round}`;
  const begun = new Set(events.filter(({ kind }) => kind === "call").map(roundOf));
  const lastKinds = new Map<string, StoryEvent["kind"]>();
  const firstSites = new Set<StoryEvent["site"]>();
  for (const event of events) {
    const { kind, who } = event;
    if (kind !== "call" && kind !== "left-out") continue;
    if (lastKinds.get(who) !== "call") firstSites.add(event.site);
    lastKinds.set(who, kind);
  }
  return events.filter(
    (event) => event.kind !== "left-out" || begun.has(roundOf(event)) || !firstSites.has(event.site),
  );
}

/** Returns the quoted texts, and the words of both letters and digits. A report shows eight characters of a UUID. */
function findIds(witness: string): readonly string[] {
  const [firstLine] = witness.replaceAll(UUID, '"$1"').split("\n");
  const found = firstLine!.matchAll(/"+([^"]+)"+|\b(?=\w*\d)(?=\w*[a-z])\w+/giu);
  return Array.from(found, ([word, quoted]) => quoted ?? word);
}
