import assert from "node:assert/strict";
import { test } from "node:test";
import { encodePeerHello } from "@quorate/net/codec";
import { createPeerTransport } from "@quorate/net/node";
import { TestClock } from "../../test-clock.ts";
import { ignore, ScriptedSocket } from "../scripted-socket.ts";

test("cutting a node off breaks its open connections and all new ones, until it is connected again", () => {
  const peers = new Map([1, 2].map((node) => [node, `ws://127.0.0.1:${node}`]));
  // Node 2 dials nobody while no time passes.
  const transport = createPeerTransport({ cluster: "c", node: 2, peers, clock: new TestClock(), seed: 1 });
  transport.open(ignore, ignore);
  const accept = () => {
    const socket = new ScriptedSocket();
    transport.accept(socket.make);
    return socket;
  };
  const ended = accept().receive(encodePeerHello({ cluster: "c", node: 1, incarnation: 1, credential: "" }));
  ended.end();
  assert.equal(transport.status()[0]!.state, "waiting");
  const open = accept();
  transport.cutOff(true);
  const during = accept();
  transport.cutOff(false);
  assert.deepEqual([ended.ends, open.ends, during.ends, accept().ends], [[], ["terminated"], ["terminated"], []]);
});
