import assert from "node:assert/strict";
import { test } from "node:test";
import { RANGES_MACHINE } from "@quorate/machine";
import { ALL_KEYS, hasKey, KEYSPACE_MACHINE, spanOfKey } from "@quorate/ranges";
import { RangeReporter } from "../../../packages/cluster/src/ranges/range-reporter.ts";
import { failure, fakeReplica, nothing, TestClock } from "../fakes.ts";
import { placeOf } from "./fake-ranges.ts";

const TWO_RANGES = [placeOf("", "c", 2), placeOf("c", "e", 3, "forwarded"), placeOf("e", "~", 2)];
/** A command is its key. The empty one cannot be decoded. */
const DEFINITIONS = ["m", KEYSPACE_MACHINE].map((name) => ({
  name,
  codecs: { command: { decode: (key: string) => (key === "" ? assert.fail("no command") : key) } },
  sharding: { spansOfCommand: (key: string) => [{ span: spanOfKey(key) }] },
}));

/** This node leads group 2. Machine "m" has `keys`, of 10 bytes each, and each counts as `scale` keys. */
function start(keys: readonly string[], places = [placeOf("", "~", 2)], state: object = {}, scale = 1) {
  const clock = new TestClock();
  const replica = fakeReplica({ versions: new Map([[RANGES_MACHINE, 2]]), ...state });
  replica.on = {
    status: { sizes: [{ machine: "m", keys: keys.length, bytes: 10 * keys.length }] },
    places: { places },
    measure({ span, bytesMax }) {
      const inSpan = keys.filter((key) => hasKey(span, key));
      const count = Math.min(inSpan.length, Math.ceil(bytesMax / 10));
      return { keys: count * scale, bytes: 10 * count, end: inSpan[count] ?? span.end };
    },
  };
  const reporter = new RangeReporter(clock, () => [replica as never], DEFINITIONS as never);
  const report = async (measures: boolean) =>
    (await reporter.report(measures))[0]!.ranges.map(
      ({ from, end, ...size }) => `${from}-${end} ${size.keys} ${size.bytes}`,
    );
  const survey = (more: object = {}) => reporter.survey({ group: 2, machine: "m", ...ALL_KEYS, by: "size", ...more });
  return { clock, replica, reporter, report, survey };
}

test("only an open leader under version 2 reports its group, and only if it can read its state", async () => {
  for (const [state, count] of [
    [{}, 1],
    [{ openBallot: 0 }, 0],
    [{ versions: new Map([[RANGES_MACHINE, 1]]) }, 0],
  ] as const)
    assert.equal((await start([], [], state).reporter.report(false)).length, count);
  const { replica, reporter } = start([]);
  replica.on.status = failure("CLOSED");
  assert.deepEqual(await reporter.report(false), []);
  replica.on.status = new TypeError("a bug");
  await assert.rejects(reporter.report(false), TypeError);
});

test("a report says whether a slice is leaving, and whether a machine of the log could be upgraded", async () => {
  for (const [place, machine, expected] of [
    ["owned", { name: RANGES_MACHINE, versionMax: 2 }, [false, false]],
    ["leaving", { name: "absent", versionMax: 3 }, [true, false]],
    ["owned", { name: RANGES_MACHINE, versionMax: 3 }, [false, true]],
  ] as const) {
    const [group] = await start([], [placeOf("", "~", 2, place)], { machines: [machine] }).reporter.report(false);
    assert.deepEqual([group!.isMoving, group!.isUpgrading, group!.ranges.length], [...expected, 1]);
  }
});

test("ranges share the size of their machine, and are measured only on request, if there are several with keys", async () => {
  const keys = ["a", "f", "g"];
  for (const [run, measures, expected, queries] of [
    [start(keys, TWO_RANGES), false, ["-c 2 15", "e-~ 2 15"], 0],
    [start(keys, TWO_RANGES), true, ["-c 1 10", "e-~ 2 20"], 2],
    [start(keys), true, ["-~ 3 30"], 0],
    [start([], TWO_RANGES), true, ["-c 0 0", "e-~ 0 0"], 0],
  ] as const)
    assert.deepEqual([await run.report(measures), run.replica.take("measure").length], [expected, queries]);
});

test("a measured size is reused for a second for each 50,000 keys", async () => {
  const { clock, replica, report } = start(["a", "f", "g"], TWO_RANGES, {}, 50_000);
  const counts: number[] = [];
  for (const ms of [0, 999, 1]) {
    await clock.pass(ms).then(() => report(true));
    counts.push(replica.take("measure").length);
  }
  assert.deepEqual(counts, [2, 0, 1]);
});

test("a survey has about 64 segments, and a finer look at a span with less than a quarter of the bytes", async () => {
  const keys = Array.from({ length: 256 }, (_, index) => `k${100 + index}`);
  for (const [end, length] of [
    ["~", 64],
    [keys[64], 16],
    [keys[63], 63],
  ] as const) {
    const segments = await start(keys).survey({ end });
    assert.deepEqual([segments.length, segments.at(-1)!.end], [length, end]);
  }
  await assert.rejects(start([]).survey({ group: 3 }), { code: "NO_LEADER" });
});

test("a survey by load counts the next commands for owned keys: by position for rooms, by key for keyspaces", async () => {
  for (const [machine, expected] of [
    ["m", ["0001/ 3", "0002/ 1"]],
    [KEYSPACE_MACHINE, ["0001/a 2", "0001/b 1", "0002/a 1"]],
  ] as const) {
    const { clock, reporter, survey } = start([], [placeOf("", "8000/", 2)]);
    let passed = 0;
    const submit = (key: string, group = 2, address = `${machine}@2`) =>
      reporter
        .observe(group, { submit: () => passed++ } as never)
        .submit(null as never, 0, address, key as never, nothing);
    const surveyed = survey({ machine, by: "load" });
    await clock.pass();
    for (const key of ["0002/a", "0001/a", "0001/b", "0001/a", "9000/a", ""]) submit(key);
    submit("0003/a", 3);
    submit("0004/a", 2, "other");
    const segments = await clock.finish(surveyed);
    assert.deepEqual([segments.map(({ from, weight }) => `${from} ${weight}`), passed], [expected, 8]);
  }
});

test("a survey by load samples at most 2,000 commands", async () => {
  const { clock, reporter, survey } = start([]);
  const [served, surveyed] = [reporter.observe(2, { submit: nothing } as never), survey({ by: "load" })];
  await clock.pass();
  for (let count = 0; count <= 2_000; count++) served.submit(null as never, 0, "m", "0001/a" as never, nothing);
  assert.equal((await clock.finish(surveyed))[0]!.weight, 2_000);
});
