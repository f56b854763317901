/** `whileLeader`: one process leads at a time, and one does as long as there are candidates. */
import assert from "node:assert/strict";
import { QuorateError } from "@quorate/base";
import { whileLeader } from "../../../packages/sdk/src/recipes/index.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import { goesOn, type Scene, sleep, TAKEOVER_MS, type Work } from "./scene.ts";

const NAME = "leader";
/** Work ends this long after its signal. */
const WIND_DOWN_MS = 60;
/** Work that ignores its signal takes at most this long. */
const STUBBORN_MS = 700;

interface Candidate {
  readonly client: VirtualClient;
  readonly stop: AbortController;
  /** How long its work may outlast its signal. */
  readonly lingersMs: number;
  isOver: boolean;
}

export class Leaders {
  readonly #scene: Scene;
  readonly #candidates: Candidate[] = [];
  readonly #terms: (Work & { token: number; beganMs: number; isRevoked?: boolean })[] = [];

  constructor(scene: Scene) {
    this.#scene = scene;
    const isLed = () => this.#terms.some(goesOn) || this.#running.length === 0;
    // Dead candidates may be ahead in the queue, and a stalled one may have the lock.
    scene.patience.keep(null, "a candidate leads", isLed, 2 * TAKEOVER_MS);
  }

  get #running(): Candidate[] {
    return this.#candidates.filter(
      ({ client, stop, isOver }) => client.process.isRunning && !stop.signal.aborted && !isOver,
    );
  }

  /** @param exit - what the work does after `workMs`, or after its signal. */
  lead(
    client: VirtualClient,
    workMs: number,
    exit: "returns" | "throws" | "throws its signal" | "ignores its signal",
  ): void {
    const isStubborn = exit === "ignores its signal";
    const lingersMs = WIND_DOWN_MS + (isStubborn ? STUBBORN_MS : 0);
    const candidate = { client, stop: new AbortController(), lingersMs, isOver: false };
    const failure = new QuorateError("REFUSED", "a call of the work has failed", { outcome: "not-applied" });
    const terms = [];
    const work = async (signal: AbortSignal, { token }) => {
      const term = { client, signal, token, beganMs: this.#scene.nowMs, hasEnded: false };
      assert.ok(
        terms.every((each) => each.hasEnded && this.#mayBeLost(each)),
        "work is repeated without a loss",
      );
      assert.ok(!candidate.stop.signal.aborted && !signal.aborted, "work begins after its signal");
      this.#judgeBeginning(token);
      if (terms.length > 0) this.#scene.run.hit("a leader that has lost its lock leads again");
      if (this.#terms.at(-1)?.hasEnded === false) this.#scene.run.hit("a leader follows one whose work has not ended");
      for (const list of [terms, this.#terms]) list.push(term);
      await (isStubborn ? sleep(client, Math.min(workMs, STUBBORN_MS)) : sleep(client, workMs, signal));
      if (signal.aborted) {
        assert.ok(candidate.stop.signal.aborted || this.#mayBeLost(term), "work is stopped without a reason");
        await sleep(client, WIND_DOWN_MS);
      }
      Object.assign(term, { hasEnded: true, wasStopped: signal.aborted });
      if (exit === "throws") throw failure;
      if (exit === "throws its signal") signal.throwIfAborted();
    };
    const judgeEnd = ([{ reason }]) => {
      candidate.isOver = true;
      assert.notEqual(reason?.outcome, "not-applied", "the work has begun");
      assert.equal(reason?.cause ?? reason, exit === "throws" && terms.length > 0 ? failure : undefined);
      assert.ok(
        terms.every(({ hasEnded, signal }) => hasEnded && signal.aborted),
        "work outlives whileLeader",
      );
      const isFinished = reason !== undefined || terms.at(-1)?.wasStopped === false;
      assert.ok(isFinished || candidate.stop.signal.aborted, "whileLeader gives up");
    };
    this.#candidates.push(candidate);
    this.#scene.run.spawn(
      Promise.allSettled([whileLeader(client, NAME, work, { signal: candidate.stop.signal })]).then(judgeEnd),
    );
  }

  #judgeBeginning(token: number): void {
    for (const earlier of this.#terms) {
      assert.ok(earlier.token < token, "the token does not grow");
      assert.ok(earlier.hasEnded || (!goesOn(earlier) && this.#mayBeLost(earlier)), "two processes lead");
    }
  }

  #mayBeLost({ client, beganMs, isRevoked = false }): boolean {
    return isRevoked || this.#scene.isShaken(client, beganMs);
  }

  resign(client: VirtualClient): void {
    const candidate = this.#running.find((each) => each.client === client);
    if (candidate !== undefined) this.#stop(candidate);
  }

  /** An operator takes the lock away. */
  async depose(): Promise<void> {
    const term = this.#terms.at(-1);
    if (term === undefined) return;
    term.isRevoked = true;
    await this.#scene.admin.lock.forceRelease(NAME, { token: term.token, reason: "" });
    this.#scene.patience.expect(term.client, "revoked work stops", () => term.signal.aborted, 500);
  }

  async end(): Promise<void> {
    for (const candidate of this.#candidates) if (candidate.client.process.isAlive) this.#stop(candidate);
  }

  #stop(candidate: Candidate): void {
    candidate.stop.abort();
    this.#scene.patience.expect(candidate.client, "whileLeader ends", () => candidate.isOver, candidate.lingersMs);
  }
}
