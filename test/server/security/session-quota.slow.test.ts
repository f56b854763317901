import assert from "node:assert/strict";
import { test } from "node:test";
import type { Rights } from "@quorate/net/node";
import { ClientAccess } from "../../../packages/server/src/security/client-access.ts";
import { SESSIONS_PER_GROUP_MAX, SESSIONS_PER_TOKEN_MAX } from "../../../packages/server/src/security/session-quota.ts";
import { hashOf } from "../../../packages/server/src/security/tokens.ts";

const GRANTS = { read: ["app/"], write: [], lock: [], machines: [], metrics: false, admin: false };

test("the clients with one token cannot open all sessions, until their own have expired", (context) => {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  const access = new ClientAccess(
    "c",
    ["greedy", "honest"].map((name) => ({ ...GRANTS, name, sha256: hashOf(name) })),
  );
  const connect = (token: string): Rights => access.admit(token, null) as Rights;

  let opened = 0;
  // It connects again for each session.
  while (connect("greedy").countSession(1, opened, 1_000)) opened += 1;
  assert.equal(opened, SESSIONS_PER_GROUP_MAX);
  assert.ok(connect("honest").countSession(1, 1, 1_000));

  nowMs = 900;
  assert.ok(connect("greedy").countSession(1, 0, 1_000), "a present session can be renewed");
  nowMs = 1_000;
  for (let left = 1; left < SESSIONS_PER_GROUP_MAX; left++) {
    assert.ok(connect("greedy").countSession(1, opened + left, 1_000));
  }
  assert.ok(!connect("greedy").countSession(1, opened, 1_000), "the renewed session counts");
});

test("through all nodes together, one token gets at most half of the sessions of a group", () => {
  let nowMs = 0;
  const access = new ClientAccess(
    "c",
    [{ ...GRANTS, name: "greedy", sha256: hashOf("greedy") }],
    () => nowMs,
    () => 20,
  );
  const { countSession } = access.admit("greedy", null) as Rights;
  let opened = 0;
  while (countSession(1, opened, 60_000)) opened += 1;
  assert.equal(20 * opened, 50_000);
  assert.ok(countSession(1, 0, 100));
  nowMs = 1_000;
  assert.ok(!countSession(1, opened, 100), "repeating an opening with a shorter lifetime frees nothing");
});

test("the sessions of all groups count together", (context) => {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  const access = new ClientAccess("c", [{ ...GRANTS, name: "greedy", sha256: hashOf("greedy") }]);
  const { countSession } = access.admit("greedy", null) as Rights;
  let opened = 0;
  for (let group = 1; group <= 20; group++) for (let number = 0; countSession(group, number, 1_000); number++) opened++;
  assert.equal(opened, SESSIONS_PER_TOKEN_MAX);
  nowMs = 1_000;
  assert.ok(countSession(30, 1, 1_000));
});
