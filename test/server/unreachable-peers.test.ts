import assert from "node:assert/strict";
import { test } from "node:test";
import { createPeerTransportOver } from "@quorate/net";
import { CloseCode } from "../../packages/net/src/handshake.ts";
import type { SocketEnd } from "../../packages/net/src/socket.ts";
import { UnreachablePeers } from "../../packages/server/src/unreachable-peers.ts";
import { TestClock } from "../test-clock.ts";

const ignore = (): void => undefined;

/** Node 2, whose attempts all end with `end`, or get no answer if that is null. */
function setUp(end: Partial<SocketEnd> | null, { peer = 3, own = "web2", other = "other", ...options } = {}) {
  const clock = new TestClock();
  const transport = createPeerTransportOver({
    cluster: "c",
    node: 2,
    peers: new Map([
      [2, `ws://${own}:1`],
      [peer, `ws://${other}:1`],
    ]),
    clock,
    seed: 1,
    openSocket(_url, events) {
      const close = (): void =>
        void clock.after(0, () => events.closed({ code: 1006, reason: "", refused: false, ...end }));
      if (end !== null) close();
      return { queuedBytes: 0, send: ignore, ping: ignore, close, terminate: close };
    },
    ...options,
  });
  transport.open(ignore, ignore);
  const said: string[] = [];
  const peers = new UnreachablePeers({
    id: 2,
    clock,
    transport,
    listener: { host: own, port: 1 },
    emit: ({ kind }) => said.push(kind),
    lacksLeader: () => true,
    warn: () => said.push("warning"),
  });
  peers.start();
  return { clock, peers, said };
}

test("a node says once why it cannot connect, whichever side dials", async () => {
  const refused = { refused: true };
  const savedAddresses = [{ node: 3, version: 1, endpoint: "ws://moved:1" }];
  for (const [end, options, expected] of [
    [refused, {}, /^cannot connect to node 3 at ws:..other:1: connection refused$/],
    [refused, { peer: 1 }, /^cannot connect to node 1 at ws:..other:1: connection refused$/],
    [null, {}, /no answer in time/],
    [null, { peer: 1 }, /no answer in time/],
    [{ reason: "certificate has expired" }, {}, /certificate has expired$/],
    [{ reason: "certificate has expired" }, { peer: 1 }, /certificate has expired$/],
    [{ code: CloseCode.dialsBack }, { peer: 1 }, /not connected back to this node at ws:..web2:1$/],
    [refused, { savedAddresses }, /moved:1: connection refused, nor at ws:..other:1: connection refused$/],
    [refused, { own: "127.0.0.1" }, /loopback.* its real address in --peers/],
    [refused, { own: "127.0.0.1", other: "localhost" }, /connection refused$/],
  ] as const) {
    const { clock, peers, said } = setUp(end, options);
    await clock.pass(3_000);
    assert.deepEqual(peers.status(), {}, "a short outage is not reported");
    await clock.pass(30_000);
    assert.match(peers.status().unreachablePeers!, expected);
    assert.deepEqual(said, ["peer-unreachable", "warning"]);
  }
});

test("a former member is not reported as unreachable", async () => {
  const { clock, said } = setUp({ refused: true }, { isMember: () => false });
  await clock.pass(30_000);
  assert.deepEqual(said, []);
});
