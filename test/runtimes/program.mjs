/** Uses each entry point of the client, and prints what has happened as JSON. `clients.slow.test.ts` bundles and runs it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect, QuorateError } from "quorate";
import { createClient } from "quorate/client";
import { connect as connectLite, QuorateError as LiteError } from "quorate/lite";
import { createNodeClock } from "quorate/log/node";
import internals from "./internals.cjs";

const { dialWebSocket, kv } = internals;
const { port, token, folder, name, timeoutMs } = JSON.parse(process.argv[2]);
const endpoints = [`wss://localhost:${port}`];
const clock = createNodeClock();
const LARGE_TEXT = "ü".repeat(300_000);

function dialTrusting(authority) {
  const tls = () => ({ ca: readFileSync(join(folder, authority, "ca.crt")) });
  return dialWebSocket({ clock, credential: token, tls, helloMs: timeoutMs });
}

/** Returns whether a large value, written under a lock, comes back. */
async function writeUnderLock(q) {
  try {
    await q.lock.withLock(name, () => q.kv.put(name, LARGE_TEXT, { timeoutMs }), { timeoutMs });
    return (await q.kv.get(name, { timeoutMs })).text === LARGE_TEXT;
  } finally {
    await q.close();
  }
}

function assembleClient(onReceiving) {
  const dial = (endpoint, events) =>
    dialTrusting("authority")(endpoint, {
      opened: (hello) => events.opened(hello),
      received: (frame) => events.received(frame),
      receiving: onReceiving,
      closed: (end) => events.closed(end),
    });
  const client = createClient({ endpoints, dial, clock, seed: 1 });
  // The package exports no way to take a lock through such a client.
  const { lock, close } = connectLite({ endpoints, tls: join(folder, "client") });
  return { kv: kv(client), lock, close: () => Promise.all([client.close(), close()]) };
}

/** Returns why the connection has failed, or "opened". */
function tryToOpen(dial, endpoint) {
  return new Promise((resolve) => {
    const connection = dial(endpoint, {
      opened() {
        connection.close();
        resolve("opened");
      },
      closed: ({ why }) => resolve(why),
    });
  });
}

async function main() {
  let seesPartialMessages = false;
  const works = {
    withToken: await writeUnderLock(connect({ endpoints, token, tls: join(folder, "authority") })),
    liteWithCertificate: await writeUnderLock(connectLite({ endpoints, tls: join(folder, "client") })),
    assembled: await writeUnderLock(assembleClient(() => (seesPartialMessages = true))),
    seesPartialMessages,
    sharesErrorClass: QuorateError === LiteError,
  };
  const refusals = {
    otherAuthority: await tryToOpen(dialTrusting("stranger"), endpoints[0]),
    otherHost: await tryToOpen(dialTrusting("authority"), `wss://127.0.0.1:${port}`),
  };
  console.log(JSON.stringify({ works, refusals, hasGlobalRequire: "require" in globalThis }));
}

// CommonJS has no top-level await. A rejection ends the process with an error.
void main();
