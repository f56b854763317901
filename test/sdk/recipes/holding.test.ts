import assert from "node:assert/strict";
import { test } from "node:test";
import { type Code, QuorateError } from "@quorate/base";
import type { HeldLock, LockClient } from "quorate";
import { whileHolding } from "../../../packages/sdk/src/recipes/holding.ts";
import { FakeLock } from "./fake-lock.ts";

/** Runs `work` under one lock after the other, and returns all of them. */
async function holding(
  work: (stop: AbortSignal, lock: FakeLock, term: number) => Promise<void>,
  signal: AbortSignal = new AbortController().signal,
): Promise<readonly FakeLock[]> {
  const locks: FakeLock[] = [];
  const acquire = (): Promise<HeldLock> => {
    locks.push(new FakeLock());
    return Promise.resolve(locks.at(-1) as unknown as HeldLock);
  };
  await whileHolding({ lock: { acquire } } as never, "demo", signal, (stop) => work(stop, locks.at(-1)!, locks.length));
  return locks;
}

for (const state of ["jeopardy", "lost"] as const) {
  test(`work stops when its lock is in the state ${state}, and runs again under the next one`, async () => {
    const locks = await holding((stop, lock, term) => {
      assert.equal(stop.aborted, false);
      if (term === 1) lock.become(state);
      assert.equal(stop.aborted, term === 1);
      stop.throwIfAborted();
      return Promise.resolve();
    });
    assert.deepEqual(
      locks.map((lock) => lock.state),
      ["released", "released"],
    );
  });
}

test("work whose lock was lost while no timer could run counts as interrupted", async () => {
  const locks = await holding((_, lock, term) => {
    // No listener is called, as in a process that is busy.
    if (term === 1) lock.state = "lost";
    return Promise.resolve();
  });
  assert.equal(locks.length, 2);
});

test("a fault in the work is thrown, even if the work had to stop", async () => {
  const faulty = holding((_, lock) => {
    lock.become("lost");
    throw new RangeError("a fault");
  });
  await assert.rejects(faulty, RangeError);
});

/**
 * Acquires locks from a cluster that first answers with the errors `codes`, one at a time. Every
 * node refuses the client, not only its requests.
 */
async function acquireAfter(codes: readonly (Code | null)[]): Promise<number> {
  const answers = codes.map((code) =>
    code === null
      ? null
      : new QuorateError(code, "a refusal", {
          outcome: "not-applied",
          detail: { refused: "client", served: "earlier" },
        }),
  );
  let acquired = 0;
  const acquire = (): Promise<HeldLock> => {
    const error = answers.shift() ?? null;
    return error === null ? Promise.resolve(new FakeLock() as unknown as HeldLock) : Promise.reject(error);
  };
  await whileHolding({ lock: { acquire } } as never, "demo", new AbortController().signal, (_, held) => {
    acquired += 1;
    // Each lock is lost, until the cluster has given all its answers.
    if (answers.length > 0) (held as unknown as FakeLock).become("lost");
    return Promise.resolve();
  });
  return acquired;
}

test("a client that the cluster has served before waits until its token is back", async () => {
  assert.equal(await acquireAfter([null, "DENIED", null]), 2);
  // The session ended while the client waited in the queue for its first lock.
  assert.equal(await acquireAfter(["SESSION_ENDED", "DENIED", null]), 1);
});

test("an error that no retry can mend ends the wait for the lock, and an abort ends it without an error", async () => {
  const refusal = new QuorateError("DENIED", "no right to this lock", { outcome: "not-applied" });
  const locks = { acquire: () => Promise.reject(refusal) } as unknown as LockClient;
  const work = (): Promise<void> => Promise.reject(new Error("not reached"));
  await assert.rejects(whileHolding({ lock: locks } as never, "demo", new AbortController().signal, work), refusal);
  assert.deepEqual(await holding(work, AbortSignal.abort()), []);
});
