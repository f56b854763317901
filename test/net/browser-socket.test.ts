import assert from "node:assert/strict";
import { test } from "node:test";
import { browserSocket } from "@quorate/net";
import { eventsInto, GARBAGE } from "./scripted-socket.ts";

const END = { code: 1006, reason: "" };

/** Opens a socket over a fake of the browser's `WebSocket`. */
function open(url = "ws://node/client") {
  const [platform, log] = [[], []];
  class FakeWebSocket {
    readyState = 0;
    readonly sent = [];
    readonly closes = [];
    constructor() {
      platform.push(this);
    }
    send = (data) => this.sent.push(data);
    close = (code) => this.closes.push(code);
  }
  return { platform, log, socket: browserSocket(FakeWebSocket)(url, eventsInto(log)) };
}

/** Makes this process look like a web page. Returns the requests of `fetch`, which the test answers. */
function actAsPage(t) {
  const fetched = [];
  Object.assign(globalThis, { location: {} });
  t.after(() => delete globalThis.location);
  t.mock.method(globalThis, "fetch", (url) => new Promise((answer) => fetched.push({ url, answer })));
  return fetched;
}

test("a browser's socket carries binary messages while it is open, and reports its end once", () => {
  const { platform, log, socket } = open();
  const [inner] = platform;
  socket.send(Uint8Array.of(1));
  inner.readyState = 1;
  inner.onopen();
  socket.send(GARBAGE);
  for (const data of [new ArrayBuffer(1), "text"]) inner.onmessage({ data });
  inner.onerror();
  for (let times = 0; times < 2; times++) inner.onclose(END);
  inner.onmessage({ data: new ArrayBuffer(1) });
  assert.deepEqual([inner.binaryType, inner.sent, inner.closes], ["arraybuffer", [GARBAGE], [4000]]);
  assert.deepEqual(log, ["opened", "message", "closed"]);
});

test("a page whose TLS socket does not open makes an HTTP request to the node, and tries once more", async (t) => {
  const fetched = actAsPage(t);
  const { platform, log, socket } = open("wss://node/client");
  platform[0].onclose(END);
  assert.deepEqual([fetched[0].url, log], ["https://node/livez", []]);
  fetched[0].answer();
  await Promise.resolve();
  socket.close(1000, "");
  platform[1].onclose(END);
  assert.deepEqual([platform[1].closes, log, fetched.length], [[1000], ["closed"], 1]);
});

test("a socket is not tried again if it was open, was given up, has no TLS, or belongs to no page", (t) => {
  const fetched = actAsPage(t);
  for (const [url, before] of [
    ["wss://node/client", ({ platform }) => platform[0].onopen()],
    ["wss://node/client", ({ socket }) => socket.close(1000, "")],
    ["wss://node/client", ({ socket }) => socket.terminate()],
    ["ws://node/client", () => delete globalThis.location],
    ["wss://node/client", () => undefined],
  ]) {
    const opened = open(url);
    before(opened);
    opened.platform[0].onclose(END);
    assert.deepEqual([opened.log.at(-1), fetched], ["closed", []]);
  }
});

test("a socket that is given up during the HTTP request ends without another attempt", async (t) => {
  const fetched = actAsPage(t);
  const { platform, log, socket } = open("wss://node/client");
  platform[0].onclose(END);
  socket.terminate();
  fetched[0].answer();
  await Promise.resolve();
  assert.deepEqual([platform.length, log], [1, ["closed"]]);
});
