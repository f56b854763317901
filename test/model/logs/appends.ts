/** Appends that give up, are too large for one batch, or lose their replies. */
import assert from "node:assert/strict";
import { APPENDED_ENTRIES_MAX } from "@quorate/kv";
import * as fc from "fast-check";
import { logWaitsOut } from "../../../packages/sdk/src/logs/failures.ts";
import type { Caller, Run } from "../harness/run.ts";
import { amid, type Race } from "../races/amid.ts";
import type { KnownLog } from "./known-log.ts";
import { assertInTime } from "../harness/time-bounds.ts";

/** A command has at most 64 KiB. */
const [THIRD, TOO_LARGE] = [25_000, 70_000];
/** An append may wait this much longer than its limit, for the error of its request. */
const OVERRUN_MS = 110;

const append = (...lengths: number[]) =>
  fc.record({
    length: fc.constantFrom(...lengths),
    limit: fc.constantFrom(null, null, null, "timeout", "timeout", "signal"),
    limitMs: fc.constantFrom(0, 1, 3, 20, 150),
    pauseMs: fc.constantFrom(0, 0, 0, 2, 30),
    /** `end` expects the end that the log had at the call. */
    condition: fc.constantFrom(null, null, null, "key", "key", "end"),
    /** The connection uses another log first, and may forget the appenders that are idle. */
    visitsAnother: fc.constantFrom(false, false, false, true),
  });
export const burst = fc.oneof(
  { weight: 8, arbitrary: fc.array(append(0, 0, 18), { minLength: 1, maxLength: 4 }) },
  fc.array(append(0, THIRD, THIRD, THIRD, THIRD, TOO_LARGE), { minLength: 3, maxLength: 5 }),
);

/** The last append has no limit. Once it has returned, each earlier one is in the log, or never will be. */
export async function appendBurst(run: Run, known: KnownLog, caller: Caller, plan, races: readonly Race[]) {
  const outcomes = await amid(run, caller.client, races, async () => {
    const started = [];
    for (const each of plan) {
      if (each.visitsAnother) started.push(visitAnother(caller, known.plain.last + started.length));
      started.push(appendOne(run, known, caller, each));
      run.spawn(Promise.all(started));
      if (each.pauseMs > 0) await caller.sleep(each.pauseMs);
    }
    const earlier = (await Promise.all(started)).filter((outcome) => outcome !== undefined);
    if (plan[0].visitsAnother) await visitAnother(caller, known.plain.last);
    return [...earlier, await appendOne(run, known, caller, { length: 0, limit: null })];
  });
  await known.learn();
  let previous = 0;
  for (const { value, index, error, settled } of outcomes) {
    known.pending.delete(value);
    const found = known.plain.entries.findIndex((entry) => entry.value === value);
    const outcome = (await settled)?.outcome;
    if (outcome !== undefined && !(outcome === "forgotten" && run.hasFaults))
      assert.equal(outcome, found < 0 ? "not-applied" : "applied", `${value.slice(0, 8)} is settled wrongly`);
    if (error?.outcome === "unknown") run.hit(found < 0 ? "unknown append is absent" : "unknown append is in the log");
    else assert.equal(found, index ?? -1, `the append of ${value.slice(0, 8)} has ended with ${index ?? error}`);
    assert.ok(found < 0 || found > previous, `entry ${found} has overtaken entry ${previous} of its connection`);
    previous = Math.max(previous, found);
  }
  await repeatKeyed(
    run,
    known,
    outcomes.filter(({ idempotencyKey, value }) => idempotencyKey && value.length < TOO_LARGE),
  );
}

/** Another client repeats the appends at once, each twice. Each value must then be in the log once. */
async function repeatKeyed(run: Run, known: KnownLog, outcomes): Promise<void> {
  const indexOf = (wanted: string) => known.plain.entries.findIndex(({ value }) => value === wanted);
  for (const { value } of outcomes) if (indexOf(value) < 0) known.pending.add(value);
  const twice = [...outcomes, ...outcomes];
  const log = known.open(run.rival.client);
  const indexes = await Promise.all(twice.map(({ value, idempotencyKey }) => log.append(value, { idempotencyKey })));
  if (twice.length > 0) await known.learn();
  assert.deepEqual(
    indexes,
    twice.map(({ value }) => indexOf(value)),
  );
}

async function visitAnother({ client }: Caller, number: number): Promise<void> {
  await client.log(`other-${number % 5}`).append(null);
}

async function appendOne(run: Run, known: KnownLog, caller: Caller, { length, limit, limitMs = 0, condition = null }) {
  const [value, stop, beganMs] = [known.newValue(length), new AbortController(), run.world.nowMs];
  if (limit === "signal" && limitMs === 0) stop.abort();
  else if (limit === "signal") caller.client.process.clock.after(limitMs, () => stop.abort());
  const options = { timeout: { timeoutMs: limitMs }, signal: { signal: stop.signal } }[limit];
  const hasLimit = limit === "signal" || (limit === "timeout" && limitMs > 0);
  const idempotencyKey = condition === "key" ? value : undefined;
  const expectedEnd = condition === "end" ? known.plain.last : undefined;
  const { index, error } = await known
    .open(caller.client)
    .append(value, { ...options, idempotencyKey, ...(condition === "end" && { expectedEnd }) })
    .then(
      (index) => ({ index, error: undefined }),
      (error) => ({ index: undefined, error }),
    );
  const settled = error?.outcome === "unknown" ? caller.client.client.settle(error.request, { timeoutMs: 0 }) : null;
  if (settled !== null) run.spawn(settled);
  const outcome = { value, index, error, settled, idempotencyKey };
  if (expectedEnd !== undefined && error === undefined) assert.equal(index, expectedEnd + 1);
  if (error?.code === "REFUSED" && error.detail.last > expectedEnd) return outcome;
  const tookMs = run.world.nowMs - beganMs;
  if (hasLimit && !run.hasFaults) assertInTime(tookMs <= limitMs + OVERRUN_MS, `${tookMs} ms, not ${limitMs}`);
  if (limit === "signal" && limitMs === 0) assert.equal(error?.outcome, "not-applied");
  if (error === undefined || (length === TOO_LARGE && error.code === "TOO_LARGE")) return outcome;
  if (!hasLimit || !(limit === "signal" ? error.code === "ABORTED" : logWaitsOut(error))) throw error;
  return outcome;
}

export const floodCount = fc.constantFrom(APPENDED_ENTRIES_MAX, APPENDED_ENTRIES_MAX + 1);

/** Appends more entries at once than a command may have. */
export async function flood({ world }: Run, { client }: Caller, count: number): Promise<void> {
  // Smaller batches would only take long.
  if ("logs.batchBytesMax" in world.lowLimits) return;
  const log = client.log("flood");
  const expected = await log.end().then(({ index }) => Array.from({ length: count }, (_, at) => index + 1 + at));
  if (expected[0] === 1) assert.deepEqual(await Promise.all(expected.map((index) => log.append(index))), expected);
}
