import assert from "node:assert/strict";
import { test } from "node:test";
import { readSnapshotFile, snapshotParts } from "../../../packages/log/src/store/snapshot-file.ts";
import { errorOf, nothing } from "../replica/fakes.ts";
import { CLUSTER } from "../wal/logs.ts";
import { Folder } from "./folder.ts";
import { fileOf, head, TextImage } from "./images.ts";

/** Returns the message of the error, or else the image. Read number `failingRead` fails. */
function read(content: Uint8Array, failingRead = 0): string {
  let [reads, outcome] = [0, ""];
  const file = {
    path: "file",
    bytes: content.length,
    read: (at, length, done) =>
      ++reads === failingRead ? done(errorOf("LOG_FAILED")) : done(null, content.slice(at, at + length)),
  };
  readSnapshotFile(
    file,
    CLUSTER,
    (chunk) => (outcome += chunk.join("")),
    (error) => (outcome = error?.message ?? outcome),
  );
  return outcome;
}

test("a file that is cut or too long, or cannot be read, says so", () => {
  const file = fileOf(5, 20);
  assert.match(read(file.subarray(0, -1)), /cut short/);
  assert.match(read(file.subarray(0, -9)), /the length of a chunk is damaged/);
  assert.match(read(Uint8Array.of(...file, 0)), /something follows the end/);
  for (const failingRead of [1, 2, 3, 4]) assert.match(read(file, failingRead), /an injected LOG_FAILED/);
});

test("an empty chunk of an image does not end the file", () => {
  const chunks = [[1], [], [2]].map((bytes) => Uint8Array.from(bytes));
  const image = { next: () => chunks.shift() ?? null, release: nothing };
  assert.equal(read(Uint8Array.from(Buffer.concat([...snapshotParts(CLUSTER, head(5), image, 10)].flat()))), "12");
});

test("whichever step of a write fails, the image is released, no snapshot is left, and the error is passed on", () => {
  for (const step of ["create", "write", "truncate", "sync", "close", "image"] as const) {
    const [folder, image] = [new Folder(), new TextImage(5, 10)];
    if (step !== "image") folder.fail(step);
    else
      image.next = () => {
        throw errorOf("LOG_FAILED");
      };
    assert.throws(() => folder.write(5, 1, image), { code: "LOG_FAILED" }, step);
    assert.deepEqual([image.released, folder.names], [true, ""], step);
  }
});
