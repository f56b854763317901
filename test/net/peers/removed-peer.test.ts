import assert from "node:assert/strict";
import { test } from "node:test";
import { createPeerTransportOver, type Socket, type SocketEvents } from "@quorate/net";
import { encodePeerHello } from "@quorate/net/codec";
import { TestClock } from "../../test-clock.ts";

const SOCKET: Socket = {
  queuedBytes: 0,
  send: () => undefined,
  ping: () => undefined,
  close: () => undefined,
  terminate: () => undefined,
};

test("a node that was removed and stopped is only probed now and then, and not listed until it calls", async () => {
  const clock = new TestClock();
  const at = (node: number): string => `ws://127.0.0.1:${node}`;
  const dialled: string[] = [];
  const answering = new Set<string>();
  const hello = encodePeerHello({ cluster: "c", node: 3, incarnation: 1, credential: "" }, []);
  const transport = createPeerTransportOver({
    cluster: "c",
    node: 1,
    peers: new Map([1, 2, 3].map((node) => [node, at(node)])),
    isMember: (node) => node !== 3,
    clock,
    seed: 1,
    openSocket(url, events) {
      const place = url.replace(/\/peer$/, "");
      dialled.push(place);
      clock.after(0, () => {
        if (answering.has(place)) events.message(hello);
        else events.closed({ code: 1006, reason: "nobody listens", refused: true });
      });
      return SOCKET;
    },
  });
  transport.open(
    () => undefined,
    () => undefined,
  );
  await clock.pass(60_000);
  const calls = (node: number): number => dialled.filter((place) => place === at(node)).length;
  assert.ok(calls(2) > 30, `${calls(2)} attempts to reach a member`);
  assert.ok(calls(3) > 1 && calls(3) <= 13, `${calls(3)} attempts to reach a former member`);
  assert.deepEqual([...transport.endpoints.keys()], [1, 2]);

  const probes = calls(3);
  answering.add(at(3));
  transport.accept((events: SocketEvents) => {
    clock.after(0, () => events.message(hello));
    return SOCKET;
  });
  await clock.pass(10);
  assert.equal(calls(3), probes + 1);
  assert.equal(transport.status().find(({ node }) => node === 3)?.state, "open");
  assert.equal(transport.endpoints.get(3), at(3));
  transport.close();
});
