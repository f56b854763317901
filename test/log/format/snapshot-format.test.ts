import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { decodeHeader, encodeHeader } from "../../../packages/log/src/format/snapshot-format.ts";
import { assertCases } from "../replica/fakes.ts";
import { CLUSTER } from "../wal/logs.ts";
import { head } from "../store/images.ts";

/** Decodes a header that has `value` in the word at `offset`, and a matching checksum. */
function stateWith([offset, value]: readonly [number, number]): string {
  const bytes = Buffer.from(encodeHeader(CLUSTER, head(5)));
  bytes.writeUInt32LE(value, offset);
  bytes.writeUInt32LE(crc32c(Buffer.concat([bytes.subarray(0, 20), bytes.subarray(24)])), 20);
  return decodeHeader(bytes, CLUSTER).state;
}

test("a header with a matching checksum must also have the magic number, a known version, this cluster and members", () => {
  assertCases(stateWith, [
    [[4, 1], "whole"],
    [[0, 1], "damaged"],
    [[4, 2], "whole"],
    [[4, 3], "newer"],
    [[8, 1], "other cluster"],
    [[12, 1], "other cluster"],
    [[16, 1_000], "damaged"],
    [[88, 2 ** 32 - 1], "damaged"],
  ]);
});
