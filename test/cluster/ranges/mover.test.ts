import assert from "node:assert/strict";
import { test } from "node:test";
import { RANGE_LIMITS } from "@quorate/placement";
import { KEYSPACE_MACHINE, RANGES_MAX } from "@quorate/ranges";
import { Mover } from "../../../packages/cluster/src/ranges/mover.ts";
import { bugs, catalogOf, fakeCluster, gate, inTurn, type Message, TestClock } from "../fakes.ts";
import { placeOf } from "./fake-ranges.ts";

const moveOf = (id: number, more: object = {}) => ({
  id,
  from: 2,
  to: 3,
  spans: [{ machine: "m", from: "b", end: "k" }],
  bytes: 9,
  ...more,
});
const moved = (from: string, end: string) => ({ kind: "moved", span: { from, end }, bytes: 5, heldMs: 0 });
const aborted = (cause: string, pinned: object | null = null) => ({
  kind: "aborted",
  abort: { cause, reason: "why" },
  pinned,
});

/** This node leads the groups 3 and 5. `results` are those of the first slices; later ones move their whole span. */
function start(moves: ReturnType<typeof moveOf>[], results: unknown[] = [], ranges: object = {}) {
  const [clock, cluster, stop] = [new TestClock(), fakeCluster(), new AbortController()];
  const world = { moves, led: [3, 5], slices: [] as Message[], ended: [] as unknown[] };
  cluster.on.places = ({ at }) => ({ places: [placeOf("", "~", at)] });
  cluster.on["end-move"] = ({ id, problem }) => {
    world.ended.push([id, problem]);
    // The local catalog lags behind.
    clock.after(50, () => (world.moves = world.moves.filter((move) => move.id !== id)));
  };
  const mover = new Mover({
    bugs,
    ...{ clock, client: cluster.ownClient, signal: stop.signal, limits: { ...RANGE_LIMITS, moveRetryMs: 1_000 } },
    ...{ catalog: () => catalogOf(4, { moves: world.moves, ...ranges }), countCommands: () => 0 },
    leads: (group: number) => world.led.includes(group),
    moveSlice: async (order) => (world.slices.push(order), results.shift() ?? moved(order.span.from, order.span.end)),
  } as never);
  clock.endOfTurn(() => mover.wake());
  const slices = (): string => world.slices.map(({ span }) => span.from + span.end).join(" ");
  return { clock, cluster, stop, world, mover, slices };
}

test("a move goes slice by slice, shows its progress, and is ended once", async () => {
  const last = gate();
  const { clock, world, mover, slices } = start([moveOf(7)], [moved("b", "d"), last]);
  mover.wake();
  await clock.pass();
  assert.deepEqual(mover.progress, [{ id: 7, bytes: 5, problem: "" }]);
  last.open(moved("d", "k"));
  await clock.pass(1_000);
  assert.deepEqual([slices(), world.ended, mover.totals], ["bk dk", [[7, ""]], { slices: 2, bytes: 10 }]);
  assert.deepEqual([mover.progress, clock.timers], [[], 0]);
  world.moves = [moveOf(8)];
  mover.wake();
  await clock.pass(1_000);
  assert.equal(world.ended.length, 2);
});

test("a node runs the moves whose target it leads, and finishes one before it begins another", async () => {
  const slice = gate();
  const { clock, world } = start([moveOf(7, { to: 6 }), moveOf(8, { from: 4, to: 5 })], [slice]);
  await clock.pass();
  world.led.push(6);
  slice.open(moved("b", "d"));
  await clock.pass(1_000);
  assert.deepEqual(
    world.slices.map(({ to, span }) => `${to}${span.from}`),
    ["5b", "5d", "6b"],
  );
});

test("moves that the local catalog still lists after their end do not run again", async () => {
  const { clock, cluster, world } = start([moveOf(7), moveOf(8, { from: 4, to: 5 })]);
  cluster.on["end-move"] = ({ id }) => void world.ended.push(id);
  await clock.pass(500);
  assert.deepEqual([world.ended, world.slices.length], [[7, 8], 2]);
});

test("a move is left at once if the node stops, or if another node has ended it", async () => {
  for (const stops of [true, false]) {
    const slice = gate();
    const { clock, stop, world, mover, slices } = start([moveOf(7)], [slice]);
    await clock.pass(100);
    if (stops) stop.abort();
    else world.moves = [];
    slice.open(moved("b", "d"));
    await clock.pass(stops ? 0 : 50);
    assert.deepEqual([slices(), mover.progress, clock.timers], ["bk", [], 0]);
  }
});

test("only what the source owns is moved, after its earlier slice is resolved", async () => {
  const { clock, cluster, world, mover, slices } = start([moveOf(7)]);
  const source = inTurn(
    [placeOf("b", "d", 3, "leaving")],
    [placeOf("b", "d", 3, "forwarded"), placeOf("d", "f", 2)],
    [placeOf("f", "z", 4, "forwarded")],
  );
  cluster.on.places = ({ at }) => ({ places: at === 2 ? source() : [] });
  await clock.pass(99);
  assert.equal(mover.progress[0]!.problem, "an earlier slice is not resolved");
  await clock.pass(1);
  assert.deepEqual([slices(), world.ended, mover.progress], ["df", [[7, ""]], []]);
});

test("a move ends with its problem after `moveRetryMs` without progress", async () => {
  const failures = (length: number) => Array.from({ length }, () => aborted("silent"));
  const { clock, world, mover } = start([moveOf(7)], [...failures(8), moved("b", "d"), ...failures(99)]);
  await clock.pass(800 + 1_099);
  assert.deepEqual([world.ended, mover.progress[0]!.problem], [[], "a slice did not move (silent): why"]);
  await clock.pass(1);
  assert.deepEqual(world.ended, [[7, "a slice did not move (silent): why"]]);
});

test("a slice that succeeds clears the problem, however long it has taken", async () => {
  const [slow, next] = [gate(), gate()];
  const { clock, world, mover } = start([moveOf(7)], [aborted("silent"), slow, next]);
  await clock.pass(5_000);
  slow.open(moved("b", "d"));
  await clock.pass(100);
  assert.deepEqual([mover.progress, world.ended], [[{ id: 7, bytes: 5, problem: "" }], []]);
});

test("a move that waits for the standby tries once a second, and never gives up", async () => {
  const { clock, world, mover } = start(
    [moveOf(7)],
    Array.from({ length: 9 }, () => aborted("standby")),
  );
  await clock.pass(5_000);
  assert.deepEqual([world.slices.length, world.ended], [6, []]);
  assert.match(mover.progress[0]!.problem, /waits for the standby/);
});

test("rooms with sessions stay, and the rest moves around them unless the root table is half full", async () => {
  const pinned = aborted("pinned", { from: "d", end: "f" });
  for (const [initialCount, expected] of [
    [RANGES_MAX / 2 - 1, "bk bd dk fk"],
    [RANGES_MAX / 2, "bk bd dk"],
  ] as const) {
    const { clock, world, slices } = start([moveOf(7)], [pinned, moved("b", "d"), pinned], { initialCount });
    await clock.pass();
    assert.deepEqual([slices(), world.ended], [expected, [[7, "rooms stay because clients have sessions in them"]]]);
  }
});

test("only the tail of a keyspace, which is ordered as empty, moves in large slices", async () => {
  for (const [machine, bytes, bytesMax] of [
    [KEYSPACE_MACHINE, 0, 32 << 20],
    [KEYSPACE_MACHINE, 9, 256 << 10],
    ["m", 0, 256 << 10],
  ] as const) {
    const { clock, world } = start([moveOf(7, { bytes, spans: [{ machine, from: "b", end: "k" }] })]);
    await clock.pass();
    assert.equal(world.slices[0].bytesMax, bytesMax);
  }
});

test("slices of rooms and of the meta table are written to the root table at once", async () => {
  for (const [machine, from, count] of [
    ["m", "b", 1],
    [KEYSPACE_MACHINE, "!", 1],
    [KEYSPACE_MACHINE, "b", 0],
  ] as const) {
    const { clock, cluster } = start([moveOf(7, { spans: [{ machine, from, end: "k" }] })]);
    cluster.on.places = { places: [placeOf("", "k", 3), placeOf("k", "~", 2, "forwarded")] };
    await clock.pass();
    const expected = { kind: "set-ranges", machine, ranges: [{ from: "", end: "k", group: 3, revision: 7 }] };
    assert.deepEqual(cluster.take("set-ranges"), count === 0 ? [] : [expected]);
  }
});

test("slices that run out of time get smaller, and get more time", async () => {
  const spans = [{ machine: KEYSPACE_MACHINE, from: "b", end: "k" }];
  const slow = gate();
  const { clock, world } = start([moveOf(7, { bytes: 0, spans })], [slow]);
  await clock.pass(500);
  slow.open(aborted("silent"));
  await clock.pass(1_000);
  assert.deepEqual(
    world.slices.map(({ bytesMax, misses }) => ({ mib: bytesMax >> 20, misses })),
    [
      { mib: 32, misses: 0 },
      { mib: 16, misses: 1 },
    ],
  );
});
