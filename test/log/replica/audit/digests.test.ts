import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DigestReport } from "@quorate/log";
import { Digests } from "../../../../packages/log/src/replica/audit/digests.ts";

function report(slot: number, digest: number): DigestReport {
  return { kind: "digest", slot, digest, revision: slot };
}

function digests(): Digests {
  const made = new Digests(8);
  for (let slot = 1; slot <= 5; slot++) made.recordDigest(slot, slot * 100);
  return made;
}

describe("digests", () => {
  it("A replica that two of three voters differ from must stop, from the last slot they agreed on.", () => {
    const own = digests();
    own.receive(2, report(2, 200), 5);
    own.receive(2, report(4, 1), 5);
    assert.equal(own.findDivergence([1, 2, 3]), null, "one against one is not settled yet");
    own.receive(3, report(4, 1), 5);
    assert.deepEqual(own.findDivergence([1, 2, 3]), { slotFrom: 3, slotTo: 4 });
  });

  it("A slot that is remembered no more says nothing.", () => {
    const own = digests();
    for (let slot = 6; slot <= 20; slot++) own.recordDigest(slot, slot);
    own.receive(2, report(3, 1), 20);
    assert.equal(own.differingPeerCount, 0);
  });

  it("A non-voter that differs stops nobody but itself.", () => {
    const own = digests();
    own.receive(4, report(3, 1), 5);
    assert.equal(own.findDivergence([1, 2, 3]), null);
  });
});

it("a divergence ends at the lowest slot that differs, and is forgotten once the peer agrees again", () => {
  const own = digests();
  for (const slot of [4, 2, 3]) own.receive(2, report(slot, 1), 5);
  assert.deepEqual([own.findDivergence([1, 2]), own.differingPeer], [{ slotFrom: 1, slotTo: 2 }, 2]);
  own.receive(3, report(1, 100), 5);
  assert.deepEqual(own.findDivergence([1, 2]), { slotFrom: 2, slotTo: 2 });
  own.receive(2, report(3, 300), 5);
  assert.equal(own.findDivergence([1, 2]), null);
  own.receive(2, report(5, 1), 5);
  assert.deepEqual(own.findDivergence([1, 2]), { slotFrom: 4, slotTo: 5 });
});

it("a report from ahead waits for its own slot, and counts once", () => {
  const own = digests();
  own.receive(2, report(7, 1), 5);
  for (const slot of [6, 7]) own.recordDigest(slot, 0);
  assert.equal(own.differingPeerCount, 1);
  own.receive(2, report(7, 0), 7);
  own.recordDigest(8, 0);
  assert.equal(own.differingPeerCount, 0);
});

it("a snapshot ends all differences, and the next one begins after it", () => {
  const own = digests();
  own.receive(2, report(3, 1), 5);
  own.reset(6, 600);
  assert.deepEqual([own.differingPeerCount, own.list(0, 9)], [0, [[6, 600]]]);
  for (const slot of [7, 8]) own.recordDigest(slot, 0);
  own.receive(2, report(8, 1), 8);
  assert.deepEqual(own.findDivergence([1, 2]), { slotFrom: 7, slotTo: 8 });
});

it("no digest is lost while the tables grow", () => {
  const own = new Digests(64);
  const all = Array.from({ length: 50 }, (_, index) => [index + 1, index + 100] as const);
  for (const [slot, digest] of all) own.recordDigest(slot, digest);
  assert.deepEqual(own.list(1, 50), all);
});
