import assert from "node:assert/strict";
import { test } from "node:test";
import type { Relay } from "@quorate/log";
import type { Socket, SocketEvents } from "@quorate/net";
import { RelaySockets } from "../../../packages/net/src/server/relay-sockets.ts";
import { TestClock } from "../../test-clock.ts";

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

/** One end of a connection, and what it has received. */
class End {
  socket: Socket | null = null;
  readonly received: string[] = [];
  readonly events: SocketEvents = {
    opened: () => this.received.push("opened"),
    message: (bytes) => this.received.push(new TextDecoder().decode(bytes)),
    alive: () => undefined,
    drained: () => undefined,
    closed: ({ reason }) => this.received.push(`closed: ${reason}`),
  };
}

/** Two processes on nodes 1 and 2. The test passes their messages on. */
class Pair {
  readonly clock = new TestClock();
  /** Messages that nobody has received yet, with their receivers. */
  readonly waiting: { readonly to: number; readonly message: Relay }[] = [];
  /** The connections that node 2 has accepted. */
  readonly accepted: End[] = [];
  readonly one = this.process(1, 100);
  two = this.process(2, 200);

  process(node: number, seed: number): RelaySockets {
    const relay = (to: number, message: Relay): void => void this.waiting.push({ to, message });
    return new RelaySockets({
      clock: this.clock,
      seed,
      carrier: () => ({ relay, queuedBytes: () => 0 }),
      accept: (make) => {
        assert.equal(node, 2);
        const end = new End();
        this.accepted.push(end);
        end.socket = make(end.events);
      },
    });
  }

  deliver({ to, message }: Pair["waiting"][number]): void {
    if (to === 1) this.one.receive(2, message);
    else this.two.receive(1, message);
  }

  /** Delivers all messages, and those that they cause. */
  async deliverAll(): Promise<void> {
    while (this.waiting.length > 0) this.deliver(this.waiting.shift()!);
    await this.clock.settle();
  }

  /** Opens a connection from node 1 to node 2, and exchanges a first message in each direction. */
  async open(): Promise<readonly [near: End, far: End]> {
    const near = new End();
    near.socket = this.one.open(2, near.events);
    await this.clock.settle();
    near.socket.send(encode("hello"));
    await this.deliverAll();
    const far = this.accepted.at(-1)!;
    far.socket!.send(encode("welcome"));
    await this.deliverAll();
    assert.deepEqual([near.received, far.received], [["opened", "welcome"], ["hello"]]);
    return [near, far];
  }
}

test("a message that is repeated between the nodes arrives once", async () => {
  const pair = new Pair();
  const [near, far] = await pair.open();
  near.socket!.send(encode("a"));
  const copy = pair.waiting[0]!;
  await pair.deliverAll();
  pair.deliver(copy);
  near.socket!.send(encode("b"));
  await pair.deliverAll();
  pair.deliver(copy);
  await pair.deliverAll();
  assert.deepEqual(far.received, ["hello", "a", "b"]);
});

test("a message that is lost between the nodes ends the connection at both ends", async () => {
  const pair = new Pair();
  const [near, far] = await pair.open();
  near.socket!.send(encode("a"));
  pair.waiting.pop();
  near.socket!.send(encode("b"));
  await pair.deliverAll();
  const end = "closed: a message was lost between the nodes";
  assert.deepEqual([near.received.slice(2), far.received.slice(1)], [[end], [end]]);
  near.socket!.send(encode("c"));
  assert.equal(pair.waiting.length, 0);
});

test("late copies of a connection's messages reach nobody but a connection without requests", async () => {
  const pair = new Pair();
  const sent: Pair["waiting"] = [];
  const near = new End();
  near.socket = pair.one.open(2, near.events);
  await pair.clock.settle();
  near.socket.send(encode("hello"));
  sent.push(...pair.waiting);
  await pair.deliverAll();
  pair.accepted[0]!.socket!.send(encode("welcome"));
  await pair.deliverAll();
  near.socket.send(encode("a call"));
  sent.push(...pair.waiting);
  await pair.deliverAll();
  near.socket.close(1000, "");
  await pair.deliverAll();
  for (const restarts of [false, true]) {
    if (restarts) pair.two = pair.process(2, 201);
    for (const late of sent) pair.deliver(late);
    const copy = pair.accepted.at(-1)!;
    copy.socket!.send(encode("welcome"));
    await pair.deliverAll();
    assert.deepEqual(copy.received, ["hello", "closed: "]);
  }
  assert.deepEqual(pair.accepted[0]!.received, ["hello", "a call", "closed: "]);
});

test("a process that was restarted ends the connections of the earlier one", async () => {
  const pair = new Pair();
  const [near] = await pair.open();
  pair.two = pair.process(2, 201);
  near.socket!.send(encode("a"));
  await pair.deliverAll();
  assert.deepEqual(near.received, ["opened", "welcome", "closed: "]);
});

test("either end can end a connection, which both then report once, and on which nothing more is sent", async () => {
  for (const [end, reason] of [
    [(socket) => socket.close(1000, "bye"), "bye"],
    [(socket) => socket.terminate(), ""],
  ] as const) {
    const pair = new Pair();
    const [near, far] = await pair.open();
    end(near.socket);
    end(near.socket);
    near.socket!.send(encode("late"));
    assert.equal(pair.waiting.length, 1);
    pair.waiting.push(pair.waiting[0]!);
    await pair.deliverAll();
    assert.deepEqual([near.received.slice(2), far.received.slice(1)], [[`closed: ${reason}`], [`closed: ${reason}`]]);
  }
});

test("a connection that is closed in the turn of its opening never opens at either end", async () => {
  const pair = new Pair();
  const near = new End();
  pair.one.open(2, near.events).terminate();
  await pair.deliverAll();
  assert.deepEqual([near.received, pair.accepted], [["closed: "], []]);
});

test("a message from another node or connection does not enter a connection, and its sender is told", async () => {
  const pair = new Pair();
  const [near, far] = await pair.open();
  far.socket!.send(encode("news"));
  const { message } = pair.waiting.pop()!;
  pair.one.receive(3, message);
  pair.one.receive(2, { ...message, from: 77 });
  assert.deepEqual(near.received, ["opened", "welcome"]);
  assert.deepEqual(
    pair.waiting.map(({ to, message: { number } }) => `${to} ${number}`),
    ["3 0", "2 0"],
  );
});

test("a connection is drained once the link between the nodes is nearly empty, and never after its end", async () => {
  const clock = new TestClock();
  let [queued, drains] = [64 * 1024 + 1, 0];
  const carrier = () => ({ relay: () => undefined, queuedBytes: () => queued });
  const events = { ...new End().events, drained: () => (drains += 1) };
  const socket = new RelaySockets({ clock, seed: 1, carrier }).open(2, events);
  const counts = [];
  for (const act of [
    () => [1, 2].map(() => socket.send(encode("a"))),
    () => (queued -= 1),
    () => socket.send(encode("b")),
    () => (socket.send(encode("c")), socket.terminate()),
  ]) {
    act();
    await clock.pass(30);
    counts.push(drains);
  }
  assert.deepEqual(counts, [0, 1, 2, 2]);
});
