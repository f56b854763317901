import assert from "node:assert/strict";
import { test } from "node:test";
import { snapshotPath } from "../../../packages/log/src/format/snapshot-format.ts";
import { checkWholeSnapshot } from "../../../packages/log/src/format/whole-snapshot.ts";
import { CLUSTER } from "../wal/logs.ts";
import { fileOf, head, imageBytes } from "../store/images.ts";

const PATH = snapshotPath(1, 5);

test("a whole snapshot gives its head and its image", () => {
  const chunks: Uint8Array[] = [];
  assert.deepEqual(
    checkWholeSnapshot(CLUSTER, PATH, fileOf(5, 2_500), (chunk) => chunks.push(chunk)),
    head(5),
  );
  assert.deepEqual(Buffer.concat(chunks), Buffer.from(imageBytes(5, 2_500)));
});

test("a snapshot under another name, of another cluster, cut or damaged is none", () => {
  const file = fileOf(5, 20);
  for (const path of [snapshotPath(2, 5), snapshotPath(1, 6), `${PATH}.new`, PATH.replace("snapshot", "imported")])
    assert.equal(checkWholeSnapshot(CLUSTER, path, file), null, path);
  assert.equal(checkWholeSnapshot("other", PATH, file), null);
  for (const [at, byte] of file.entries()) {
    assert.equal(checkWholeSnapshot(CLUSTER, PATH, file.slice(0, at)), null, `cut at ${at}`);
    assert.equal(checkWholeSnapshot(CLUSTER, PATH, file.with(at, byte ^ 1)), null, `damaged at ${at}`);
  }
});
