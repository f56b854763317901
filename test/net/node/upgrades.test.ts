import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { TLSSocket } from "node:tls";
import { CloseCode, NET_LIMITS } from "@quorate/net";
import { encodeClientHello, encodePeerHello, SUB_PROTOCOL } from "@quorate/net/codec";
import { formatOwnerUri } from "@quorate/net/node";
import { WebSocket, WebSocketServer } from "ws";
import { createCounters } from "../../../packages/net/src/counters.ts";
import { Admission } from "../../../packages/net/src/node/admission.ts";
import { WebSocketUpgrades } from "../../../packages/net/src/node/upgrades.ts";
import { eventsInto, ignore } from "../scripted-socket.ts";

/** Offers an upgrade on a fake connection. `result` is who has accepted it, or the HTTP status of the refusal. */
function upgrade(t, { url, origin, owner, protocol = `other, ${SUB_PROTOCOL}`, ...options }) {
  const seen = { result: "", log: [], closes: [], destroyed: 0 };
  const socket = Object.assign(new EventEmitter(), {
    readyState: WebSocket.OPEN,
    close: (code) => seen.closes.push(code),
  });
  const mock = t.mock.method(WebSocketServer.prototype, "handleUpgrade", (...all) => all.at(-1)(socket));
  const acceptAs = (name) => (make) => ((seen.result = name), make(eventsInto(seen.log)));
  const peers = { accept: acceptAs("peers"), endpoints: new Map([[2, "ws://two.example:7002"]]) };
  const upgrades = new WebSocketUpgrades(
    { peers, clients: { accept: acceptAs("clients") }, ...options },
    NET_LIMITS,
    createCounters(),
    new Admission({ limits: NET_LIMITS, hasDescriptors: () => true, counters: createCounters() }),
  );
  const listeners = {};
  const stream = Object.assign(Object.create(TLSSocket.prototype), {
    authorized: owner !== undefined,
    getPeerCertificate: () => ({ subjectaltname: `URI:${formatOwnerUri("c", owner)}` }),
    on: (name, listener) => (listeners[name] = listener),
    once: ignore,
    end: (response) => (seen.result = response.split(" ")[1]),
    destroy: () => (seen.destroyed += 1),
  });
  const headers = { origin, host: "one.example:7001", "sec-websocket-protocol": protocol };
  upgrades.upgrade({ url, headers, socket: { remoteAddress: "127.0.0.1" } }, stream, Buffer.alloc(0));
  mock.mock.restore();
  return Object.assign(seen, { upgrades, listeners, say: (bytes) => socket.emit("message", bytes, true) });
}

test("a connection becomes a WebSocket only at a served path, from an allowed page, and with a fitting certificate", (t) => {
  for (const [request, result] of [
    [{ url: "/peer" }, "peers"],
    [{ url: "/client?v=1" }, "clients"],
    [{ url: "/client", protocol: "other" }, "400"],
    [{ url: "/other" }, "404"],
    [{ url: "/peer", peers: undefined }, "404"],
    [{ url: "/client", clients: undefined }, "404"],
    [{ url: "/peer", origin: "http://two.example:7002" }, "403"],
    [{ url: "/client", origin: "http://two.example:7002" }, "clients"],
    [{ url: "/client", origin: "http://page.example" }, "403"],
    [{ url: "/client", origin: "http://page.example", origins: ["http://page.example"] }, "clients"],
    [{ url: "/peer", tls: {} }, "403"],
    [{ url: "/peer", tls: {}, owner: { client: "app" } }, "403"],
    [{ url: "/peer", tls: {}, owner: { node: 2 } }, "peers"],
    [{ url: "/client", tls: {} }, "clients"],
  ])
    assert.equal(upgrade(t, request).result, result, JSON.stringify(request));
});

test("a peer's hello must match its certificate if there is TLS, and a client's must pass the access check if there is one", (t) => {
  const peerHello = encodePeerHello({ cluster: "c", node: 3, incarnation: 1, credential: "" });
  const clientHello = encodeClientHello({ cluster: "c", credential: "" });
  for (const [request, hello, passes] of [
    [{ url: "/peer" }, peerHello, true],
    [{ url: "/peer", tls: {}, owner: { node: 2 } }, peerHello, false],
    [{ url: "/client" }, clientHello, true],
    [{ url: "/client", access: { admit: () => "no token" } }, clientHello, false],
  ]) {
    const { say, log, closes } = upgrade(t, request);
    say(hello);
    assert.deepEqual([log, closes], passes ? [["message"], []] : [[], [CloseCode.denied]]);
  }
});

test("terminate breaks the connections that are still open", (t) => {
  const seen = upgrade(t, { url: "/client" });
  seen.upgrades.terminate();
  seen.listeners.close();
  seen.upgrades.terminate();
  assert.equal(seen.destroyed, 1);
});
