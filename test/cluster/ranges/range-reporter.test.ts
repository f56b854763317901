import assert from "node:assert/strict";
import { test } from "node:test";
import { RANGES_MACHINE } from "@quorate/keyed";
import { rangeCodecs } from "@quorate/placement";
import { ALL_KEYS, hasKey, KEYSPACE_MACHINE, spanOfKey } from "@quorate/ranges";
import { RangeReporter } from "../../../packages/cluster/src/ranges/range-reporter.ts";
import { survey as askForSurvey } from "../../../packages/cluster/src/ranges/range-view.ts";
import { failure, fakeReplica, gate, nothing } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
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
    segments({ spans, bytesEach }) {
      const count = Math.min(keys.length, Math.ceil(bytesEach / 10));
      const divide = (span) => {
        const inSpan = keys.filter((key) => hasKey(span, key));
        const [found, end = span.end] = [Math.min(count, inSpan.length), inSpan[count]];
        const rest = end === span.end ? [] : divide({ from: end, end: span.end });
        return [{ from: span.from, end, keys: found * scale, bytes: 10 * found }, ...rest];
      };
      return { segments: spans.flatMap(divide) };
    },
  };
  const growth = { stepBytes: Infinity, onStep: nothing };
  const reporter = new RangeReporter(clock, () => [replica as never], DEFINITIONS as never, growth);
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
    [start(keys, TWO_RANGES), true, ["-c 1 10", "e-~ 2 20"], 1],
    [start(keys), true, ["-~ 3 30"], 0],
    [start([], TWO_RANGES), true, ["-c 0 0", "e-~ 0 0"], 0],
  ] as const)
    assert.deepEqual([await run.report(measures), run.replica.take("segments").length], [expected, queries]);
});

test("a measured size is reused for a time that grows with its keys", async () => {
  const { clock, replica, report } = start(["a", "f", "g"], TWO_RANGES, {}, 50_000);
  const counts: number[] = [];
  for (const ms of [0, 2_000, 3_000]) {
    await clock.pass(ms).then(() => report(true));
    counts.push(replica.take("segments").length);
  }
  assert.deepEqual(counts, [1, 0, 1]);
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

test("a survey by load is repeated while commands are held up, but not for ever", async () => {
  const { clock, survey } = start([], undefined, { waiting: 3 });
  for (let count = 0; count < 10; count++)
    await assert.rejects(clock.finish(survey({ by: "load" })), { code: "TOO_STALE" });
  assert.deepEqual(await clock.finish(survey({ by: "load" })), []);
});

/** Makes each query for segments wait for the result. */
function slowDown(replica: ReturnType<typeof fakeReplica>) {
  const [done, usual] = [gate(), replica.on.segments];
  replica.on.segments = (query) => done.then(() => usual(query));
  return done;
}

test("a survey of any length ends, because each request is answered in time and joins the running one", async () => {
  const { clock, replica, reporter } = start(["a", "f", "g"]);
  clock.after(60_000, slowDown(replica).open);
  const ask = async (_node, _topic, content) => {
    const beganMs = clock.nowMs();
    const surveyed = reporter.survey(rangeCodecs.survey.decode(content));
    return rangeCodecs.segments.encode(await surveyed.finally(() => assert.ok(clock.nowMs() - beganMs < 2_000)));
  };
  const segments = await clock.finish(askForSurvey(ask, 1, { group: 2, machine: "m", ...ALL_KEYS, by: "size" }));
  assert.deepEqual([segments.length, replica.take("segments").length], [3, 1]);
});

test("while ranges are being measured, a report has estimates, and a later one gets the result", async () => {
  const { clock, replica, report } = start(["a", "f", "g"], TWO_RANGES);
  const measured = slowDown(replica);
  assert.deepEqual(await clock.finish(report(true)), ["-c 2 15", "e-~ 2 15"]);
  measured.open();
  await clock.pass(5_000);
  assert.deepEqual([await report(true), replica.take("segments").length], [["-c 1 10", "e-~ 2 20"], 1]);
});
