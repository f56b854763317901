import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateError } from "@quorate/base";
import type { Relay } from "@quorate/log";
import { compose, fromReducer } from "@quorate/machine";
import { InvariantError } from "@quorate/paxos";
import { MemoryCluster, words, wordsDefinition } from "../memory-cluster.ts";
import { breakDisk, errorOf, mendDisk, senderOf } from "./fakes.ts";
import { LoneHost, observerOf } from "./lone-host.ts";

const NODES = [1, 2, 3];

function codes(cluster: MemoryCluster, id: number): readonly string[] {
  return [...new Set(cluster.node(id).failures.map((error) => error.code))];
}

describe("a host", () => {
  it("Votes for nothing before every initial node was there.", () => {
    const cluster = new MemoryCluster();
    cluster.start(1);
    cluster.start(2);
    cluster.time.run(5_000);
    assert.equal(cluster.leader(), 0);
    assert.equal(cluster.replicas.length, 0);
    const status = cluster.node(1).host!.status();
    assert.equal(status.state, "forming");
    assert.deepEqual(status.missing, [3]);
    cluster.start(3);
    cluster.awaitLeader();
    assert.equal(cluster.node(1).host!.status().state, "formed");
  });

  it("Forms although every node dies at some step of forming, and the others went on meanwhile.", () => {
    for (let step = 0; step < 40; step++) {
      const cluster = new MemoryCluster({ seed: step + 1 });
      cluster.startAll();
      const victim = NODES[step % 3]!;
      cluster.time.run(step * 0.35);
      cluster.powerLoss([victim], () => 0);
      cluster.time.run(step % 2 === 0 ? 0 : 300);
      cluster.start(victim);
      cluster.awaitLeader();
      cluster.time.until("all have formed", () => cluster.replicas.length === 3);
      assert.equal(cluster.client().open().appended("a"), 1, `step ${step}`);
      for (const id of NODES) assert.deepEqual(codes(cluster, id), [], `step ${step}, node ${id}`);
    }
  });

  it("An empty folder in a formed cluster does not vote: its host ends, and names the way out.", () => {
    const cluster = new MemoryCluster();
    cluster.startAll();
    cluster.awaitLeader();
    cluster.kill(3);
    cluster.node(3).disk = cluster.newDisk();
    cluster.start(3);
    cluster.time.run(1_000);
    assert.deepEqual(codes(cluster, 3), ["WIPED"]);
    assert.match(cluster.node(3).failures[0]!.message, /join/);
    assert.equal(cluster.node(3).host!.status().state, "failed");
    assert.equal(cluster.client().open().appended("a"), 1);
  });

  it("A host that is closed tells everybody who waits, and gives the folder back.", () => {
    const cluster = new MemoryCluster({ nodes: 1 });
    cluster.start(1);
    cluster.awaitLeader();
    const client = cluster.client().open();
    client.appended("a");
    const { host } = cluster.node(1);
    const late = client.append("b");
    const reads = cluster.ask(1, "linearizable");
    const told: boolean[] = [];
    host!.close((error) => told.push(error === null));
    cluster.time.until("it is closed", () => told.length > 0);
    assert.deepEqual(told, [true]);
    assert.equal(reads.length, 1);
    assert.equal(late.error?.code, "CLOSED");
    assert.equal(host!.status().state, "closed");
    cluster.start(1);
    cluster.awaitLeader();
    assert.equal(cluster.words(1)[0], "a");
    assert.deepEqual(codes(cluster, 1), []);
  });

  it("When its disk fails a host stops serving, and the others go on.", () => {
    const cluster = new MemoryCluster();
    cluster.startAll();
    cluster.awaitLeader();
    const client = cluster.client().open();
    client.appended("a");
    const first = cluster.leader();
    cluster.node(first).disk.fault = ({ kind }) => (kind === "sync" ? { kind: "error", position: 0 } : null);
    assert.equal(client.appended("b"), 2);
    assert.deepEqual(codes(cluster, first), ["LOG_FAILED"]);
    assert.notEqual(cluster.leader(), first);
  });

  it("A damaged log that no peer can repair is refused at the start, with file and offset.", () => {
    const cluster = new MemoryCluster({ nodes: 1 });
    cluster.start(1);
    cluster.awaitLeader();
    const client = cluster.client().open();
    for (let index = 0; index < 20; index++) client.appended(`w${index}`);
    cluster.time.run(1_000);
    cluster.kill(1);
    const { disk } = cluster.node(1);
    const segment = disk.paths().find((path) => path.startsWith("wal/"))!;
    disk.flipBit(segment, 2 * 4_096 + 64, 1);
    cluster.start(1);
    cluster.time.run(1_000);
    assert.deepEqual(codes(cluster, 1), ["LOG_CORRUPT"]);
    const [error] = cluster.node(1).failures;
    assert.equal(error!.detail["file"], segment);
    assert.ok((error!.detail["offset"] as number) > 0);
  });

  it("An engine that finds what must hold broken stops its node, which says why and tells everybody who waits; the others go on.", () => {
    const cluster = new MemoryCluster();
    // The clock of node 1 will jump back, which a monotonic clock must never do.
    let backMs = 0;
    const { time } = cluster;
    const clockOf = time.clock.bind(time);
    time.clock = (alive) => {
      const clock = clockOf(alive);
      return {
        ...clock,
        nowMs: () => clock.nowMs() - backMs,
        wallMs: () => clock.wallMs() - backMs,
        uptimeMs: () => clock.uptimeMs() - backMs,
      };
    };
    cluster.start(1);
    time.clock = clockOf;
    cluster.start(2);
    cluster.start(3);
    cluster.awaitLeader();
    const replica = cluster.node(1).replica!;
    const told: (string | null)[] = [];
    backMs = 50;
    replica.read("linearizable", 0, "log", new Uint8Array(0), (error) => told.push(error?.code ?? null));
    time.run(1_000);
    assert.deepEqual(codes(cluster, 1), ["ASSERTION"]);
    const [error] = cluster.node(1).failures;
    assert.match(error!.message, /the clock of tick never goes back/);
    assert.equal(cluster.node(1).host!.status().state, "failed");
    assert.deepEqual(told, ["ASSERTION"]);
    cluster.awaitLeader();
    assert.equal(cluster.client().open().appended("a"), 1);
    assert.deepEqual([codes(cluster, 2), codes(cluster, 3)], [[], []]);
  });

  it("The same cluster run twice does the same, to the last counter.", () => {
    const run = (): string => {
      const cluster = new MemoryCluster({ seed: 9 });
      cluster.startAll();
      const client = cluster.client().open();
      for (let index = 0; index < 30; index++) client.appended(`w${index}`);
      cluster.time.run(500);
      return JSON.stringify([cluster.network.delivered, cluster.replicas.map((replica) => replica.status())]);
    };
    assert.equal(run(), run());
  });
});

describe("a host whose peers the test plays", () => {
  const RELAY: Relay = { kind: "relay", to: 0, from: 1, number: 1, bytes: new Uint8Array(0) };
  const codesOf = (outcomes: readonly unknown[]) => outcomes.map((outcome) => (outcome as QuorateError).code);

  it("Refuses groups that wait when it closes, and later ones.", () => {
    const node = new LoneHost({ initialNodes: [1, 2] });
    const waiting = node.tryOpen(1);
    node.close();
    assert.deepEqual(codesOf([...waiting, ...node.tryOpen(2)]), ["CLOSED", "CLOSED"]);
  });

  it("Can be closed while it starts, and twice.", () => {
    const node = new LoneHost();
    node.close();
    const next = new LoneHost({}, node.clock, node.disk);
    next.open(1);
    node.close();
    assert.deepEqual([node.failures, node.isConnected, next.failures], [[], false, []]);
  });

  it("Relays messages only while it runs.", () => {
    let received = 0;
    const node = new LoneHost({ onRelay: () => received++ });
    const exchange = () => {
      node.host.relay(2, RELAY);
      node.receive(senderOf(2), 0, RELAY);
      return [node.take("relay").length, received];
    };
    assert.deepEqual(exchange(), [0, 0]);
    node.clock.run();
    const { turns } = node.host.status();
    assert.deepEqual(exchange(), [1, 1]);
    node.clock.run();
    assert.equal(node.host.status().turns, turns + 1);
    node.close();
    assert.deepEqual(exchange(), [0, 1]);
  });

  it("Announces its machines in the order of their names, and only when they change.", () => {
    const node = new LoneHost();
    const machineOf = (name: string) => compose([fromReducer({ ...wordsDefinition, name })]);
    const announced = () =>
      node
        .take("announcement")
        .map(({ machines }) => machines.map(({ name }) => name).filter((name) => name.startsWith("w")));
    node.open(1);
    // A new node announces itself again once it has a cluster id.
    assert.deepEqual(announced().at(-1), ["words"]);
    node.open(2, { machine: compose([words]) });
    assert.deepEqual(announced(), []);
    node.open(3, { machine: machineOf("wax") });
    assert.deepEqual(announced(), [["wax", "words"]]);
  });

  it("Releases its folder at once if it fails before the log is open.", () => {
    const node = new LoneHost();
    breakDisk(node.disk, "create");
    assert.deepEqual(codesOf(node.tryOpen(1)), ["LOG_FAILED"]);
    assert.deepEqual([node.host.status().state, node.host.status().error], ["failed", node.failures[0]]);
    mendDisk(node.disk);
    new LoneHost({}, node.clock, node.disk).open(1);
  });

  it("Stops only the group for an error in its data, and the node for a broken invariant.", () => {
    const node = new LoneHost();
    const throwing = (error: Error) => ({
      observer: observerOf(() => {
        throw error;
      }),
    });
    const main = node.open(1);
    node.open(2, throwing(errorOf("LOG_CORRUPT")));
    assert.deepEqual([node.host.status().failedGroups.map(({ group }) => group), node.failures], [[2], []]);
    node.open(3, throwing(new InvariantError("a test")));
    assert.deepEqual(
      [node.failureCodes, node.failures[0]!.detail["group"], main.state().error?.code],
      [["ASSERTION"], 3, "ASSERTION"],
    );
    assert.deepEqual(codesOf(node.tryOpen(4)), ["ASSERTION"]);
    assert.deepEqual(codesOf(new LoneHost({}, node.clock, node.disk).tryOpen(1)), ["FOLDER_IN_USE"]);
    node.restart().open(1);
  });

  it("Does not swallow an unknown exception.", () => {
    const observer = observerOf(() => {
      throw new RangeError("a bug");
    });
    const node = new LoneHost();
    node.tryOpen(1, { observer });
    assert.deepEqual(
      node.failures.map(({ code, cause }) => [code, String(cause)]),
      [["ASSERTION", "RangeError: a bug"]],
    );
  });

  /** Tells a node that a peer has heard of one more write unit than it started with. */
  function tellOldCopy(node: LoneHost, change: object = {}): void {
    const { incarnation, life, unitAtStart } = node.sent.at(-1)!.sender;
    node.receive(senderOf(2), 0, { kind: "old-copy", incarnation, life, unit: unitAtStart + 1, ...change });
  }

  it("Says so if it cannot mark its folder as an old copy, and says nothing once it is closed.", () => {
    const [node, closed] = [new LoneHost(), new LoneHost()];
    for (const each of [node, closed]) {
      each.open(1);
      breakDisk(each.disk, "create");
      tellOldCopy(each);
    }
    closed.close();
    for (const { clock } of [node, closed]) clock.run();
    assert.match(node.failures[0]!.message, /cannot be written down/u);
    assert.deepEqual(closed.failures, []);
  });

  it("Ignores reports of an old copy that concern another disk or process, or prove nothing.", () => {
    const node = new LoneHost();
    node.open(1);
    for (const change of [{ incarnation: 5 }, { life: 5 }, { unit: node.sent[0]!.sender.unitAtStart }])
      tellOldCopy(node, change);
    const forming = new LoneHost({ initialNodes: [1, 2] });
    forming.clock.run();
    tellOldCopy(forming);
    assert.deepEqual(
      [node, forming].map(({ host }) => host.status().counters["old-copy-not-meant"]),
      [3, 1],
    );
  });

  it("Visits all groups once if a peer refuses connections.", () => {
    const node = new LoneHost();
    node.open(1);
    node.hear(senderOf(2), 0, {
      kind: "node-heartbeat",
      clockMs: 0,
      base: 0,
      version: 0,
      claims: [],
      heardLife: 0,
      heardVersion: 0,
    });
    const visitsOfRefusal = () => {
      const before = node.host.status().groupVisits;
      node.refuse(2);
      node.clock.run();
      return node.host.status().groupVisits - before;
    };
    assert.deepEqual([visitsOfRefusal(), visitsOfRefusal()], [1, 0]);
  });

  it("Announces a full disk, and its end.", () => {
    const node = new LoneHost();
    const replica = node.open(1);
    node.sent.length = 0;
    breakDisk(node.disk, "write", "wal/", "full");
    replica.stepDown();
    node.clock.advance(1_000);
    mendDisk(node.disk);
    node.clock.advance(3_000);
    const announced = node.take("announcement");
    assert.deepEqual(announced[0].disk, { level: "overdrawn", isPassing: false });
    assert.equal(announced.at(-1).disk, undefined);
  });

  it("Saves the log time of an idle group when it closes, and opens no group before it has read that file.", () => {
    const first = new LoneHost();
    first.checkpoint(first.open(1));
    first.clock.advance(500);
    const node = first.restart((disk) => breakDisk(disk, "open", "idle-times", "stall"));
    assert.deepEqual([node.tryOpen(1), node.host.status().state], [[], "formed"]);
  });

  it("Reports only its first failure.", () => {
    const node = new LoneHost();
    const claim = node.disk.claim.bind(node.disk);
    let lose;
    node.disk.claim = (done, lost?) => ((lose = lost), claim(done));
    const next = node.restart();
    next.open(1);
    for (const code of ["FOLDER_IN_USE", "LOG_FAILED"] as const) lose(errorOf(code));
    assert.deepEqual(next.failureCodes, ["FOLDER_IN_USE"]);
  });
});
