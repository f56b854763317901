import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { SnapshotRequests } from "../../../../packages/log/src/replica/requests/snapshot-requests.ts";

type Done = (error: QuorateError | null, chunk?: unknown) => void;

test("each request for a snapshot is answered once, by a recent enough snapshot or an error, and then forgotten", () => {
  const store = { head: { slot: 10, revision: 10 } };
  const requests = new SnapshotRequests({
    group: 1,
    limits: { staleWaitMs: 1_000 },
    callbacks: { refuse: (done: Done, error: QuorateError) => done(error) },
    store,
    snapshotSender: {
      readPart: (_group: number, slot: number, _position: number, done: Done) => done(null, { slot }),
    },
  } as never);
  const answers: string[] = [];
  const add = (revision: number): void =>
    requests.add(revision, 0, 0, (error, chunk) => answers.push(`${revision}: ${error?.code ?? chunk.slot}`));
  const answerAt = (nowMs: number): string[] => {
    requests.answer(20, nowMs);
    return answers.splice(0);
  };

  for (const revision of [10, 20, 21]) add(revision);
  assert.deepEqual(answerAt(0), ["10: 10"]);
  assert.deepEqual([requests.needsCheckpoint(19), requests.needsCheckpoint(20)], [false, true]);
  assert.deepEqual(answerAt(999), []);
  assert.deepEqual(answerAt(1_000), ["21: TOO_STALE"]);
  store.head = { slot: 20, revision: 20 };
  assert.equal(requests.needsCheckpoint(20), false);
  assert.deepEqual([answerAt(5_000), requests.hasWaiting], [["20: 20"], false]);

  add(30);
  requests.refuseAll(new QuorateError("DISK_FULL", "the checkpoint has failed", { outcome: "not-applied" }));
  assert.deepEqual([answerAt(6_000), requests.hasWaiting], [["30: DISK_FULL"], false]);
});
