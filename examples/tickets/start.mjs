// Runs the shop: three nodes that also serve the page, and a worker for the mails. In production, each node has a
// machine of its own.
import { readFileSync } from "node:fs";
import { createNode, jobQueue } from "quorate";
import { events, wallets } from "./shop.mjs";

const { TICKETS_PORTS = "7511,7512,7513", HOLD_SECONDS = 15, SALE_SECONDS = 3600 } = process.env;
const peers = Object.fromEntries(TICKETS_PORTS.split(",").map((port, index) => [index + 1, `127.0.0.1:${port}`]));

const files = new Map([
  ["/shop", ["text/html", new URL("page.html", import.meta.url)]],
  ["/shop.mjs", ["text/javascript", new URL("shop.mjs", import.meta.url)]],
  ["/quorate.mjs", ["text/javascript", new URL("dist/browser.mjs", import.meta.resolve("quorate/package.json"))]],
]);

function http(request, response) {
  const [type, file] = files.get(request.url.split("?")[0]) ?? [];
  if (file === undefined) return response.writeHead(404).end("The shop is at /shop.\n");
  response.writeHead(200, { "content-type": `${type}; charset=utf-8` }).end(readFileSync(file));
}

const start = (id) =>
  createNode({
    cluster: "tickets",
    id: Number(id),
    data: `tickets-data/${id}`,
    peers,
    machines: [events, wallets],
    http,
  });
const nodes = await Promise.all(Object.keys(peers).map(start));
const [node] = nodes;

// An event that exists ignores this command.
const open = { seats: 12, endsMs: Date.now() + 1000 * SALE_SECONDS, holdMs: 1000 * HOLD_SECONDS };
for (const name of ["Concert", "Opera"]) await node.keyed(events).at(name).call({ open }, { timeoutMs: 60_000 });
console.log(`The shop is ready: http://${peers[1]}/shop`);

const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stop.abort());
await jobQueue(node, "mails").work(({ data }) => console.log(`Mail: ${JSON.stringify(data)}`), { signal: stop.signal });
await Promise.all(nodes.map((each) => each.close()));
