import assert from "node:assert/strict";
import { test } from "node:test";
import { checkMembers, decodeMembers, encodeMembers, type Member, type Members, sameMembers } from "@quorate/paxos";
import { majorityOf, member } from "./nodes.ts";

const THREE = majorityOf(1, 2, 3);
const nodesFrom = (first: number, length: number) => Array.from({ length }, (_, index) => member(first + index));
const voter = (fields: Partial<Member>): Partial<Members> => ({ voters: [{ ...member(1), ...fields }] });
const quorum = (prepare: number, accept: number, kind = "flexible") =>
  ({ quorum: { kind, prepare, accept } }) as Members;
const arbiter = (text: string): Partial<Members> => ({ standby: { mode: "protection", arbiter: text } });
const standbyReplica: Member = { ...member(4), isStandby: true };

test("members at their limits are valid, and are decoded as they were encoded", () => {
  const changes: Partial<Members>[] = [
    { voters: nodesFrom(1, 31) },
    { nonVoters: nodesFrom(4, 1_000) },
    voter({ node: 1, incarnation: 0, zone: 0 }),
    voter({ node: 1_023, incarnation: 2 ** 48 - 1, zone: 2 ** 32 - 1 }),
    { leaseMs: 3_600_000 },
    quorum(1, 3),
    quorum(3, 1),
    quorum(0, 0, "zones"),
    { timeline: 2 ** 32 - 1, nonVoters: [member(4)] },
    { ...arbiter("a".repeat(1_000)), nonVoters: [standbyReplica, member(5)] },
    { standby: { mode: "performance", arbiter: "" }, timeline: 1 },
  ];
  for (const change of changes) {
    const members = { ...THREE, ...change };
    assert.equal(checkMembers(members), null);
    assert.deepEqual(decodeMembers(encodeMembers(members)), members);
  }
});

test("invalid members are refused with their reason", () => {
  const cases: [RegExp, ...Partial<Members>[]][] = [
    [/at least one voter/u, { voters: [] }],
    [/at most 31 voters/u, { voters: nodesFrom(1, 32) }],
    [/at most 1000 non-voters/u, { nonVoters: nodesFrom(4, 1_001) }],
    [/is not in 1 … 1023/u, ...[0, 1.5, 1_024].map((node) => voter({ node }))],
    [/listed twice/u, { nonVoters: [member(2)] }],
    [/must ascend/u, majorityOf(2, 1)],
    [/^incarnation/u, ...[-1, 0.5, 2 ** 48].map((incarnation) => voter({ incarnation }))],
    [/^zone/u, ...[-1, 0.5, 2 ** 32].map((zone) => voter({ zone }))],
    [/^leaseMs/u, ...[-1, NaN, 3_600_001].map((leaseMs) => ({ leaseMs }))],
    [/belong to flexible quorums/u, quorum(2, 0, "majority"), quorum(0, 2, "zones")],
    [/^a quorum of/u, quorum(0, 3), quorum(2.5, 2), quorum(2, 4)],
    [/no voter in common/u, quorum(2, 1)],
    [/^timeline/u, ...[-1, 0.5, 2 ** 32].map((timeline) => ({ timeline }))],
    [/cannot be a standby replica/u, { nonVoters: [standbyReplica] }, { ...arbiter(""), voters: [standbyReplica] }],
    [/is no mode/u, { standby: { mode: "fast" as never, arbiter: "" } }],
    [/addresses of the arbiter/u, arbiter("a".repeat(1_001)), arbiter("a b")],
  ];
  for (const [reason, ...changes] of cases)
    for (const change of changes) assert.match(checkMembers({ ...THREE, ...change }) ?? "valid", reason);
});

test("bytes that no valid members are encoded as are refused", () => {
  const plain = encodeMembers(THREE);
  const withTail = encodeMembers({ ...THREE, nonVoters: [member(4)], timeline: 1 });
  const cases = {
    "an unknown format": plain.with(0, 3),
    "an unknown quorum rule": plain.with(1, 3),
    "a byte too many": Uint8Array.of(...plain, 0),
    "a missing tail": plain.with(0, 2),
    "an unknown mode": withTail.with(-2, 4),
    "an unknown flag": withTail.with(-1, 2),
    "an arbiter without a standby": Uint8Array.of(...withTail, 65),
    "a tail that says nothing": withTail.with(-3, 0),
    "a huge arbiter": Buffer.concat([withTail, Buffer.alloc(1_000_000, "a")]),
    "invalid members": encodeMembers(majorityOf(2, 1)),
  };
  for (const [name, bytes] of Object.entries(cases)) assert.equal(decodeMembers(bytes), null, name);
  for (const bytes of [plain, withTail])
    for (let length = 0; length < bytes.length; length++) assert.equal(decodeMembers(bytes.slice(0, length)), null);
});

test("members are the same only if every field is", () => {
  const members = { ...THREE, ...arbiter("a") };
  assert.ok(sameMembers(members, structuredClone(members)));
  for (const change of [arbiter("ab"), arbiter("b"), { leaseMs: 1 }])
    assert.ok(!sameMembers(members, { ...members, ...change }));
});
