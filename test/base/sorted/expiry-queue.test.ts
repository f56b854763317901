import assert from "node:assert/strict";
import { test } from "node:test";
import { ExpiryQueue } from "@quorate/base";
import * as fc from "fast-check";

type Operation =
  | readonly ["add", number]
  | readonly ["renew", number, number]
  | readonly ["end", number]
  | readonly ["take", number];

test("the earliest expiry and what is taken are those of a plain list, whatever was renewed or ended meanwhile", async () => {
  const operation: fc.Arbitrary<Operation> = fc.oneof(
    fc.tuple(fc.constant("add" as const), fc.nat(1000)),
    fc.tuple(fc.constant("renew" as const), fc.nat(), fc.nat(1000)),
    fc.tuple(fc.constant("end" as const), fc.nat()),
    fc.tuple(fc.constant("take" as const), fc.nat(300)),
  );
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 300 }), (operations) => {
      const expiresAt = new Map<number, number>();
      const queue = new ExpiryQueue((session) => expiresAt.get(session) ?? -1);
      const pick = (place: number): number | undefined => [...expiresAt.keys()][place % expiresAt.size];
      let lastSession = 0;
      let nowMs = 0;
      for (const [kind, first, second] of operations) {
        if (kind === "add") {
          expiresAt.set(++lastSession, nowMs + first);
          queue.add(lastSession, nowMs + first);
        } else if (kind === "take") {
          nowMs += first;
          const due = [...expiresAt].filter(([, atMs]) => atMs <= nowMs).map(([session]) => session);
          assert.deepEqual(queue.removeExpired(nowMs), due);
          for (const session of due) expiresAt.delete(session);
        } else {
          const session = pick(first);
          if (session === undefined) continue;
          if (kind === "renew") expiresAt.set(session, expiresAt.get(session)! + second);
          else {
            expiresAt.delete(session);
            queue.rebuildIfSparse(expiresAt.size);
          }
        }
        assert.equal(queue.earliestMs(), Math.min(Infinity, ...expiresAt.values()));
      }
    }),
    { seed: 1 },
  );
});

test("sessions that come and go leave nothing behind", () => {
  const alive = new Set<number>();
  const queue = new ExpiryQueue((session) => (alive.has(session) ? 1e9 + session : -1));
  for (let session = 1; session <= 10_000; session++) {
    alive.add(session);
    queue.add(session, 1e9 + session);
    alive.delete(session);
    queue.rebuildIfSparse(alive.size);
  }
  assert.ok(queue.size <= 64, `${queue.size} entries are left`);
});

test("sessions expire in the order of their times, in whatever order they were added", () => {
  const timeOf = (session: number) => (session * 17) % 41;
  const queue = new ExpiryQueue(timeOf);
  for (let session = 1; session <= 41; session++) queue.add(session, timeOf(session));
  for (let nowMs = 0; nowMs < 41; nowMs++) assert.deepEqual(queue.removeExpired(nowMs).map(timeOf), [nowMs]);
});
