import assert from "node:assert/strict";
import { test } from "node:test";
import { fromReducer, keyed, QuorateError } from "quorate";
import { simulate } from "quorate/sim";

const reducer = { version: 1, initial: 0, apply: (sum: number, add: number) => [sum + add, sum + add] };
const counter = fromReducer({ name: "counter", ...reducer });
const counters = keyed(fromReducer({ name: "counters", ...reducer }));

test("a client that repeats its calls with an idempotency key counts each once, under the default faults", async () => {
  const count =
    (targetOf) =>
    async (q, { isLoaded }) => {
      // After a crash, the client begins again at its first key.
      for (let number = 1; isLoaded() && number <= 50;) {
        try {
          assert.equal(await targetOf(q).call(1, { idempotencyKey: `call ${number}`, timeoutMs: 500 }), number);
          number++;
        } catch (error) {
          if (!(error instanceof QuorateError) || error.code === "REFUSED") throw error;
        }
      }
    };
  const clients = [count((q) => q.machine(counter)), count((q) => q.keyed(counters).at("a"))];
  const options = { seeds: 2, seconds: 3, shrinkSeconds: 0, print: () => undefined };
  const { failure } = await simulate({ ...options, machines: [counter, counters], clients });
  assert.equal(failure, null, failure?.text);
});
