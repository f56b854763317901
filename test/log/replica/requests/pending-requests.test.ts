import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { QuorateError } from "@quorate/base";
import type { Settlement } from "@quorate/machine";
import { CallbackQueue } from "../../../../packages/log/src/replica/context/callback-queue.ts";
import { PendingRequests } from "../../../../packages/log/src/replica/requests/pending-requests.ts";

const BYTES = new Uint8Array([1]);

function settlement(error: Settlement["error"] = ""): Settlement {
  return { error, bytes: BYTES, revision: 5, logTimeMs: 6 };
}

function made(): {
  readonly answers: CallbackQueue;
  readonly replies: PendingRequests;
  readonly told: string[];
  tell(name: string): (error: QuorateError | null) => void;
} {
  const answers = new CallbackQueue(() => undefined);
  const told: string[] = [];
  return {
    answers,
    replies: new PendingRequests(answers),
    told,
    tell: (name) => (error) => {
      told.push(error === null ? name : `${name} ${error.code} ${error.outcome}`);
    },
  };
}

describe("replies", () => {
  it("What the log refused is an error with the log's word on its outcome.", () => {
    const { answers, replies, told, tell } = made();
    replies.add({ session: 3, number: 1 }, 0, "m", BYTES, tell("burnt"));
    replies.add({ session: 3, number: 2 }, 0, "m", BYTES, tell("fault"));
    replies.add({ session: 4, number: 1 }, 0, "m", BYTES, tell("ended"));
    replies.settle({ session: 3, number: 1 }, settlement("BURNT"));
    replies.settle({ session: 3, number: 2 }, settlement("MACHINE_FAULT"));
    replies.settle({ session: 4, number: 1 }, settlement("SESSION_ENDED"));
    answers.flush();
    assert.deepEqual(told, ["burnt BURNT not-applied", "fault MACHINE_FAULT applied", "ended SESSION_ENDED unknown"]);
  });

  it("A request releases no result of a request that is still pending.", () => {
    const { replies, tell } = made();
    const add = (number: number, releasedTo: number, session = 3): number =>
      replies.add({ session, number }, releasedTo, "m", BYTES, tell("")).releasedTo;
    assert.equal(add(12, 9), 9);
    assert.equal(add(11, 9), 9);
    assert.equal(add(13, 12), 10, "request 11 is the lowest pending one");
    assert.equal(add(14, 13, 4), 13, "another session has no pending request");
    replies.settle({ session: 3, number: 12 }, settlement());
    assert.equal(add(15, 14), 10);
    replies.settle({ session: 3, number: 11 }, settlement());
    assert.equal(add(16, 12), 12, "a client releases what it has received");
    assert.equal(add(17, 16), 12);
    for (const number of [13, 15, 16, 17]) replies.settle({ session: 3, number }, settlement());
    assert.equal(add(18, 17), 17);
  });

  it("A request that is settled before an earlier one does not stop later ones.", () => {
    const { replies, tell } = made();
    for (const number of [2, 1]) replies.add({ session: 3, number }, 0, "m", BYTES, tell(""));
    replies.settle({ session: 3, number: 1 }, settlement());
    assert.equal(replies.add({ session: 3, number: 3 }, 1, "m", BYTES, tell("")).releasedTo, 1);
  });
});

it("a request that has its result is not refused afterwards", () => {
  const { answers, replies, told, tell } = made();
  const pending = replies.add({ session: 3, number: 1 }, 0, "m", BYTES, tell("once"));
  replies.settle(pending.request, settlement());
  replies.refuse(pending, new QuorateError("NO_LEADER", "", { outcome: "unknown" }));
  answers.flush();
  assert.deepEqual([told, replies.count], [["once"], 0]);
});
