import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { memoryNetwork, type MemoryNetwork, type PeerMessage, type Transport } from "@quorate/log";

const SENDER = { node: 1, incarnation: 11, life: 111, unit: 0, unitAtStart: 0 };
const MESSAGE: PeerMessage = { kind: "digest", slot: 1, digest: 2, revision: 3 };

describe("memory transport", () => {
  let later: (() => void)[] = [];
  let network: MemoryNetwork;
  let one: Transport;
  let received: PeerMessage[] = [];
  let refused: number[] = [];

  function run(): void {
    while (later.length > 0) later.shift()!();
  }

  function send(): void {
    one.send(1, SENDER, [2], MESSAGE);
    one.endTurn();
  }

  beforeEach(() => {
    later = [];
    received = [];
    refused = [];
    network = memoryNetwork((_from, _to, _bytes, deliver) => later.push(deliver));
    one = network.transport(1);
    one.open(
      () => undefined,
      (node) => refused.push(node),
    );
    network.transport(2).open(
      (_from, _group, message) => received.push(message),
      () => undefined,
    );
  });

  it("Nothing leaves before the turn ends, and then as one frame.", () => {
    one.send(1, SENDER, [2], MESSAGE);
    one.send(1, SENDER, [2], MESSAGE);
    assert.equal(later.length, 0);
    one.endTurn();
    assert.equal(later.length, 1);
    run();
    assert.equal(received.length, 2);
    assert.equal(network.delivered, 1);
  });

  it("An announcement comes before any other message, even if frames were lost, and once more when it changes.", () => {
    const announcement = {
      kind: "announcement",
      machines: [],
      limits: { a: 1 },
      settings: {},
      addresses: [],
    } as const;
    one.announce(SENDER, announcement);
    network.cut(1, 2);
    send();
    run();
    network.heal(1, 2);
    send();
    run();
    assert.deepEqual(received, [announcement, MESSAGE]);
    const changed = { ...announcement, limits: { a: 2 } };
    one.announce(SENDER, changed);
    one.endTurn();
    run();
    assert.deepEqual(received.at(-1), changed);
  });

  it("A cut loses what is on its way, in its direction alone, and says nothing to anybody.", () => {
    send();
    network.cut(1, 2);
    run();
    assert.equal(received.length, 0);
    assert.deepEqual(refused, []);
    network.heal(1, 2);
    network.cut(2, 1);
    send();
    run();
    assert.equal(received.length, 1);
  });

  it("A node without a process refuses the link, and the sender is told in a later turn.", () => {
    network.transport(2);
    send();
    assert.deepEqual(refused, []);
    run();
    assert.deepEqual(refused, [2]);
    assert.equal(received.length, 0);
  });

  it("What is on its way counts as queued until it arrives.", () => {
    send();
    assert.ok(one.queuedBytes(2) > 0);
    run();
    assert.equal(one.queuedBytes(2), 0);
  });

  it("Each frame counts only its own bytes.", () => {
    send();
    const bytes = one.queuedBytes(2);
    send();
    assert.equal(one.queuedBytes(2), 2 * bytes);
  });

  it("A node sends nothing to itself.", () => {
    one.send(1, SENDER, [1], MESSAGE);
    one.endTurn();
    assert.equal(later.length, 0);
  });

  it("An announcement is not repeated with each frame.", () => {
    one.announce(SENDER, { kind: "announcement" } as never);
    send();
    send();
    run();
    assert.deepEqual(
      received.map(({ kind }) => kind),
      ["announcement", "digest", "digest"],
    );
  });

  it("A frame that comes late or twice does not bring back an older announcement.", () => {
    send();
    run();
    for (const diskFull of [true, false]) {
      one.announce(SENDER, { kind: "announcement", diskFull } as never);
      one.endTurn();
    }
    later = [later[0], later[1], later[0]];
    run();
    assert.equal(received.at(-1).diskFull, false);
  });

  it("After a late frame of an ended process, its successor announces itself again.", () => {
    one.announce(SENDER, { kind: "announcement", diskFull: true } as never);
    send();
    one = network.transport(1);
    one.open(
      () => undefined,
      () => undefined,
    );
    one.announce(SENDER, { kind: "announcement", diskFull: false } as never);
    send();
    later.reverse();
    send();
    run();
    assert.equal(received.findLast(({ kind }) => kind === "announcement").diskFull, false);
  });

  it("A transport that was closed or replaced sends nothing more, and hears of no refusal.", () => {
    one.send(1, SENDER, [2], MESSAGE);
    network.transport(1);
    send();
    assert.equal(later.length, 0);
    network.transport(1).open(
      () => undefined,
      (node) => refused.push(node),
    );
    network.refuse(1, 2);
    const closed = network.transport(1);
    closed.open(assert.fail as never, assert.fail as never);
    closed.close();
    network.refuse(1, 3);
    assert.deepEqual(refused, [2]);
  });

  it("A refusal is lost on a cut link, and dropped if the node has started meanwhile.", () => {
    const restarted = network.transport(2);
    network.cut(2, 1);
    send();
    run();
    network.healAll();
    send();
    later.shift()!();
    restarted.open(
      () => undefined,
      () => undefined,
    );
    run();
    assert.deepEqual(refused, []);
  });

  it("An injected frame arrives at once.", () => {
    network.inject(1, 2, [{ group: 1, sender: SENDER, message: MESSAGE }]);
    assert.deepEqual(received, [MESSAGE]);
  });
});
