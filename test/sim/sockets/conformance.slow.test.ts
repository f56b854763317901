/** Each behaviour must hold on real loopback sockets, and between two simulated processes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { findFailure } from "quorate/sim";
import { HTTP_BEHAVIOURS } from "./http-behaviours.ts";
import { NET_BEHAVIOURS } from "./net-behaviours.ts";

function createPromise() {
  let resolve;
  const promise = new Promise((given) => (resolve = given));
  return { promise, resolve };
}

/** `serve` can `tell` one value to `use`, which gets it as the promise `told`. */
async function start({ serve }, host) {
  const { promise: told, resolve: tell } = createPromise();
  const server = serve(tell);
  await once(server.listen(0, host), "listening");
  const { port } = server.address();
  return { server, told, at: { host, port }, url: `http://${host}:${port}` };
}

for (const behaviour of [...NET_BEHAVIOURS, ...HTTP_BEHAVIOURS]) {
  test(`real: ${behaviour.what}`, { timeout: 60_000 }, async (t) => {
    const target = await start(behaviour, "127.0.0.1");
    const sockets = [];
    target.server.on("connection", (socket) => sockets.push(socket));
    t.after(() => {
      target.server.close();
      for (const socket of sockets) socket.destroy();
    });
    await behaviour.use(target);
  });

  test(`virtual: ${behaviour.what}`, async () => {
    let started;
    const { failure, counts } = await findFailure({
      nodes: 0,
      seeds: 2,
      seconds: 1,
      faults: [],
      shrinkSeconds: 0,
      print() {},
      begin: () => void (started = createPromise()),
      processes: {
        "web 1": async () => started.resolve(await start(behaviour, "web-1")),
        async user({ hit }) {
          await behaviour.use(await started.promise);
          hit("done");
        },
      },
    });
    assert.equal(failure?.text, undefined);
    assert.equal(counts.done, 2);
  });
}
