import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runInThisContext } from "node:vm";
import * as fc from "fast-check";
import { compare, operation } from "quorate";
import { findFailure } from "quorate/sim";

const CALM = { nodes: 0, faults: [], seeds: 1, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };

async function fail(options) {
  const { failure } = await findFailure({ ...CALM, ...options });
  assert.ok(failure !== null);
  return failure;
}

const stepsOf = ({ text, witness }) => text.slice(text.indexOf(witness) + witness.length);

test("a long message keeps the part that the violation names", async () => {
  const entries = Array.from({ length: 90 }, (_, index) => ({ term: 3, command: `job-${89 - index}` }));
  const long = { type: "append", entries, leaderCommit: 4 };
  const rows = [
    { message: long, witness: "job-7 is wrong", shown: '{term: 3, command: "job-7"}' },
    { message: long, witness: "they differ:\n+ 'job-7'", shown: '"job-7"' },
    { message: long, witness: "leaderCommit went back", shown: "leaderCommit: 4" },
    { message: JSON.stringify(long), witness: '"job-7" is wrong', shown: 'job-7\\"' },
    { message: Buffer.from(`${"\0".repeat(300)}Ajob-7B`), witness: "job-7 is wrong", shown: "job-7" },
  ];
  for (const { message, witness, shown } of rows) {
    const processes = {
      a: ({ net }) => net.send("b", message),
      b: ({ net, violated }) => net.listen(() => violated(witness)),
    };
    const steps = stepsOf(await fail({ processes }));
    assert.ok(steps.includes(shown) && steps.length < 500, steps);
  }
});

test("many faults crowd out neither the origin of an id nor a last step that repeats a heartbeat", async () => {
  async function a({ net, disk, isLoaded }) {
    await disk.append("job-7");
    for (; isLoaded(); await sleep(5)) for (const to of ["b", "c"]) net.send(to, "beat");
    await sleep(100);
    net.send("b", "beat");
  }
  const b = ({ net, isLoaded, violated }) => net.listen(() => isLoaded() || violated("job-7 is late"));
  const { text, faults } = await fail({ processes: { a, b, c() {} }, faults: ["loss"], seconds: 6 });
  assert.ok(faults.length > 50, text);
  assert.match(text, /has synced "job-7"[^]*more, with \d+ faults[^]*b gets "beat" from a$/u);
});

test("an error keeps the line of the library that threw, also as a cause", async () => {
  const open = runInThisContext("\n(saved) => saved.term", { filename: "/app/node_modules/store/open.js" });
  function wrap() {
    try {
      open();
    } catch (cause) {
      throw new Error("cannot start", { cause });
    }
  }
  for (const a of [() => open(), wrap])
    assert.match((await fail({ processes: { a } })).text, /store\/open\.js:2:.*\n.*\.test\.ts/u);
});

test("a transaction prints as the user wrote it", async () => {
  const conditions = 'compare.absent("a"), compare.value({prefix: "b"}, "!=", "1"), compare.lockHeld("l", 3)';
  const operations = [
    'operation.put("a", "1", {ttlMs: 5000}), operation.touch("a"), operation.delete("a", {previous: true})',
    'operation.compareAndSet("a", null, "2"), operation.increment("n", 2), operation.append("a", "x")',
    'operation.range({from: "a", end: "c"}, {limit: 2, keysOnly: true}), operation.deleteRange({prefix: "b"})',
    'operation.transaction([compare.present("a")], [operation.get("a")])',
  ];
  const source = `kv.transaction().when(${conditions}).do(${operations.join(", ")}).commit()`;
  const send = runInThisContext(`(kv, compare, operation) => ${source}`);
  const client = (q, { violated }) => send(q.kv, compare, operation).then(() => violated("stop"));
  const { text } = await fail({ nodes: 1, clients: [client] });
  assert.ok(text.includes(source), text);
});

test("a report shows a shrunk value as it was drawn", async () => {
  function a({ draw, violated }) {
    if (
      draw(fc.array(fc.nat(9_999)))
        .splice(0)
        .some((each) => each >= 321)
    )
      violated("too large");
  }
  const { text } = await fail({ processes: { a }, seeds: 20, shrinkSeconds: Infinity });
  assert.match(text, /a draws \[321\] +\(\S+\.test\.ts/u);
});

test("fc.commands shrinks and replays, also within another arbitrary", async () => {
  const command = (name, check, run) => ({ check, run, toString: () => name });
  const commands = fc.commands(
    [
      fc.nat(50).map((n) =>
        command(
          `add(${n})`,
          () => true,
          (model) => model.push(n),
        ),
      ),
      fc.constant(
        command(
          "take",
          (model) => model.length > 0,
          (model) => assert.ok(model.splice(0).length < 3),
        ),
      ),
    ],
    { size: "+1" },
  );
  for (const arbitrary of [commands, fc.record({ size: fc.nat(), list: commands })]) {
    function a({ draw }) {
      const drawn = draw(arbitrary);
      fc.modelRun(() => ({ model: [], real: null }), drawn.list ?? drawn);
    }
    const { text, replay } = await fail({ processes: { a }, seeds: 20, shrinkSeconds: Infinity });
    assert.match(text, /draws (?:.*"list":)?add\(0\),add\(0\),add\(0\),take\}? +\(/u);
    assert.equal((await fail({ processes: { a }, replay: JSON.parse(JSON.stringify(replay)) })).text, text);
  }
});

test("a failure that needs many faults in its seed shrinks to one of another kind, but not to another bug", async () => {
  const program = (witnessOfDuplicate) => {
    async function a({ net, isLoaded }) {
      for (let n = 0; isLoaded(); await sleep(20)) net.send("b", { type: "item", n: n++ });
    }
    function b({ net, violated }) {
      const seen = new Set();
      net.listen(({ n }) => {
        if (n - seen.size >= 4) violated("the count is wrong");
        if (seen.has(n) && n > 40) violated(witnessOfDuplicate);
        seen.add(n);
      });
    }
    return { processes: { a, b }, faults: ["loss", "duplicate"], seeds: 100 };
  };
  const options = program("the count is wrong");
  const other = program("an item came twice");
  let seed = 0;
  for (let witness = ""; witness !== "the count is wrong";) {
    const failure = await fail({ ...other, seed: seed + 1 });
    [seed, witness] = [failure.replay.seed, failure.witness];
  }
  const { faults, text, replay } = await fail({ ...options, seed, shrinkSeconds: Infinity });
  assert.equal(faults.length, 1, text);
  assert.equal(replay.seed, seed);
  assert.equal((await fail({ ...other, seed, shrinkSeconds: Infinity })).witness, "the count is wrong");
  assert.equal((await fail({ ...options, replay: JSON.parse(JSON.stringify(replay)) })).text, text);
});
