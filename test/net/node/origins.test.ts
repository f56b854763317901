import assert from "node:assert/strict";
import { test } from "node:test";
import { isLoopback } from "../../../packages/net/src/node/loopback.ts";
import { isAllowedOrigin, isNodeHost, isNodeOrigin } from "../../../packages/net/src/node/origins.ts";

const ENDPOINTS = ["no url", "ws://one.example:7001", "wss://two.example:7002", "ws://127.0.0.1:7003"];

test("only localhost and the loopback addresses count as loopback", () => {
  const hosts = ["localhost", "::1", "[::1]", "127.3.2.1"];
  assert.deepEqual([...hosts, "128.0.0.1", "127.0.0.1.example", "::", ""].filter(isLoopback), hosts);
});

test("a page may connect if it is listed, or if this node has served it at localhost or at an IP address", () => {
  for (const [origin, host, isAllowed] of [
    ["https://admin.example", undefined, true],
    ["http://localhost:1", "localhost:1", true],
    ["http://192.0.2.1:1", "192.0.2.1:1", true],
    ["http://[2001:db8::1]:1", "[2001:db8::1]:1", true],
    ["http://localhost:2", "localhost:1", false],
    ["http://other.example:1", "other.example:1", false],
    ["http://localhost:1", undefined, false],
    ["null", "localhost:1", false],
  ] as const)
    assert.equal(isAllowedOrigin(origin, host, ["https://admin.example"]), isAllowed, origin);
});

test("a page is a node's own only with the node's scheme, host and port; all loopback names are one host", () => {
  const own = ["http://one.example:7001", "https://two.example:7002", "http://localhost:7003"];
  const foreign = [
    "https://one.example:7001",
    "http://two.example:7002",
    "http://one.example:7003",
    "http://localhost:7001",
    "null",
  ];
  assert.deepEqual(
    [...own, ...foreign].filter((origin) => isNodeOrigin(origin, ENDPOINTS)),
    own,
  );
});

test("a Host header must be an IP address, localhost, or the name of a node", () => {
  const valid = ["localhost", "192.0.2.1:80", "[::1]:80", "two.example:80"];
  assert.deepEqual(
    [...valid, "other.example", "a b", undefined].filter((host) => isNodeHost(host, ENDPOINTS)),
    valid,
  );
  assert.equal(isNodeHost(undefined, ["ws://undefined:1"]), false);
});
