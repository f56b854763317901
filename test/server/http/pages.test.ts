import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, test } from "node:test";
import { plainText, servePages } from "../../../packages/server/src/http/pages.ts";
import { MONITORING, NO_PERMISSIONS } from "../../../packages/server/src/security/permission.ts";

const server = createServer(
  servePages({
    pages: {
      "/open": { permissions: NO_PERMISSIONS, reply: (request) => plainText(200, `asked ${request.url}`) },
      "/secret": { permissions: MONITORING, reply: () => plainText(200, "known") },
      "/broken": { permissions: NO_PERMISSIONS, reply: () => Promise.reject(new Error("no paper")) },
    },
    isOwnHost: (host) => host?.startsWith("127.0.0.1:") === true,
    mayRead: (permissions, { headers }) => permissions === MONITORING && headers.authorization === "Bearer right",
  }),
).listen(0, "127.0.0.1");
await once(server, "listening");
const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
after(() => server.close());

async function ask(path: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(base + path, init);
  return `${response.status} ${await response.text()}`.trim();
}

test("a page is found by its path, whatever the query says", async () => {
  assert.equal(await ask("/open?x=1"), "200 asked /open?x=1");
  assert.equal(await ask("/open", { method: "HEAD" }), "200");
  assert.equal(await ask("/open/more"), "404 not found");
  assert.equal(await ask("/toString"), "404 not found");
  assert.match(await ask("/open", { method: "POST" }), /^405 /);
});

test("a page that requires permissions needs a token, the others do not", async () => {
  assert.match(await ask("/secret"), /^401 .*Authorization: Bearer/);
  assert.match(await ask("/secret", { headers: { authorization: "Bearer wrong" } }), /^401 /);
  assert.equal(await ask("/secret", { headers: { authorization: "Bearer right" } }), "200 known");
});

test("a page that fails says why, and the server goes on", async () => {
  assert.equal(await ask("/broken"), "500 this page could not be made: no paper");
  assert.equal(await ask("/open"), "200 asked /open");
});
