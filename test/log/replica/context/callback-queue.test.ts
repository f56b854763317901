import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CallbackQueue } from "../../../../packages/log/src/replica/context/callback-queue.ts";
import { Calls, nothing } from "../fakes.ts";

describe("answers", () => {
  it("What is answered while answers are told comes in the next turn, which is asked for.", () => {
    let wakes = 0;
    const answers = new CallbackQueue(() => {
      wakes += 1;
    });
    const told: string[] = [];
    answers.add(
      () => {
        told.push("first");
        answers.add(() => told.push("second"), null, undefined);
      },
      null,
      undefined,
    );
    assert.equal(wakes, 1);
    answers.flush();
    assert.deepEqual(told, ["first"]);
    assert.ok(wakes >= 2);
    answers.flush();
    assert.deepEqual(told, ["first", "second"]);
  });
});

it("only the first callback outside of a turn asks for a turn", () => {
  const calls = new Calls();
  const queue = new CallbackQueue(calls.of("wake"));
  const addTwo = (): number => {
    for (let count = 0; count < 2; count++) queue.add(nothing, null, undefined);
    queue.flush();
    return calls.take().length;
  };
  queue.isInTurn = true;
  assert.deepEqual([addTwo(), addTwo()], [0, 1]);
});
