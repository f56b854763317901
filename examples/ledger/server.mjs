// One instance of the service: node examples/ledger/server.mjs --id 1 [--join]
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { createNode, QuorateError } from "quorate";
import { ledger } from "./ledger.mjs";

const BODY_BYTES_MAX = 256 * 1024;
const PAGE_ACCOUNTS = 1_000;
const SHUTDOWN_MS = 15_000;

const { values: flags } = parseArgs({
  options: {
    id: { type: "string" },
    port: { type: "string" },
    data: { type: "string", default: "ledger-data" },
    peers: { type: "string", default: "127.0.0.1:7501,127.0.0.1:7502,127.0.0.1:7503" },
    join: { type: "boolean", default: false },
  },
});
const id = Number(flags.id);

const node = await createNode({
  cluster: "ledger",
  id,
  data: `${flags.data}/${id}`,
  peers: new Map(flags.peers.split(",").map((address, index) => [index + 1, address])),
  join: flags.join,
  machines: [ledger],
  onFailed(error) {
    console.error(error);
    process.exit(1);
  },
});
// An instance with an empty disk gets its vote back. For one that has kept its disk, this changes nothing.
if (flags.join) await node.members.replace(id);
const local = await node.local(ledger, { timeoutMs: 120_000 });
const client = node.machine(ledger);

async function transfer(transferId, request) {
  if (!(Number(request.headers["content-length"]) <= BODY_BYTES_MAX))
    return [413, { error: `send a Content-Length of at most ${BODY_BYTES_MAX}` }];
  return [200, { outcome: await client.transfer(await json(request), { idempotencyKey: transferId }) }];
}

async function readAccounts(name, query) {
  if (!query.has("stale")) await local.barrier();
  const balances = local.state;
  if (name !== "") return [200, { cents: balances.get(name) ?? 0 }];
  const page = [];
  for (const entry of balances.entries({ after: query.get("after") ?? "" })) {
    page.push(entry);
    if (page.length === PAGE_ACCOUNTS) break;
  }
  return [200, page];
}

async function route(request) {
  const { pathname, searchParams } = new URL(request.url, "http://localhost");
  const [, resource, name] = /^\/([^/]*)\/?(.*)$/.exec(pathname);
  if (request.method === "PUT" && resource === "transfers") return transfer(name, request);
  if (request.method === "GET" && resource === "accounts") return readAccounts(name, searchParams);
  if (resource !== "ready") return [404, { error: "use PUT /transfers/ID, GET /accounts/NAME or GET /ready" }];
  const readiness = await node.ready();
  return [readiness.isReady ? 200 : 503, { ...readiness, role: node.replica.state().role }];
}

function describeError(error) {
  if (error instanceof SyntaxError || ["BAD_COMMAND", "BAD_OPTION"].includes(error.code))
    return [400, { error: error.message }];
  if (error.refused !== undefined) return [409, error.refused];
  if (error.reason === "key-reused") return [422, { error: error.message }];
  // The transfer may have been applied. The caller finds out by sending it again, with the same id.
  if (error instanceof QuorateError) return [503, { error: error.message }];
  console.error(error);
  return [500, { error: "internal error" }];
}

async function respond(request, response) {
  const [status, body] = await route(request).catch(describeError);
  if (!server.listening) response.setHeader("connection", "close");
  response.writeHead(status, { "content-type": "application/json" }).end(`${JSON.stringify(body)}\n`);
}

const server = createServer((request, response) => void respond(request, response));
const stopRequested = Promise.race([once(process, "SIGTERM"), once(process, "SIGINT")]);
await once(server.listen(Number(flags.port ?? 8080 + id), "127.0.0.1"), "listening");
console.log(`instance ${id} serves http://127.0.0.1:${server.address().port}`);

// Open requests need the node, so it closes last.
await stopRequested;
setTimeout(() => server.closeAllConnections(), SHUTDOWN_MS).unref();
await once(server.close(), "close");
await node.close();
