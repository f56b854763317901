import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, lowerKnobs } from "@quorate/base";
import { initialMembers, type Replica } from "@quorate/log";
import { keyed, RANGES_ADDRESS, rangesCommands, rangesMachine } from "@quorate/keyed";
import { compose, fromReducer } from "@quorate/machine";
import { POSITIONS, spanOfPositions } from "@quorate/ranges";
import { reserveSlice, resolve } from "../../machine/keyed-group.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { GroupClient } from "./group-client.ts";

const [ROOMS, ROOM_BYTES] = [1_200, 500];
const rooms = keyed(fromReducer({ name: "rooms", version: 1, initial: "", apply: (_old, text) => [text, null] }));
const ranges = rangesMachine([{ from: 0, end: POSITIONS }]);

/** One node, whose rooms are saved, and are thirty times as large as the memory for them. */
function startColdNode() {
  const cluster = new MemoryCluster({ nodes: 1, dataBytesMax: () => (ROOMS * ROOM_BYTES) / 30 });
  const finish = (begin) => {
    const values: unknown[] = [];
    begin((error, value) => (assert.ifError(error), values.push(value)));
    cluster.time.until("an answer", () => values.length > 0);
    return values[0];
  };
  cluster.start(1);
  const host = cluster.node(1).host!;
  const options = { group: 2, machine: compose([ranges, rooms], { group: 2 }), members: initialMembers([1]) };
  const replica = finish((done) => host.open({ ...options, onProblem: assert.ifError }, done)) as Replica;
  const client = new GroupClient(cluster, () => [replica]);
  for (let index = 0; index < ROOMS; index++)
    client.send("rooms", encodeCbor([`room ${index}`, String(index).padEnd(ROOM_BYTES)]));
  finish((done) => replica.snapshot(0, 0, replica.state().revision, done));
  cluster.time.run(1_000);
  return {
    data: () => host.status().data!,
    step: (command) => client.send(RANGES_ADDRESS, rangesCommands.encode(command)),
    ask(query) {
      const bytes = ranges.codecs.query.encode(query);
      return ranges.codecs.answer.decode(finish((done) => replica.read("stale", 0, ranges.name, bytes, done)).bytes);
    },
    pass: (ms: number) => cluster.time.run(ms),
  };
}

test("a slice of rooms on disk is read once, without blocking the node, and its departure rewrites no other room", (t) => {
  t.after(lowerKnobs({ "rows.blockBytes": 1_000, "rows.smallBytesMax": 0, "rows.workingBytesMin": 20_000 }));
  const node = startColdNode();
  const slice = { machine: "rooms", span: spanOfPositions({ from: 0, end: POSITIONS / 4 }) };
  const { keys } = node.ask({ kind: "measure", ...slice, keysMax: ROOMS, bytesMax: 1e9 });
  assert.ok(keys > ROOMS / 5 && keys < ROOMS / 3, `the slice has ${keys} rooms`);
  const measured = node.data();

  node.pass(500);
  node.step(reserveSlice("move", slice));
  node.pass(500);
  const { total } = node.ask({ kind: "export", id: "move", offset: 0, bytesMax: 1e9 });
  assert.ok(total > keys * ROOM_BYTES);
  node.pass(500);
  node.step(resolve("move"));
  assert.deepEqual([node.data().coldReads - measured.coldReads, node.data().unforeseenReads], [0, 0]);

  node.pass(2_000);
  const [size] = node.ask({ kind: "status" }).sizes;
  assert.equal(size.keys, ROOMS - keys);
  assert.ok(size.bytes < 2 * size.keys * ROOM_BYTES, `${size.keys} rooms count as ${size.bytes} bytes`);
  assert.ok(node.data().checkpointBytes - measured.checkpointBytes < measured.diskBytes / 4);
});
