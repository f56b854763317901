/** How `listen` decides whether and when to open its port. No port is opened. */
import assert from "node:assert/strict";
import { Server } from "node:net";
import { test } from "node:test";
import { listen } from "@quorate/net/node";

/** The system answers each attempt with the next of `codes`, and then lets it succeed. */
function tryToListen(t, options, codes: string[] = []) {
  let attempts = 0;
  const mocks = [
    t.mock.method(globalThis, "setTimeout", (run) => queueMicrotask(run)),
    t.mock.method(Server.prototype, "address", () => ({ port: 7001 })),
    t.mock.method(Server.prototype, "listen", function (this: Server) {
      const code = codes[attempts++];
      if (code !== undefined) return this.emit("error", Object.assign(new Error("system says no"), { code }));
      this.emit("listening");
      return this.close();
    }),
  ];
  return new Promise((resolve) => {
    listen({ host: "127.0.0.1", port: 7001, ...options }, (error, listener) => {
      for (const { mock } of mocks) mock.restore();
      resolve({ result: error?.code ?? listener.endpoint, message: error?.message, attempts });
    });
  });
}

test("only a loopback address may go without both TLS and insecure", async (t) => {
  for (const [options, expected] of [
    [{ host: "::1" }, "ws://[::1]:7001"],
    [{ host: "0.0.0.0" }, "BAD_OPTION"],
    [{ host: "0.0.0.0", insecure: true }, "ws://0.0.0.0:7001"],
    [{ host: "0.0.0.0", tls: {} }, "wss://0.0.0.0:7001"],
  ])
    assert.equal((await tryToListen(t, options)).result, expected);
});

test("a port is tried 50 times during a shortage, and once after any other error", async (t) => {
  const shortage = (length) => Array.from({ length }, () => "EMFILE");
  for (const [codes, result, attempts, words] of [
    [shortage(49), "ws://127.0.0.1:7001", 50, /^$/],
    [shortage(50), "BAD_OPTION", 50, /system says no/],
    [["EADDRINUSE"], "PORT_IN_USE", 1, /another process listens there/],
    [["EACCES"], "PORT_IN_USE", 1, /system says no/],
    [["EADDRNOTAVAIL"], "BAD_OPTION", 1, /system says no/],
  ]) {
    const { message = "", ...outcome } = await tryToListen(t, {}, codes);
    assert.deepEqual(outcome, { result, attempts });
    assert.match(message, words);
  }
});
