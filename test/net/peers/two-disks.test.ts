import assert from "node:assert/strict";
import { test } from "node:test";
import { createPeerTransportOver, type PeerStatus, type PeerTransport, type SocketEvents } from "@quorate/net";
import { encodePeerHello } from "@quorate/net/codec";
import { TestClock } from "../../test-clock.ts";

const OLD_DISK = 10;
const NEW_DISK = 11;
const REPLACED = 4008;
const DIALS_BACK = 4009;
const OTHER_DISK = 4011;

/** One end of a connection between the tested node and a process of the peer. */
interface Connection {
  events: SocketEvents;
  /** The code with which the tested node closed the connection; 0 while it is open. */
  closeCode: number;
}

/** Node 2, whose peer runs on two machines, with different disks. */
class NodeWithPeer {
  readonly clock = new TestClock();
  /** The connections that node 2 opened to the peer. */
  readonly dialled: Connection[] = [];
  /** The disk with which the peer is a member, as far as node 2 knows. */
  member = 0;
  readonly #peer: number;
  readonly #transport: PeerTransport;

  constructor(peer: number) {
    this.#peer = peer;
    this.#transport = createPeerTransportOver({
      cluster: "c",
      node: 2,
      peers: new Map([2, peer].map((node) => [node, `ws://127.0.0.1:${node}`])),
      memberIncarnation: () => this.member,
      clock: this.clock,
      seed: 1,
      openSocket: (_url, events) => this.#createSocket(events, this.dialled),
    });
    this.#transport.open(
      () => undefined,
      () => undefined,
    );
  }

  get link(): PeerStatus {
    return this.#transport.status()[0]!;
  }

  /** A process of the peer connects to node 2, and sends its hello. */
  connect(incarnation: number): Connection {
    const accepted: Connection[] = [];
    this.#transport.accept((events) => this.#createSocket(events, accepted));
    this.sendHello(accepted[0]!, incarnation);
    return accepted[0]!;
  }

  sendHello({ events }: Connection, incarnation: number): void {
    events.message(encodePeerHello({ cluster: "c", node: this.#peer, incarnation, credential: "" }, []));
  }

  close(): void {
    this.#transport.close();
  }

  #createSocket(events: SocketEvents, connections: Connection[]): ReturnType<Parameters<PeerTransport["accept"]>[0]> {
    const connection: Connection = { events, closeCode: 0 };
    connections.push(connection);
    return {
      queuedBytes: 0,
      send: () => undefined,
      ping: () => undefined,
      close: (code) => (connection.closeCode = code),
      terminate: () => undefined,
    };
  }
}

test("a machine that was replaced does not get the link of the member", () => {
  const node = new NodeWithPeer(1);
  node.member = NEW_DISK;
  const link = node.connect(NEW_DISK);
  assert.equal(node.connect(OLD_DISK).closeCode, OTHER_DISK);
  assert.equal(link.closeCode, 0);
  assert.deepEqual([node.link.incarnation, node.link.hasRival], [NEW_DISK, true]);
  node.close();
});

test("the member replaces the link of another disk as soon as the node knows the new membership", () => {
  const node = new NodeWithPeer(1);
  node.member = OLD_DISK;
  const oldLink = node.connect(OLD_DISK);
  assert.equal(node.connect(NEW_DISK).closeCode, OTHER_DISK);
  node.member = NEW_DISK;
  const newLink = node.connect(NEW_DISK);
  assert.deepEqual([oldLink.closeCode, newLink.closeCode], [REPLACED, 0]);
  assert.equal(node.connect(OLD_DISK).closeCode, OTHER_DISK);
  node.close();
});

test("a new disk gets the link before it is a member, once no other disk has the link", () => {
  const node = new NodeWithPeer(1);
  node.member = OLD_DISK;
  node.connect(OLD_DISK).events.closed({ code: 1006, reason: "", refused: false });
  assert.equal(node.connect(NEW_DISK).closeCode, 0);
  assert.equal(node.link.incarnation, NEW_DISK);
  node.close();
});

test("of two disks that are not members, the first one keeps the link, and may connect again", () => {
  const node = new NodeWithPeer(1);
  const first = node.connect(OLD_DISK);
  assert.equal(node.connect(NEW_DISK).closeCode, OTHER_DISK);
  const second = node.connect(OLD_DISK);
  assert.deepEqual([first.closeCode, second.closeCode], [REPLACED, 0]);
  node.close();
});

test("if the member asks to be dialled, the node closes its link to another disk and dials", () => {
  const node = new NodeWithPeer(3);
  node.sendHello(node.dialled[0]!, OLD_DISK);
  assert.equal(node.link.state, "open");
  assert.equal(node.connect(NEW_DISK).closeCode, OTHER_DISK);
  node.member = NEW_DISK;
  assert.equal(node.connect(NEW_DISK).closeCode, DIALS_BACK);
  assert.equal(node.dialled[0]!.closeCode, REPLACED);
  assert.equal(node.dialled.length, 2);
  // The replaced machine must not end the attempt to dial the member.
  assert.equal(node.connect(OLD_DISK).closeCode, OTHER_DISK);
  node.sendHello(node.dialled[1]!, NEW_DISK);
  assert.equal(node.connect(OLD_DISK).closeCode, OTHER_DISK);
  assert.deepEqual([node.link.state, node.link.incarnation, node.dialled.length], ["open", NEW_DISK, 2]);
  node.close();
});
