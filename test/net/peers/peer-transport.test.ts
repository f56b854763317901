import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { Announcement, NodeAddress, PeerMessage } from "@quorate/log";
import type { Sender } from "@quorate/paxos";
import type { PeerStatus, PeerTransport } from "@quorate/net";
import { createPeerTransport, type Listener, type NodePeerTransportOptions } from "@quorate/net/node";
import { decodePeerHello, encodePeerHello, encodePeerMessage, encodeSender, joinItems } from "@quorate/net/codec";
import { clock, closing, listening, rawSocket, until } from "../sockets.ts";

interface Node {
  readonly transport: PeerTransport;
  readonly listener: Listener;
  readonly heard: { from: Sender; group: number; message: PeerMessage }[];
  readonly refused: number[];
  saved: readonly NodeAddress[];
  /** Creates the transport. Call it once the addresses of all nodes are known. */
  open(): void;
  stop(): Promise<void>;
}

const ANNOUNCEMENT: Announcement = {
  kind: "announcement",
  machines: [],
  limits: {},
  settings: {},
  addresses: [],
};
const running = new Set<Node>();
after(() => Promise.all([...running].map((node) => node.stop())));

const sender = (node: number): Sender => ({ node, incarnation: node * 10, life: 1, unit: 5, unitAtStart: 2 });
const fetch = (slotFrom: number): PeerMessage => ({ kind: "fetch", slotFrom });

/**
 * Starts listening, and adds the node's address to `peers`. The transport reads `peers` when it is
 * created.
 */
async function start(
  node: number,
  peers: Map<number, string>,
  options: Partial<NodePeerTransportOptions> = {},
  port = 0,
): Promise<Node> {
  let transport: PeerTransport | null = null;
  // Listen first, because all addresses must be known before any transport is created.
  const listener = await listening({ peers: { accept: (make) => transport!.accept(make) } as PeerTransport }, port);
  peers.set(node, listener.endpoint);
  const limits = { redialMsMin: 1, redialMsMax: 5 };
  const made: Node = {
    get transport() {
      return transport!;
    },
    listener,
    heard: [],
    refused: [],
    saved: [],
    open() {
      const saveAddresses = (addresses: readonly NodeAddress[]): void => void (made.saved = addresses);
      transport = createPeerTransport({
        cluster: "c",
        node,
        peers: new Map(peers),
        clock,
        seed: node,
        limits,
        saveAddresses,
        ...options,
      });
      transport.announce(sender(node), ANNOUNCEMENT);
      transport.open(
        (from, group, message) => {
          if (message.kind !== "announcement") made.heard.push({ from, group, message });
        },
        (other) => made.refused.push(other),
      );
    },
    async stop() {
      running.delete(made);
      transport?.close();
      await closing(listener);
    },
  };
  running.add(made);
  return made;
}

async function cluster(size: number, options: Partial<NodePeerTransportOptions> = {}): Promise<Node[]> {
  const peers = new Map<number, string>();
  const nodes: Node[] = [];
  for (let node = 1; node <= size; node++) nodes.push(await start(node, peers, options));
  for (const node of nodes) node.open();
  await until(() => nodes.every(({ transport }) => transport.status().every(({ state }) => state === "open")));
  return nodes;
}

test("a turn may send more than fits into one frame", async () => {
  const limits = { redialMsMin: 1, redialMsMax: 5, peerFrameBytesMax: 4096 };
  const [first, second] = (await cluster(2, { limits })) as [Node, Node];
  const messages = Array.from({ length: 20 }, (_, index): PeerMessage => {
    return { kind: "relay", to: 0, from: 1, number: index + 1, bytes: new Uint8Array(900).fill(index) };
  });
  for (const message of messages) second.transport.send(0, sender(2), [1], message);
  second.transport.endTurn();
  await until(() => first.heard.length === messages.length);
  assert.deepEqual(
    first.heard,
    messages.map((message) => ({ from: sender(2), group: 0, message })),
  );
  await Promise.all([first.stop(), second.stop()]);
});

test("a process that is gone is told by both kinds of peer: who dials it, and who was dialled by it", async () => {
  const [first, second, third] = (await cluster(3)) as [Node, Node, Node];
  await second.stop();
  await until(() => first.refused.includes(2) && third.refused.includes(2));
  assert.ok(!first.refused.includes(3) && !third.refused.includes(1));
  await Promise.all([first.stop(), third.stop()]);
});

for (const mover of [1, 2, 3]) {
  test(`node ${mover} comes back at a new address that nobody was told: all links are there again`, async () => {
    const nodes = await cluster(3);
    const old = nodes[mover - 1]!;
    const peers = new Map(nodes.map(({ listener }, index) => [index + 1, listener.endpoint]));
    await old.stop();
    const moved = await start(mover, peers, { savedAddresses: old.saved });
    moved.open();
    const all = nodes.map((node) => (node === old ? moved : node));
    await until(() => all.every(({ transport }) => transport.status().every(({ state }) => state === "open")));
    await until(() => all.every(({ transport }) => transport.endpoints.get(mover) === moved.listener.endpoint));
    await Promise.all(all.map((node) => node.stop()));
  });
}

for (const id of [1, 3]) {
  for (const first of ["member", "replaced machine"]) {
    test(`two machines run as node ${id}, the ${first} first: the member gets the link and keeps it`, async () => {
      const [oldDisk, newDisk] = [10, 11];
      const peers = new Map<number, string>();
      const observer = await start(2, peers, { memberIncarnation: () => newDisk });
      const replaced = await start(id, new Map(peers), { incarnation: () => oldDisk });
      const member = await start(id, new Map(peers), { incarnation: () => newDisk });
      const machines = first === "member" ? [member, replaced] : [replaced, member];
      peers.set(id, machines[0]!.listener.endpoint);
      observer.open();
      const link = (): PeerStatus => observer.transport.status()[0]!;
      const count = (name: string): number => observer.transport.counters()[name] ?? 0;
      machines[0]!.open();
      await until(() => link().state === "open");
      machines[1]!.open();
      await until(() => link().state === "open" && link().incarnation === newDisk);
      await until(() => observer.transport.endpoints.get(id) === member.listener.endpoint);
      const opened = count("links-opened");
      const refused = count("refused-other-disk");
      await until(() => count("refused-other-disk") > refused + 5);
      assert.equal(count("links-opened"), opened);
      assert.equal(link().incarnation, newDisk);
      await Promise.all([observer, ...machines].map((node) => node.stop()));
    });
  }
}

test("a connection that breaks without the process being gone suspects nobody", async () => {
  const peers = new Map<number, string>();
  const node = await start(2, peers);
  peers.set(1, node.listener.endpoint);
  node.open();
  const raw = await rawSocket(`${node.listener.endpoint}/peer`);
  raw.send(encodePeerHello({ cluster: "c", node: 1, incarnation: 4, credential: "" }));
  await until(() => raw.heard.length === 1);
  assert.equal(decodePeerHello(raw.heard[0]!).node, 2);
  assert.equal(node.transport.status()[0]?.incarnation, 4);
  raw.close();
  await until(() => node.transport.counters()["links-lost"] === 1);
  // The transport redials node 1. This test gave node 1 the address of node 2, so node 2 reaches
  // itself.
  await until(() => node.transport.status()[0]?.why === "node 2 is this one");
  assert.deepEqual(node.refused, []);
  await node.stop();
});

for (const [what, hello, code, counter] of [
  ["another cluster", { cluster: "d", node: 1 }, 4002, "refused-wrong-cluster"],
  ["a node that is not known", { cluster: "c", node: 9 }, 4003, "refused-wrong-node"],
  ["this node itself", { cluster: "c", node: 2 }, 4003, "refused-wrong-node"],
  ["no knowledge of the secret", { cluster: "c", node: 1, credential: "guess" }, 4004, "refused-denied"],
] as const) {
  test(`a peer with ${what} is refused with a reason, and counted`, async () => {
    const peers = new Map([[1, "ws://127.0.0.1:1"]]);
    const node = await start(2, peers, { credential: "secret" });
    node.open();
    const raw = await rawSocket(`${node.listener.endpoint}/peer`);
    raw.send(encodePeerHello({ incarnation: 0, credential: "secret", ...hello }));
    await until(() => raw.end !== null);
    assert.equal(raw.end?.code, code);
    assert.notEqual(raw.end.reason, "");
    assert.equal(node.transport.counters()[counter], 1);
    await node.stop();
  });
}

test("a peer that breaks the protocol is cut off with a reason, and nothing of its frame is heard", async () => {
  const peers = new Map([[1, "ws://127.0.0.1:1"]]);
  const node = await start(2, peers);
  node.open();
  const raw = await rawSocket(`${node.listener.endpoint}/peer`);
  raw.send(encodePeerHello({ cluster: "c", node: 1, incarnation: 0, credential: "" }));
  await until(() => raw.heard.length === 1);
  const good = [encodeSender(1, sender(1)), encodePeerMessage(fetch(1))];
  raw.send(joinItems(good));
  await until(() => node.heard.length === 1);
  raw.send(joinItems([...good, encodeSender(1, sender(7)), encodePeerMessage(fetch(2))]));
  await until(() => raw.end !== null);
  assert.equal(raw.end?.code, 4000);
  assert.match(raw.end.reason, /node 1 speaks for node 7/);
  assert.equal(node.heard.length, 1);
  await node.stop();
});
