import assert from "node:assert/strict";
import { test } from "node:test";

import { connectFrom, endpointOf } from "../../packages/sdk/src/internal.ts";
import { createNodeClock } from "../../packages/log/src/node/index.ts";
import { nodeSettings } from "../../packages/server/src/node-settings.ts";

test("an address may have a path, and needs no port after a scheme", () => {
  const read = {
    "wss://chat.example": "wss://chat.example:443",
    "WS://chat.example/a/b/": "ws://chat.example:80/a/b",
    " [::1]:7401/quorate\r\n": "ws://[::1]:7401/quorate",
    "a:1/": "ws://a:1",
  };
  for (const [address, url] of Object.entries(read)) assert.equal(endpointOf(address), url);
  for (const address of ["chat.example", "a/b", "ws://a/b?c", "ws://a:", "ws://user@a", "a:1/,b:2", "https://a"]) {
    assert.throws(() => endpointOf(address), { code: "BAD_OPTION" }, address);
  }
});

test("a list of endpoints may end with a comma, and a token with a line break", async () => {
  const tokens: unknown[] = [];
  const createDial = ({ token }: { token?: string }) => (tokens.push(token), () => assert.fail("nothing is dialled"));
  const platform = { clock: createNodeClock(), createDial, seed: 1, owner: "", staysAtOneNode: false };
  const listed = connectFrom(platform, "127.0.0.1:1, 127.0.0.1:2,");
  assert.deepEqual(
    listed.client.endpoints().map(({ endpoint }) => endpoint),
    ["ws://127.0.0.1:1", "ws://127.0.0.1:2"],
  );
  await listed.close();
  await connectFrom(platform, { endpoints: ["127.0.0.1:1"], token: "secret\r\n" }).close();
  assert.deepEqual(tokens, [undefined, "secret"]);
});

test("origins are compared as browsers send them, and what could never match is refused", () => {
  const node = { cluster: "c", id: 1, data: "d", peers: { 1: "127.0.0.1:1" } };
  const origins = ["https://Admin.example:443/", "http://localhost:3000", "chrome-extension://abc/"];
  assert.deepEqual(nodeSettings({ ...node, origins }).origins, [
    "https://admin.example",
    origins[1],
    "chrome-extension://abc",
  ]);
  for (const origin of ["admin.example", "*", "https://*.example", "https://admin.example/page"]) {
    assert.throws(() => nodeSettings({ ...node, origins: [origin] }), /is not an origin/);
  }
  assert.throws(() => nodeSettings({ ...node, listen: "ws://127.0.0.1:1/path" }), /cannot listen on a path/);
});
