import assert from "node:assert/strict";
import { test } from "node:test";
import { fromReducer, keyed, watchQuery } from "quorate";
import { findFailure } from "quorate/sim";
import { repeat } from "../user-bugs/common.ts";

const reducer = {
  version: 1,
  initial: 0,
  apply: (count) => [count + 1, null],
  query: (count, divisor) => Math.floor(count / divisor),
};
const counter = fromReducer({ name: "counter", ...reducer });
const counters = keyed(fromReducer({ name: "counters", ...reducer }));

test("under faults, a followed query neither repeats an answer nor goes back, and reaches each write", async () => {
  let answers = 0;
  const clientOf =
    (targetOf) =>
    async (q, { isLoaded }) => {
      const target = targetOf(q);
      const watch = watchQuery(target, 2)[Symbol.asyncIterator]();
      let last = -1;
      const step = async () => {
        await target.call(null);
        for (const present = await target.read(2); last < present; answers++) {
          const { value } = await watch.next();
          assert.ok(value > last, `${value} follows ${last}`);
          last = value;
        }
      };
      await repeat(isLoaded, step, 100);
      await watch.return();
    };
  const { failure } = await findFailure({
    machines: [counter, counters],
    clients: [clientOf((q) => q.machine(counter)), clientOf((q) => q.keyed(counters).at("a"))],
    seed: 1,
    seeds: 2,
    shrinkSeconds: 0,
    print: () => undefined,
  });
  assert.equal(failure, null, failure?.text);
  assert.ok(answers > 20, `only ${answers} answers`);
});
