import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BadFrame,
  decodeClientFrames,
  decodeClientHello,
  decodeServerFrames,
  decodeServerHello,
  encodeClientFrames,
  encodeClientHello,
  encodeServerFrames,
  encodeServerHello,
} from "@quorate/net/codec";
import * as fc from "fast-check";
import { clientFrames, serverFrames } from "./arbitraries.ts";

function refused(run: () => unknown): void {
  try {
    run();
  } catch (error) {
    assert.ok(error instanceof BadFrame, `threw ${String(error)}`);
  }
}

for (const [kind, arbitrary] of Object.entries(clientFrames)) {
  test(`frames of kind ${kind} from a client come out as they went in`, async () => {
    await fc.assert(
      fc.property(fc.array(arbitrary, { maxLength: 4 }), (frames) =>
        assert.deepEqual(decodeClientFrames(encodeClientFrames(frames)), frames),
      ),
      { numRuns: 50 },
    );
  });
}

for (const [kind, arbitrary] of Object.entries(serverFrames)) {
  test(`frames of kind ${kind} to a client come out as they went in`, async () => {
    await fc.assert(
      fc.property(fc.array(arbitrary, { maxLength: 4 }), (frames) =>
        assert.deepEqual(decodeServerFrames(encodeServerFrames(frames)), frames),
      ),
      { numRuns: 50 },
    );
  });
}

test("hostile bytes, cut and changed messages are refused or make sense, and never do anything else", async () => {
  const anyClient = fc.oneof(...Object.values(clientFrames));
  const anyServer = fc.oneof(...Object.values(serverFrames));
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      refused(() => decodeClientFrames(bytes));
      refused(() => decodeServerFrames(bytes));
      refused(() => decodeClientHello(bytes));
      refused(() => decodeServerHello(bytes));
    }),
  );
  await fc.assert(
    fc.property(anyClient, anyServer, fc.nat(), fc.integer({ min: 1, max: 255 }), (client, server, at, change) => {
      for (const bytes of [encodeClientFrames([client]), encodeServerFrames([server])]) {
        const cut = bytes.subarray(0, at % bytes.length);
        assert.throws(() => decodeClientFrames(cut), BadFrame);
        assert.throws(() => decodeServerFrames(cut), BadFrame);
        const position = at % bytes.length;
        bytes[position] = bytes[position]! ^ change;
        refused(() => decodeClientFrames(bytes));
        refused(() => decodeServerFrames(bytes));
      }
    }),
  );
});

test("hellos come out as they went in", () => {
  const client = { cluster: "", credential: "x" };
  assert.deepEqual(decodeClientHello(encodeClientHello(client)), client);
  const server = { cluster: "c", node: 1, endpoints: [{ node: 2, endpoint: "ws://127.0.0.1:7002" }] };
  assert.deepEqual(decodeServerHello(encodeServerHello(server)), server);
  assert.throws(() => decodeClientHello(encodeClientFrames([{ kind: "ping", id: 1 }])), BadFrame);
});

const LONG_EMOJI = "😀".repeat(5_000);
for (const [what, text] of Object.entries({
  "that is too long": "x".repeat(10_000),
  "whose last character would be cut in half": `a${LONG_EMOJI}`,
  "that contains half a surrogate pair": LONG_EMOJI.slice(1, 20),
})) {
  test(`a text for people ${what} reaches the client in a form that it accepts`, () => {
    const error = { code: "NO_LEADER", outcome: "unknown", settled: false, leader: 0 } as const;
    const [first, second, third] = decodeServerFrames(
      encodeServerFrames([
        { kind: "error", id: 1, ...error, message: text },
        { kind: "watch-ended", id: 2, why: text },
        { kind: "status", id: 3, status: { node: 1, machineError: text } },
      ]),
    );
    const expected = Buffer.from(text.slice(0, 8192)).toString();
    assert.equal(first?.kind === "error" && first.message, expected);
    assert.equal(second?.kind === "watch-ended" && second.why, expected);
    assert.deepEqual(third?.kind === "status" && third.status, { node: 1, machineError: expected });
  });
}
