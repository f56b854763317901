import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { crc32c, type QuorateError } from "@quorate/base";
import { FIRST_TIMELINE, incarnationOf, LOSE_ALL, MemoryDisk } from "@quorate/log";
import {
  decodeIdentity,
  encodeIdentity,
  type Identity,
  readIdentity,
  writeIdentity,
  writeIdentityInOrder,
} from "../../../packages/log/src/host/identity.ts";
import { breakDisk } from "./fakes.ts";

const IDENTITY: Identity = {
  cluster: "orders",
  node: 2,
  incarnation: 281_474_976_710_655,
  state: "agreed",
  members: [
    { node: 1, incarnation: 7 },
    { node: 2, incarnation: 281_474_976_710_655 },
  ],
};

/** Returns a file with these two lines and their checksum. */
function fileOf(firstLine: string, fields: string, rest: string = "\n"): Uint8Array {
  const body = `${firstLine}\n${fields}\n`;
  return Buffer.from(body + crc32c(Buffer.from(body)).toString(16).padStart(8, "0") + rest);
}

const [, FIELDS = ""] = new TextDecoder().decode(encodeIdentity(IDENTITY)).split("\n");

describe("identity", () => {
  let later: (() => void)[] = [];
  let disk: MemoryDisk;

  function run(steps: number = 1_000): void {
    for (let step = 0; step < steps && later.length > 0; step++) later.shift()!();
  }

  function read(cluster: string = "orders", node: number = 2): Identity | QuorateError | null {
    const told: (Identity | QuorateError | null)[] = [];
    readIdentity(disk, cluster, node, (error, { identity }) => told.push(error ?? identity));
    run();
    assert.equal(told.length, 1);
    return told[0]!;
  }

  function write(identity: Identity, steps: number = 1_000): boolean {
    let done = false;
    writeIdentity(disk, identity, (error) => {
      assert.equal(error, null);
      done = true;
    });
    run(steps);
    return done;
  }

  function codeOf(answer: Identity | QuorateError | null): string {
    return answer !== null && "code" in answer ? answer.code : "";
  }

  beforeEach(() => {
    later = [];
    disk = new MemoryDisk({ runLater: (each) => later.push(each) });
  });

  it("A write that begins during another one succeeds, and both copies have its identity.", () => {
    const retired: Identity = { ...IDENTITY, state: "old-copy" };
    for (let steps = 0; steps < 8; steps++) {
      writeIdentityInOrder(disk, IDENTITY, assert.ifError);
      run(steps);
      writeIdentityInOrder(disk, retired, assert.ifError);
      run();
      for (const path of disk.paths()) assert.deepEqual(disk.bytes(path), new Uint8Array(encodeIdentity(retired)));
    }
  });

  it("A power loss at any step of a write leaves the identity before or the one after, whole, and both files alike.", () => {
    const next: Identity = { ...IDENTITY, state: "formed" };
    const outcomes = new Set<string>();
    for (let steps = 0; steps < 14; steps++) {
      later = [];
      disk = new MemoryDisk({ runLater: (each) => later.push(each) });
      assert.ok(write(IDENTITY));
      const done = write(next, steps);
      disk.crash(LOSE_ALL);
      later = [];
      const found = read();
      assert.ok(found !== null && "state" in found);
      assert.ok(found.state === "formed" || !done, `after ${steps} steps`);
      outcomes.add(`${found.state}, told: ${done}`);
      assert.deepEqual(disk.bytes("identity"), disk.bytes("identity.copy"));
    }
    assert.equal(outcomes.size, 3, "before, after, and after without that anybody was told");
  });

  it("A bit that flips anywhere in one of the two files costs nothing, and the damaged one is made anew.", () => {
    for (const path of ["identity", "identity.copy"]) {
      for (let position = 0; position < encodeIdentity(IDENTITY).length; position++) {
        later = [];
        disk = new MemoryDisk({ runLater: (each) => later.push(each) });
        assert.ok(write(IDENTITY));
        const whole = disk.bytes(path);
        disk.flipBit(path, position, position % 8);
        assert.deepEqual(read(), IDENTITY, `byte ${position} of ${path}`);
        assert.deepEqual(disk.bytes(path), whole);
      }
    }
  });

  it("Every changed bit is found.", () => {
    const bytes = encodeIdentity(IDENTITY);
    for (let position = 0; position < bytes.length; position++) {
      const bad = bytes.slice();
      bad[position]! ^= 1;
      assert.throws(
        () => decodeIdentity(bad),
        (error: QuorateError) => error.code === "LOG_CORRUPT" && error.detail["file"] === "identity",
        `at ${position}`,
      );
    }
  });

  it("A later format is refused as newer, not as damaged.", () => {
    for (const path of ["identity", "identity.copy"]) {
      assert.ok(write(IDENTITY));
      disk.overwrite(path, 0, fileOf("quorate identity 4", FIELDS));
      assert.equal(codeOf(read()), "LOG_NEWER", path);
    }
  });

  it("A folder with two damaged files is refused.", () => {
    assert.ok(write(IDENTITY));
    for (const path of disk.paths()) disk.flipBit(path, 0, 3);
    assert.equal(codeOf(read()), "LOG_CORRUPT");
  });

  it("Invalid fields are named, although the checksum matches.", () => {
    const valid = { ...IDENTITY, members: [] };
    for (const [fields, message] of [
      [null, /the fields are not an object/],
      [7, /the fields are not an object/],
      [{ ...valid, cluster: 1 }, /cluster, node or incarnation is missing/],
      [{ ...valid, node: "2" }, /cluster, node or incarnation is missing/],
      [{ ...valid, incarnation: null }, /cluster, node or incarnation is missing/],
      [{ ...valid, state: "lost" }, /the state is unknown/],
      [{ ...valid, members: {} }, /the members are missing/],
      [{ ...valid, members: [[1]] }, /a member is not a pair/],
      [{ ...valid, members: [["1", 7]] }, /a member is not a pair/],
      [{ ...valid, members: [{ 0: 1, 1: 7 }] }, /a member is not a pair/],
      [{ ...valid, timeline: null }, /the timeline is invalid/],
    ] as const) {
      assert.throws(() => decodeIdentity(fileOf("quorate identity 1", JSON.stringify(fields))), {
        code: "LOG_CORRUPT",
        message,
      });
    }
  });

  it("The folder of another cluster or of another node is refused.", () => {
    assert.ok(write(IDENTITY));
    assert.equal(codeOf(read("invoices")), "WRONG_CLUSTER");
    assert.equal(codeOf(read("orders", 3)), "WRONG_CLUSTER");
  });

  it("A log without an identity is refused: nobody knows whose votes it holds.", () => {
    disk.create(
      "wal/000001",
      512,
      (_position, length) => new Uint8Array(length),
      () => undefined,
    );
    run();
    assert.equal(codeOf(read()), "WIPED");
  });

  it("Only a folder that knows of a failover gets the format that older releases refuse.", () => {
    for (const [change, version] of [
      [{}, 1],
      [{ state: "superseded" }, 2],
      [{ timeline: FIRST_TIMELINE }, 2],
    ] as const) {
      const bytes = encodeIdentity({ ...IDENTITY, ...change });
      assert.ok(new TextDecoder().decode(bytes).startsWith(`quorate identity ${version}\n`));
      assert.deepEqual(decodeIdentity(bytes), { ...IDENTITY, ...change });
    }
  });

  it("Other text is refused as damaged, although the checksum matches.", () => {
    for (const [bytes, message] of [
      [fileOf("another program: 1", FIELDS), /does not begin like an identity/],
      [Buffer.from("quorate identity 1\n{}"), /does not begin like an identity/],
      [fileOf("quorate identity 1", FIELDS, "\nmore"), /checksum/],
      [fileOf("quorate identity 1", FIELDS, "\n\n"), /checksum/],
    ] as const) {
      assert.throws(() => decodeIdentity(bytes), { code: "LOG_CORRUPT", message });
      assert.equal(incarnationOf(bytes), null);
    }
  });

  it("A missing file is made anew, and two whole ones are not written.", () => {
    assert.ok(write(IDENTITY));
    for (const path of disk.paths()) {
      disk.deleteDurably(path);
      assert.deepEqual([read(), disk.paths().length], [IDENTITY, 2]);
    }
    breakDisk(disk, "create");
    assert.deepEqual(read(), IDENTITY);
  });

  it("An error of the disk is reported as such.", () => {
    assert.ok(write(IDENTITY));
    for (const operation of ["list", "open"] as const) {
      breakDisk(disk, operation, "", "shortage");
      assert.equal(codeOf(read()), "OVERLOADED");
    }
  });

  it("A shortage while one of the files is opened is not taken for damage.", () => {
    assert.ok(write(IDENTITY));
    for (const path of disk.paths()) {
      disk.fault = (operation) =>
        operation.kind === "open" && operation.path === path ? { kind: "shortage", position: 0 } : null;
      assert.equal(codeOf(read()), "OVERLOADED");
    }
  });

  it("Snapshots without an identity are refused: a restore has not ended.", () => {
    disk.create(
      "snapshot/1",
      1,
      () => new Uint8Array(1),
      () => undefined,
    );
    run();
    assert.equal(codeOf(read()), "WIPED");
  });
});
