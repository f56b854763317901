import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { ConnectionEnd, Dial, ServerFrame, ServerHello } from "@quorate/client";
import { createClient } from "@quorate/client";
import { browserSocket, createClientPort, dialOver, type PlatformSocketConstructor } from "@quorate/net";
import { dialWebSocket, type Listener } from "@quorate/net/node";
import { WebSocket } from "ws";
import { CloseCode } from "../../packages/net/src/handshake.ts";
import { clock, closing, FakeReplica, listening, until } from "./sockets.ts";

const open: Listener[] = [];
after(() => Promise.all(open.map(closing)));

async function serve(): Promise<{ replica: FakeReplica; endpoint: string; listener: Listener }> {
  const replica = new FakeReplica();
  replica.echoes = true;
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => replica });
  const listener = await listening({ clients });
  open.push(listener);
  return { replica, endpoint: listener.endpoint, listener };
}

interface Seen {
  hello: ServerHello | null;
  readonly frames: ServerFrame[];
  end: ConnectionEnd | null;
}

function dialled(dial: Dial, endpoint: string): { seen: Seen; connection: ReturnType<Dial> } {
  const seen: Seen = { hello: null, frames: [], end: null };
  const connection = dial(endpoint, {
    opened: (hello) => (seen.hello = hello),
    received: (frame) => {
      if (frame.kind !== "leaders") seen.frames.push(frame);
    },
    closed: (end) => (seen.end = end),
  });
  return { seen, connection };
}

const makes: readonly [string, (cluster: string) => Dial][] = [
  ["Node", (cluster) => dialWebSocket({ clock, cluster })],
  [
    "a browser",
    (cluster) =>
      dialOver({ clock, cluster, openSocket: browserSocket(WebSocket as unknown as PlatformSocketConstructor) }),
  ],
];

for (const [platform, make] of makes) {
  test(`from ${platform}: a long reply shows progress before it is whole`, async () => {
    const { endpoint } = await serve();
    const query = Uint8Array.from({ length: 500_000 }, (_, index) => index % 251);
    let parts = 0;
    const reply = await new Promise<Uint8Array>((resolve, reject) => {
      const connection = make("c")(endpoint, {
        opened: () =>
          connection.send({
            kind: "read",
            id: 1,
            group: 1,
            passOn: false,
            level: "stale",
            minRevision: 0,
            machine: "kv",
            query,
          }),
        receiving: () => (parts += 1),
        received(frame) {
          if (frame.kind !== "reply") return;
          connection.close();
          resolve(frame.bytes);
        },
        closed: reject,
      });
    });
    assert.ok(parts > 0);
    assert.ok(Buffer.from(query).equals(reply));
  });

  test(`from ${platform}: what was sent before the connection opened is answered once it is`, async () => {
    const { endpoint } = await serve();
    const { seen, connection } = dialled(make("c"), endpoint);
    connection.send({ kind: "ping", id: 1 });
    connection.send({ kind: "status", id: 2 });
    assert.equal(seen.hello, null);
    await until(() => seen.frames.length === 2);
    assert.deepEqual(seen.hello, { cluster: "c", node: 1, endpoints: [] });
    connection.close();
  });

  test(`from ${platform}: another cluster ends the attempt for good, with the reason`, async () => {
    const { endpoint } = await serve();
    const { seen } = dialled(make("d"), endpoint);
    await until(() => seen.end !== null);
    assert.equal(seen.end?.code, "WRONG_CLUSTER");
    assert.match(seen.end.why, /"c"/);
  });

  test(`from ${platform}: the end of the replica is told once`, async () => {
    const { endpoint, listener } = await serve();
    const { seen } = dialled(make("c"), endpoint);
    await until(() => seen.hello !== null);
    open.splice(open.indexOf(listener), 1);
    await closing(listener);
    await until(() => seen.end !== null);
    assert.equal(seen.end?.code, "");
    assert.equal(seen.end.why, "the node stops");
  });
}

test("of all close codes, only a wrong cluster and a denial tell the client that a retry is useless", () => {
  const finalCodes: Record<string, string> = { wrongCluster: "WRONG_CLUSTER", denied: "DENIED" };
  for (const [name, code] of Object.entries(CloseCode)) {
    let close = (): void => undefined;
    const dial = dialOver({
      clock,
      openSocket(_url, events) {
        close = () => events.closed({ code, reason: name, refused: false });
        return {} as never;
      },
    });
    const { seen } = dialled(dial, "ws://unused");
    close();
    assert.deepEqual(seen.end, { code: finalCodes[name] ?? "", why: name });
  }
});

test("an address where nobody listens, and one that is none, are told in a later turn", async () => {
  const { endpoint, listener } = await serve();
  open.splice(open.indexOf(listener), 1);
  await closing(listener);
  const dead = dialled(dialWebSocket({ clock }), endpoint);
  const none = dialled(dialWebSocket({ clock }), "not an address");
  assert.equal(dead.seen.end, null);
  assert.equal(none.seen.end, null);
  await until(() => dead.seen.end !== null && none.seen.end !== null);
  assert.match(dead.seen.end!.why, /refused/);
  assert.match(none.seen.end!.why, /URL/i);
});

test("a client keeps its connection, however many bytes of its calls still wait to be sent", async () => {
  const { endpoint } = await serve();
  const openSocket = browserSocket(WebSocket as unknown as PlatformSocketConstructor);
  const dial = dialOver({
    clock,
    openSocket: (url, events) => Object.defineProperty(openSocket(url, events), "queuedBytes", { value: 2 ** 30 }),
  });
  const { seen, connection } = dialled(dial, endpoint);
  await until(() => seen.hello !== null);
  connection.send({ kind: "ping", id: 1 });
  await until(() => seen.frames.length === 1);
  assert.equal(seen.end, null);
  connection.close();
});

test("a client over sockets: reads of one turn leave as one message, and each gets its own answer", async () => {
  const { replica, endpoint } = await serve();
  const client = createClient({ endpoints: [endpoint], dial: dialWebSocket({ clock }), clock, seed: 5 });
  const texts = Array.from({ length: 300 }, (_none, index) => `q${index}`);
  const replies = await Promise.all(texts.map((text) => client.read("kv", new TextEncoder().encode(text))));
  assert.deepEqual(
    replies.map(({ bytes }) => new TextDecoder().decode(bytes)),
    texts,
  );
  assert.equal(replica.asked.length, 300);
  await client.close();
});
