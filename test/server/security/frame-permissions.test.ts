import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, encodeTuple } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { framePermissions } from "../../../packages/server/src/security/frame-permissions.ts";
import { ADMIN, NO_PERMISSIONS } from "../../../packages/server/src/security/permission.ts";

const ROUTE = { id: 1, group: 1, passOn: false };
const BYTES = new Uint8Array(0);

test("only administrators change the catalog and give orders to nodes, and deploys may read it too", () => {
  const { name: machine } = catalogMachine;
  const call = { ...ROUTE, kind: "call", session: 1, number: 1, releasedTo: 0, machine, command: BYTES } as const;
  const read = { ...ROUTE, kind: "read", level: "stale", minRevision: 0, machine, query: BYTES } as const;
  assert.deepEqual([framePermissions(call), framePermissions(read)], [ADMIN, [{ role: "plan-deploy" }]]);
  const request = { kind: "node-request", id: 1, content: BYTES } as const;
  for (const topic of ["report", "order", "placement", "unknown"])
    assert.deepEqual(framePermissions({ ...request, topic }), ADMIN);
  assert.deepEqual(framePermissions({ ...request, topic: "map" }), NO_PERMISSIONS);
});

test("an idempotency key needs no right, but hides no operator's command, and is not for built-in machines", () => {
  const permissionsOf = (machine: string, message: unknown) => {
    const command = encodeTuple(["key", "checksum", encodeCbor(message)]);
    return framePermissions({ ...ROUTE, kind: "call", session: 1, number: 1, releasedTo: 0, machine, command });
  };
  const [{ role, name, rooms }] = permissionsOf("notes@1k", ["ann", "hello"]);
  assert.deepEqual([role, name, rooms()], ["machine", "notes", { role: "write", prefix: "ann" }]);
  assert.deepEqual(permissionsOf("notes@1k", ["", { replaceRoom: "ann", record: null, overwrites: true }]), ADMIN);
  assert.deepEqual(permissionsOf("kv@1k", []), ADMIN);
});

test("only administrators read around a stop, list the stops, and resume a machine", () => {
  const read = { ...ROUTE, kind: "read", level: "stale", minRevision: 0, query: BYTES } as const;
  for (const machine of ["notes@stopped", "quorate.stops"])
    assert.deepEqual(framePermissions({ ...read, machine }), ADMIN);
  for (const topic of ["machine-resume", "machine-stopped-query"])
    assert.deepEqual(framePermissions({ kind: "node-request", id: 1, topic, content: BYTES }), ADMIN);
});
