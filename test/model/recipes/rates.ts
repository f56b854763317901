/** `rateLimiter`: no period has more grants than the limit, and nobody is refused or waits below it. */
import assert from "node:assert/strict";
import { rateLimiter } from "../../../packages/sdk/src/recipes/index.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import type { Scene } from "./scene.ts";

/** By name. One name is a prefix of the other. */
const LIMITS = { mail: { limit: 3, periodMs: 500 }, mails: { limit: 1, periodMs: 200 } };
/** A grant reaches a caller that has waited within this time, and has expired this long after its period. */
const LATE_MS = 100;

interface Call {
  readonly client: VirtualClient;
  readonly name: string;
  readonly waits: boolean;
  readonly stop: AbortController;
  beganMs: number;
  endedMs: number;
  /** Undefined if the outcome is unknown. */
  isGranted?: boolean | undefined;
}

export class Rates {
  readonly #scene: Scene;
  readonly #calls: Call[] = [];

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** Does not wait for the answer. */
  ask(client: VirtualClient, name: string, waits: boolean): void {
    const scene = this.#scene;
    const { limit, periodMs } = LIMITS[name];
    const call: Call = { client, name, waits, stop: new AbortController(), beganMs: scene.nowMs, endedMs: Infinity };
    const limiter = scene.run.cover("RateLimiter", rateLimiter(client, name, { limit, periodMs }));
    const answer = waits ? limiter.acquire({ signal: call.stop.signal }).then(() => true) : limiter.tryAcquire();
    const unlessAborted = (error) => {
      if (error.code !== "ABORTED" || !call.stop.signal.aborted) throw error;
    };
    this.#calls.push(call);
    scene.run.spawn(scene.unlessShaken(client, answer.catch(unlessAborted)).then((is) => this.#judge(call, is)));
    // Competing processes pause for up to a period.
    const mustWait = () => waits && this.#mayCount(name, scene.nowMs, call).length >= limit;
    scene.patience.keep(
      client,
      `an answer of ${name}`,
      () => call.endedMs < Infinity || mustWait(),
      waits ? periodMs : 0,
    );
  }

  giveUp(client: VirtualClient): void {
    this.#calls.find((each) => each.client === client && each.waits && each.endedMs === Infinity)?.stop.abort();
  }

  #judge(call: Call, isGranted: boolean | undefined): void {
    const { nowMs, patience } = this.#scene;
    const { client, name, waits, beganMs } = call;
    const { limit, periodMs } = LIMITS[name];
    Object.assign(call, { endedMs: nowMs, isGranted });
    if (isGranted === false) {
      const mayCount = this.#mayCount(name, beganMs, call, true);
      assert.ok(mayCount.length >= limit || this.#scene.isShaken(client, beganMs), `${name} refuses below its limit`);
    }
    if (!isGranted) return;
    if (waits && nowMs - beganMs >= periodMs)
      this.#scene.run.hit("a rate limiter grants after a whole period of waiting");
    const earlier = this.#calls.slice(0, this.#calls.indexOf(call)).filter((each) => each.name === name);
    const isOvertaken = (each: Call) =>
      each.client === client && each.waits && each.endedMs > nowMs && !each.stop.signal.aborted;
    this.#scene.run.world.time.after(0, () => assert.ok(!earlier.some(isOvertaken), `${name} serves out of order`));
    if (waits && !patience.wasTroubled(client, nowMs - LATE_MS)) call.beganMs = Math.max(beganMs, nowMs - LATE_MS);
    const inPeriod = this.#calls.filter(
      (each) => each.name === name && each.isGranted && each.beganMs > nowMs - periodMs,
    );
    const times = inPeriod.map((each) => `${each.client.owner} from ${each.beganMs} to ${each.endedMs}`);
    assert.ok(inPeriod.length <= limit, `${name} exceeds its limit: ${times.join(", ")}`);
  }

  /** Returns the other calls that may have a grant from `sinceMs` on. */
  #mayCount(name: string, sinceMs: number, own: Call, withOpen = false): Call[] {
    const counts = ({ endedMs, isGranted }: Call) =>
      isGranted !== false && (withOpen || endedMs < Infinity) && endedMs + LIMITS[name].periodMs + LATE_MS >= sinceMs;
    return this.#calls.filter((each) => each !== own && each.name === name && counts(each));
  }

  end(): void {
    for (const { stop } of this.#calls) stop.abort();
  }
}
