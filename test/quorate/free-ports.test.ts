import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { freePorts } from "quorate";

test("a port is not given out again, by a later call or by the system, while its node is stopped", async () => {
  const ports = [...(await Promise.all([freePorts(200), freePorts(200)])).flat(), ...(await freePorts(200))];
  assert.equal(new Set(ports).size, 600);
  // Linux begins its own choices there, and other systems higher.
  assert.ok(Math.max(...ports) < 32_768);
});

test("a server can listen on the port", async (t) => {
  const [port] = await freePorts(1);
  const server = createServer().listen(port, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  assert.deepEqual(server.address(), { address: "127.0.0.1", family: "IPv4", port });
});
