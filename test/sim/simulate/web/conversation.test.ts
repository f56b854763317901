import assert from "node:assert/strict";
import { test } from "node:test";
import type { Ending, Side } from "../../../../sim/src/simulate/story/connections.ts";
import { Ledger } from "../../../../sim/src/faults/ledger.ts";
import { Story } from "../../../../sim/src/simulate/story/story.ts";
import { tellBriefly } from "../../../../sim/src/simulate/story/tell-briefly.ts";
import { Conversation } from "../../../../sim/src/simulate/story/wire/conversation.ts";
import type { VirtualWorld } from "../../../../sim/src/world/virtual-world.ts";

/** `arriving` is the number of bytes that the other side reads, by default all. */
type Step = { from: Side; text: string; arriving?: number; delayMs?: number } | { closes: Side; how: Ending };

const POST: Step = { from: "client", text: "POST /charge HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\no7" };
const OK = {
  from: "server",
  text: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n",
} as const;
const RESET: Step = { closes: "client", how: "ECONNRESET" };
const GETS_RESET = "web gets ECONNRESET for POST /charge to bank after 0 s";

const CASES: readonly { what: string; steps: readonly Step[]; lines: readonly string[]; dependsOnWrites?: true }[] = [
  {
    what: "a request and its reply in one line",
    steps: [POST, OK, RESET],
    lines: ["web → bank: POST /charge o7, 200 ok"],
  },
  {
    what: "a lost reply",
    steps: [POST, { ...OK, arriving: 0 }, RESET],
    lines: ["web → bank: POST /charge o7, 200 ok, reply lost", GETS_RESET],
  },
  {
    what: "a lost request",
    steps: [{ ...POST, arriving: 0 }, RESET],
    lines: ["web → bank: POST /charge o7, request lost", GETS_RESET],
  },
  {
    what: "a truncated reply",
    steps: [POST, { ...OK, arriving: -8 }, RESET],
    lines: ["web → bank: POST /charge o7, 200 ok, reply incomplete", GETS_RESET],
  },
  { what: "a refusal", steps: [{ closes: "client", how: "ECONNREFUSED" }], lines: ["web → bank:80: ECONNREFUSED"] },
  {
    what: "both ends of a slow request and reply",
    steps: [
      { ...POST, delayMs: 500 },
      { ...OK, delayMs: 500 },
    ],
    lines: [
      "web sends POST /charge to bank",
      "web → bank: POST /charge o7, 200 ok (sent 0.5 s earlier)",
      "web gets 200 for POST /charge from bank",
    ],
  },
  {
    what: "pipelined requests, with own headers but no credentials",
    steps: [
      { from: "client", text: "HEAD / HTTP/1.1\r\nAuthorization: secret\r\nIf-Match: 3\r\n\r\n" },
      POST,
      { from: "server", text: "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nHTTP/1.1 100 Continue\r\n\r\n" },
      OK,
    ],
    lines: ["web → bank: HEAD / [if-match: 3], 200", "web → bank: POST /charge o7, 200 ok"],
  },
  {
    what: "a body that ends with its connection",
    steps: [POST, { from: "server", text: "HTTP/1.0 200 OK\r\n\r\nok" }, { closes: "client", how: "closed" }],
    lines: ["web → bank: POST /charge o7, 200 ok"],
  },
  {
    what: "WebSocket messages without their masks",
    steps: [
      { from: "client", text: "GET / HTTP/1.1\r\n\r\n" },
      { from: "server", text: "HTTP/1.1 101 OK\r\nUpgrade: websocket\r\n\r\n" },
      { from: "client", text: "\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58" },
    ],
    lines: ["web → bank: GET /, 101 [upgrade: websocket]", "web → bank: WebSocket message Hello"],
  },
  {
    what: "the writes of another protocol",
    steps: [{ from: "client", text: "GET a\n" }, { from: "server", text: "1", arriving: 0 }, RESET],
    lines: ['web → bank: "GET a\\n"', "bank → web: 1, lost", "web gets ECONNRESET from bank"],
    dependsOnWrites: true,
  },
];

function tell(steps: readonly Step[], chunkBytes: number): string[] {
  const world = { nowMs: 0, violation: null };
  const story = new Story(world as VirtualWorld, new Ledger(world as never));
  const conversation = new Conversation(
    story,
    { id: 1, client: "web", server: "bank", port: 80 },
    () => () => undefined,
  );
  for (const step of steps) {
    if ("closes" in step) {
      conversation.closed(step.closes, step.how);
      continue;
    }
    const bytes = Buffer.from(step.text, "latin1");
    for (let at = 0; at < bytes.length; at += chunkBytes)
      conversation.wrote(step.from, bytes.subarray(at, at + chunkBytes));
    world.nowMs += step.delayMs ?? 0;
    conversation.read(step.from === "client" ? "server" : "client", bytes.subarray(0, step.arriving));
  }
  return story.events.map(({ who, what, atEnd }) => `${who} ${atEnd?.().what ?? what}`);
}

for (const { what, steps, lines, dependsOnWrites } of CASES)
  test(`a report tells ${what}`, () => {
    for (const chunkBytes of dependsOnWrites ? [Infinity] : [Infinity, 1, 7])
      assert.deepEqual(tell(steps, chunkBytes), lines);
  });

test("a report keeps the request before a fault, even if the violation names only later ones", () => {
  const world = { nowMs: 0, violation: null };
  const ledger = new Ledger(world as never);
  const story = new Story(world as VirtualWorld, ledger);
  const ids = Array.from({ length: 60 }, (_, index) => `order${index}`);
  for (const id of ["first", "second", "hit"]) story.add("traffic", "web", `→ bank: POST /${id}, 200`);
  ledger.record({ cause: "aimed", kind: "power-cut", target: "bank", text: "loses power" });
  for (const id of ids) story.add("traffic", "web", `→ bank: POST /${id}, 200`);
  assert.match(tellBriefly(story.events, ids).join("\n"), /POST \/hit, 200\n.*loses power/u);
});
