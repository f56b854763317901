import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { WebSocketServer } from "ws";
import { nodeSocket } from "../../../packages/net/src/node/socket.ts";

test("a socket to a silent node ends within half a second of close, so it does not keep the process alive", async (t) => {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  await once(server, "listening");
  server.on("connection", (socket) => socket.pause());
  t.after(() => {
    for (const socket of server.clients) socket.terminate();
    server.close();
  });
  const open = nodeSocket({
    frameBytesMax: 1024,
    connectMs: 0,
    skipsMasking: false,
    tls: null,
    certificateProves: "address",
  });
  const code = await new Promise((resolve) => {
    const ignore = () => undefined;
    const socket = open(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`, {
      opened() {
        t.mock.timers.enable({ apis: ["setTimeout"] });
        socket.close(1000, "");
        t.mock.timers.tick(500);
        t.mock.timers.reset();
      },
      closed: (end) => resolve(end.code),
      message: ignore,
      alive: ignore,
      drained: ignore,
    });
  });
  assert.equal(code, 1006);
});
