import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { Audit, RESULTS } from "../../../../packages/log/src/replica/audit/audit.ts";
import { errorOf, nothing } from "../fakes.ts";

/** A machine whose image has these chunks. An error among them is thrown. */
function machineOf(name: string, chunks: (string | Error)[], parts: Iterable<unknown> | null = null) {
  const next = () => {
    const chunk = chunks.shift();
    if (chunk instanceof Error) throw chunk;
    return chunk === undefined ? null : Buffer.from(chunk);
  };
  return { name, image: { next, release: nothing }, parts };
}

function auditOf(digest: number, ...machines: object[]): Audit {
  const audit = new Audit(5, { digest, freezeMachines: () => machines } as never, true, 0);
  audit.read(Infinity);
  return audit;
}

const checksumOf = (text: string): number => crc32c(Buffer.from(text));

test("each machine has the checksum of its own image, whatever its chunks", () => {
  const { digests } = auditOf(9, machineOf("a", ["x", "y"]), machineOf("b", ["xy"]));
  assert.deepEqual(digests, [
    [checksumOf(RESULTS), 9],
    ...["a", "b"].map((name) => [checksumOf(name), checksumOf("xy")]),
  ]);
});

test("a machine that fails to give its image is left out, but other errors are passed on", () => {
  const audit = auditOf(1, machineOf("a", ["x", errorOf("MACHINE_FAULT")]), machineOf("b", ["y"]));
  assert.deepEqual(audit.digests, auditOf(1, machineOf("b", ["y"])).digests);
  assert.throws(() => auditOf(1, machineOf("a", [new Error("a bug")])), /a bug/);
});

test("keys are encoded only when they are asked for, and only until the audit is released", () => {
  const encoded: string[] = [];
  function* parts() {
    for (const key of "abc") {
      encoded.push(key);
      yield [key, Buffer.from(key)];
    }
  }
  const audit = auditOf(1, machineOf("rooms", [], { [Symbol.iterator]: parts }));
  const digestsOf = (...keys: string[]) => keys.map((key) => [key, checksumOf(key)]);
  assert.deepEqual([audit.readKeys("rooms", 0, 2), encoded], [digestsOf("a", "b"), ["a", "b"]]);
  assert.deepEqual(audit.readKeys("rooms", 1, 5), digestsOf("b", "c"));
  assert.equal(audit.readKeys("other", 0, 1), null);
  audit.release();
  assert.equal(audit.readKeys("rooms", 0, 1), null);
});
