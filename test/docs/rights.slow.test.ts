import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import {
  announce,
  connect,
  createNode,
  discover,
  freePorts,
  jobQueue,
  liveConfig,
  oncePer,
  type Quorate,
  rateLimiter,
  whileLeader,
} from "quorate";

import { type Grants, hashOf, newToken } from "../../packages/server/src/security/tokens.ts";
import { writeTokens } from "../quorate/write-tokens.ts";

const page = readFileSync(fileURLToPath(new URL("../../docs/operating/security.md", import.meta.url)), "utf8");

/** Uses everything that each function in the table of the page offers. */
const USES: Readonly<Record<string, (quorate: Quorate) => Promise<unknown>>> = {
  whileLeader: (quorate) => whileLeader(quorate, "x", () => undefined),
  oncePer: (quorate) => oncePer(quorate, "x", 60_000, () => undefined),
  jobQueue: async (quorate) => {
    const queue = jobQueue(quorate, "x");
    await queue.add("a", { delayMs: 1 });
    await queue.retryFailed();
    const stop = new AbortController();
    await queue.work(() => stop.abort(), { signal: stop.signal });
  },
  rateLimiter: async (quorate) => {
    const limiter = rateLimiter(quorate, "x", { limit: 1, periodMs: 1 });
    await limiter.acquire();
    await limiter.acquire();
  },
  announce: async (quorate) => (await announce(quorate, "x", "a:1")).close(),
  discover: async (quorate) => (await discover(quorate, "x")).close(),
  liveConfig: async (quorate) => (await liveConfig(quorate, "x", String)).close(),
};

test("each function works with the rights that the page on security gives it, and is refused without them", async () => {
  const rights = [...page.matchAll(/^\| \[`(\w+)`\]\S+ \| `(--[^`]+)` \|$/gm)];
  assert.deepEqual(rights.map(([, name]) => name!).sort(), Object.keys(USES).sort());
  const data = mkdtempSync(join(tmpdir(), "quorate-rights-"));
  const tokens = join(data, "tokens.json");
  const none: Grants = { read: [], write: [], lock: [], machines: [], metrics: false, admin: false };
  const made = rights.map(([, name, options]) => {
    const grants: Grants = { ...none, read: [], write: [], lock: [] };
    for (const [, role, prefix] of options!.matchAll(/--(read|write|lock) (\S+)/g)) {
      (grants[role as "read" | "write" | "lock"] as string[]).push(prefix!);
    }
    return { name: name!, token: newToken(), grants };
  });
  const stranger = newToken();
  writeTokens(tokens, [
    ...made.map(({ name, token, grants }) => ({ name, sha256: hashOf(token), ...grants })),
    { name: "stranger", sha256: hashOf(stranger), ...none, read: ["y"], write: ["y"], lock: ["y"] },
  ]);
  const [port] = await freePorts(1);
  const node = await createNode({ cluster: "c", id: 1, data, peers: { 1: `127.0.0.1:${port}` }, tokens });
  try {
    for (const { name, token } of made) {
      await using allowed = connect({ endpoints: [node.endpoint], token });
      await USES[name]!(allowed);
      await using refused = connect({ endpoints: [node.endpoint], token: stranger });
      await assert.rejects(USES[name]!(refused), { code: "DENIED" }, name);
    }
  } finally {
    await node.close();
    rmSync(data, { recursive: true });
  }
});
