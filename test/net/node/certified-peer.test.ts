import assert from "node:assert/strict";
import { test } from "node:test";
import { CloseCode } from "@quorate/net";
import { encodePeerHello } from "@quorate/net/codec";
import { requireNodeCertificate } from "../../../packages/net/src/node/certified-peer.ts";
import { eventsInto, GARBAGE, ScriptedSocket } from "../scripted-socket.ts";

const HELLO = encodePeerHello({ cluster: "c", node: 2, incarnation: 1, credential: "" });

test("a peer's frames pass only if its certificate names the cluster and the node of its hello", () => {
  for (const [owner, first, passes] of [
    [{ cluster: "c", node: 2 }, HELLO, true],
    [{ cluster: "c", node: 3 }, HELLO, false],
    [{ cluster: "d", node: 2 }, HELLO, false],
    [null, HELLO, false],
    [{ cluster: "c", node: 2 }, GARBAGE, false],
  ]) {
    const [socket, log] = [new ScriptedSocket(), []];
    requireNodeCertificate(socket.make, () => owner)(eventsInto(log));
    socket.receive(first).receive(GARBAGE).end({ reason: "reset" });
    assert.deepEqual(
      [log, socket.ends],
      passes ? [["message", "message", "closed"], []] : [["closed"], [CloseCode.denied]],
    );
    assert.equal(log.end.reason, passes ? "reset" : socket.reason);
  }
});
