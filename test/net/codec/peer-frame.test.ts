import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import {
  BadFrame,
  decodePeerFrame,
  decodePeerHello,
  encodePeerHello,
  encodePeerMessage,
  encodeSender,
  joinItems,
} from "@quorate/net/codec";
import * as fc from "fast-check";
import { peerMessages, senders } from "./arbitraries.ts";

const anyMessage = fc.oneof(...Object.values(peerMessages));
const sender = { node: 3, incarnation: 5, life: 7, unit: 11, unitAtStart: 9 };

function refused(run: () => unknown): void {
  try {
    run();
  } catch (error) {
    assert.ok(error instanceof BadFrame, `threw ${String(error)}`);
  }
}

for (const [kind, arbitrary] of Object.entries(peerMessages)) {
  test(`a message of kind ${kind} comes out of its frame as it went in`, async () => {
    await fc.assert(
      fc.property(senders, fc.nat(), arbitrary, (from, group, message) => {
        const frame = joinItems([encodeSender(group, from), encodePeerMessage(message)]);
        assert.deepEqual(decodePeerFrame(frame, from.node), [{ from, group, message }]);
      }),
      { numRuns: 50 },
    );
  });
}

test("a frame of many messages keeps their order, groups and senders", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(senders, fc.nat(), anyMessage), { maxLength: 30 }), (tuples) => {
      const said = tuples.map(([from, group, message]) => ({ from, group, message }));
      const parts = said.flatMap(({ from, group, message }) => [encodeSender(group, from), encodePeerMessage(message)]);
      assert.deepEqual(decodePeerFrame(joinItems(parts), 0), said);
    }),
    { numRuns: 30 },
  );
});

test("the head of a frame is right for any number of items", () => {
  for (const count of [0, 1, 22, 23, 24, 254, 255, 256, 65534, 65535, 65536]) {
    const frame = joinItems(new Array<Uint8Array>(count).fill(Uint8Array.of(0x80)));
    assert.equal((decodeCbor(frame) as unknown[]).length, count + 1);
  }
});

test("a frame that was cut anywhere is refused", async () => {
  await fc.assert(
    fc.property(
      senders,
      anyMessage,
      fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
      (from, message, at) => {
        const frame = joinItems([encodeSender(1, from), encodePeerMessage(message)]);
        assert.throws(() => decodePeerFrame(frame.subarray(0, Math.floor(frame.length * at)), 0), BadFrame);
      },
    ),
  );
});

test("hostile bytes and changed frames are refused or make sense, and never do anything else", async () => {
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => refused(() => decodePeerFrame(bytes, 0))));
  await fc.assert(
    fc.property(senders, anyMessage, fc.nat(), fc.integer({ min: 1, max: 255 }), (from, message, at, change) => {
      const frame = joinItems([encodeSender(1, from), encodePeerMessage(message)]);
      const position = at % frame.length;
      frame[position] = frame[position]! ^ change;
      refused(() => decodePeerFrame(frame, 0));
    }),
  );
});

test("bytes that are kept do not hold the frame they came in", () => {
  const entry = {
    slot: 1,
    ballot: 1,
    origin: 1,
    anchored: true,
    kind: "batch" as const,
    bytes: Uint8Array.of(1, 2, 3),
  };
  const accept = { kind: "accept" as const, ballot: 1, startSlot: 1, entries: [entry], ackFrom: 1, ackTo: 0 };
  const [said] = decodePeerFrame(joinItems([encodeSender(1, sender), encodePeerMessage(accept)]), 3);
  assert.ok(said?.message.kind === "accept");
  assert.equal(said.message.entries[0]?.bytes.buffer.byteLength, 3);
});

test("a frame of another version says so", () => {
  assert.throws(
    () => decodePeerFrame(encodeCbor([2, [2, 1, 1]]), 0),
    (error) => error instanceof BadFrame && error.kind === "version" && error.message.includes("version 2"),
  );
});

test("nobody speaks for another node, nor without saying who he is", () => {
  const message = encodePeerMessage({ kind: "fetch", slotFrom: 1 });
  assert.throws(() => decodePeerFrame(joinItems([encodeSender(1, sender), message]), 2), /node 2 speaks for node 3/);
  assert.throws(() => decodePeerFrame(joinItems([message]), 3), /before its sender/);
});

test("what contradicts itself is refused", () => {
  const entry = { slot: 4, ballot: 9, origin: 9, anchored: true, kind: "batch" as const, bytes: new Uint8Array(0) };
  const decode = (item: Uint8Array): unknown => decodePeerFrame(joinItems([encodeSender(1, sender), item]), 3);
  const accept = { kind: "accept" as const, ballot: 9, startSlot: 1, ackFrom: 1, ackTo: 0 };
  assert.throws(() => decode(encodePeerMessage({ ...accept, entries: [] })), /no log entry/);
  assert.throws(() => decode(encodePeerMessage({ ...accept, ballot: 8, entries: [entry] })), /vote of ballot 9/);
  assert.throws(
    () => decode(encodePeerMessage({ ...accept, entries: [entry, { ...entry, slot: 6 }] })),
    /not consecutive/,
  );
  const learn = { kind: "learn" as const, entries: [{ ...entry, kind: "members" as const }], chosenTo: 4 };
  assert.throws(() => decode(encodePeerMessage({ ...learn, floors: [] })), /0 floors for 1 membership/);
  assert.throws(
    () =>
      decode(
        encodePeerMessage({
          kind: "snapshot-chunk",
          slot: 1,
          position: 9,
          bytesTotal: 9,
          checksum: 0,
          bytes: new Uint8Array(1),
        }),
      ),
    /beyond the end/,
  );
  assert.throws(() => decode(encodeCbor([2, 1])), /expected an array of 3, got an array of 2/);
});

test("a hello comes out as it went in, and the greeting behind it can be read like any frame", () => {
  const hello = { cluster: "c", node: 3, incarnation: 0, credential: "secret" };
  const message = { kind: "fetch" as const, slotFrom: 1 };
  const frame = encodePeerHello(hello, [encodeSender(0, sender), encodePeerMessage(message)]);
  assert.deepEqual(decodePeerHello(frame), hello);
  assert.deepEqual(decodePeerFrame(frame, 3), [{ from: sender, group: 0, message }]);
  assert.deepEqual(decodePeerFrame(encodePeerHello(hello), 3), []);
  assert.throws(() => decodePeerHello(joinItems([encodeSender(1, sender)])), BadFrame);
});

test("what a later program says beside the known is skipped: unknown messages, and unknown fields of an announcement", () => {
  const message = { kind: "fetch" as const, slotFrom: 1 };
  const later = [encodeCbor([99, "new"]), encodeSender(1, sender), encodeCbor([99]), encodePeerMessage(message)];
  assert.deepEqual(decodePeerFrame(joinItems(later), 3), [{ from: sender, group: 1, message }]);
  const fields = [
    ["colour", ["red"]],
    ["limits", [["commandBytesMax", 7]]],
  ];
  const [said] = decodePeerFrame(joinItems([encodeSender(0, sender), encodeCbor([37, fields])]), 3);
  assert.deepEqual(said?.message, {
    kind: "announcement",
    machines: [],
    limits: { commandBytesMax: 7 },
    settings: {},
    addresses: [],
  });
});
