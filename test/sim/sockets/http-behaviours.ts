import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { WebSocket, WebSocketServer } from "ws";

const serveBy = (handle) => () => http.createServer(handle);
const echo = serveBy((request, reply) => request.pipe(reply));
const hangUp = serveBy((request) => request.socket.destroy());
const replyTo = async (request) => (await once(request, "response"))[0];

function echoMessages() {
  const server = http.createServer();
  new WebSocketServer({ server }).on("connection", (socket) =>
    socket.on("message", (data: Buffer) => socket.send(String(data))),
  );
  return server;
}

async function assertFails(promise, message, code) {
  const error = await promise.catch((caught) => caught);
  assert.deepEqual([error.name, error.message, error.cause?.code], ["TypeError", message, code]);
}

export const HTTP_BEHAVIOURS = [
  {
    what: "the global agent reuses a connection, and a reply has the date",
    serve: echo,
    async use({ url }) {
      for (const isReused of [false, true]) {
        const request = http.request(url, { method: "POST" }).end("a");
        const reply = await replyTo(request);
        assert.equal(await text(reply), "a");
        assert.equal(request.reusedSocket, isReused);
        assert.deepEqual(Object.keys(reply.headers), ["date", "connection", "keep-alive", "transfer-encoding"]);
        assert.ok(Math.abs(Date.parse(reply.headers.date) - Date.now()) < 60_000);
      }
    },
  },
  {
    what: "an agent queues requests beyond its limit",
    serve: serveBy((request, reply) => reply.end(String(request.socket.remotePort))),
    async use({ url }) {
      const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
      const ports = await Promise.all([1, 2, 3].map(() => replyTo(http.get(url, { agent })).then(text)));
      assert.equal(new Set(ports).size, 1);
      agent.destroy();
    },
  },
  {
    what: "a server that hangs up fails a request, and fetch",
    serve: hangUp,
    async use({ url }) {
      await assert.rejects(replyTo(http.get(url)), { code: "ECONNRESET", message: "socket hang up" });
      await assertFails(fetch(url), "fetch failed", "UND_ERR_SOCKET");
    },
  },
  {
    what: "a request times out, and so does fetch",
    serve: serveBy(() => undefined),
    async use({ url }) {
      const request = http.get(url, { timeout: 20 });
      await once(request, "timeout");
      await assert.rejects(replyTo(request.destroy()), { code: "ECONNRESET" });
      await assert.rejects(fetch(url, { signal: AbortSignal.timeout(20) }), { name: "TimeoutError" });
    },
  },
  {
    what: "a server answers unfinished headers and bodies with 408",
    serve: () => http.createServer({ headersTimeout: 50, requestTimeout: 100, connectionsCheckingInterval: 20 }),
    async use({ at }) {
      for (const rest of ["", "Content-Length: 1\r\n\r\n"]) {
        const socket = net.connect(at);
        socket.write(`POST / HTTP/1.1\r\nHost: a\r\n${rest}`);
        assert.match(await text(socket), /^HTTP\/1.1 408/u);
      }
    },
  },
  {
    what: "a server closes its idle connections, and then refuses fetch",
    serve: echo,
    async use({ url, server }) {
      await text(await replyTo(http.get(url)));
      await once(server.close(), "close");
      await assertFails(fetch(url), "fetch failed", "ECONNREFUSED");
    },
  },
  {
    what: "fetch sends the usual headers",
    serve: serveBy((request, reply) => reply.end(Object.keys(request.headers).sort().join(" "))),
    async use({ url }) {
      // Node 26 sends that one only to a loopback address or over TLS.
      const headersOf = async (options) => (await (await fetch(url, options)).text()).replace("sec-fetch-mode ", "");
      const usual = (more) => `accept accept-encoding accept-language connection ${more}host user-agent`;
      assert.equal(await headersOf(), usual(""));
      assert.equal(await headersOf({ method: "DELETE" }), usual(""));
      assert.equal(await headersOf({ method: "POST" }), usual("content-length "));
      assert.equal(await headersOf({ method: "PUT", body: "a" }), usual("content-length content-type "));
    },
  },
  {
    what: "fetch carries large bodies, streams and forms",
    serve: serveBy((request, reply) => void text(request).then((body) => reply.end(body))),
    async use({ url }) {
      const send = async (method: string, body) =>
        (await fetch(new Request(url, { method, body, duplex: "half" }))).text();
      const large = "0123456789é".repeat(100_000);
      const form = new FormData();
      form.set("file", new Blob(["contents"]));
      assert.ok((await send("POST", large)) === large);
      assert.equal(await send("DELETE", ReadableStream.from([Buffer.from("a"), Buffer.from("b")])), "ab");
      assert.match(await send("POST", form), /contents/u);
    },
  },
  {
    what: "fetch follows redirects, decompresses, and takes replies without a body",
    serve: serveBy(({ url }, reply) => {
      if (url === "/") reply.writeHead(302, { location: "/zipped" }).end();
      else if (url === "/empty") reply.writeHead(204, { "set-cookie": ["a=1", "b=2"] }).end();
      else reply.writeHead(200, { "content-encoding": "gzip" }).end(gzipSync("found"));
    }),
    async use({ url }) {
      assert.equal(await (await fetch(url)).text(), "found");
      assert.equal((await fetch(url, { method: "HEAD" })).status, 200);
      assert.deepEqual((await fetch(`${url}/empty`)).headers.getSetCookie(), ["a=1", "b=2"]);
    },
  },
  ...[
    { method: "destroy", code: "UND_ERR_SOCKET" },
    { method: "resetAndDestroy", code: "ECONNRESET" },
  ].map(({ method, code }) => ({
    what: `a body that is cut by ${method}() fails with ${code}`,
    serve: (tell) => http.createServer((request, reply) => reply.write("a", () => tell(request.socket))),
    async use({ url, told }) {
      const reply = await fetch(url);
      (await told)[method]();
      await assertFails(reply.text(), "terminated", code);
    },
  })),
  {
    what: "a cancelled body closes its connection",
    serve: (tell) =>
      http.createServer((_request, reply) => reply.on("close", () => tell(reply.writableEnded)).write("a")),
    async use({ url, told }) {
      await (await fetch(url)).body.cancel();
      assert.equal(await told, false);
    },
  },
  ...Object.entries({ ws: WebSocket, ...(globalThis.WebSocket && { "Node's WebSocket": globalThis.WebSocket }) }).map(
    ([name, Client]) => ({
      what: `${name} exchanges messages, and closes with its code`,
      serve: echoMessages,
      async use({ url }) {
        const socket = new Client(url.replace("http", "ws"));
        const next = (event) => new Promise((resolve) => socket.addEventListener(event, resolve));
        await next("open");
        socket.send("hello");
        assert.equal((await next("message")).data, "hello");
        socket.close(4000);
        assert.equal((await next("close")).code, 4000);
      },
    }),
  ),
];
