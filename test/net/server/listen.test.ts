import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, get } from "node:http";
import { connect } from "node:net";
import { after, test } from "node:test";
import { createClientPort } from "@quorate/net";
import type { Listener, ListenOptions } from "@quorate/net/node";
import { encodeClientHello } from "@quorate/net/codec";
import { clock, closing, FakeReplica, listening, QuorateError, rawSocket, until } from "../sockets.ts";

const open: Listener[] = [];
after(() => Promise.all(open.map(closing)));

async function serve(options: Partial<ListenOptions> = {}): Promise<Listener> {
  const replica = new FakeReplica();
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => replica });
  const listener = await listening({ clients, ...options });
  open.push(listener);
  return listener;
}

const rejectsWith = (code: string) => (error: unknown) => error instanceof QuorateError && error.code === code;

test("what is no WebSocket is handed on as HTTP", async () => {
  const listener = await serve({ http: (request, response) => void response.end(`asked ${request.url}`) });
  const body = await new Promise<string>((resolve, reject) => {
    get(`http://127.0.0.1:${listener.port}/health`, (response) => {
      let text = "";
      response.on("data", (chunk: Buffer) => (text += chunk.toString()));
      response.on("end", () => resolve(text));
    }).on("error", reject);
  });
  assert.equal(body, "asked /health");
});

test("a caller that sends many requests without waiting for replies is cut off", async () => {
  let count = 0;
  const { port } = await serve({ http: () => (count += 1) });
  const caller = connect({ port, host: "127.0.0.1" });
  caller.on("error", () => undefined).resume();
  caller.write("GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n".repeat(100));
  await once(caller, "close");
  assert.equal(count, 8);
});

test("a request that arrives before the previous response has closed is answered", async () => {
  const { port } = await serve({ http: (request, response) => void setImmediate(() => response.end(request.url)) });
  const caller = connect({ port, host: "127.0.0.1" });
  caller.write("GET /first HTTP/1.1\r\nHost: a\r\n\r\nGET /second HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  assert.match((await caller.toArray()).join(""), /Keep-Alive: timeout=120.*\/first.*\/second$/su);
});

test("an offer to upgrade to HTTP/2 is declined, and the connection serves further requests", async () => {
  const { port } = await serve({ http: (request, response) => void response.end(String(request.socket.remotePort)) });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const headers = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "" };
  const callers = new Set();
  for (let count = 0; count < 20; count++) {
    const [response] = await once(get({ host: "127.0.0.1", port, headers, agent }), "response");
    assert.equal(response.statusCode, 200);
    callers.add((await response.toArray()).join(""));
  }
  assert.equal(callers.size, 1);
  agent.destroy();
});

test("an address that is not loopback needs TLS or to be called insecure", async () => {
  await assert.rejects(listening({ host: "0.0.0.0" } as Partial<ListenOptions> as never), rejectsWith("BAD_OPTION"));
  open.push(await listening({ host: "0.0.0.0", insecure: true } as Partial<ListenOptions> as never));
});

test("a port that is taken is named in the error", async () => {
  const { port } = await serve();
  await assert.rejects(
    listening({}, port),
    (error) => rejectsWith("PORT_IN_USE")(error) && String(error).includes(String(port)),
  );
});

test("a wrong sub-protocol, an unknown path and a foreign page are refused before anything is read, and counted", async () => {
  const listener = await serve({ origins: ["https://admin.example.org"] });
  const { endpoint } = listener;
  await assert.rejects(rawSocket(`${endpoint}/client`, "mqtt"), /400/);
  await assert.rejects(rawSocket(`${endpoint}/elsewhere`), /404/);
  await assert.rejects(rawSocket(`${endpoint}/peer`), /404/);
  await assert.rejects(rawSocket(`${endpoint}/client`, "quorate.v1", { origin: "https://evil.example.org" }), /403/);
  const rebound = { origin: `http://evil.example.org:${listener.port}`, host: `evil.example.org:${listener.port}` };
  await assert.rejects(rawSocket(`${endpoint}/client`, "quorate.v1", rebound), /403/);
  const counters = listener.counters();
  assert.equal(counters["refused-wrong-protocol"], 1);
  assert.equal(counters["refused-path"], 2);
  assert.equal(counters["refused-origin"], 2);
  for (const origin of ["https://admin.example.org", `http://127.0.0.1:${listener.port}`]) {
    const raw = await rawSocket(`${endpoint}/client`, "quorate.v1", { origin });
    raw.send(encodeClientHello({ cluster: "c", credential: "" }));
    await until(() => raw.heard.length > 0);
    raw.close();
  }
});

test("a refused caller that keeps its connection open takes up none of the node's", async () => {
  const { port } = await serve();
  const caller = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  caller.on("error", () => undefined).resume();
  caller.write("GET /elsewhere HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
  await once(caller, "end");
  // A connection that the node has only half closed accepts further bytes forever.
  while (!caller.destroyed) await new Promise((resolve) => caller.write("x", resolve));
});

test("a client that was refused is cut off if it does not close the connection in its turn", async (context) => {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const limits = { connectionsMax: 0 };
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => null, limits });
  const { port } = await serve({ clients });
  const caller = connect({ port, host: "127.0.0.1" });
  const key = "AAAAAAAAAAAAAAAAAAAAAA==";
  const headers = ["Host: a", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13"];
  headers.push(`Sec-WebSocket-Key: ${key}`, "Sec-WebSocket-Protocol: quorate.v1");
  caller.write(`GET /client HTTP/1.1\r\n${headers.join("\r\n")}\r\n\r\n`);
  let heard = "";
  caller.on("data", (bytes) => (heard += bytes.toString()));
  await until(() => heard.includes("ask another replica"));
  context.mock.timers.tick(5_000);
  await once(caller, "end");
});

test("close ends connections with a reason, those too that do not answer", async () => {
  const listener = await serve();
  const raw = await rawSocket(`${listener.endpoint}/client`);
  raw.send(encodeClientHello({ cluster: "c", credential: "" }));
  await until(() => raw.heard.length > 0);
  open.splice(open.indexOf(listener), 1);
  await closing(listener);
  await until(() => raw.end !== null);
  assert.equal(raw.end?.code, 1001);
});
