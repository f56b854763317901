import assert from "node:assert/strict";
import { test } from "node:test";
import { createAfter } from "@quorate/base";

const DAY_MS = 24 * 3600 * 1000;
const PLATFORM_MS_MAX = 2 ** 31 - 1;

/** Timers that behave like those of the platform: one with too long a delay fires immediately. */
class PlatformTimers {
  nowMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly run: () => void }>();

  readonly start = (ms: number, run: () => void): (() => void) => {
    const timer = { atMs: this.nowMs + (ms > PLATFORM_MS_MAX ? 1 : ms), run };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  };

  get count(): number {
    return this.#timers.size;
  }

  pass(ms: number): void {
    const endMs = this.nowMs + ms;
    for (;;) {
      const next = [...this.#timers].sort((one, other) => one.atMs - other.atMs)[0];
      if (next === undefined || next.atMs > endMs) break;
      this.nowMs = next.atMs;
      this.#timers.delete(next);
      next.run();
    }
    this.nowMs = endMs;
  }
}

for (const days of [0, 1, 24, 25, 30, 49.8, 365]) {
  test(`a timer of ${days} days fires once, after ${days} days`, () => {
    const platform = new PlatformTimers();
    const firedMs: number[] = [];
    createAfter(platform.start)(days * DAY_MS, () => firedMs.push(platform.nowMs));
    platform.pass(400 * DAY_MS);
    assert.deepEqual(firedMs, [days * DAY_MS]);
  });
}

test("a long timer can be cancelled in each of its parts", () => {
  const platform = new PlatformTimers();
  const fail = (): void => assert.fail("it was cancelled");
  for (const afterDays of [0, 30, 60]) {
    const cancel = createAfter(platform.start)(70 * DAY_MS, fail);
    platform.pass(afterDays * DAY_MS);
    cancel();
    assert.equal(platform.count, 0);
  }
});

test("a timer of Infinity never fires and keeps nothing waiting", () => {
  const platform = new PlatformTimers();
  createAfter(platform.start)(Infinity, () => assert.fail("it fired"))();
  assert.equal(platform.count, 0);
});

test("the longest delay of the platform takes one of its timers, and Infinity takes none", () => {
  const delaysFor = (ms: number) => {
    const delays: number[] = [];
    createAfter((each) => (delays.push(each), () => undefined))(ms, () => undefined);
    return delays;
  };
  assert.deepEqual([PLATFORM_MS_MAX, Infinity].map(delaysFor), [[PLATFORM_MS_MAX], []]);
});
