import assert from "node:assert/strict";
import { test } from "node:test";
import { KEYSPACE_MACHINE, keyspaceCodecs } from "@quorate/kv";
import {
  COMMIT_ADDRESS,
  type CommitRequest,
  commitRequests,
  type Part,
  RANGES_ADDRESS,
  turnRequests,
  WEAK_MARK,
} from "@quorate/keyed";
import { spanOfKey, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { allows } from "../../../packages/server/src/security/client-access.ts";
import { framePermissions } from "../../../packages/server/src/security/frame-permissions.ts";
import { put } from "../../kv/keyspace/group.ts";

const none = { read: [], write: [], lock: [], metrics: false, admin: false };
const app = { ...none, machines: ["rooms"], readKeyspace: ["mail/ann/"], writeKeyspace: ["mail/ann/out/"] };
const [ann, ben] = [tenantPrefix("mail", "ann"), tenantPrefix("mail", "ben")];
const claimant = { id: "1", sinceMs: 0 };

const call = (address: string, command: Uint8Array = Uint8Array.of(0xf6)): Part => ({
  kind: "command",
  index: 0,
  address,
  command,
  expected: null,
  isNegated: false,
});
const write = (key: string) => call(KEYSPACE_MACHINE, keyspaceCodecs.command.encode(put(key, "")));
const read = (span = spanOfPrefix(ann), machine = KEYSPACE_MACHINE): Part => ({
  kind: "read",
  index: 0,
  machine,
  span,
  keys: 0,
  revision: 0,
});
const count = (from: string) => {
  const range = { kind: "key", from, end: "" } as const;
  return call(KEYSPACE_MACHINE, keyspaceCodecs.command.encode({ kind: "range", range, after: "", limit: 0, flags: 0 }));
};

function may(request: CommitRequest): boolean {
  const frame = { kind: "call", machine: COMMIT_ADDRESS, command: commitRequests.encode(request) };
  return framePermissions(frame as never).every((each) => allows(app, each));
}

/** The part is the last one of the last group, behind parts that the token may send. */
function mayCommit(part: Part, claims = false): boolean {
  const groups = [2, 3].map((group) => ({ group, parts: [call("rooms"), ...(group === 3 ? [part] : [])] }));
  return may({ kind: "commit", groups, claimant: claims ? claimant : null, patienceMs: 2_000 });
}

test("each part of a transaction needs the right of a single request", () => {
  const allowed = [call("rooms@2"), write(`${ann}out/1`), count(`${ann}in`), read(), read(spanOfKey("x"), "rooms")];
  const denied = [
    ...["other", RANGES_ADDRESS, COMMIT_ADDRESS, KEYSPACE_MACHINE].map((address) => call(address)),
    ...[`${ann}in/1`, `${ben}out/1`, "!row"].map(write),
    count(`${ben}in`),
    read({ from: ann, end: "~" }),
    read(spanOfPrefix(ben), `${KEYSPACE_MACHINE}@1`),
    read(spanOfKey("x"), "other"),
  ];
  for (const [index, part] of allowed.entries()) assert.equal(mayCommit(part), true, `allowed ${index}`);
  for (const [index, part] of denied.entries()) assert.equal(mayCommit(part), false, `denied ${index}`);
});

test("a weak claim needs only the rights of its transaction", () => {
  const weak = { id: `${WEAK_MARK}1`, sinceMs: 0 };
  for (const { by, key, writes, isAllowed } of [
    { by: claimant, key: `${ann}out/1`, writes: false, isAllowed: true },
    { by: claimant, key: `${ann}in/1`, writes: false, isAllowed: false },
    { by: weak, key: `${ann}in/1`, writes: false, isAllowed: true },
    { by: weak, key: `${ann}in/1`, writes: true, isAllowed: false },
    { by: weak, key: `${ben}in/1`, writes: false, isAllowed: false },
  ]) {
    const accesses = [{ machine: KEYSPACE_MACHINE, span: spanOfKey(key), writes }];
    const query = turnRequests.encode({ claimant: by, accesses, onlyWaits: false, holdMs: 0 });
    const needed = framePermissions({ kind: "read", machine: COMMIT_ADDRESS, query } as never);
    const groups = [{ group: 2, parts: [writes ? write(key) : read(spanOfKey(key))] }];
    assert.deepEqual(
      [needed.every((each) => allows(app, each)), may({ kind: "commit", groups, claimant: by, patienceMs: 2_000 })],
      [isAllowed, isAllowed],
      `${by.id} ${key} ${writes}`,
    );
  }
});

test("a claim needs the right to write", () => {
  const parts = [read(spanOfPrefix(`${ann}out/`)), read(), count(`${ann}in`)];
  assert.deepEqual(
    parts.map((part) => mayCommit(part, true)),
    [true, false, false],
  );
  const claim = (key: string) =>
    may({ kind: "claim", claimant, spans: [{ machine: KEYSPACE_MACHINE, span: spanOfKey(key) }] });
  assert.deepEqual([claim(`${ann}out/1`), claim(`${ann}in/1`)], [true, false]);
});
