import assert from "node:assert/strict";
import { test } from "node:test";
import type { Socket, SocketEnd, SocketEvents } from "@quorate/net";
import { MachineClocks } from "../../../sim/src/world/machine-clocks.ts";
import { Process } from "../../../sim/src/world/process.ts";
import { dialSimulated, type SocketSide } from "../../../sim/src/world/socket-pair.ts";
import { Stream } from "../../../sim/src/world/stream.ts";
import { VirtualTime } from "../../../sim/src/world/virtual-time.ts";

/** One end of a connection, with the events that it received. */
interface End extends SocketSide {
  readonly process: Process;
  readonly events: SocketEvents;
  readonly told: string[];
  hasPower: boolean;
  socket: Socket;
}

const BUFFER_BYTES = 100;

/**
 * Returns a client that dials a server, with a latency of 1 ms. `link.isCut` cuts both directions.
 */
function connection(): {
  time: VirtualTime;
  client: End;
  server: End;
  link: { isCut: boolean };
  run(ms: number): void;
} {
  const time = new VirtualTime();
  const link = { isCut: false };
  const makeEnd = (): End => {
    const told: string[] = [];
    const closed = ({ code, reason, refused }: SocketEnd): void =>
      void told.push(`closed ${code} ${reason}${refused ? " refused" : ""}`);
    return {
      process: new Process(time, new MachineClocks(time, 1, 0)),
      frameBytesMax: 1000,
      bufferBytes: BUFFER_BYTES,
      told,
      hasPower: true,
      socket: null as never,
      events: {
        opened: () => void told.push("opened"),
        message: (bytes) => void told.push(`message ${bytes.length}`),
        alive: () => undefined,
        drained: () => void told.push("drained"),
        closed,
      },
    };
  };
  const client = makeEnd();
  const server = makeEnd();
  const way = (from: End, to: End): Stream =>
    new Stream(time, {
      isOpen: () => !link.isCut && to.hasPower,
      isPowered: () => from.hasPower,
      latencyMs: () => 1,
      bandwidth: () => Infinity,
    });
  const accept = (make: (events: SocketEvents) => Socket): void => {
    server.socket = make(server.events);
  };
  client.socket = dialSimulated(
    {
      client,
      toServer: way(client, server),
      toClient: way(server, client),
      serverAt: () => (server.process.isAlive ? { ...server, accept } : null),
    },
    client.events,
  );
  const run = (ms: number): void => {
    const endMs = time.nowMs + ms;
    while (time.nextMs <= endMs) time.step();
    time.nowMs = endMs;
  };
  return { time, client, server, link, run };
}

test("what a reader that stands still does not take waits at the sender, and drains once it reads again", () => {
  const { client, server, run } = connection();
  run(5);
  server.process.stop();
  for (let count = 0; count < 5; count++) client.socket.send(new Uint8Array(60));
  run(5);
  assert.equal(client.socket.queuedBytes, 240);
  assert.deepEqual(server.told, []);
  server.process.resume();
  run(20);
  assert.equal(client.socket.queuedBytes, 0);
  assert.deepEqual(server.told, Array(5).fill("message 60"));
  assert.deepEqual(client.told, ["opened", "drained"]);
});

test("a sent message stays unchanged, so that it can be sent again", () => {
  const { client, run } = connection();
  run(5);
  const message = Uint8Array.of(1, 2, 3);
  client.socket.send(message);
  run(5);
  assert.deepEqual([...message], [1, 2, 3]);
});

test("a message that is too long ends the connection on both sides", () => {
  const { client, server, run } = connection();
  run(5);
  client.socket.send(new Uint8Array(1001));
  run(5);
  assert.deepEqual(server.told, ["closed 1006 Max payload size exceeded"]);
  assert.deepEqual(client.told, ["opened", "closed 1009 "]);
});

test("the close frame follows all messages, and both sides learn its code and reason", () => {
  const { client, server, run } = connection();
  run(5);
  client.socket.send(new Uint8Array(90));
  client.socket.send(new Uint8Array(90));
  client.socket.close(4000, "done");
  run(10);
  assert.deepEqual(server.told, ["message 90", "message 90", "closed 4000 done"]);
  assert.deepEqual(client.told, ["opened", "closed 4000 done"]);
});

test("the death of a process resets its connections; nobody listens there afterwards", () => {
  const { client, server, run } = connection();
  run(5);
  server.process.end();
  run(5);
  assert.deepEqual(client.told, ["opened", "closed 1006 connection reset"]);
  const late = connection();
  late.server.process.end();
  late.run(5);
  assert.deepEqual(late.client.told, ["closed 1006 connection refused refused"]);
});

test("a machine that lost power leaves its connections half open until it is back and is spoken to", () => {
  const { client, server, run } = connection();
  run(5);
  server.hasPower = false;
  server.process.end();
  client.socket.send(new Uint8Array(10));
  run(60_000);
  assert.deepEqual(client.told, ["opened"]);
  server.hasPower = true;
  run(120_000);
  assert.deepEqual(client.told, ["opened", "closed 1006 connection reset"]);
});

test("a cut link delays messages, and loses none", () => {
  const { client, server, link, run } = connection();
  run(5);
  link.isCut = true;
  for (let count = 1; count <= 3; count++) client.socket.send(new Uint8Array(count));
  run(1000);
  assert.deepEqual(server.told, []);
  link.isCut = false;
  run(1000);
  assert.deepEqual(server.told, ["message 1", "message 2", "message 3"]);
});
