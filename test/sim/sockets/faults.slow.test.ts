import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { findFailure } from "quorate/sim";
import { IS_ABRIDGED, sampleRows } from "../../abridged.ts";

const QUIET = { nodes: 0, seconds: 2, shrinkSeconds: 0, print() {} };
const ignore = () => undefined;
const closing = (socket) => new Promise((resolve) => socket.on("close", resolve));
const echo = () => void net.createServer((socket) => socket.on("error", ignore).pipe(socket)).listen(7);

async function assertMet(conditions, options) {
  const { failure, counts } = await findFailure({ ...QUIET, ...options });
  assert.equal(failure?.text, undefined);
  for (const condition of conditions) assert.ok(counts[condition] > 0, `${condition}: ${JSON.stringify(counts)}`);
  return counts;
}

test("under all faults, a peer reads a prefix of what was written, and a connection with keep-alive ends", async () => {
  const stream = Buffer.from(Uint32Array.from({ length: 400_000 }, (_, index) => index).buffer);
  function talk(socket, { hit }) {
    const size = Math.random() < 0.1 ? 300_000 : 100;
    let written = 0;
    let read = 0;
    const writing = setInterval(() => {
      socket.write(stream.subarray(written, (written += size)));
      if (written < 5 * size) return;
      clearInterval(writing);
      socket.end();
    }, 10);
    socket.setKeepAlive(true, 1000).on("error", ({ code }) => hit(code));
    socket.on("data", (chunk) => {
      assert.ok(chunk.equals(stream.subarray(read, (read += chunk.length))));
      if (chunk.length === 200) hit("joined");
      if (chunk.length < 100) hit("split");
    });
    return closing(socket).then(() => clearInterval(writing));
  }
  async function user(tools) {
    for (; tools.isLoaded(); await tools.sleep(100))
      await talk(net.connect({ host: "server", port: 7, allowHalfOpen: true }), tools);
  }
  const faults = ["connections reset", "half-open connections", "partitions", "clients killed", "clients paused"];
  await assertMet(["joined", "split", "ECONNREFUSED", "ECONNRESET", "EPIPE", ...faults], {
    seeds: IS_ABRIDGED ? 12 : 100,
    processes: {
      server: (tools) => void net.createServer({ allowHalfOpen: true }, (socket) => void talk(socket, tools)).listen(7),
      user,
    },
    clients: [(_q, tools) => user(tools)],
  });
});

for (const fault of sampleRows(["loss", "kill", "pause", "slow-link", "power-loss", "one-way", "isolate"], 3))
  test(`${fault} alone fails a request that takes effect, and the failure replays`, async () => {
    const charged = new Set();
    const options = {
      ...QUIET,
      faults: [fault],
      seeds: 100,
      begin: () => charged.clear(),
      processes: {
        bank({ violated }) {
          const server = http.createServer(({ url }, reply) => {
            if (charged.has(url)) violated("charged twice");
            reply.end(String(charged.add(url).size));
          });
          server.listen(80);
        },
        async shop({ isLoaded, sleep }) {
          for (; isLoaded(); await sleep(200)) {
            const url = `http://bank/charge/${crypto.randomUUID()}`;
            const charge = () => fetch(url, { method: "POST", signal: AbortSignal.timeout(500) });
            await charge().catch(charge).catch(ignore);
          }
        },
      },
    };
    const { failure } = await findFailure(options);
    assert.equal(failure?.witness, "charged twice");
    assert.deepEqual((await findFailure({ ...options, replay: failure.replay })).failure?.faults, failure.faults);
  });

test("a kill closes an idle connection, but a power cut leaves it half open until its peer writes", async () => {
  const processes = {
    server() {
      echo();
      setInterval(ignore, 200);
    },
  };
  async function client(_q, { sleep, isLoaded, hit }) {
    const socket = net.connect(7, "server");
    socket.on("end", () => hit("closed")).on("error", ({ code }) => hit(code));
    while (isLoaded()) await sleep(100);
    if (socket.writable) socket.write("a");
  }
  const options = { seeds: 10, processes, clients: [client] };
  await assertMet(["closed"], { ...options, faults: ["kill"] });
  assert.equal((await assertMet(["ECONNRESET"], { ...options, faults: ["power-loss"] })).closed, undefined);
});

test("a short outage delays bytes, and a long one ends with the timeouts of Linux and of fetch", async () => {
  async function client(_q, { faults, hit }) {
    const [plain, probing] = [net.connect(7, "server"), net.connect(7, "server").setKeepAlive(true, 5000)];
    await Promise.all([once(plain, "connect"), once(probing, "connect")]);
    let beganMs = performance.now();
    const note = (what) => hit(`${what} after ${Math.round((performance.now() - beganMs) / 1000)} s`);
    faults.disconnect(2000);
    probing.write("a");
    await once(probing, "data");
    note("echo");
    beganMs = performance.now();
    faults.disconnect(100_000);
    setTimeout(() => faults.disconnect(60_000), 90_000);
    plain.on("data", () => note("late echo")).write("a");
    for (const socket of [plain, probing, net.connect(7, "server")])
      socket.on("error", ({ syscall, code }) => note(`${syscall} ${code}`));
    await fetch("http://server").catch(({ cause }) => note(cause.code));
  }
  const timeouts = ["read ETIMEDOUT after 15 s", "connect ETIMEDOUT after 127 s", "late echo after 150 s"];
  await assertMet(["echo after 2 s", "UND_ERR_CONNECT_TIMEOUT after 10 s", ...timeouts], {
    faults: [],
    seeds: 1,
    seconds: 200,
    processes: { server: echo },
    clients: [client],
  });
});

test("a client whose handshake gets no answer does not wait for ever", async () => {
  async function user({ isLoaded, sleep }) {
    for (; isLoaded(); await sleep(50)) {
      const socket = net.connect(7, "server", () => socket.destroy());
      await closing(socket.on("error", ignore));
    }
  }
  const server = () => void net.createServer((socket) => socket.on("error", ignore).write("hello")).listen(7);
  await assertMet(["half-open connections"], { faults: ["loss"], seeds: 12, processes: { server, user } });
});

test("an agent that all lives share gives each its own connections, and keeps none after the run", async () => {
  const agent = new http.Agent({ keepAlive: true, maxTotalSockets: 1 });
  async function main({ number, isLoaded, sleep, hit }) {
    http.createServer((_request, reply) => reply.end(String(number))).listen(80);
    for (; isLoaded(); await sleep(300)) {
      assert.equal(await text((await once(http.get("http://localhost", { agent }), "response"))[0]), String(number));
      hit("replies");
    }
  }
  await assertMet(["replies", "clients killed"], {
    faults: ["kill", "loss"],
    seeds: 4,
    processes: { a: main, b: main },
  });
  assert.deepEqual([agent.totalSocketCount, Object.keys(agent.freeSockets)], [0, []]);
});
