import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryNetwork } from "@quorate/log";
import { TRANSPORT_CHECKS } from "@quorate/log/suite";
import { Turns } from "../turns.ts";

/** Runs a check on a network that loses the frames to each node for which `isLost` is true. */
function run(check, isLost, spoil = (_transport) => undefined) {
  const turns = new Turns();
  let frames = 0;
  const network = memoryNetwork((_from, to, _bytes, deliver) => {
    frames++;
    if (!isLost(to)) turns.endOfTurn(deliver);
  });
  const open = new Set();
  const transport = (node) => {
    const each = network.transport(node);
    const close = each.close.bind(each);
    open.add(node);
    each.close = () => {
      open.delete(node);
      close();
    };
    spoil(each);
    return each;
  };
  let outcome = "no end";
  check.run(
    { transport, runLater: (next) => turns.after(1, next) },
    (failure) => (outcome = failure?.message ?? "passed"),
  );
  turns.advance(3_000);
  return { outcome, open: [...open], frames };
}

const named = (words) => TRANSPORT_CHECKS.find(({ name }) => name.includes(words));

for (const check of TRANSPORT_CHECKS) {
  test(`a sound network passes without needless tries, and is left closed: ${check.name}`, () => {
    const { outcome, open, frames } = run(check, () => false);
    assert.deepEqual([outcome, open], ["passed", []]);
    assert.ok(frames < 10, String(frames));
  });

  test(`a network that delivers nothing is reported to done, not thrown: ${check.name}`, () => {
    assert.match(run(check, () => true).outcome, /^(?:nothing arrived|reached: )$/);
  });
}

test("a network that never reaches one node fails the suite, and the failure names those that were reached", () => {
  assert.equal(run(named("several nodes"), (to) => to === 3).outcome, "reached: 2");
});

test("a transport that cannot be closed twice fails the suite", () => {
  const closingOnce = (transport) => {
    const { close } = transport;
    transport.close = () => {
      transport.close = () => assert.fail("closed twice");
      close();
    };
  };
  assert.equal(run(named("closed again"), () => false, closingOnce).outcome, "closed twice");
});
