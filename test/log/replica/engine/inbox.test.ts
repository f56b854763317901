import assert from "node:assert/strict";
import { test } from "node:test";
import { Inbox } from "../../../../packages/log/src/replica/engine/inbox.ts";
import { Calls, entryOf, nothing, senderOf } from "../fakes.ts";

/** The log takes entries of up to 10 bytes, and the inbox two messages. */
function start(dropReason: string | null = null) {
  const calls = new Calls();
  const clock = { ms: 0, nowMs: () => clock.ms };
  const context = {
    clock,
    limits: { inboxMessagesMax: 2, checkpointRetryMs: 1_000 },
    directory: { ownAnnouncement: { limits: { entryBytesMax: 10 } } },
    sender: nothing,
    send: (_from, [to], { kind, slot }) => calls.of(kind)(to, slot),
    wake: calls.of("wake"),
  };
  const inbox = new Inbox(
    context as never,
    { findDropReason: () => dropReason, resumeFetch: () => undefined } as never,
    { add: (name) => calls.of(name)() } as never,
  );
  const receive = (kind: string, bytes = 10): void => {
    const entries = [entryOf(4), entryOf(5, { bytes: new Uint8Array(bytes) })];
    inbox.receive(senderOf(2), { kind, [kind === "promise" ? "votes" : "entries"]: entries } as never);
  };
  const deliver = (): string[] => (
    inbox.deliver({ receive: (_from, { kind }) => calls.of(kind)() } as never),
    calls.take()
  );
  return { inbox, clock, calls, receive, deliver };
}

test("calls run before messages, each once, and messages above the limit are counted and dropped", () => {
  const { inbox, calls, receive, deliver } = start();
  for (const kind of ["accept", "promise", "learn"]) receive(kind);
  inbox.add(calls.of("call"));
  assert.deepEqual([deliver(), deliver()], [["inbox-full", "wake", "call", "accept", "promise"], []]);
});

test("a full inbox takes the rest of an answer to a fetch, but nothing after a gap or from another peer", () => {
  const { inbox, deliver } = start();
  const learn = (node: number, slot: number): void =>
    inbox.receive(senderOf(node), { kind: "learn", entries: [entryOf(slot)] } as never);
  for (const slot of [1, 2, 3, 4]) learn(2, slot);
  learn(3, 5);
  learn(2, 6);
  assert.deepEqual(deliver(), ["inbox-full", "inbox-full", "learn", "learn", "learn", "learn"]);
});

test("an entry that is too large is dropped; if it is chosen, a snapshot is requested once per second", () => {
  const { clock, receive, deliver } = start();
  const callsOf = (kind: string, nowMs: number): string[] => ((clock.ms = nowMs), receive(kind, 11), deliver());
  const dropped = ["entries-above-limit"];
  const requested = [...dropped, "snapshot-wanted 2 5", "wake"];
  assert.deepEqual([callsOf("accept", 0), callsOf("promise", 0)], [dropped, dropped]);
  assert.deepEqual(
    [0, 999, 1_000].map((nowMs) => callsOf("learn", nowMs)),
    [requested, dropped, requested],
  );
});

test("a closed inbox drops what it has and what comes", () => {
  const { inbox, calls, receive, deliver } = start();
  for (let count = 0; count < 2; count++) {
    receive("accept");
    inbox.add(calls.of("call"));
    if (count === 0) inbox.close();
  }
  assert.deepEqual([deliver(), inbox.isClosed], [["wake"], true]);
});
