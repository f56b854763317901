import assert from "node:assert/strict";
import { test } from "node:test";
import { KEYSPACE_MACHINE, keyspaceCodecs, type KeyspaceShape } from "@quorate/kv";
import { tenantPrefix } from "@quorate/ranges";
import { allows } from "../../../packages/server/src/security/client-access.ts";
import { framePermissions } from "../../../packages/server/src/security/frame-permissions.ts";
import { locatePermissions } from "../../../packages/server/src/security/keyspace-permissions.ts";
import type { Permission } from "../../../packages/server/src/security/permission.ts";
import { put, remove } from "../../kv/keyspace/group.ts";

const none = { read: [], write: [], lock: [], machines: [], metrics: false, admin: false };
const app = { ...none, readKeyspace: ["mail/ann/"], writeKeyspace: ["mail/ann/out/"] };
const [ann, ben] = [tenantPrefix("mail", "ann"), tenantPrefix("mail", "ben")];
const machine = KEYSPACE_MACHINE;

const call = (command: KeyspaceShape["command"]) =>
  framePermissions({ kind: "call", machine, command: keyspaceCodecs.command.encode(command) } as never);
const page = (from: string, end: string) =>
  framePermissions({
    kind: "read",
    machine,
    query: keyspaceCodecs.query.encode({ kind: "page", from, end, limit: 0, flags: 0 }),
  } as never);
const select = (prefix: string) => {
  const index = { fields: ["to"], indexKind: "named", firstValue: "a" } as const;
  const query = keyspaceCodecs.query.encode({
    kind: "select",
    prefix,
    ...index,
    from: "",
    end: "~",
    limit: 1,
    flags: 0,
  });
  return framePermissions({ kind: "read", machine, query } as never);
};
const watch = (from: string) =>
  framePermissions({
    kind: "watch",
    machine,
    request: keyspaceCodecs.watch.encode({ range: { kind: "prefix", from, end: "" }, afterRevision: 0, flags: 0 }),
  } as never);
const may = (grants: Parameters<typeof allows>[0], needed: readonly Permission[]) =>
  needed.every((each) => allows(grants, each));

test("a token may use exactly the keys under its prefixes, also in the pieces that a client cuts", () => {
  const endOfAnn = `${ann.slice(0, -1)}0`;
  const otherwise = [put(`${ben}x`, "")] as never;
  const cases: readonly (readonly [boolean, readonly Permission[]])[] = [
    [true, call(put(`${ann}out/1`, ""))],
    [true, call(remove(`${ann}out/5`, `${ann}out0`))],
    [true, page(`${ann}m`, endOfAnn)],
    [true, watch(ann)],
    [true, locatePermissions(`${ann}any`)],
    [false, call(put(`${ann}in/1`, ""))],
    [false, call(remove(`${ann}out/5`, `${ann}out00`))],
    [false, call({ kind: "transaction", when: [], operations: [], otherwise })],
    [false, page(ann, `${endOfAnn}0`)],
    [false, watch(ben)],
    [false, locatePermissions(ben)],
  ];
  cases.forEach(([isAllowed, needed], index) => assert.equal(may(app, needed), isAllowed, `case ${index}`));
});

test("only admins may use the meta table, wrong positions, or several tenants at once", () => {
  for (const needed of [
    call(put("!row", "")),
    call(put("0000/mail/ann/x", "")),
    page(ann, "~"),
    watch(ann.slice(0, -1)),
    locatePermissions("!"),
  ]) {
    assert.equal(may({ ...none, writeKeyspace: [""] }, needed), false);
    assert.equal(may({ ...none, admin: true }, needed), true);
  }
});

test("rights in kv and for machines give none in keyspaces", () => {
  const old = { ...none, write: [""], machines: [KEYSPACE_MACHINE] };
  for (const needed of [call(put(`${ann}x`, "")), watch(ann), locatePermissions(ann)])
    assert.equal(may(old, needed), false);
});

test("a page of an index needs the right to read its whole tenant", () => {
  assert.equal(may(app, select(ann)), true);
  assert.equal(may(app, select(ben)), false);
  assert.equal(may({ ...none, readKeyspace: ["mail/ann/index"] }, select(ann)), false);
});
