import assert from "node:assert/strict";
import { test } from "node:test";
import { WatchPuller } from "../../../packages/net/src/server/watch-puller.ts";

test("a turn pulls each client once, up to its limit, and those that were left out go first in the next", () => {
  for (const [bytes, expected] of [
    [5, ["ab", "ca"]],
    [1, ["abc", "a"]],
  ]) {
    const turns = [];
    const puller = new WatchPuller({ endOfTurn: (run) => turns.push(run) }, 10);
    let pulled = "";
    const clients = ["a", "b", "c"].map((name) => ({
      pull() {
        pulled += name;
        if (pulled === "a") puller.add(this);
        return bytes;
      },
    }));
    for (const client of clients) puller.add(client);
    const endTurn = () => {
      const before = pulled.length;
      assert.equal(turns.length, 1);
      turns.pop()();
      return pulled.slice(before);
    };
    assert.deepEqual([[endTurn(), endTurn()], turns], [expected, []]);
  }
});
