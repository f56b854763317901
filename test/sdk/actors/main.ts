// A worker behind a check of its callers. Prints its URL.
import { once } from "node:events";
import { createServer } from "node:http";
import { actor, connect, serveActors } from "quorate";

const counters = actor({ name: "counters", initial: 0, handle: (sum, by) => [sum + by, [sum + by, process.pid]] });
const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const url = `http://127.0.0.1:${server.address().port}/`;
const worker = await serveActors(connect({ endpoints: process.argv.slice(2), sessionTtlMs: 2000 }), [counters], {
  url,
});
server.on("request", (request, response) =>
  request.headers.authorization === "open" ? worker.handler(request, response) : response.writeHead(401).end("no"),
);
console.log(url);
