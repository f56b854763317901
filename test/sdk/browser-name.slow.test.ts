import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createNode, freePorts } from "quorate";
import { WebSocket } from "ws";
import { connect } from "../../packages/sdk/src/browser.ts";

test("the name under which a browser holds locks reveals nothing of its random seed", async (context) => {
  const data = mkdtempSync(join(tmpdir(), "quorate-browser-"));
  const [port] = await freePorts(1);
  const node = await createNode({ cluster: "browser", id: 1, data, peers: { 1: `127.0.0.1:${port}` } });
  context.mock.method(crypto, "getRandomValues", (numbers: Uint32Array) => {
    numbers.set([0xaaa, 0xbbb, 0xccc]);
    return numbers;
  });
  Object.assign(globalThis, { WebSocket });
  const quorate = connect([node.endpoint]);
  try {
    await quorate.lock.acquire("job");
    const [holder] = (await quorate.lock.describe("job")).occupants;
    assert.equal(new TextDecoder().decode(holder!.value), "browser:ccc");
  } finally {
    await quorate.close();
    await node.close();
    rmSync(data, { recursive: true });
  }
});
