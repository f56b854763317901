import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { assertSameImage, observeImage } from "../../../packages/quorate/src/machine-suite/observed-image.ts";
import { assertSame, observeBytes } from "../../../packages/quorate/src/machine-suite/observed.ts";

let outside = 0;
const bank = (apply, rest = {}) => fromReducer({ name: "bank", version: 1, initial: { cents: 0 }, apply, ...rest });
const leaking = bank((state, { kind }) => [kind === "rare" ? { cents: ++outside } : state, null]);
const command = (random) => ({ kind: random() < 0.1 ? "rare" : "usual" });

for (const { what, machine, keys, check = "the same steps", message } of [
  {
    what: "both results, and the last five steps",
    machine: bank((state, _command, at) => [state, { paid: at.revision > 20 ? ++outside : 0 }]),
    message: /is {paid: 1}, not {paid: 2}\nThe last steps, oldest first:(\n.*){5}sends {kind: "\w+"} → {paid: 1}$/,
  },
  {
    what: "the part of a long result that differs",
    machine: bank((state) => [state, { text: "x".repeat(500), id: ++outside }]),
    message: /differs: value.id is 1, not 2\n/,
  },
  {
    what: "an error on one side",
    machine: bank((state) => [state, ++outside === 1 ? assert.fail("overdrawn") : true]),
    message: /is an error \(.*overdrawn\), not true/,
  },
  {
    what: "the part of a state, and ends with the command that made it differ",
    machine: leaking,
    message: /revision \d+ differs: state.cents is \d+, not \d+\n[^]*sends {kind: "rare"} → null$/,
  },
  {
    what: "the room that differs",
    machine: keyed(leaking),
    message: /differs: rooms.[abc].state.cents is \d+, not \d+\n/,
  },
  {
    what: "a difference that a second run does not repeat",
    machine: bank((state) => [++outside === 1 ? { cents: 7 } : state, null]),
    message: /the image at the end differs: state.cents is 7, not 0/,
  },
  {
    what: "the query and both answers",
    machine: bank((state) => [state, null], { query: () => ++outside }),
    check: "a query",
    message: /the answer at revision 1 is 2, not 1\n[^]*query "balance"$/,
  },
  { what: "both events", machine: leaking, check: "watching", message: /is \[{cents: 1}\], not \[{cents: 3}\]/ },
  {
    what: "the events of a room",
    keys: ["a"],
    machine: keyed(leaking),
    check: "watching",
    message: /for the watch "a" .*cents/,
  },
]) {
  test(`a failure shows ${what}`, () => {
    outside = 0;
    const watch = machine.positions === undefined ? () => null : undefined;
    const checks = machineSuite(machine, { command, keys, query: () => "balance", watch });
    assert.throws(checks.find(({ name }) => name.startsWith(`bank: ${check}`)).run, { message });
  });
}

test("equal values with different bytes differ", () => {
  const observed = (...bytes: number[]) => observeBytes({ decode: decodeCbor }, Uint8Array.from(bytes));
  assert.throws(() => assertSame(observed(1), observed(0x18, 1), "it"), /both decode to 1, but .* are 01, not 1801/);
});

test("images of an unknown format are shown from their first difference, and their chunks count too", () => {
  const image = (...chunks: number[][]) =>
    observeImage(
      {},
      chunks.map((chunk) => Uint8Array.from(chunk)),
    );
  assert.throws(() => assertSameImage(image([1, 2, 3]), image([1, 2]), "it"), /from offset 2 are 03, not missing/);
  assert.throws(() => assertSameImage(image([1], [2]), image([1, 2]), "it"), /different chunks/);
});
