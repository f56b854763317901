import assert from "node:assert/strict";
import { test } from "node:test";
import { type Clock, CLOCK_LAG_MS_MAX, LeaseClock, type LeaseTime } from "@quorate/base";
import { CLOCK_PAUSE_MS_MAX } from "@quorate/paxos";
import * as fc from "fast-check";

/**
 * A machine in real time. Its clocks run at `rate`, and its program can be interrupted between any
 * two clock readings.
 */
class Machine implements Clock {
  /** Real time since the start. */
  realMs = 0;
  /** Real time that each of the next clock readings takes. Later readings take none. */
  readonly delays: number[] = [];
  #nowMs = 5_000;
  #wallMs = 1_700_000_000_000;
  #uptimeMs = 86_400_004;
  readonly #rate: number;

  constructor(rate = 1) {
    this.#rate = rate;
  }

  nowMs(): number {
    this.awake(this.delays.shift() ?? 0);
    return this.#nowMs;
  }

  wallMs(): number {
    this.awake(this.delays.shift() ?? 0);
    return Math.floor(this.#wallMs);
  }

  uptimeMs(): number {
    this.awake(this.delays.shift() ?? 0);
    return Math.floor(this.#uptimeMs / 10) * 10;
  }

  after(): () => void {
    throw new Error("a lease clock sets no timer");
  }

  endOfTurn(): void {
    throw new Error("a lease clock waits for no turn");
  }

  awake(ms: number): void {
    this.sleep(ms);
    this.#nowMs += ms * this.#rate;
  }

  sleep(ms: number): void {
    this.pause(ms);
    this.#uptimeMs += ms * this.#rate;
  }

  /** The host pauses this virtual machine, and corrects its wall clock immediately. */
  pause(ms: number): void {
    this.realMs += ms;
    this.#wallMs += ms * this.#rate;
  }

  step(ms: number): void {
    this.#wallMs += ms;
  }
}

const DRIFT = 0.02;

interface Event {
  readonly kind: "awake" | "sleep" | "pause" | "step" | "interrupt";
  readonly ms: number;
}

// Steps are multiples of 25 ms; sleeps and pauses are not. Otherwise a step back could hide a sleep
// from the wall clock exactly, and the lease clock would detect the sleep up to 10 ms later.
const awake = fc.record({ kind: fc.constant("awake" as const), ms: fc.double({ min: 0, max: 3_000, noNaN: true }) });
const step = fc.record({
  kind: fc.constant("step" as const),
  ms: fc.constantFrom(25, 300, 20_000, 3_600_000).chain((ms) => fc.constantFrom(ms, -ms)),
});
const interrupt = fc.record({ kind: fc.constant("interrupt" as const), ms: fc.integer({ min: 1, max: 300 }) });
const away = fc.record({
  kind: fc.constantFrom("sleep" as const, "pause" as const),
  ms: fc.constantFrom(0, 1, 11, 400, 40_000).map((count) => count * 25 + 12.5),
});

/**
 * Runs the events, and reads the clock after each. Passes every pair of readings to `compare`, with
 * bounds on the real time between them.
 */
function replay(
  events: readonly Event[],
  rate: number,
  compare: (earlier: LeaseTime, later: LeaseTime, realMsMin: number, realMsMax: number) => void,
): void {
  const machine = new Machine(rate);
  const clock = new LeaseClock(machine);
  const readings: { readonly fromMs: number; readonly time: LeaseTime; readonly toMs: number }[] = [];
  for (const { kind, ms } of events) {
    // An interrupt delays one of the next clock readings. `ms % 5` selects which one.
    if (kind === "interrupt") machine.delays.push(...Array<number>(ms % 5).fill(0), ms);
    else machine[kind](ms);
    const fromMs = machine.realMs;
    const time = clock.read();
    const toMs = machine.realMs;
    machine.delays.length = 0;
    for (const earlier of readings) compare(earlier.time, time, fromMs - earlier.toMs, toMs - earlier.fromMs);
    readings.push({ fromMs, time, toMs });
  }
}

test("lease time is never behind real time, whatever sleeps, pauses, clock steps and interrupts come in whatever order", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.oneof(awake, step, interrupt, away), { maxLength: 25 }),
      fc.double({ min: 1 - DRIFT, max: 1 + DRIFT, noNaN: true }),
      (events, rate) =>
        replay(events, rate, (earlier, later, realMsMin) => {
          const passedMs = later.elapsedMsMax - earlier.elapsedMsMax;
          assert.ok(passedMs >= realMsMin * rate - CLOCK_LAG_MS_MAX - 1e-3, `${passedMs} of ${realMsMin} ms`);
        }),
    ),
    { seed: 1, numRuns: 3000 },
  );
});

test("time is never taken for passed for certain that did not pass, whatever the wall clock shows", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(awake, step, interrupt, away), { maxLength: 25 }), (events) =>
      replay(events, 1, (earlier, later, _realMsMin, realMsMax) => {
        assert.ok(later.elapsedMsMin - earlier.elapsedMsMin <= realMsMax + 10 + 1e-3);
      }),
    ),
    { seed: 2, numRuns: 1000 },
  );
});

test("slow readings and a wall clock that is set back never make lease time run ahead", async () => {
  const back = step.map(({ kind, ms }) => ({ kind, ms: -Math.abs(ms) }));
  await fc.assert(
    fc.property(fc.array(fc.oneof(awake, back, interrupt), { maxLength: 25 }), (events) =>
      replay(events, 1, (earlier, later, _realMsMin, realMsMax) => {
        assert.ok(later.elapsedMsMax - earlier.elapsedMsMax <= realMsMax + 11 + 1e-3);
      }),
    ),
    { seed: 3, numRuns: 1000 },
  );
});

test("a wall clock that stands still, as a mocked one does, changes nothing", () => {
  const machine = new Machine();
  machine.wallMs = () => 0;
  const clock = new LeaseClock(machine);
  const first = clock.read();
  for (let count = 0; count < 1000; count++) {
    machine.awake(7);
    clock.read();
  }
  const last = clock.read();
  assert.ok(last.elapsedMsMax - first.elapsedMsMax <= 7000 + 10);
  machine.sleep(5000);
  machine.awake(10);
  assert.ok(clock.read().elapsedMsMin - last.elapsedMsMin >= 5010 - CLOCK_LAG_MS_MAX, "the uptime counts the sleep");
});

test("short sleeps add up and are found before they are longer than the bound in total", () => {
  const machine = new Machine();
  const clock = new LeaseClock(machine);
  const first = clock.read();
  for (let count = 0; count < 100; count++) {
    machine.awake(1);
    machine.sleep(3);
    assert.ok(clock.read().elapsedMsMax - first.elapsedMsMax >= machine.realMs - CLOCK_LAG_MS_MAX);
  }
});

test("the leases of leaders allow for what the lease clock can miss", () => {
  assert.ok(CLOCK_PAUSE_MS_MAX > CLOCK_LAG_MS_MAX);
});

/** A lease clock whose three clocks the test moves one by one. `step` returns whether the uptime was read. */
function createSteppedClock() {
  const time = { nowMs: 0, wallMs: 0, uptimeMs: 0, readingMs: 0 };
  let readings = 0;
  const clock = new LeaseClock({
    nowMs: () => time.nowMs,
    wallMs: () => time.wallMs,
    uptimeMs: () => (readings++, (time.nowMs += time.readingMs), (time.wallMs += time.readingMs), time.uptimeMs),
  });
  const step = (nowMs: number, wallMs = nowMs, uptimeMs = nowMs) => {
    const before = readings;
    Object.assign(time, {
      nowMs: time.nowMs + nowMs,
      wallMs: time.wallMs + wallMs,
      uptimeMs: time.uptimeMs + uptimeMs,
    });
    clock.read();
    return readings > before;
  };
  step(0);
  return { time, clock, step };
}

test("the uptime is read every 10 ms, and at once if the wall clock is ahead, or more than 4 ms behind", () => {
  const { step } = createSteppedClock();
  assert.deepEqual(
    [step(9), step(1), step(0), step(0, -4), step(0, -1), step(0, 5)],
    [false, true, false, false, true, true],
  );
});

test("after a reading that took more than 1 ms, the uptime is read again", () => {
  const readsAgain = (readingMs: number) => {
    const { time, step } = createSteppedClock();
    time.readingMs = readingMs;
    step(10);
    return step(0);
  };
  assert.deepEqual([1, 2].map(readsAgain), [false, true]);
});

test("a pause that only the wall clock counts is noticed, even after that clock was set back", () => {
  const { clock, step } = createSteppedClock();
  step(0, -60_000);
  step(0, 1_000);
  assert.deepEqual(clock.read(), { nowMs: 0, elapsedMsMin: 0, elapsedMsMax: 1_000 });
});

test("the lag does not add up over pauses that each follow a step back", () => {
  const machine = new Machine();
  const clock = new LeaseClock(machine);
  const first = clock.read();
  for (let round = 0; round < 100; round++) {
    machine.step(-25);
    clock.read();
    machine.pause(12.5);
    const lagMs = machine.realMs - (clock.read().elapsedMsMax - first.elapsedMsMax);
    assert.ok(lagMs <= CLOCK_LAG_MS_MAX, `${lagMs} ms behind in round ${round}`);
  }
});
