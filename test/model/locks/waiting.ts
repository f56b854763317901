/** Judges what is promised to waiters: a fair share of a hot lock, and their whole time. Each check has clients of its own. */
import assert from "node:assert/strict";
import { Caller } from "../harness/run.ts";
import type { Acquisition, Context } from "./acquisition.ts";

/** Ample for a few round trips, while the cluster has no fault. */
const MARGIN_MS = 60;
/** A lock is asked for twice as often as it can pass on. */
const CONTEST = { count: 30, gapMs: 25, holdMs: 50, timeoutMs: 200 };
const PASS_ON = { name: "l/passed", rounds: 3, gapMs: 6 };

type Acquire = (caller: Caller, name: string, options: { holdMs: number; timeoutMs: number }) => Acquisition;

export class Waiting {
  readonly #context: Context;
  readonly #acquire: Acquire;

  constructor(context: Context, acquire: Acquire) {
    this.#context = context;
    this.#acquire = acquire;
  }

  /** One client asks for a hot lock as often as its rivals together. Nobody may overtake a waiter that still has time. */
  async compete(name: string, rivalCount: number): Promise<void> {
    const { run, patience } = this.#context;
    const { count, gapMs, holdMs, timeoutMs } = CONTEST;
    const beganMs = run.world.nowMs;
    const [server, ...rivals] = await this.#connect(1 + rivalCount);
    const waiters: Acquisition[] = [];
    for (let index = 0; index < count; index++) {
      const isServer = index % 2 === 0;
      const caller = isServer ? server! : rivals[(index >> 1) % rivalCount]!;
      waiters.push(this.#acquire(caller, name, { holdMs, timeoutMs: isServer ? timeoutMs : timeoutMs + index }));
      await run.world.sleep(gapMs);
    }
    await this.#end(waiters);
    if (patience.wasTroubled(null, beganMs)) return;
    for (const loser of waiters.filter(({ held, wasRefused }) => held === null && !wasRefused)) {
      run.hit("clients compete for a lock that cannot serve them all");
      assert.notEqual(loser.outcome, null, `${loser.what} gets no place in the queue`);
      const overtakes = (other: Acquisition): boolean =>
        other.beganMs > loser.beganMs + MARGIN_MS && other.grantedAtMs < loser.deadlineMs - MARGIN_MS;
      assert.equal(waiters.find(overtakes)?.what, undefined, `${loser.what} is overtaken`);
    }
  }

  /**
   * Each wish is made again and again (lock rules 5 and 6). The lock requests of a client must be queued in the order of its
   * calls.
   */
  async passOn(wishes: readonly Parameters<Acquire>[2][], clientCount: number): Promise<void> {
    const { run, patience, states } = this.#context;
    const [beganMs, firstState] = [run.world.nowMs, states.length];
    const callers = await this.#connect(clientCount);
    const stops = [
      run.cluster.whenReached("lock-request-deferred", () => run.hit("a lock request is deferred")),
      run.cluster.whenReached("grant-in-reply", () => run.hit("a reply reports a later grant")),
    ];
    const all: Acquisition[] = [];
    for (let round = 0; round < PASS_ON.rounds; round++) {
      wishes.forEach((wish, index) => all.push(this.#acquire(callers[index % clientCount]!, PASS_ON.name, wish)));
      await run.world.sleep(PASS_ON.gapMs);
    }
    await this.#end(all);
    for (const stop of stops) stop();
    if (patience.wasTroubled(null, beganMs)) return;
    const sessions = new Set(all.map(({ session }) => session));
    for (const { lockRequests } of states.slice(firstState)) {
      for (const session of sessions) {
        const numbers = lockRequests.filter((each) => each.session === session).map(({ claim }) => claim);
        const isInOrder = numbers.every((number, index) => index === 0 || numbers[index - 1]! < number);
        assert.ok(isInOrder, `session ${session} has queued its lock requests as ${numbers.join()}`);
      }
    }
  }

  /** One slow reply must not make a waiter leave early (lock rule 4), whether or not its session knows a quicker one. */
  async waitAfterStall(name: string, isFirstCommand: boolean): Promise<void> {
    const { run, patience } = this.#context;
    const beganMs = run.world.nowMs;
    const callers = await this.#connect(isFirstCommand ? 2 : 1);
    const caller = callers.at(-1)!;
    const holding = this.#acquire(callers[0]!, name, { holdMs: 900, timeoutMs: 200 });
    await run.world.sleep(20);
    const waiter = this.#acquire(caller, name, { holdMs: 0, timeoutMs: 800 });
    await run.world.sleep(0.01);
    caller.client.process.stop();
    await run.world.sleep(150);
    caller.client.process.resume();
    await run.world.sleep(waiter.deadlineMs - MARGIN_MS - run.world.nowMs);
    const hasLeft = waiter.wasWithdrawn && waiter.held === null;
    assert.ok(!hasLeft || patience.wasTroubled(null, beganMs), `${waiter.what} leaves its queue early`);
    await this.#end([holding, waiter]);
  }

  async #connect(count: number): Promise<Caller[]> {
    const callers = Array.from({ length: count }, () => new Caller(this.#context.run.connect()));
    for (const caller of callers) this.#context.patience.guests.add(caller);
    await Promise.all(callers.map(({ client }) => client.client.session({ timeoutMs: 0 })));
    return callers;
  }

  async #end(acquisitions: readonly Acquisition[]): Promise<void> {
    while (!acquisitions.every(({ isOver }) => isOver)) await this.#context.run.world.sleep(20);
    for (const caller of new Set(acquisitions.map((each) => each.caller))) {
      caller.isClosed = true;
      await caller.client.close();
      this.#context.patience.guests.delete(caller);
    }
  }
}
