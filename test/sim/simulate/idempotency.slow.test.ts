import assert from "node:assert/strict";
import { test } from "node:test";
import { fromReducer, keyed, QuorateError, watchQuery } from "quorate";
import { findFailure } from "quorate/sim";
import { IS_ABRIDGED, releaseTest } from "../../abridged.ts";

const reducer = { version: 1, initial: 0, apply: (sum: number, add: number) => [sum + add, sum + add] };
const counter = fromReducer({ name: "counter", ...reducer });
const counters = keyed(fromReducer({ name: "counters", ...reducer }));

releaseTest(
  "a client that repeats its calls with an idempotency key counts each once, under the default faults",
  async () => {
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
    const { failure } = await findFailure({ ...options, machines: [counter, counters], clients });
    assert.equal(failure, null, failure?.text);
  },
);

test("named commands meet the faults of calls, and their appends arrive once and in order", async () => {
  const till = fromReducer({
    name: "till",
    version: 1,
    initial: 0,
    effects: true,
    commands: {
      ring(count, _argument, _at, room) {
        room.append("rings", count + 1);
        return [count + 1, count + 1];
      },
    },
    queries: { count: (count) => count },
  });
  let followed = 0;
  const ringer =
    (options) =>
    async (q, { isLoaded }) => {
      const { ring, count } = q.machine(till);
      for await (const rings of watchQuery(count)) if (rings >= 0) break;
      for (let number = 1; isLoaded() && number <= 50; number++) {
        const send = () =>
          ring(undefined, options(number)).catch((error) =>
            error instanceof QuorateError ? send() : Promise.reject(error),
          );
        assert.equal(await send(), number, "rang twice");
      }
    };
  const follower = async (q, { isLoaded, sleep }) => {
    while (isLoaded()) {
      const entries = await q
        .log("rings")
        .read({ after: 0 })
        .catch((error) => (error instanceof QuorateError ? [] : Promise.reject(error)));
      for (const { index, value } of entries) assert.equal(value, index);
      followed = Math.max(followed, entries.length);
      await sleep(300);
    }
  };
  const options = { machines: [till], seconds: 3, shrinkSeconds: 0, print: () => undefined };
  const withKeys = await findFailure({
    ...options,
    seeds: IS_ABRIDGED ? 1 : 2,
    clients: [ringer((number) => ({ idempotencyKey: `${number}` })), follower],
  });
  assert.equal(withKeys.failure, null, withKeys.failure?.text);
  assert.ok(followed > 0);
  const unkeyed = await findFailure({ ...options, faults: ["lost-reply"], clients: [ringer(() => ({}))] });
  assert.match(unkeyed.failure.text, /till\.ring\(.*unknown/u);
});
