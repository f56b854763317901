import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { type Codec, encodeTuple } from "@quorate/base";
import { DIRECT_ROUTE } from "@quorate/client";
import { kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import { sessionCommands, sessionResults } from "@quorate/machine";
import { encodeClientFrames, encodeClientHello, encodeServerFrames } from "@quorate/net/codec";
import { ClientTag, PeerTag, ServerTag } from "../../../packages/net/src/codec/tags.ts";

const page = readFileSync(new URL("../../../docs/low-level/wire-protocol.md", import.meta.url), "utf8");

test("the frames of the example on the protocol page are those that this code makes", () => {
  const open = sessionCommands.encodeOpen({ ttlMs: 10_000 });
  const opened = sessionResults.encodeOpened({ session: 7, ttlMs: 10_000 });
  const value = new TextEncoder().encode("hello");
  const put = kvMachine().codecs.command.encode({ kind: "put", key: "greeting", value, flags: 0, ttlMs: 0 });
  const wants = [{ lock: "demo", mode: "exclusive", permits: 0, permitsMax: 0 }] as const;
  const acquire = lockMachine.codecs.command.encode({
    kind: "acquire",
    claim: 1,
    wants,
    wait: true,
    delayMs: 0,
    sessionTtlMs: 10_000,
    value: new Uint8Array(0),
  });
  const status = { claim: 1, state: "held", token: 9, untilMs: 0 } as const;
  const held = lockMachine.codecs.result.encode({ kind: "claim", session: 7, status });
  const frames = [
    encodeClientHello({ cluster: "", credential: "" }),
    encodeClientFrames([
      { kind: "call", id: 1, ...DIRECT_ROUTE, session: 0, number: 5, releasedTo: 0, machine: "session", command: open },
    ]),
    encodeServerFrames([{ kind: "reply", id: 1, revision: 7, logTimeMs: 1500, bytes: opened }]),
    encodeClientFrames([
      { kind: "call", id: 2, ...DIRECT_ROUTE, session: 7, number: 1, releasedTo: 0, machine: "kv", command: put },
    ]),
    encodeClientFrames([
      { kind: "call", id: 3, ...DIRECT_ROUTE, session: 7, number: 2, releasedTo: 1, machine: "lock", command: acquire },
    ]),
    encodeServerFrames([{ kind: "reply", id: 3, revision: 9, logTimeMs: 1502, bytes: held }]),
  ];
  const shown = [...page.matchAll(/^ {4}([0-9a-f]{10,})$/gm)].map(([, hex]) => hex);
  assert.deepEqual(
    shown,
    frames.map((frame) => Buffer.from(frame).toString("hex")),
  );
});

test("every tag stands on the protocol page", () => {
  const words = (name: string): string => name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  for (const tags of [PeerTag, ClientTag, ServerTag]) {
    for (const [name, tag] of Object.entries(tags)) {
      assert.match(page, new RegExp(`^\\| ${tag} ${words(name)} \\|`, "m"), `${tag} ${words(name)}`);
    }
  }
});

/**
 * A value for each field of the arrays on the page; 1 for all others. If a field has another type
 * in one of the arrays, the name of that entry begins with the column and number of the array.
 */
const SAMPLES: Readonly<Record<string, unknown>> = {
  ...fill([], "when", "operations", "otherwise", "results", "entries", "changes", "locks"),
  ...fill(true, "more", "swapped", "succeeded", "last", "wait", "now", "released", "proclaimed", "held"),
  ...fill("", "after", "next", "reason", "prefix"),
  ...fill(null, "previous", "found", "entry", "leader"),
  ...fill(new Uint8Array(1), "value", "tail"),
  ...fill("a", "key", "lock"),
  range: [1, "a", ""],
  expected: [0],
  wants: [["a", 0, 0, 0]],
  claims: [1],
  deadline: [1, ""],
  lease: [1, "0".repeat(32), ["a"]],
  secret: "0".repeat(32),
  requester: ["", false],
  "command 12 deadline": [1, "0".repeat(32)],
  "command 13 locks": ["a"],
  status: [1, 3, 1, 0],
  statuses: [[1, 3, 1, 0]],
  "result 2 previous": [],
  "result 4 value": 1,
  "result 3 reason": 1,
  "result 7 claims": [[1, 1, 1, 0]],
  "answer 1 lock": ["a", 0, [], 0, [], 0],
};

function fill(value: unknown, ...names: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(names.map((name) => [name, value]));
}

/** Returns the arrays in the tables of a section, with the word before them and their column. */
function* arraysIn(heading: string): Generator<{ column: string; kind: string; number: number; names: string[] }> {
  const section = page.slice(page.indexOf(heading)).split(/\n## /)[0]!;
  for (const [table] of section.matchAll(/^\|.*\n\|-.*\n(?:\|.*\n)+/gm)) {
    const [columns, , ...rows] = table.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
    for (const [index, cell] of rows.flatMap((row) => [...row.entries()])) {
      for (const [, kind, number, names] of cell.matchAll(/([\w-]*) ?`\[(\d+)(?:, ([^\]]+))?\]`/g)) {
        yield { column: columns![index]!, kind: kind!, number: Number(number), names: names?.split(", ") ?? [] };
      }
    }
  }
}

for (const [heading, machine, count] of [
  ["## 4. Keys", kvMachine(), 27],
  ["## 5. Locks", lockMachine, 41],
] as const) {
  test(`the messages of the machine "${machine.name}" have the fields that the protocol page shows`, () => {
    const codecs: Readonly<Record<string, Codec<object> | undefined>> = machine.codecs;
    let found = 0;
    for (const { column, kind, number, names } of arraysIn(heading)) {
      const codec = codecs[column];
      if (codec === undefined) continue;
      const values = names.map((name) => {
        const sample = [`${column} ${number} ${name}`, name].find((key) => key in SAMPLES);
        return sample === undefined ? 1 : SAMPLES[sample];
      });
      const decoded = codec.decode(encodeTuple([number, ...values]));
      assert.deepEqual(Object.keys(decoded), ["kind", ...names], `${column} ${number}`);
      if (kind !== "") assert.equal((decoded as { kind?: string }).kind, kind);
      found++;
    }
    assert.equal(found, count);
  });
}
