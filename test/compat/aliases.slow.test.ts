/** Uses the package as a program for the first release does. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, createNode, freePorts, operation, REVISION_JUMP, saveFolder, startTestCluster } from "quorate";
import { check, checkByRevision, HistoryRecorder, register } from "quorate/check";
import { kvMachine } from "quorate/kv";
import { MemoryDisk } from "quorate/log";
import { compose } from "quorate/machine";

test("events, changes and results have `type`, which changes neither their JSON nor comparisons", async () => {
  await using cluster = await startTestCluster();
  await using client = connect(cluster.endpoints);
  const { results } = await client.kv.transaction().do(operation.put("a", "1"), operation.increment("a")).commit();
  assert.deepEqual(
    results.map(({ type }) => type),
    ["put", "increment"],
  );
  assert.deepEqual(results[1], { kind: "increment", value: 2 });
  await client.kv.delete("a");
  const seen = [];
  for await (const event of client.kv.watch({ key: "a" }, { fromRevision: 1 })) {
    if (event.type !== "changes") assert.fail(`type is ${event.type}`);
    assert.doesNotMatch(JSON.stringify(event), /"type"/u);
    if (seen.push(event.changes[0]!.type) === 2) break;
  }
  assert.deepEqual(seen, ["put", "delete"]);
});

test("the status of a replica has `governing`, `opening`, and the old names of its damage", async (t) => {
  const data = mkdtempSync(join(tmpdir(), "quorate-aliases-"));
  const [port] = await freePorts(1);
  const node = await createNode({ cluster: "aliases", id: 1, data, peers: { 1: `127.0.0.1:${port}` } });
  t.after(() => node.close().then(() => rmSync(data, { recursive: true })));
  await node.kv.put("a", "b");
  const { governing, opening, ballot, damage } = node.replica.status();
  assert.deepEqual([governing.members.voters.length, opening, damage.cured, damage.mute], [1, ballot, 0, false]);
});

test("renamed limits take effect", () => {
  const { limits } = compose([kvMachine({ progressRevisions: 7 }) as never], {
    limits: { resultBytesTotalMax: 9 << 20 } as never,
  });
  assert.deepEqual([limits["kv.progressIntervalRevisions"], limits["session.unreleasedBytesTotalMax"]], [7, 9 << 20]);
});

test("saveFolder reads one folder, and REVISION_JUMP has its value", async () => {
  await assert.rejects(saveFolder({ data: "no-such-folder", file: "no-such-folder/backup.snap" }), /no-such-folder/u);
  assert.equal(REVISION_JUMP, 1_000_000_000);
});

test("the checkers take models and operations with the old names", () => {
  const { unsupportedReason, stepPending, ...rest } = register;
  const recorder = new HistoryRecorder();
  recorder.invoke(1, "read", "", null);
  recorder.complete(1, "read", "", "ok", 5);
  const result = check(recorder.history(), { ...rest, complaint: unsupportedReason, stepOpen: stepPending });
  assert.deepEqual([result.verdict, result.firstBadEvent], ["not-linearizable", 2]);
  const read = { process: 1, kind: "read", key: "a", invokedAt: 1, returnedAt: 2, revision: 3, value: null } as const;
  const seeing = (seenValue: string | null, seenModRevision: number): string =>
    checkByRevision([{ ...read, sees: "entry", seenValue, seenModRevision }]).verdict;
  assert.deepEqual([seeing(null, 0), seeing("never written", 2)], ["linearizable", "not-linearizable"]);
});

test("a MemoryDisk takes the option `later`", () => {
  const waiting: (() => void)[] = [];
  new MemoryDisk({ later: (run) => waiting.push(run) }).list("", () => undefined);
  assert.equal(waiting.length, 1);
});
