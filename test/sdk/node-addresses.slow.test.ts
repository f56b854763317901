import assert from "node:assert/strict";
import { test } from "node:test";
import { GROUP_MAP_TOPIC } from "@quorate/client";
import type { QuorateError } from "quorate";
import { nodeEndpointOf } from "../../packages/sdk/src/endpoint.ts";
import { cluster, quorate } from "./recipes/shared-cluster.ts";

const METHODS: Record<string, (address: string) => Promise<unknown>> = {
  status: (address) => quorate.client.status(address),
  activateVersions: (address) => quorate.client.activateVersions(address, false),
  changeMembers: (address) => quorate.client.changeMembers(address, { action: "remove", node: 99, force: false }),
  snapshotPart: (address) => quorate.client.snapshotPart(address, { slot: 0, position: 0, minRevision: 0 }),
  askNode: (address) => quorate.client.askNode(address, GROUP_MAP_TOPIC, new Uint8Array(0)),
};

for (const [name, ask] of Object.entries(METHODS)) {
  test(`client.${name} takes host:port, and rejects a malformed address`, async () => {
    const url = cluster.endpoints[0]!;
    // The node may refuse the request, but it must get it.
    await ask(url.replace("ws://", "")).catch(({ message }: QuorateError) =>
      assert.ok(message.startsWith(`${url} refused`), message),
    );
    await assert.rejects(ask("no port"), { code: "BAD_OPTION", message: /Give host:port/u });
  });
}

test("the address of one node gets the scheme that the connection uses", () => {
  const rows = [
    { address: "b:1", endpoints: ["a:1"], url: "ws://b:1" },
    { address: "[::1]:1", endpoints: ["a:1"], url: "ws://[::1]:1" },
    { address: "b:1", endpoints: ["wss://a:1"], url: "wss://b:1" },
    { address: "b:1", endpoints: ["a:1"], tls: "certs", url: "wss://b:1" },
    { address: "a:1", endpoints: ["ws://a:1"], token: "t", url: "ws://a:1" },
    { address: "b:1", endpoints: ["ws://a:1"], token: "t", url: "wss://b:1" },
    { address: "ws://b:1", endpoints: ["wss://a:1"], url: "ws://b:1" },
  ];
  for (const { address, url, ...options } of rows) assert.equal(nodeEndpointOf(address, options), url);
});
