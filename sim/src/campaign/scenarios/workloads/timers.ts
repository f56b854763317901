import { operation } from "@quorate/kv";
import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { type CallOptions, fromReducer } from "@quorate/machine";
import { eventually, PATIENT, type PromisedTime } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { StepTraps } from "../../../world/step-traps.ts";
import {
  drawNames,
  keyTarget,
  type MoveTarget,
  ORDERS,
  roomTarget,
  succeeds,
  type Target,
  type Workload,
} from "./workload.ts";
import { RoomWatcher } from "./watchers.ts";

const PREFIX = "ttl/";
const KEYS = ["a", "b", "c", "d"].map((key) => PREFIX + key);
/** No TTL or alarm here is longer than a second. */
const EXPIRED: PromisedTime = { ms: 10_000, promise: "a key is deleted after its TTL (guide/keys.md)" };
const SLOW_IMPORT_MS = 100;

/** Sets an alarm. `earliestMs` is a time of the simulation. */
type SetAlarm = readonly [afterMs: number, earliestMs: number];

interface Alarms {
  /** The clock of the room at each command and each alarm. */
  readonly clocks: readonly number[];
  readonly pending: readonly (readonly [dueMs: number, earliestMs: number])[];
  /** The latest `earliestMs` of the alarms that have rung. */
  readonly earliestMs: number;
}

export const alarms: KeyedMachineDefinition<Alarms, SetAlarm, null> = keyed(
  fromReducer<Alarms, SetAlarm, null>({
    name: "alarms",
    version: 1,
    initial: { clocks: [], pending: [], earliestMs: 0 },
    apply(state, [afterMs, earliestMs], { logTimeMs }) {
      const pending = [...state.pending, [logTimeMs + afterMs, earliestMs] as const];
      return [{ ...state, clocks: [...state.clocks, logTimeMs], pending: pending.sort(([a], [b]) => a - b) }, null];
    },
    timer: {
      dueMs: ({ pending }) => pending[0]?.[0] ?? Infinity,
      fire: ({ clocks, pending: [first, ...pending], earliestMs }, { logTimeMs }) => ({
        clocks: [...clocks, logTimeMs],
        pending,
        earliestMs: Math.max(earliestMs, first![1]),
      }),
    },
  }),
);

/** Sets timers of rooms and TTLs of keys, by single calls and by transactions. */
export class Timers implements Workload {
  readonly targets: readonly Target[];
  readonly #run: ScenarioRun;
  readonly #stepTraps: StepTraps;
  readonly #names: readonly string[];
  #watchers: readonly RoomWatcher<Alarms>[] = [];

  constructor(run: ScenarioRun, stepTraps: StepTraps) {
    this.#stepTraps = stepTraps;
    this.#run = run;
    this.#names = drawNames(run.random("alarms"), 2);
    this.targets = [...this.#names.map((name) => roomTarget(alarms.name, name)), ...KEYS.map((key) => keyTarget(key))];
  }

  async prepare(client: VirtualClient): Promise<void> {
    const run = this.#run;
    this.#watchers = this.#names.map(
      (name) => new RoomWatcher(run, client.keyed(alarms).at(name), (state: Alarms) => this.#check(name, state)),
    );
    const watch = client.keyspace(ORDERS).watch({ prefix: PREFIX }, { previous: true });
    await watch.started();
    const follow = async (): Promise<void> => {
      for await (const event of watch) {
        for (const { kind, key, previous } of event.kind === "changes" ? event.changes : []) {
          if (kind !== "delete") continue;
          run.hit("key expired");
          if (run.world.time.trueMs < Number(previous!.text))
            run.fail("R3", `${key} expires before ${previous!.text} ms`);
        }
      }
    };
    run.spawn(follow());
  }

  /** All groups have about the same log time, so only a slow move shows whether the clock of a room stands still. */
  async stageMoves(client: VirtualClient, move: MoveTarget): Promise<void> {
    const run = this.#run;
    const room = client.keyed(alarms).at(this.#names[0]!);
    const readClock = async (): Promise<number> => {
      await room.call([0, 0], PATIENT);
      return (await room.read(null, PATIENT)).clocks.at(-1)!;
    };
    const startMs = run.world.time.trueMs;
    const before = await readClock();
    this.#stepTraps.delay("import", 1, SLOW_IMPORT_MS);
    const moveMs = run.world.nowMs;
    // After a hand-over, a copy of the import may overtake the one that is delayed.
    if ((await move(this.targets[0]!)) === null || run.world.nowMs - moveMs < SLOW_IMPORT_MS) return;
    const passedMs = (await readClock()) - before;
    if (passedMs > (run.world.time.trueMs - startMs) * 1.02 - SLOW_IMPORT_MS * 0.9)
      run.fail("R3", `the clock of room ${room.key} has run for ${passedMs} ms, also during its move`);
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const drawTime = (choices: readonly number[]): SetAlarm => {
      const afterMs = random.pick(choices);
      // Log time may run 2 % too fast, and is rounded.
      return [afterMs, Math.floor(this.#run.world.time.trueMs + afterMs / 1.02 - 2)];
    };
    const rooms = this.#names.map((name) => client.keyed(alarms).at(name));
    const orders = client.keyspace(ORDERS);
    const [ttlMs, earliestMs] = drawTime([10, 60, 300, 1000]);
    const key = random.pick(KEYS);
    return succeeds(async () => {
      if (random.below(4) === 0) {
        await orders.put(key, String(earliestMs), { ...options, ttlMs });
        return;
      }
      // These alarms are due while the transaction has the rooms.
      await Promise.all(rooms.map((room) => room.call(drawTime([4, 8, 15]), options)));
      this.#stepTraps.delay("decide", 1, 25);
      const atomic = client.atomic().do(orders, operation.put(key, String(earliestMs), { ttlMs }));
      for (const room of rooms) atomic.call(room, drawTime([10, 300, 1000]));
      await atomic.commit(options);
    });
  }

  async verify(client: VirtualClient): Promise<void> {
    const read = (name: string): Promise<Alarms> => client.keyed(alarms).at(name).read(null, PATIENT);
    await eventually(
      this.#run.world,
      "R3",
      async () => {
        const { count } = await client.keyspace(ORDERS).count({ prefix: PREFIX }, PATIENT);
        const pending = (await Promise.all(this.#names.map(read))).flatMap((state) => state.pending);
        return count + pending.length === 0
          ? ""
          : `${count} keys have not expired, and ${pending.length} alarms not rung`;
      },
      { within: EXPIRED },
    );
    for (const [index, name] of this.#names.entries()) await this.#watchers[index]!.reach((await read(name)).clocks);
  }

  #check(name: string, { clocks, earliestMs }: Alarms): readonly number[] {
    if (this.#run.world.time.trueMs < earliestMs)
      this.#run.fail("R3", `an alarm of ${name} rings before ${earliestMs} ms`);
    if (clocks.some((clock, index) => clock < (clocks[index - 1] ?? -Infinity)))
      this.#run.fail("R3", `the clock of room ${name} goes back: ${clocks.join()}`);
    return clocks;
  }
}
