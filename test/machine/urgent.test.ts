import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { etcdAddressOf, etcdCodecs, kvCodecs } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import { isUrgent, sessionCommands } from "@quorate/machine";
import { CONFIRMED_REQUESTS_MAX } from "../../packages/lock/src/machine/limits.ts";

const lock = (command) => ["lock", lockMachine.codecs.command.encode(command)];
const etcd = (command) => [etcdAddressOf(command), etcdCodecs.command.encode(command)];
const MOST_REQUESTS = Array.from({ length: CONFIRMED_REQUESTS_MAX }, (_, index) => Number.MAX_SAFE_INTEGER - index);
const RENEWAL = { kind: "renew", id: "7", scope: [""] };

test("what keeps things alive is urgent, and so are the commands of operators", () => {
  for (const [what, [address, command]] of Object.entries({
    "opening a session": ["session", sessionCommands.encodeOpen({ ttlMs: 10_000 })],
    "renewing it": ["session", sessionCommands.encodeRenew()],
    "settling a request": ["session", sessionCommands.encodeSettle(3)],
    "confirming locks": lock({ kind: "confirm", claims: MOST_REQUESTS }),
    "forcing a lock": lock({ kind: "force", lock: "a", token: 1, now: false, reason: "" }),
    "dequeuing lock requests": ["lock@3", lock({ kind: "dequeue", claims: MOST_REQUESTS })[1]],
    "renewing a lease": etcd(RENEWAL),
    "changing the catalog": [`${catalogMachine.name}@2`, new Uint8Array(9)],
  }))
    assert.ok(isUrgent(address, command), what);
});

test("nothing that ends something or carries data overtakes earlier commands", () => {
  for (const [what, [address, command]] of Object.entries({
    "closing a session": ["session", sessionCommands.encodeClose()],
    "releasing a lock": lock({ kind: "release", claim: 4, token: 4 }),
    "cancelling a lock request": lock({ kind: "cancel", claim: 4 }),
    "revoking a lease": etcd({ ...RENEWAL, kind: "revoke" }),
    "compacting the store": ["kv", kvCodecs.command.encode({ kind: "compact", revision: 3 })],
    "a user's command that looks like a renewal": ["kvs", etcd(RENEWAL)[1]],
    "a large command": ["session", new Uint8Array(20_000)],
  }))
    assert.ok(!isUrgent(address, command), what);
});
