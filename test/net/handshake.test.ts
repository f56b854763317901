import assert from "node:assert/strict";
import { test } from "node:test";
import { BadFrame } from "@quorate/net/codec";
import { checkClientHello, checkDisk, checkPeerHello, CloseCode, toRefusal } from "../../packages/net/src/handshake.ts";

const SELF = { cluster: "c", node: 1, credential: "secret" };

test("a peer needs the cluster and the secret, and must be the node that was dialled, or a known one", () => {
  for (const [changes, dialled, code] of [
    [{}, 0, undefined],
    [{ node: 9 }, 9, undefined],
    [{ node: 9 }, 0, CloseCode.wrongNode],
    [{}, 3, CloseCode.wrongNode],
    [{ node: 1 }, 0, CloseCode.wrongNode],
    [{ cluster: "" }, 0, CloseCode.wrongCluster],
    [{ credential: "secreT" }, 0, CloseCode.denied],
  ])
    assert.equal(checkPeerHello(SELF, { ...SELF, node: 2, ...changes }, dialled, (node) => node < 4)?.code, code);
});

test("a client needs the whole secret, and may leave out the cluster", () => {
  for (const [cluster, credential, code] of [
    ["c", "secret", undefined],
    ["", "secret", undefined],
    ["d", "secret", CloseCode.wrongCluster],
    ["c", "secret!", CloseCode.denied],
    ["c", "", CloseCode.denied],
  ])
    assert.equal(checkClientHello(SELF, { cluster, credential })?.code, code);
});

test("a disk is refused only if another known disk has the link, and it is not the member", () => {
  for (const [incarnation, linked, member, isRefused] of [
    [5, 0, 7, false],
    [0, 6, 7, false],
    [6, 6, 7, false],
    [7, 6, 7, false],
    [5, 6, 7, true],
  ])
    assert.equal(checkDisk({ node: 2, incarnation }, linked, member) !== null, isRefused);
});

test("only an invalid frame becomes a refusal, and a bug is thrown on", () => {
  assert.equal(toRefusal(new BadFrame("why", "version")).code, CloseCode.wrongVersion);
  assert.equal(toRefusal(new BadFrame("why")).code, CloseCode.badFrame);
  assert.throws(() => toRefusal(new RangeError("bug")), RangeError);
});
