import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { createNode, freePorts, fromReducer, keyed, type QuorateError, restoreSnapshot, saveFolders } from "quorate";

const folder = await mkdtemp(join(tmpdir(), "quorate-faulty-"));
after(() => rm(folder, { recursive: true, force: true }));

function fallDeep(depth: number): number {
  return 1 + fallDeep(depth + 1);
}

/** Rooms that add numbers. `change` returns what a command adds. */
function roomsWith(change: (amount: number) => number) {
  return keyed(
    fromReducer({
      name: "rooms",
      version: 1,
      initial: 0,
      apply: (sum: number, amount: number) => [sum + change(amount), "ok"],
    }),
  );
}

test("a room that overflows the stack gets MACHINE_FAULT, and its data folder can be saved", async () => {
  const rooms = roomsWith((amount) => (amount < 0 ? fallDeep(0) : amount));
  const errors: QuorateError[] = [];
  const peers = { 1: `127.0.0.1:${(await freePorts(1))[0]}` };
  const options = {
    id: 1,
    peers,
    machines: [rooms],
    groups: 1,
    onError: (error: QuorateError) => void errors.push(error),
  };
  const data = join(folder, "deep");
  // Without a final checkpoint, the commands stay in the log.
  const node = await createNode({ ...options, cluster: "deep", data, limits: { closeMsMax: 0 } });
  await node.keyed(rooms).at("small").call(1);
  await assert.rejects(node.keyed(rooms).at("large").call(-1), { code: "MACHINE_FAULT" });
  assert.match(
    errors[0]!.message,
    /step 2:\d+:\d+: apply of machine "rooms" for key "large" \(request \d+ of session \d+\) failed/,
  );
  await node.keyed(rooms).at("small").call(13);
  await node.keyed(rooms).at("small").call(2);
  await node.close();

  // This process cannot apply a command that the node has applied.
  const file = join(folder, "deep.snap");
  const weaker = roomsWith((amount) => (amount < 0 || amount === 13 ? fallDeep(0) : amount));
  const { failedSteps } = await saveFolders({ data: [data], file, machines: [weaker] });
  assert.equal(failedSteps.length, 1);
  assert.match(failedSteps[0]!, /for key "small"/);
  const { nodes } = await restoreSnapshot({ file, data: join(folder, "restored"), nodes: [1], cluster: "new" });
  const restored = await createNode({ ...options, cluster: "new", data: nodes[0]!.folder });
  assert.equal(await restored.keyed(rooms).at("small").read(), 3);
  await restored.close();
});

test("a node reports and records its Node.js, and replays no command of a room after a clean stop", async () => {
  let callCount = 0;
  const rooms = roomsWith((amount) => (callCount++, amount));
  const peers = { 1: `127.0.0.1:${(await freePorts(1))[0]}` };
  const options = { cluster: "clean", id: 1, data: join(folder, "clean"), peers, machines: [rooms], groups: 1 };
  const first = await createNode(options);
  await first.keyed(rooms).at("ann").call(5);
  await first.close();
  assert.ok((await readFile(join(options.data, "applied"))).includes(process.versions.node));
  await using second = await createNode(options);
  assert.equal(await second.keyed(rooms).at("ann").read(), 5);
  assert.equal(callCount, 1);
  assert.equal(second.status().nodeJs, process.versions.node);
});

test("a follower whose room differs names its key, and takes the state of the majority", async () => {
  const peers = Object.fromEntries((await freePorts(3)).map((port, index) => [index + 1, `127.0.0.1:${port}`]));
  const rooms = roomsWith((amount) => amount);
  let onError: (error: QuorateError) => void = () => undefined;
  const reported = new Promise<QuorateError>((resolve) => (onError = resolve));
  let faulty = 0;
  const start = (id: number): ReturnType<typeof createNode> => {
    const machine = roomsWith((amount) => (id === faulty && amount === 7 ? 8 : amount));
    return createNode({
      cluster: "differ",
      id,
      data: join(folder, `differ-${id}`),
      peers,
      machines: [machine],
      groups: 1,
      onError,
    });
  };
  const nodes = await Promise.all([1, 2, 3].map(start));
  try {
    const client = nodes[0]!.keyed(rooms);
    await client.at("ann").call(1);
    // A leader has answered from its state, so its difference would stop the machine (stop rule 4).
    faulty = 1 + nodes.findLastIndex((node) => node.status().ledGroups === 0);
    for (const key of ["bob", "eve"]) await client.at(key).call(key === "bob" ? 7 : 1);
    const { code, detail } = await reported;
    assert.deepEqual([code, detail["node"], detail["machine"], detail["key"]], ["DIVERGED", faulty, "rooms", "bob"]);
    assert.equal(await client.at("bob").read(null, { at: faulty }), 7);
  } finally {
    await Promise.all(nodes.map((node) => node.close()));
  }
});
