// node actor-worker.mjs ENDPOINTS SESSION_TTL_MS: a worker for the benchmark of actors. It ends with its parent.
import { once } from "node:events";
import { createServer } from "node:http";
import { actor, connect, serveActors } from "quorate";

const [endpoints, ttlMs] = process.argv.slice(2);
const counter = actor({ name: "counter", initial: 0, handle: (count) => [count + 1, process.pid] });
const quorate = connect({ endpoints: endpoints.split(","), sessionTtlMs: Number(ttlMs) });
const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const worker = await serveActors(quorate, [counter], { url: `http://127.0.0.1:${server.address().port}/` });
server.on("request", worker.handler);
process.on("disconnect", () => process.exit());
process.send("ready");
