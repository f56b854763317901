import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Host } from "@quorate/log";
import { createNode, freePorts, QuorateError, type EmbeddedNode } from "quorate";
import { livenessPage, readinessPage } from "../../../packages/server/src/http/health.ts";

const data = await mkdtemp(join(tmpdir(), "quorate-health-"));
after(() => rm(data, { recursive: true, force: true }));

async function ask(port: number, path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return `${response.status} ${(await response.text()).trim()}`;
}

test("a node that has failed tells strangers nothing about its data", async () => {
  const error = new QuorateError("OUT_OF_RESOURCES", "request 7 of session 5 was too large", { outcome: "unknown" });
  const host = { status: () => ({ error }) } as unknown as Host;
  const { reply } = livenessPage({
    host: () => host,
    replica: () => null,
    groupObstacle: () => "",
    hasCaughtUp: () => Promise.resolve(true),
    lacksMachine: () => false,
    waitsFor: () => "",
  });
  const { status, body } = await reply(null as never);
  assert.deepEqual([status, body], [503, "failed: OUT_OF_RESOURCES. Its log says more\n"]);
});

test("a probe waits for the end of an election, and for a follower that is a moment behind", async () => {
  const errors = [{ code: "NO_LEADER" }, null];
  const looks = [false, true];
  const replica = {
    state: () => ({ role: "follower" }),
    read: (...args: ((error: unknown) => void)[]) => args.at(-1)!(errors.shift()),
  };
  const { reply } = readinessPage({
    host: () => null,
    replica: () => replica as never,
    groupObstacle: () => "",
    hasCaughtUp: () => Promise.resolve(looks.shift()),
    lacksMachine: () => false,
    waitsFor: () => "",
  });
  assert.equal((await reply(null as never)).status, 200);
});

test("a node lives from the start, is ready while a quorum follows a leader, and says why it is not", async (t) => {
  const ports = await freePorts(3);
  const peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const start = async (id: number, onWaiting: (what: string) => void = () => undefined): Promise<EmbeddedNode> => {
    const node = await createNode({ cluster: "health", id, data: join(data, String(id)), peers, onWaiting });
    t.after(() => node.close());
    return node;
  };

  let first!: Promise<EmbeddedNode>;
  await new Promise<void>((waits) => {
    // On a busy machine, the node may still read its log when it first says what it waits for.
    first = start(1, (what) => {
      if (what.startsWith("waits for nodes")) waits();
    });
  });
  assert.equal(await ask(ports[0]!, "/livez"), "200 ok");
  assert.match(await ask(ports[0]!, "/readyz"), /^503 not ready: waits for nodes 2, 3/);

  const nodes = await Promise.all([first, start(2), start(3)]);
  while ((await ask(ports[0]!, "/readyz")) !== "200 ok");
  await nodes[1].close();
  await nodes[2].close();
  assert.equal(await ask(ports[0]!, "/livez"), "200 ok");
  assert.match(await ask(ports[0]!, "/readyz"), /^503 not ready: no quorum/);
});
