/**
 * Selects about one screen of a story. Each of these has a share of the lines, so that none crowds out another:
 * the last steps, the drawn values, the user's notes, the events that mention an id of the violation, and the faults.
 * The other lines go to the events nearest to these, and to failed calls.
 */
import { findMention } from "./clues.ts";
import { showEvent, type StoryEvent } from "./story.ts";
import { findRequestsBefore, withoutRepeats } from "./wire/select.ts";

const SHARES_OF_CALLS = { all: 18, last: 3, draws: 4, named: 4, faults: 6 };
const SHARES_OF_TRAFFIC = { all: 48, last: 8, draws: 6, named: 14, faults: 12 };
const NAMED_NOTES_MAX = 4;
const SHORT_UUID = /\b[\da-f]{8}(?=…)/gu;

export function tellBriefly(all: readonly StoryEvent[], namedIds: readonly string[]): readonly string[] {
  const ended = withoutIdleAttempts(all).map((event) => ({ ...event, ...event.atEnd?.() }));
  const events = withoutRepeats(withoutRoutine(ended.filter(({ isHidden }) => isHidden !== true)));
  const shares = events.some(({ kind }) => kind === "traffic") ? SHARES_OF_TRAFFIC : SHARES_OF_CALLS;
  const faults = findAll(events, ({ kind }) => kind === "fault").slice(-shares.faults);
  const isAnyNamed = namedIds.some((id) => events.some((event) => mentions(event, id)));
  const ids = isAnyNamed ? namedIds : findIdsAtFaults(events, faults);
  // The first mentions of an id tell where it came from, and the last ones what became of it.
  const named = takeTurns(ids.map((id) => fromBothEnds(findAll(events, (event) => mentions(event, id)))));
  const reserved = takeTurns([
    findLastSteps(events, shares.last),
    faults.toReversed(),
    faults.flatMap((fault) => findRequestsBefore(events, fault)).slice(-shares.faults),
    findKeyNotes(events, ids),
    named.slice(0, shares.named),
    findKeyDraws(events).slice(0, shares.draws),
  ]);
  const distances = measureDistances(events, [...faults, ...named, ...findAll(events, isNotable)], shares.all);
  const nearest = [...events.keys()].sort((one, other) => distances[one]! - distances[other]! || other - one);
  const shown = [...new Set([...reserved, ...nearest])].slice(0, shares.all).sort((one, other) => one - other);
  return shown.flatMap((index, place) => [
    ...showGap(events.slice((shown[place - 1] ?? -1) + 1, index)),
    showEvent(events[index]!),
  ]);
}

function showGap(skipped: readonly StoryEvent[]): string[] {
  if (skipped.length <= 1) return skipped.map(showEvent);
  const faults = skipped.filter(({ kind }) => kind === "fault").length;
  return [`… ${skipped.length} more${faults === 0 ? "" : `, with ${faults} ${faults === 1 ? "fault" : "faults"}`}`];
}

function isNotable(event: StoryEvent): boolean {
  return event.kind === "left-out" || event.isNotable === true || (event.kind === "call" && event.result === undefined);
}

function mentions({ what, result = "" }: StoryEvent, id: string): boolean {
  return findMention(`${what} ${result}`, id) >= 0;
}

/** Returns for each event how far it is from the nearest anchor, or from the end. */
function measureDistances(events: readonly StoryEvent[], anchors: readonly number[], most: number): number[] {
  const distances = events.map(() => Infinity);
  for (const anchor of events.length === 0 ? [] : [...anchors, events.length - 1]) {
    // An event of another client is further away than one of the same client.
    for (const direction of [-1, 1]) {
      let own = events[anchor]!.kind === "fault" ? 0 : 1;
      let other = own + 1;
      for (let index = anchor; events[index] !== undefined && own < most; index += direction)
        distances[index] = Math.min(distances[index]!, events[index]!.who === events[anchor]!.who ? own++ : other++);
    }
  }
  return distances;
}

/** Returns the last event, the last steps of all, and those of whoever has acted last. A call counts when it returns. */
function findLastSteps(events: readonly StoryEvent[], count: number): number[] {
  const endOf = (index: number): number => events[index]!.endMs ?? events[index]!.atMs;
  const steps = findAll(events, ({ kind }) => kind !== "fault").sort(
    (one, other) => endOf(other) - endOf(one) || other - one,
  );
  const own = steps.filter((index) => events[index]!.who === events[steps[0]!]!.who);
  return takeTurns([[...events.keys()].slice(-1), steps, own]).slice(0, count);
}

/** The latest draw of each line comes first, so that a loop does not hide a setting. */
function findKeyDraws(events: readonly StoryEvent[]): number[] {
  const draws = findAll(events, ({ kind }) => kind === "draw").toReversed();
  const lines = [...new Set(draws.map((index) => events[index]!.line))];
  return takeTurns(lines.map((line) => draws.filter((index) => events[index]!.line === line)));
}

/** If a violation names nothing, the best lead is what the clients were working on when the faults hit them. */
function findIdsAtFaults(events: readonly StoryEvent[], faults: readonly number[]): string[] {
  return faults.flatMap((index) => {
    const before = events.slice(0, index).findLast(({ who }) => who === events[index]!.who);
    return before?.what.match(SHORT_UUID)?.slice(-2) ?? [];
  });
}

/** Returns the user's last notes with one of the ids, and the two after them. Else, the last two. */
function findKeyNotes(events: readonly StoryEvent[], ids: readonly string[]): number[] {
  const notes = findAll(events, ({ isOfUser }) => isOfUser === true);
  const named = notes.filter((index) => ids.some((id) => mentions(events[index]!, id))).slice(-NAMED_NOTES_MAX);
  if (named.length === 0) return notes.slice(-2);
  return [...named, ...notes.filter((index) => index > named.at(-1)!).slice(0, 2)];
}

/** A routine message matters as the last step, or as the first after a restart. So does the only draw of a line. */
function withoutRoutine(events: readonly StoryEvent[]): readonly StoryEvent[] {
  const draws = events.filter(({ kind }) => kind === "draw");
  const lastMs = events.at(-1)?.atMs;
  const previous = new Map<string, StoryEvent>();
  return events.filter((event) => {
    const { kind, who, line, atMs, isRoutine } = event;
    const followsRestart = previous.get(who)?.isNotable === true;
    previous.set(who, event);
    if (isRoutine !== true) return true;
    if (kind === "draw") return !draws.some((other) => other !== event && other.who === who && other.line === line);
    return followsRestart || atMs === lastMs;
  });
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

function findAll(events: readonly StoryEvent[], isWanted: (event: StoryEvent) => boolean): number[] {
  return [...events.keys()].filter((index) => isWanted(events[index]!));
}

export function fromBothEnds<T>(items: readonly T[]): T[] {
  return takeTurns([items.toReversed(), items]);
}

/** Merges lists round-robin, without duplicates. */
export function takeTurns<T>(lists: readonly (readonly T[])[]): T[] {
  const ranked = lists.flatMap((list) => list.map((item, rank) => ({ item, rank })));
  return [...new Set(ranked.sort((one, other) => one.rank - other.rank).map(({ item }) => item))];
}
