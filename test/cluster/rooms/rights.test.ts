import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { COMMIT_ADDRESS, commitRequests } from "@quorate/keyed";
import { routingKeyOfRoom, spanOfKey } from "@quorate/ranges";
import { watchQuery } from "@quorate/sdk/client-exports";
import { allows } from "../../../packages/server/src/security/client-access.ts";
import { framePermissions } from "../../../packages/server/src/security/frame-permissions.ts";
import { readTokens } from "../../../packages/server/src/security/tokens-file.ts";
import { allowsRequests } from "../../../packages/server/src/security/tokens.ts";
import { collect, counter, startRanges } from "../ranges/range-cluster.ts";

const none = { read: [], write: [], lock: [], machines: [], metrics: false, admin: false };
const ann = { ...none, readRoom: ["counter/all/"], writeRoom: ["counter/ann/", "counters/"] };
const may = (grants: Parameters<typeof allows>[0], frame: object) =>
  framePermissions(frame as never).every((each) => allows(grants, each));

test("a token allows exactly the requests that a client sends for its rooms", async (t) => {
  const { world, quorate: q } = await startRanges(t, { nodes: 1 });
  const rooms = q.keyed(counter);
  const first = async (items: AsyncIterable<unknown>) => {
    for await (const item of items) return item;
  };
  const copy = (from: string, to: string) =>
    q.transact(async (tx) => tx.in(rooms.at(to)).call(await tx.in(rooms.at(from)).read()));
  const cases: [boolean, () => Promise<unknown>][] = [
    [true, () => rooms.at("ann/1").call(1)],
    [true, () => rooms.at("ann/1").read()],
    [true, () => first(rooms.at("all/1").watch())],
    [true, () => collect(rooms.entries({ prefix: "all/x" }))],
    [true, () => q.atomic().call(rooms.at("ann/1"), 1).call(rooms.at("ann/2"), 1).commit()],
    [true, () => copy("all/1", "ann/1")],
    [true, () => first(rooms.watchAll({ prefix: "all/" }))],
    [true, () => first(watchQuery(rooms.at("all/1"), null))],
    [false, () => first(watchQuery(rooms.at("ben/1"), null))],
    [false, () => first(rooms.watchAll())],
    [false, () => rooms.at("all/1").call(1)],
    [false, () => rooms.at("anna").read()],
    [false, () => first(rooms.at("ben/1").watch())],
    [false, () => collect(rooms.keys())],
    [false, () => collect(rooms.keys({ prefix: "ann", after: "ann/" }))],
    [false, () => q.atomic().call(rooms.at("ann/1"), 1).call(rooms.at("all/1"), 1).commit()],
    [false, () => copy("ann/1", "all/1")],
  ];
  for (const [isAllowed, use] of cases) {
    const sent = world.record((packet) => packet.kind === "request" && packet.from === q);
    await use();
    sent.end();
    const frames = sent.packets.flatMap((packet) => (packet.kind === "request" ? [packet.frame] : []));
    assert.ok(frames.length > 0);
    const denied = frames.filter((frame) => !may(ann, frame));
    assert.equal(denied.length === 0, isAllowed, `${String(use)}: ${JSON.stringify(denied)}`);
    assert.ok(
      frames.every((frame) => may({ ...none, machines: ["counter"] }, frame)),
      String(use),
    );
  }
});

test("rights for rooms cover no wider span, no request for the whole machine, and no other machine", () => {
  const commit = (request: object) => ({
    kind: "call",
    machine: COMMIT_ADDRESS,
    command: commitRequests.encode(request as never),
  });
  const claim = (span: object) =>
    commit({ kind: "claim", claimant: { id: "a", sinceMs: 0 }, spans: [{ machine: "counter", span }] });
  const own = spanOfKey(routingKeyOfRoom("ann/1"));
  assert.ok(may(ann, claim(own)));
  const everyRoom = { ...none, writeRoom: ["counter/", "kv/"] };
  for (const frame of [
    claim({ ...own, end: "~" }),
    { kind: "call", machine: "counter", command: encodeCbor(["", { convert: [] }]) },
    { kind: "call", machine: "counter", command: Uint8Array.of(0x82) },
    { kind: "call", machine: "counter/x", command: encodeCbor(["a", 1]) },
    { kind: "call", machine: "kv", command: encodeCbor(["a", 1]) },
    { kind: "read", machine: "counter", query: encodeCbor({ kind: "outdated", key: "a", after: "", limit: 1 }) },
  ])
    assert.ok(!may(everyRoom, frame), JSON.stringify(frame));
  assert.ok(!may(ann, claim(spanOfKey(routingKeyOfRoom("all/1")))));
});

test("a tokens file may have rights for rooms or lack them, and a grant without a machine is refused", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-tokens-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const read = (grants: object) => {
    const file = join(folder, "tokens.json");
    writeFileSync(file, JSON.stringify({ tokens: [{ name: "t", sha256: "0".repeat(64), ...grants }] }));
    return readTokens(file)[0]!;
  };
  assert.ok(allowsRequests(read({ readRoom: ["counter/"] })));
  assert.doesNotMatch(JSON.stringify(read({ machines: ["counter"] })), /Room/u);
  assert.throws(() => read({ writeRoom: ["counter"] }), /must be MACHINE\/PREFIX/u);
});
