/** The application that the workload `deploys` puts into the cluster again and again, each time with a higher mark. */
import { type AppCode, loadApp, queue, type QueueDefinition, room, type RoomDefinition, typed } from "@quorate/app";

export interface Marked {
  /** The highest mark of any code that has written the room. */
  mark: number;
  /** The migrations that it has passed, after the mark of the code that created it. */
  passed: number[];
  sent: number;
  heard: number;
  isArmed: boolean;
}

export type MarkedRoom = RoomDefinition<
  Marked,
  { touch(input: { peer: string; timerMs: number | null }): number; hear(from: number): void },
  { mark(): number }
>;

/** What one deploy is like. Its JSON is the code. */
export interface Release {
  readonly mark: number;
  readonly flaw?: "timer" | "migration" | "load";
}

export const ON_PURPOSE = "thrown on purpose";
export const orders: QueueDefinition<number> = queue({ name: "orders", job: typed<number>() });

/** Each even mark brings a migration. */
export function migrationsUpTo(mark: number, after: number = 0): number[] {
  return Array.from({ length: mark - after }, (_, index) => after + index + 1).filter((each) => each % 2 === 0);
}

export function markedRoom({ mark, flaw }: Release): MarkedRoom {
  const sign = (state: Marked, from: number = state.mark): number => {
    if (from > mark) throw new Error(`code ${mark} has got something from code ${from}`);
    return (state.mark = mark);
  };
  const migrations = migrationsUpTo(mark).map((each) => [
    `to ${each}`,
    (old: Marked) => ({ ...old, passed: [...old.passed, each] }),
  ]);
  if (flaw === "migration") migrations.push(["flawed", fail]);
  const marks: MarkedRoom = room({
    name: "marks",
    state: (): Marked => ({ mark, passed: [mark], sent: 0, heard: 0, isArmed: false }),
    migrations: Object.fromEntries(migrations) as Record<string, (old: Marked) => Marked>,
    methods: {
      touch(c, { peer, timerMs }: { peer: string; timerMs: number | null }): number {
        c.room(marks).at(peer).hear(mark);
        c.state.sent += 1;
        if (timerMs !== null) c.setTimer(c.dateMs + timerMs);
        c.state.isArmed ||= timerMs !== null;
        return sign(c.state);
      },
      hear(c, from: number): void {
        sign(c.state, Math.max(from, c.state.mark));
        c.state.heard += 1;
      },
    },
    queries: { mark: () => mark },
    timer(c) {
      if (flaw === "timer") fail();
      sign(c.state);
      c.state.isArmed = false;
    },
  });
  return marks;
}

export function loadRelease(code: string): AppCode {
  const release = JSON.parse(code) as Release;
  if (release.flaw === "load") fail();
  return loadApp({ marks: markedRoom(release), orders });
}

function fail(): never {
  throw new Error(ON_PURPOSE);
}
