import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import dns from "node:dns/promises";
import { once } from "node:events";
import net from "node:net";
import { buffer, text } from "node:stream/consumers";

/** More than the buffers of any system hold. */
const FLOOD_BYTES = 32 * 2 ** 20;

const echo = () => net.createServer((socket) => socket.pipe(socket));
const errorOf = async (emitter) => (await once(emitter, "error"))[0];

async function connect(options) {
  const socket = net.connect(options);
  await once(socket, "connect");
  return socket;
}

function listEvents(socket) {
  const events = [];
  for (const name of ["connect", "ready", "data", "end", "finish"]) socket.on(name, () => events.push(name));
  socket.on("error", ({ syscall, code }) => events.push(`${syscall} ${code}`));
  return new Promise((resolve) => socket.on("close", (hadError) => resolve([...events, `close ${hadError}`])));
}

export const NET_BEHAVIOURS = [
  {
    what: "a socket emits its events in order, and counts its bytes",
    serve: echo,
    async use({ at }) {
      const socket = net.connect(at).end("héllo");
      assert.equal(socket.readyState, "opening");
      assert.deepEqual(await listEvents(socket), ["connect", "ready", "finish", "data", "end", "close false"]);
      assert.deepEqual([socket.bytesWritten, socket.bytesRead], [6, 6]);
    },
  },
  {
    what: "all encodings arrive, also from corked writes",
    serve: echo,
    async use({ at }) {
      const socket = await connect(at);
      const encodings = ["utf8", "latin1", "ascii", "ucs2", "hex", "base64"];
      for (const encoding of encodings) socket.write("c3a9", encoding);
      socket.cork();
      for (const encoding of encodings) socket.write("c3a9", encoding);
      const parts = encodings.map((encoding) => Buffer.from("c3a9", encoding));
      assert.deepEqual(await buffer(socket.end(Buffer.of(7))), Buffer.concat([...parts, ...parts, Buffer.of(7)]));
    },
  },
  {
    what: "both ends agree on their addresses",
    serve: (tell) => net.createServer((socket) => tell([socket.remoteAddress, socket.remotePort, socket.localPort])),
    async use({ at, told }) {
      const socket = await connect(at);
      assert.deepEqual(await told, [socket.localAddress, socket.localPort, at.port]);
      const found = { address: socket.remoteAddress, family: 4 };
      assert.deepEqual(await dns.lookup(at.host), found);
      assert.deepEqual(await dns.lookup(at.host, { all: true }), [found]);
      socket.destroy();
    },
  },
  {
    what: "a closed port refuses",
    serve: echo,
    async use({ at, server }) {
      await once(server.close(), "close");
      assert.deepEqual(await listEvents(net.connect(at)), ["connect ECONNREFUSED", "close true"]);
    },
  },
  {
    what: "a process reaches itself, and cannot listen twice at a port",
    serve: echo,
    async use() {
      const own = echo().listen(0, "127.0.0.1");
      await once(own, "listening");
      const { port } = own.address();
      assert.equal((await errorOf(echo().listen(port, "127.0.0.1"))).code, "EADDRINUSE");
      assert.equal(await text(net.connect({ port, family: 4 }).end("me")), "me");
      await once(own.close(), "close");
    },
  },
  {
    what: "a socket can connect again",
    serve: echo,
    async use({ at }) {
      const socket = new net.Socket();
      for (const word of ["one", "two"]) {
        socket.connect(at.port, at.host).end(word);
        assert.equal(String(await once(socket, "data")), word);
        await once(socket, "close");
      }
    },
  },
  {
    what: "a half-closed socket still receives",
    serve: () =>
      net.createServer({ allowHalfOpen: true }, (socket) => socket.resume().on("end", () => socket.end("late"))),
    use: async ({ at }) => assert.equal(await text(net.connect(at).end()), "late"),
  },
  {
    what: "a reset fails the peer's read",
    serve: () => net.createServer((socket) => socket.on("data", () => socket.resetAndDestroy())),
    async use({ at }) {
      const socket = await connect(at);
      socket.write("a");
      assert.deepEqual(await listEvents(socket), ["read ECONNRESET", "close true"]);
    },
  },
  {
    what: "a destroyed socket ends in order, and later writes to it fail with EPIPE",
    serve: () => net.createServer((socket) => socket.destroy()),
    async use({ at }) {
      const socket = net.connect({ ...at, allowHalfOpen: true });
      await once(socket.resume(), "end");
      const writing = setInterval(() => socket.write("a"), 1);
      const events = await listEvents(socket);
      clearInterval(writing);
      assert.deepEqual(events, ["write EPIPE", "close true"]);
    },
  },
  {
    what: "a writer waits until its peer reads",
    serve: (tell) => net.createServer({ pauseOnConnect: true }, tell),
    async use({ at, told }) {
      const socket = await connect(at);
      assert.equal(socket.write(Buffer.alloc(FLOOD_BYTES)), false);
      await once(socket.setTimeout(20), "timeout");
      assert.equal(socket.writableLength, FLOOD_BYTES);
      const peer = (await told).resume();
      await once(socket, "drain");
      socket.end();
      await once(peer, "end");
      assert.equal(peer.bytesRead, FLOOD_BYTES);
    },
  },
  {
    what: "a close with unread bytes resets the connection",
    serve: (tell) => net.createServer({ pauseOnConnect: true }, tell),
    async use({ at, told }) {
      const socket = await connect(at);
      socket.write("unread");
      await once(socket.setTimeout(20), "timeout");
      (await told).destroy();
      assert.equal((await errorOf(socket)).code, "ECONNRESET");
    },
  },
  {
    what: "a socket can read into a buffer of its own",
    serve: echo,
    async use({ at }) {
      const chunks = [];
      const onread = {
        buffer: Buffer.alloc(2),
        callback: (size, bytes) => chunks.push(bytes.toString("utf8", 0, size)),
      };
      await once(net.connect({ ...at, onread }).end("abcde"), "close");
      assert.deepEqual(chunks, ["ab", "cd", "e"]);
    },
  },
  {
    what: "a server drops connections beyond its limit",
    serve: (tell) => Object.assign(echo(), { maxConnections: 1 }).on("drop", tell),
    async use({ at, told }) {
      const first = await connect(at);
      assert.equal(await text(net.connect(at)), "");
      assert.equal((await told).localPort, at.port);
      first.destroy();
    },
  },
  {
    what: "an event has the async context of its socket, and its ticks precede its promises",
    serve: echo,
    async use({ at }) {
      const store = new AsyncLocalStorage();
      const seen = [];
      const socket = store.run("mine", () => net.connect(at).end("a"));
      socket.on("data", () => {
        queueMicrotask(() => seen.push("promise"));
        process.nextTick(() => seen.push(store.getStore()));
      });
      await once(socket, "close");
      assert.deepEqual(seen, ["mine", "promise"]);
    },
  },
];
