import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { connect, TLSSocket } from "node:tls";
import axios from "axios";
import { findFailure } from "quorate/sim";
import { WebSocket as Ws, WebSocketServer } from "ws";

const NAME = "api.payments.test";
const ONE_RUN = { faults: [], seeds: 1, nodes: 0, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };

async function askByHand(socket) {
  await once(socket, "secureConnect");
  assert.ok(socket instanceof TLSSocket && socket.authorized && socket.encrypted);
  socket.write(`GET / HTTP/1.0\r\nHost: ${NAME}\r\n\r\n`);
  return (await text(socket)).split("\r\n").at(-1);
}

const CALLERS = {
  fetch: async () => (await fetch(`https://${NAME}`)).text(),
  https: async () => text((await once(https.get(`https://${NAME}`), "response"))[0]),
  axios: async () => (await axios.get(`https://${NAME}`, { proxy: false })).data,
  tls: () => askByHand(connect(443, NAME, { servername: NAME })),
  async upgrade() {
    const socket = net.connect(443, NAME);
    await once(socket, "connect");
    return askByHand(connect({ socket }));
  },
  ws: async () => String((await once(new Ws(`wss://${NAME}`), "message"))[0]),
  ...(globalThis.WebSocket && { native: async () => (await once(new WebSocket(`wss://${NAME}`), "message"))[0].data }),
};

for (const [kind, { createServer }] of Object.entries({ http, https }))
  test(`each client of TLS reaches a server of node:${kind} at port 443`, async () => {
    function provider() {
      const server = createServer(({ headers, socket }, response) => {
        assert.equal(socket.encrypted === true, kind === "https");
        response.end(headers.host);
      });
      new WebSocketServer({ server: server.listen(443) }).on("connection", (socket) => socket.send(NAME));
    }
    const invariants = Object.entries(CALLERS).map(
      ([name, call]) =>
        async () =>
          assert.deepEqual([await call(), await call()], [NAME, NAME], name),
    );
    const { failure } = await findFailure({ ...ONE_RUN, processes: { [NAME]: provider }, invariants });
    assert.equal(failure, null, failure?.text);
  });
