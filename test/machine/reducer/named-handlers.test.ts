import assert from "node:assert/strict";
import { test } from "node:test";
import { typed } from "@quorate/base";
import { fromReducer, machineAddress } from "@quorate/machine";
import { OneReducer } from "../one-reducer.ts";

const add = (sum, amount) => [sum + amount, sum + amount];
const counter = { name: "counter", version: 1, initial: 0, commands: { add } };
const secondVersion = { version: 2, versionMin: 1 };

test("a mistake in the named commands or queries fails the definition", () => {
  for (const [members, message] of [
    [{ commands: undefined }, /needs "commands" or "apply"/u],
    [{ commands: new (class {})() }, /plain object/u],
    [{ commands: { add: { run: add } } }, /"add" must be a function/u],
    [{ commands: { add: async () => [] } }, /"add" is an async function/u],
    // oxlint-disable-next-line unicorn/no-thenable -- this is the mistake
    [{ commands: { then: add } }, /its own "then"/u],
    [{ queries: { constructor: add } }, /its own "constructor"/u],
    [{ queries: { add } }, /"add" is a command and a query/u],
    [{ input: { ad: typed() } }, /"input" has "ad"/u],
    [{ input: { add: Number } }, /Standard Schema/u],
    [{ checkCommand: Number }, /Use "input"/u],
    [{ ...secondVersion, versionFor: () => 1 }, /Use "commandsSince"/u],
    [secondVersion, /commandsSince: \{ add: 1 \}/u],
    [{ ...secondVersion, commandsSince: { add: 3 } }, /integer from 1 to 2/u],
    [{ ...secondVersion, commandsSince: { add: 1, ad: 1 } }, /"commandsSince" has "ad"/u],
    [{ ...secondVersion, commandsSince: { add: 1 }, apply: add }, /"apply" needs "versionFor"/u],
  ] as [object, RegExp][])
    assert.throws(() => fromReducer({ ...counter, ...members }), { code: "BAD_OPTION", message });
});

for (const isKeyed of [false, true]) {
  test(`a ${isKeyed ? "keyed" : "plain"} machine goes from apply to named commands, and its query knows the version in force`, () => {
    const next = fromReducer({
      ...counter,
      ...secondVersion,
      apply: add,
      versionFor: () => 1,
      commandsSince: { add: 2 },
      upgrade: (euros) => 100 * euros,
      query: (sum, _question, { version }) => (version === 1 ? sum : sum / 100),
    });
    assert.deepEqual([machineAddress(next, 7), machineAddress(next, ["add", 7])], ["counter", "counter@2"]);
    const log = new OneReducer(next, { isKeyed, logVersion: 11 });
    log.call(7);
    assert.match(log.call(["add", 1]), /needs a newer version/u);
    assert.equal(log.read(), 7);
    log.activate("counter", 2);
    assert.equal(log.read(), 7);
    assert.equal(log.call(["add", 50]), 750);
  });
}
