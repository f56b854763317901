import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts } from "quorate";

import { hashOf, newToken } from "../../../packages/server/src/security/tokens.ts";
import { writeTokens } from "../../quorate/write-tokens.ts";

const NONE = { read: [], write: [], lock: [], machines: [], metrics: false, admin: false };

test("a token lists only the keyspaces and tenants in which it may read", async (t) => {
  const cases = [
    { grants: { admin: true }, keyspaces: ["mail", "mail2", "orders"], tenants: ["ann", "anna", "ben"] },
    { grants: { readKeyspace: ["mail/"] }, keyspaces: ["mail"], tenants: ["ann", "anna", "ben"] },
    { grants: { writeKeyspace: ["mail/ann/", "orders//a"] }, keyspaces: ["mail", "orders"], tenants: ["ann"] },
    { grants: { read: [""] }, keyspaces: [], tenants: [] },
  ].map((each) => ({ ...each, token: newToken() }));
  const data = mkdtempSync(join(tmpdir(), "quorate-names-"));
  t.after(() => rmSync(data, { recursive: true }));
  const tokens = join(data, "tokens.json");
  writeTokens(
    tokens,
    cases.map(({ grants, token }, index) => ({ ...NONE, ...grants, name: `t${index}`, sha256: hashOf(token) })),
  );
  const [port] = await freePorts(1);
  await using node = await createNode({ cluster: "c", id: 1, data, peers: { 1: `127.0.0.1:${port}` }, tokens });
  const limit = { timeoutMs: 0 };
  await using admin = connect({ endpoints: [node.endpoint], token: cases[0].token });
  for (const tenant of ["ann", "anna", "ben"]) await admin.tenants("mail").at(tenant).put("a", "", limit);
  for (const store of [admin.tenants("mail2").at("cy"), admin.keyspace("orders")]) await store.put("a", "", limit);

  for (const { token, grants, ...expected } of cases) {
    await using q = connect({ endpoints: [node.endpoint], token });
    const tenants: string[] = [];
    for await (const tenant of q.tenants("mail").list(limit)) tenants.push(tenant);
    assert.deepEqual(
      { keyspaces: await q.keyspaces(limit), tenants: tenants.sort() },
      expected,
      JSON.stringify(grants),
    );
  }
});
