import { FIRST_TIMELINE, type Timeline } from "@quorate/log";
import { must } from "@quorate/paxos";
import { combineObservers, type Observer } from "../../world/facts/observer.ts";
import { GhostTakeover } from "../ghost/ghost-takeover.ts";
import type { Ghost } from "../ghost/ghost.ts";
import type { Checks } from "./checks.ts";

/** The events whose first argument is the process at which they happen. */
const PROCESS_EVENTS = [
  "messageSent",
  "processStarted",
  "processDied",
  "powerLost",
  "processPaused",
  "processResumed",
  "processFailed",
  "writeIssued",
  "bytesSynced",
  "logTorn",
  "syncFailed",
  "fileRenamed",
  "fileRemoved",
  "diskDamaged",
  "diskReplaced",
  "replicaBegan",
  "output",
  "roleChanged",
  "readsAsked",
  "readsAnswered",
  "chosenKnown",
  "applied",
  "snapshotBegun",
  "snapshotTaken",
  "snapshotInstalled",
  "promiseProbed",
  "settled",
  "requestSent",
] as const satisfies readonly (keyof Observer)[];

type Listeners = Record<string, (...event: unknown[]) => void>;

interface Branch {
  readonly timeline: Timeline;
  readonly checks: Checks;
  readonly observer: Observer;
}

/**
 * The checks of one group in all timelines. Each timeline has its own ghost and checkers, because an old primary may go
 * on to choose other entries in the same slots and ballots.
 */
export class TimelineChecks {
  /** Passes each event on to the timeline in which it happens. Those of clients and of the run go to the first one. */
  readonly observer: Observer;
  readonly #timelineOf: (node: number) => Timeline;
  readonly #createChecks: (ghost: Ghost) => Checks;
  readonly #first: Branch;
  readonly #branches: Branch[];
  readonly #byNode = new Map<number, Branch>();
  /** The frames that were sent in a later timeline than the first. */
  readonly #byFrame = new Map<number, Branch>();

  constructor(first: Checks, timelineOf: (node: number) => Timeline, createChecks: (ghost: Ghost) => Checks) {
    this.#timelineOf = timelineOf;
    this.#createChecks = createChecks;
    this.#first = branchOf(FIRST_TIMELINE, first);
    this.#branches = [this.#first];
    const ofFrame = (frame: number): Observer => (this.#byFrame.get(frame) ?? this.#first).observer;
    this.observer = {
      ...this.#first.observer,
      frameSent: (frame, from, to, parts) => {
        const branch = this.#follow(from);
        if (branch !== this.#first) this.#byFrame.set(frame, branch);
        branch.observer.frameSent(frame, from, to, parts);
      },
      frameDelivered: (frame, ...rest) => ofFrame(frame).frameDelivered(frame, ...rest),
      frameLost: (frame, ...rest) => ofFrame(frame).frameLost(frame, ...rest),
    };
    for (const name of PROCESS_EVENTS) {
      (this.observer as unknown as Listeners)[name] = (...event) =>
        (this.#follow(event[0] as number).observer as unknown as Listeners)[name]!(...event);
    }
  }

  /** Returns the branch of a node, and moves the node there if it has opened another timeline. */
  #follow(node: number): Branch {
    const last = this.#byNode.get(node) ?? this.#first;
    const timeline = this.#timelineOf(node);
    if (timeline === last.timeline) return last;
    const next = this.#branches.find((each) => each.timeline === timeline) ?? this.#begin(timeline);
    this.#byNode.set(node, next);
    next.checks.ghost.admit(node, last.checks.ghost.log);
    return next;
  }

  /** Begins a timeline with the longest log that one of its voters knows to be chosen. All of them have paused by now. */
  #begin(timeline: Timeline): Branch {
    must(timeline.takeover !== null, "a participant opens a timeline before any node joins it");
    const { ghost } = this.#first.checks;
    const takeover = new GhostTakeover(timeline.number, timeline.takeover, ghost.group);
    let longest = { checks: this.#first.checks, chosenTo: -1 };
    for (const voter of takeover.voters) {
      const { member, knownChosenTo: chosenTo, timeline: number } = ghost.node(voter.node);
      // A voter may have lost its disk since its report, or have gone on to a later failover.
      if (member.incarnation !== voter.incarnation || number >= timeline.number) continue;
      const { checks } = this.#byNode.get(voter.node) ?? this.#first;
      if (chosenTo > longest.chosenTo) longest = { checks, chosenTo };
    }
    const checks = this.#createChecks(longest.checks.ghost.branch(takeover, longest.chosenTo));
    checks.continueFrom(longest.checks, longest.chosenTo);
    this.#branches.push(branchOf(timeline, checks));
    return this.#branches.at(-1)!;
  }
}

function branchOf(timeline: Timeline, checks: Checks): Branch {
  return { timeline, checks, observer: combineObservers(checks.observers) };
}
