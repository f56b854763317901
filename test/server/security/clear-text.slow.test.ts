import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { newToken } from "../../../packages/server/src/security/tokens.ts";
import { quorate } from "../../quorate/command.ts";

/** The first byte of a TLS connection. */
const TLS_HANDSHAKE = 0x16;

test("a command sends a token only by TLS to an address beyond this machine", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const first = once(server, "connection").then(async ([socket]) => {
    const [bytes] = (await once(socket as Socket, "data")) as [Buffer];
    (socket as Socket).destroy();
    return bytes[0];
  });
  // Another way to write 127.0.0.1, which does not count as this machine.
  const endpoint = `127.1:${(server.address() as AddressInfo).port}`;
  const command = quorate(["kv", "get", "a", "--endpoints", endpoint], { QUORATE_TOKEN: newToken() });
  assert.equal(await first, TLS_HANDSHAKE);
  server.close();
  assert.notEqual((await command).code, 0);
});
