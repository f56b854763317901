import { APP_MACHINE, appMachine, codeMachine } from "@quorate/app";
import { applyDeploy, planDeploy } from "@quorate/cluster";
import { kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import { routingKeyOfRoom } from "@quorate/ranges";
import * as fc from "fast-check";
import { loadModule } from "../../sim/src/simulate/run/deploys.ts";
import { simulatedRunners } from "../../sim/src/world/runners.ts";
import type { Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { amid, bindActs, racesOf } from "./races/amid.ts";
import { inTurns } from "./races/turns.ts";
import { RESULT_BYTES_MAX, shelves } from "./rooms/large-code.ts";
import { largeEdits, shapes, stateOf } from "./rooms/large-edits.ts";
import { LargeRoom } from "./rooms/large-room.ts";

const IDS = ["a", "b"];
const app = loadModule({ shelves });
const startRunner = simulatedRunners(() => app);

const flag = fc.boolean();
const call = (name: string, ...parameters: fc.Arbitrary<unknown>[]) => fc.tuple(fc.constant(name), ...parameters);
const room = fc.constantFrom(0, 0, 0, 1);
/** The size of the whole state. A piece of an answer has half of its limit, and a command 64 KiB. */
const bytes = fc.oneof(
  fc.constantFrom(0, 0, 2_500, 2_500, 20_000, 40_000, 70_000),
  fc
    .tuple(fc.constantFrom(1, 1, 1.5, 4), fc.integer({ min: -40, max: 2 }))
    .map(([share, more]) => share * RESULT_BYTES_MAX + more),
);
const change = fc.oneof(
  { weight: 8, arbitrary: fc.record({ edits: largeEdits, throws: fc.constantFrom(false, false, false, false, true) }) },
  { weight: 3, arbitrary: fc.record({ bytes }) },
  fc.record({ shape: shapes }),
);
const changes = fc.array(change, { minLength: 1, maxLength: 3 });
const moves = call("moves", room);
/** A node keeps an answer while it is read, but the room's next group has only the present state. */
const act = fc.oneof(call("changes", room, changes), call("changesAndMoves", room, changes), moves);
const sometimes = (races) => fc.oneof(fc.constant([]), races);

async function startLargeRooms(run: Run) {
  const { client } = run.rival;
  const bundle = { file: "app.ts", code: "the application", manifest: app.manifest, startRunner };
  await applyDeploy(
    client,
    client.process.clock,
    bundle,
    await planDeploy(client, client.process.clock, bundle, {}),
    {},
  );
  const rooms = IDS.map((id) => new LargeRoom(run, id));
  const chunkEntries = run.world.lowLimits["rooms.chunkEntriesMax"] ?? 32;

  function changeRoom(clients, at: number, drawn): Promise<void> {
    // The head of a long text has two more bytes than that of an empty one.
    const toChange = ({ bytes: size, shape, ...rest }) => ({
      ...rest,
      ...(size !== undefined && { length: Math.max(0, size - rooms[at]!.bareBytes - 2) }),
      ...(shape !== undefined && { containers: stateOf(shape, chunkEntries) }),
    });
    return rooms[at]!.change(clients, drawn.map(toChange));
  }

  const acts = {
    changes: (at: number, drawn) => changeRoom([client], at, drawn),
    moves: (at: number) => run.move(0, at, 0, false).then(() => run.world.sleep(run.isSerial ? 0 : 40)),
    changesAndMoves: (at: number, drawn) => acts.changes(at, drawn).then(() => acts.moves(at)),
  };
  const bind = (races) => bindActs(races, ([name, ...parameters]) => acts[name](...parameters));
  const commands = {
    change: (caller, at, drawn, races) =>
      amid(run, caller.client, bind(races), () => changeRoom([caller.client, client], at, drawn)),
    read: (caller, at, how, races) => rooms[at]!.read(caller.client, how, bind(races)),
    async readLarge(caller, at, size, how, races) {
      await acts.changes(at, [{ bytes: size }]);
      await rooms[at]!.read(caller.client, how, bind(races));
    },
    async copy(caller, at, size, overwrites, races) {
      const movesTarget = bindActs(races, () => acts.moves(1 - at));
      if (size !== null) await acts.changes(at, [{ bytes: size }]);
      await rooms[at]!.copyTo(caller, rooms[1 - at]!, overwrites, movesTarget);
    },
    watch: (caller, at, watchesAll, readerMs) => rooms[at]!.watch(caller, watchesAll, readerMs),
  };
  await acts.changes(0, [{ shape: Array(4).fill([2, 1, 1]) }]);
  return inTurns(commands, {
    async afterEach() {
      for (const each of rooms) await each.judgeWatchers();
    },
    async end() {
      for (const each of rooms) await each.read(client, "read", []);
    },
  });
}

const whole = fc.constantFrom("read", "read", "entries", "transaction");

testModel("a large room is changed, read, watched and copied as a small one is", {
  runs: 0,
  small: { runs: 20, quickRuns: 1, stepsMax: 20 },
  commands: {
    change: [12, room, changes, sometimes(racesOf(moves, 1, 1))],
    read: [6, room, fc.oneof(whole, fc.nat(6), fc.nat(6)), sometimes(racesOf(act, 3, 2))],
    readLarge: [3, room, fc.constantFrom(20_000, 30_000), whole, racesOf(act, 4, 2)],
    copy: [
      2,
      room,
      fc.constantFrom(null, null, 70_000, 70_000),
      fc.constantFrom(true, true, false),
      fc.oneof(fc.constant([]), racesOf(fc.constant(null), 2, 2), racesOf(fc.constant(null), 9, 2)),
    ],
    watch: [3, room, flag, fc.constantFrom(0, 0, 40)],
  },
  conditions: ["change amid a read in pieces", "import in pieces", "watched room is too large"],
  limits: {
    "rooms.chunkEntriesMax": [2, 2, 3, 4, 4, 8],
    "rooms.eagerBytesMax": [0, 0],
    "rooms.busySeconds": [0, 0],
    // The usual low values would cut a large room into thousands of commands.
    "moves.pieceBytesMax": [30_000],
  },
  cluster: {
    sessionLimits: { resultBytesMax: RESULT_BYTES_MAX },
    services: [kvMachine({ valueBytesMax: 2_048, pageBytesMax: 4_096 }), lockMachine],
    machines: [codeMachine(() => app, startRunner), appMachine()],
  },
  targets: IDS.map((id) => ({ machine: APP_MACHINE, key: routingKeyOfRoom(`shelves/${id}`) })),
  start: startLargeRooms,
});
