import assert from "node:assert/strict";
import { it } from "node:test";
import { compose, fromReducer } from "@quorate/machine";
import { MemoryCluster, type Word, type WordCommand, wordsDefinition } from "../memory-cluster.ts";

it("a thrown value that cannot be inspected is an ordinary fault", () => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const values: readonly unknown[] = [
    proxy,
    Object.defineProperty(new Error("sold out"), "cause", { get: () => assert.fail("a getter") }),
    Object.assign(new RangeError("sold out"), { message: Symbol("sold out") }),
  ];
  const throwing = fromReducer<readonly Word[], WordCommand, number>({
    ...wordsDefinition,
    apply: (_state, [, index]) => {
      throw values[Number(index)];
    },
  });
  const cluster = new MemoryCluster({ nodes: 1, machine: () => compose([throwing]) });
  cluster.startAll();
  cluster.awaitLeader();
  const client = cluster.client().open();
  for (const index of values.keys()) assert.throws(() => client.appended(String(index)), { code: "MACHINE_FAULT" });
  assert.deepEqual(cluster.words(1), []);
});
