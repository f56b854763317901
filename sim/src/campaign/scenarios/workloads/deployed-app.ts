/** The application that the workload `deploys` puts into the cluster again and again, each time with a higher mark. */
import { type AppCode, loadApp, queue, type QueueDefinition, room, type RoomDefinition, typed } from "@quorate/app";
import { refuse } from "@quorate/machine";
import { hang, spend } from "../../../world/runners.ts";

export interface Marked {
  /** The highest mark of any code that has written the room. */
  mark: number;
  /** The migrations that it has passed, after the mark of the code that created it. */
  passed: number[];
  sent: number;
  heard: number;
  isArmed: boolean;
  /** The date of the timer; null if there is none, or if it may throw, and so be moved. */
  dueMs: number | null;
  /** The calls that have run at or after `dueMs`. */
  overtakers: number;
  /** A random number for each change, and their sum. */
  draws: number[];
  sum: number;
  /** The calls whose transaction has read another state. */
  misreads: number;
}

/** A state of a room: how many numbers it has drawn, the last of them, and their sum. */
export interface Link {
  readonly count: number;
  readonly drawn: number;
  readonly sum: number;
}

export interface Answer extends Link {
  readonly mark: number;
}

export interface Touch {
  readonly peer: string;
  readonly timerMs: number | null;
  /** The count that its transaction has read. */
  readonly after?: number;
  /** Whether the outcome is too large for one command. */
  readonly isLarge?: boolean;
}

export type MarkedRoom = RoomDefinition<
  Marked,
  { touch(input: Touch): Answer; hear(from: number): void; look(): Answer; decline(): void },
  { mark(): Answer }
>;

export type StuckRoom = RoomDefinition<{ isArmed: boolean }, { spin(): void; arm(): void }, {}>;

/** What one deploy is like. Its JSON is the code. */
export interface Release {
  readonly mark: number;
  readonly flaw?: "timer" | "migration" | "load";
}

export const ON_PURPOSE = "thrown on purpose";
/** Larger than `commandBytesMax` of a simulated node. */
const PADDING = "x".repeat(70_000);
/** The log can apply a write meanwhile (deploy rule 23). */
const QUERY_MS = 8;
export const orders: QueueDefinition<number> = queue({ name: "orders", job: typed<number>() });

/** Each even mark brings a migration. */
export function migrationsUpTo(mark: number, after: number = 0): number[] {
  return Array.from({ length: mark - after }, (_, index) => after + index + 1).filter((each) => each % 2 === 0);
}

export function markedRoom({ mark, flaw }: Release): MarkedRoom {
  const answerOf = ({ draws, sum }: Pick<Marked, "sum"> & { readonly draws: readonly number[] }): Answer => ({
    mark,
    count: draws.length,
    drawn: draws.at(-1) ?? 0,
    sum,
  });
  const sign = ({ state, dateMs }: { state: Marked; readonly dateMs: number }, from: number = state.mark): void => {
    if (from > mark) throw new Error(`code ${mark} has got something from code ${from}`);
    if (dateMs >= (state.dueMs ?? Infinity)) state.overtakers += 1;
    // oxlint-disable-next-line no-restricted-properties -- the runner seeds it
    const drawn = Math.floor(Math.random() * 1e6);
    state.draws.push(drawn);
    state.sum += drawn;
    state.mark = mark;
  };
  const migrations = migrationsUpTo(mark).map((each) => [
    `to ${each}`,
    (old: Marked) => ({ ...old, passed: [...old.passed, each] }),
  ]);
  if (flaw === "migration") migrations.push(["flawed", fail]);
  const marks: MarkedRoom = room({
    name: "marks",
    state: () => newState(mark),
    migrations: Object.fromEntries(migrations) as Record<string, (old: Marked) => Marked>,
    methods: {
      touch(c, { peer, timerMs, after, isLarge }: Touch): Answer {
        if (after !== undefined && after !== c.state.draws.length) c.state.misreads += 1;
        sign(c);
        c.room(marks).at(peer).hear(mark);
        c.state.sent += 1;
        if (timerMs !== null) {
          c.setTimer(c.dateMs + timerMs);
          c.state.isArmed = true;
          c.state.dueMs = flaw === "timer" ? null : c.dateMs + timerMs;
        }
        return { ...answerOf(c.state), ...(isLarge === true && { padding: PADDING }) };
      },
      hear(c, from: number): void {
        sign(c, Math.max(from, c.state.mark));
        c.state.heard += 1;
      },
      look: (c): Answer => answerOf(c.state),
      decline: (c): void => refuse(JSON.stringify(answerOf(c.state))),
    },
    queries: {
      mark(c): Answer {
        spend(QUERY_MS);
        return answerOf(c.state);
      },
    },
    timer(c) {
      if (flaw === "timer") fail();
      c.state.dueMs = null;
      sign(c);
      c.state.isArmed = false;
    },
  });
  return marks;
}

function newState(mark: number): Marked {
  const counts = { sent: 0, heard: 0, overtakers: 0, sum: 0, misreads: 0 };
  return { mark, passed: [mark], isArmed: false, dueMs: null, draws: [], ...counts };
}

/** Its method `spin` always hangs, and so does its timer in the first release. */
export function stuckRoom({ mark }: Release): StuckRoom {
  return room({
    name: "stuck",
    state: { isArmed: false as boolean },
    methods: {
      spin: (): void => hang(ON_PURPOSE),
      arm(c): void {
        c.setTimer(c.dateMs);
        c.state.isArmed = true;
      },
    },
    timer(c) {
      if (mark === 1) hang(ON_PURPOSE);
      c.state.isArmed = false;
    },
  });
}

export function loadRelease(code: string): AppCode {
  const release = JSON.parse(code) as Release;
  if (release.flaw === "load") fail();
  return loadApp({ marks: markedRoom(release), stuck: stuckRoom(release), orders });
}

/** What steps get in place of a release. All logs of the workload take outcomes, so this violates X3 (deploy rule 25). */
export function loadForSteps(code: string): AppCode {
  const refuseToRun = (): never => {
    throw new Error("deployed code has run outside of a runner");
  };
  return { manifest: loadRelease(code).manifest, call: refuseToRun, query: refuseToRun, present: refuseToRun };
}

function fail(): never {
  throw new Error(ON_PURPOSE);
}
