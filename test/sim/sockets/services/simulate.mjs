/** Simulates the seeds of its arguments, and prints a digest of all that the clients of each have seen. */
import { createHash } from "node:crypto";
import { findFailure } from "quorate/sim";

// Loaded after the simulator and shared by all runs, so that its pool of masks meets the seeded random source.
const { WebSocket } = await import("ws");
const [seed, seeds] = process.argv.slice(2).map(Number);
const digests = new Set();
let hash;
const see = (...values) => hash.update(JSON.stringify([performance.now(), Math.random(), ...values]));

async function order(_q, { isLoaded, sleep, hit }) {
  for (let id = 0; isLoaded(); id++) {
    const post = { method: "POST", headers: { "content-type": "application/json" }, body: '{"item":"é"}' };
    try {
      const reply = await fetch(`http://shop:3000/orders/${id}`, { ...post, signal: AbortSignal.timeout(1000) });
      see([...reply.headers], await reply.json());
      if (reply.ok) hit("orders");
    } catch (error) {
      see(error.name, error.cause?.code);
    }
    await sleep(200);
  }
}

async function follow(_q, { isLoaded, sleep, hit }) {
  while (isLoaded()) {
    const socket = new WebSocket("ws://stock:4000/");
    socket.on("error", (error) => see(error.message));
    socket.on("message", (data) => {
      see(new TextDecoder().decode(data));
      hit("updates");
    });
    while (isLoaded() && socket.readyState !== WebSocket.CLOSED) {
      if (socket.readyState === WebSocket.OPEN) socket.send("hello");
      await sleep(300);
    }
    socket.terminate();
  }
}

const { failure, counts } = await findFailure({
  nodes: 0,
  seed,
  seeds,
  seconds: 2,
  shrinkSeconds: 0,
  print() {},
  begin: () => void (hash = createHash("sha256")),
  processes: {
    shop: { entry: new URL("shop.mjs", import.meta.url) },
    stock: { entry: new URL("stock.mjs", import.meta.url) },
  },
  clients: [order, follow],
  invariants: [() => void digests.add(hash.copy().digest("hex").slice(0, 12))],
});
console.log(JSON.stringify({ failure: failure?.text, counts, digests: [...digests] }));
