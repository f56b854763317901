import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { SliceMove } from "../../../packages/cluster/src/ranges/slice-move.ts";
import { AttemptCalls } from "../../../packages/cluster/src/transactions/attempt-calls.ts";
import { aborting, catalogOf, failure, fakeCluster, fakeNode, inTurn } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

const RESERVED = { kind: "slice-reserved", version: 3, revision: 20 };
const UNTIL_RESERVED = "measure@2 status@3 reserve-slice@2";

function exporting(all: Uint8Array, pieceBytes = Infinity) {
  return ({ offset, bytesMax }) => {
    const bytes = all.subarray(offset, offset + Math.min(pieceBytes, bytesMax));
    return { bytes, total: all.length, checksum: crc32c(all) >>> 0 };
  };
}

/** Moves the keys from "b" to "z" from group 2 to group 3. The first slice ends at "k". */
async function move(on: object = {}, { endsSessions = false, standby = "", ...answers } = {}) {
  const { isResolved = true, verdict = null, findPart } = answers as never;
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  cluster.on = {
    measure: { keys: 4, bytes: 5_000, end: "k" },
    status: { revision: 15 },
    "reserve-slice": RESERVED,
    export: exporting(Uint8Array.of(1, 2, 3)),
    import: { revision: 30 },
    inquire: verdict === null ? failure("DEADLINE") : { kind: "verdict", committedAt: verdict },
    catalog: catalogOf(2),
    ...on,
  };
  const note = (kind: string, answer: unknown) => async () => (cluster.sent.push({ kind }), answer);
  let ids = 0;
  const context = {
    ...{ clock, calls: new AttemptCalls(fakeNode(clock, cluster)), createId: () => `id${++ids}`, endsSessions },
    cleanUp: { finishCommit: note("finish", isResolved) },
    standby:
      standby === ""
        ? null
        : { check: { isStored: async () => standby === "in sync" }, releases: { releaseSlice: note("release", null) } },
  };
  const request = { machine: "m", span: { from: "b", end: "z" }, from: 2, to: 3, findPart };
  const slice = new SliceMove(context as never, request as never);
  let result = await clock.finish(slice.attempt());
  while (result.kind === "conflict") result = await clock.finish(slice.attempt());
  const sent = [...cluster.sent];
  const all = (kind: string) => sent.filter((each) => each.kind === kind);
  return { result, outcome: result.kind === "moved" ? "moved" : result.abort.cause, all, trace: cluster.trace() };
}

test("a slice ends before rooms with sessions, unless the machine lets a move end them", async () => {
  const pinnedAt = (from: string) => ({ measure: { end: "k", pinned: { from, end: "f" } } });
  assert.deepEqual((await move(pinnedAt("d"))).result["span"], { from: "b", end: "d" });
  assert.deepEqual((await move(pinnedAt("b"), { endsSessions: true })).result["span"], { from: "b", end: "k" });
  const { result, outcome, trace } = await move(pinnedAt("b"));
  assert.deepEqual([outcome, result["pinned"], trace], ["pinned", { from: "b", end: "f" }, "measure@2 status@3"]);
});

test("a conflict is retried up to 40 times, with a claim from the third try on", async () => {
  for (const cause of ["blocked", "pinned"]) {
    const { outcome, all } = await move({ "reserve-slice": inTurn(...[1, 2, 3].map(() => aborting(cause)), RESERVED) });
    const claims = all("reserve-slice").map(({ claimant }) => claimant?.id);
    assert.deepEqual([outcome, claims], ["moved", [undefined, undefined, "id1", "id1"]]);
  }
  const { outcome, all } = await move({ measure: aborting("blocked") });
  assert.deepEqual([outcome, all("measure").length], ["blocked", 40]);
});

test("a late attempt is retried twice, each time with twice the patience", async () => {
  const { outcome, all } = await move({ import: aborting("late") });
  assert.deepEqual([outcome, all("import").map(({ attempt }) => attempt.patienceMs)], ["late", [2_005, 4_010, 8_020]]);
});

test("each attempt asks anew which part of the span it should move", async () => {
  const starts = ["d", "g"];
  const findPart = async () => ({ from: starts.shift(), end: "z" });
  const { result, all } = await move({ "reserve-slice": inTurn(aborting("late"), RESERVED) }, { findPart });
  const reserved = all("reserve-slice").map(({ slice }) => slice.span.from);
  assert.deepEqual([reserved, result["span"]], [["d", "g"], { from: "g", end: "k" }]);
});

test("other aborts are not retried", async () => {
  for (const [error, cause] of [
    [failure("DISK_FULL"), "DISK_FULL"],
    [failure("DEADLINE", "unknown"), "silent"],
  ] as const) {
    const { outcome, trace, all } = await move({ "reserve-slice": error });
    assert.deepEqual([outcome, trace, all("resolve")[0].committedAt], [cause, `${UNTIL_RESERVED} resolve@2`, 0]);
  }
});

test("if the outcome of an import is unknown, only the target decides (rule 33)", async () => {
  for (const [error, verdict, expected, last] of [
    [failure("DEADLINE", "unknown"), 30, "moved", "inquire@3 resolve@2 finish"],
    [failure("DEADLINE", "unknown"), 0, "silent", "inquire@3 resolve@2"],
    [failure("DEADLINE", "unknown"), null, "silent", "inquire@3"],
    [failure("TOO_LARGE", "unknown"), 0, "TOO_LARGE", "inquire@3 resolve@2"],
    [failure("DISK_FULL"), 30, "DISK_FULL", "resolve@2"],
  ] as const) {
    const { outcome, trace } = await move({ import: error }, { verdict } as never);
    assert.deepEqual([outcome, trace], [expected, `${UNTIL_RESERVED} export@2 import@3 ${last}`]);
  }
});

test("with a standby, a slice leaves only when it is in sync, and its copy goes only once resolved", async () => {
  for (const [standby, isResolved, expected, last] of [
    ["in sync", true, "moved", "export@2 import@3 finish release"],
    ["in sync", false, "moved", "export@2 import@3 finish"],
    ["lagging", true, "standby", "resolve@2"],
  ] as const) {
    const { outcome, trace, all } = await move({}, { standby, isResolved } as never);
    assert.deepEqual([outcome, trace], [expected, `${UNTIL_RESERVED} ${last}`]);
    assert.equal(all("reserve-slice")[0].attempt.hasStandby, true);
  }
});

test("an export that changes while it is read is not imported", async () => {
  for (const changed of [Uint8Array.of(1, 2, 9, 9), Uint8Array.of(1, 2, 3, 4, 5, 6, 7)]) {
    const exports = [exporting(Uint8Array.of(1, 2, 3, 4), 2), exporting(changed)];
    const { result, trace } = await move({ export: (query) => exports[Math.sign(query.offset)]!(query) });
    assert.equal(trace, `${UNTIL_RESERVED} export@2 export@2 resolve@2`);
    assert.match(result["abort"].reason, /^group 2: the slice has changed/);
  }
});

test("if the nodes limit commands, the export is uploaded in smaller pieces, down to 1 KiB", async () => {
  const exported = Uint8Array.from({ length: 2_500 }, (_, index) => index % 251);
  const limited = (bytesMax: number) => {
    const take = ({ bytes, rest = bytes }) => (rest.length > bytesMax ? failure("TOO_LARGE") : { revision: 30 });
    return move({ export: exporting(exported, 2_000), upload: take, import: take });
  };
  const { outcome, all } = await limited(1_024);
  const [uploads, { uploaded, rest }] = [all("upload").slice(-2), all("import").at(-1)];
  assert.deepEqual([outcome, uploads.map(({ offset }) => offset), uploaded], ["moved", [0, 1_024], 2_048]);
  assert.ok(Buffer.concat([...uploads.map(({ bytes }) => bytes), rest]).equals(exported));
  assert.equal((await limited(1_023)).outcome, "TOO_LARGE");
});

test("if the nodes limit answers, the export is read in smaller pieces", async () => {
  const read = exporting(Uint8Array.of(1, 2, 3));
  const { outcome } = await move({ export: (query) => (query.bytesMax > 4_096 ? failure("TOO_LARGE") : read(query)) });
  assert.equal(outcome, "moved");
});
