import assert from "node:assert/strict";
import { test } from "node:test";
import { keyedFraction } from "@quorate/client";
import { RequestQueue } from "../../packages/client/src/requests/request-queue.ts";

test("requests leave in the order of their arrival, whichever of them end while they wait", () => {
  const queue = new RequestQueue();
  const model: { isOver: boolean }[] = [];
  for (let step = 0; step < 1000; step++) {
    const choice = keyedFraction(1, step);
    if (model.length === 0 || choice < 0.45) {
      model.push({ isOver: false });
      queue.add(model.at(-1));
    } else if (choice < 0.75) {
      model.shift();
      queue.removeFirst();
    } else {
      model.splice(step % model.length, 1)[0]!.isOver = true;
      queue.removeEnded();
    }
    assert.ok(queue.first === model[0] && queue.size === model.length, `step ${step}`);
  }
});
