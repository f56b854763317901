/** `oncePer`, called as cron does it: by a new process each time. Their wall clocks skip the time between. */
import assert from "node:assert/strict";
import { oncePer } from "../../../packages/sdk/src/recipes/index.ts";
import { type Conduct, workUntil } from "../harness/conduct.ts";
import { goesOn, type Scene, SESSION_TTL_MS, sleep, TAKEOVER_MS, type Work } from "./scene.ts";

const NAME = "periodic";
const PERIOD_MS = 600_000;
const MARGIN_MS = 0.1 * PERIOD_MS;
const DUE_MS = PERIOD_MS - MARGIN_MS;

type Fate = "succeeds" | "throws" | "dies" | "loses its lock" | "is revoked" | "is closed";

interface Call {
  readonly beganMs: number;
  /** How far the wall clock of its process is ahead. */
  readonly aheadMs: number;
  /** From then on, it has no lock. */
  freedMs: number;
  work?: Work;
  jobBeganMs?: number;
  /** Undefined if the outcome is unknown. */
  counts?: boolean;
}

export class Periods {
  readonly #scene: Scene;
  readonly #calls: Call[] = [];
  #aheadMs = 0;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async call(skippedMs: number, jobMs: number, fate: Fate, conduct: Conduct): Promise<void> {
    const scene = this.#scene;
    const client = scene.run.connect();
    client.process.clocks.jumpWallClock((this.#aheadMs += skippedMs));
    const call: Call = { beganMs: scene.nowMs, aheadMs: this.#aheadMs, freedMs: Infinity };
    const failure = new Error("the job has failed");
    const died = new Promise<[]>((resolve) => client.process.whenEnded(() => resolve([])));
    const isInterrupted = fate === "is revoked" || fate === "is closed";
    const job = async (signal: AbortSignal, { token }) => {
      this.#judgeRun(call);
      if (this.#calls.some(({ work }) => work?.hasEnded === false))
        scene.run.hit("a periodic job runs after one that has died");
      const work = { client, signal, hasEnded: false };
      Object.assign(call, {
        work,
        jobBeganMs: scene.nowMs,
        ...(fate !== "succeeds" && !isInterrupted && { counts: false }),
      });
      if (fate === "is revoked") await scene.admin.lock.forceRelease(NAME, { token, reason: "" });
      if (fate === "is closed") void client.close();
      await workUntil(sleep(client, isInterrupted ? SESSION_TTL_MS / 2 : jobMs), signal, conduct);
      if (signal.aborted) call.counts = false;
      if (fate === "dies") return new Promise<void>(() => client.process.end());
      work.hasEnded = true;
      if (fate === "throws") throw failure;
      if (conduct === "throws") signal.throwIfAborted();
      if (signal.aborted) scene.run.hit("a periodic job returns after its signal");
      if (fate === "loses its lock") await scene.admin.lock.forceRelease(NAME, { token, now: true, reason: "" });
    };
    this.#calls.push(call);
    const [outcome] = await Promise.race([Promise.allSettled([oncePer(client, NAME, PERIOD_MS, job)]), died]);
    const isShaken = scene.isShaken(scene.admin, call.beganMs);
    call.freedMs = outcome === undefined || isShaken || (isInterrupted && call.work) ? Infinity : scene.nowMs;
    if (outcome === undefined) return;
    const { value: hasRun, reason } = outcome;
    if (call.work) assert.notEqual(reason?.outcome, "not-applied", "the job has begun");
    if (hasRun) assert.equal((call.counts ??= call.work!.hasEnded), true, "a failed run counts");
    else if (hasRun === false)
      assert.ok(!call.work && (isShaken || this.#explainsRefusal(call)), "a due job does not run");
    else if (call.work && fate === "throws") assert.equal(reason, failure);
    else assert.ok(isShaken || ((fate === "loses its lock" || isInterrupted) && reason.code === "LOCK_LOST"), reason);
    await client.close();
  }

  /** Each call comes as early as the margin allows, if the run before it was on time. */
  async callEarly(conduct: Conduct): Promise<void> {
    for (let count = 0; count < 5; count++) await this.call(DUE_MS + 5_000, 0, "succeeds", conduct);
  }

  #judgeRun(call: Call): void {
    for (const { work } of this.#calls) assert.ok(work === undefined || !goesOn(work), "two runs overlap");
    const runs = this.#calls.filter(({ counts }) => counts).toSorted((a, b) => b.jobBeganMs! - a.jobBeganMs!);
    for (const [index, { beganMs, aheadMs }] of runs.entries()) {
      const passedMs = this.#scene.nowMs + call.aheadMs - beganMs - aheadMs;
      assert.ok(passedMs >= DUE_MS, "a job runs twice in a period");
      // That run may have been late, and this one may be early.
      assert.ok(passedMs >= (index + 1) * PERIOD_MS - 2 * MARGIN_MS, "the margin adds up");
    }
  }

  #explainsRefusal(call: Call): boolean {
    const runs = this.#calls.filter(({ counts, work }) => counts !== false && work !== undefined);
    // Any run but the first may have used the margin already.
    const dueMs = runs.length > 1 ? PERIOD_MS : DUE_MS;
    const isRecent = ({ counts, jobBeganMs, aheadMs }: Call) =>
      counts !== false && call.beganMs + call.aheadMs - jobBeganMs! - aheadMs < dueMs;
    const isCalm = !this.#scene.isShaken(this.#scene.admin, call.beganMs - TAKEOVER_MS);
    const mayHaveLock = ({ freedMs, beganMs }: Call) =>
      Math.min(freedMs, isCalm ? beganMs + 2 * TAKEOVER_MS : Infinity) >= call.beganMs;
    return this.#calls.some((other) => other !== call && (isRecent(other) || mayHaveLock(other)));
  }
}
