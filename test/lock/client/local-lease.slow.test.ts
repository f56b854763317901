import assert from "node:assert/strict";
import { test } from "node:test";
import { type HeldLock, lock } from "@quorate/lock";
import * as fc from "fast-check";
import { LogOfOne, settled, TestCaller, want } from "../log-of-one.ts";
import { TestClock } from "../../test-clock.ts";
import { assertCoverage } from "../../seeded-random.ts";

const TTL_MS = 900;
/**
 * Rate of the log's clock relative to the client's. The log's runs 2 % fast and the client's 2 %
 * slow, the largest error that local leases allow for.
 */
const LOG_RATE = 1.02 / 0.98;

/**
 * Session 1 holds the lock, and session 2 waits for it. The log expires session 1 if it is not
 * renewed in time.
 */
class World {
  readonly log = new LogOfOne();
  readonly clock = new TestClock();
  readonly caller = new TestCaller(this.log, this.clock, 1, TTL_MS);
  held!: HeldLock;
  #expiresAtMs = TTL_MS;

  async start(): Promise<void> {
    this.held = await lock(this.caller, this.clock).acquire("a", { delayMs: 0 });
    this.log.acquire(2, 1, [want("a")]);
  }

  /** Advances log time only, and expires session 1 when it is due. */
  #logPasses(ms: number): void {
    this.log.advanceTo(this.log.logTimeMs + ms * LOG_RATE);
    if (this.log.logTimeMs < this.#expiresAtMs || !this.log.liveSessions.has(1)) return;
    this.log.endSessions(1);
  }

  async awake(ms: number): Promise<void> {
    this.#logPasses(ms);
    await this.clock.pass(ms);
  }

  /** Time passes without any timer or reading of a clock, as on a busy machine. */
  async busy(ms: number): Promise<void> {
    this.#logPasses(ms);
    this.clock.freeze(ms);
    await settled();
  }

  async sleep(ms: number): Promise<void> {
    this.#logPasses(ms);
    this.clock.sleep(ms);
    // After the sleep, the first timer fires 10 ms later at the earliest.
    await this.awake(10);
  }

  /** The host pauses this virtual machine, and the wall clock is corrected before any code runs. */
  async pause(ms: number): Promise<void> {
    this.#logPasses(ms);
    this.clock.step(ms);
    await settled();
  }

  async step(ms: number): Promise<void> {
    this.clock.step(ms);
    await settled();
  }

  /** Renews the session, with a latency of `ms` in each direction. */
  async renew(ms: number): Promise<void> {
    const sent = this.caller.lease.clock.read();
    await this.awake(ms);
    if (!this.log.liveSessions.has(1)) return this.caller.end();
    this.#expiresAtMs = this.log.logTimeMs + TTL_MS;
    await this.awake(ms);
    this.caller.renew(TTL_MS, sent);
    await settled();
  }

  /** Delays all confirmations of the lock until the next `answer`. */
  async silence(): Promise<void> {
    this.caller.heldBack.add("confirm");
  }

  async answer(): Promise<void> {
    this.caller.letGo();
    await settled();
  }

  believes(): boolean {
    try {
      this.held.assertHeld();
      return true;
    } catch {
      return false;
    }
  }
}

interface Event {
  readonly kind: "awake" | "busy" | "sleep" | "pause" | "step" | "renew" | "silence" | "answer";
  readonly ms: number;
}

function events(kinds: readonly Event["kind"][], msMax: number): fc.Arbitrary<Event> {
  return fc.record({ kind: fc.constantFrom(...kinds), ms: fc.integer({ min: 1, max: msMax }) });
}

const step = fc.record({
  kind: fc.constant("step" as const),
  ms: fc.constantFrom(25, -25, 300, -300, 20_000, -20_000, 3_600_000, -3_600_000),
});

test("a holder never believes in its lock after the log gave it to another, whatever happens to its clocks", async () => {
  let stillHeld = 0;
  await fc.assert(
    fc.property(
      fc.array(
        fc.oneof(
          events(["awake", "busy", "renew", "renew"], 300),
          events(["sleep", "pause"], 1000),
          events(["silence", "answer"], 1),
          step,
        ),
        { maxLength: 20 },
      ),
      async (history) => {
        const world = new World();
        await world.start();
        for (const { kind, ms } of history) {
          await world[kind](ms);
          if (!world.believes()) continue;
          assert.match(world.log.status(1, world.held.claim), /^held/);
          stillHeld += 1;
        }
      },
    ),
    { seed: 1, numRuns: 600 },
  );
  assertCoverage(stillHeld > 1000, `the lock was held after ${stillHeld} events only`);
});

test("clock steps and a busy machine never cost a lock whose session is renewed in time", async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(events(["busy", "awake"], 200), step), { maxLength: 20 }), async (history) => {
      const world = new World();
      await world.start();
      for (const { kind, ms } of history) {
        await world[kind](ms);
        await world.renew(20);
        assert.equal(world.held.state, "held");
        world.held.assertHeld();
      }
    }),
    { seed: 2, numRuns: 100 },
  );
});
