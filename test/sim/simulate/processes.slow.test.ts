import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "quorate";
import { type ProcessTools, readRepro, findFailure, writeFailure } from "quorate/sim";

const QUIET = { nodes: 0, shrinkSeconds: 0, print: () => undefined };
const CALM = { ...QUIET, faults: [], seeds: 1, seconds: 1 };

async function assertHolds(options: object) {
  const { failure, counts } = await findFailure({ ...CALM, processes: {}, ...options });
  assert.equal(failure, null, failure?.text);
  return counts;
}

/** Returns the numbers that a receiver gets in each run, of the 40 that are sent. */
async function receivedUnder(faults: readonly string[]): Promise<number[][]> {
  const runs: number[][] = [];
  const processes = {
    async sender({ net }: ProcessTools) {
      for (let number = 0; number < 40; number++, await sleep(5)) net.send("receiver", number);
    },
    receiver: ({ net }: ProcessTools) => net.listen((number: number) => runs.at(-1)!.push(number)),
  };
  await assertHolds({ faults, seeds: 20, processes, begin: () => void runs.push([]) });
  return runs;
}

test("each fault of the network does only what its name says", async () => {
  const isSorted = (numbers: number[]) => numbers.every((number, index) => index === 0 || number > numbers[index - 1]!);
  const effectsOf = (runs: number[][]) => ({
    loses: runs.some((numbers) => new Set(numbers).size < 40),
    repeats: runs.some((numbers) => new Set(numbers).size < numbers.length),
    reorders: runs.some((numbers) => !isSorted([...new Set(numbers)])),
  });
  const none = { loses: false, repeats: false, reorders: false };
  for (const { faults, effects } of [
    { faults: [], effects: none },
    { faults: ["pause"], effects: none },
    { faults: ["loss"], effects: { ...none, loses: true } },
    { faults: ["isolate"], effects: { ...none, loses: true } },
    { faults: ["one-way"], effects: { ...none, loses: true } },
    { faults: ["duplicate"], effects: { ...none, repeats: true } },
    { faults: ["slow-link"], effects: { ...none, reorders: true } },
  ])
    assert.deepEqual(effectsOf(await receivedUnder(faults)), effects, faults.join());
});

test("a disk keeps every synced record in order, and only a power cut loses others", async () => {
  for (const fault of ["kill", "power-loss"]) {
    let [synced, begun, losses] = [0, 0, 0];
    async function writer({ disk, isLoaded, violated }: ProcessTools<never, number>) {
      const records = await disk.read();
      if (records.length < synced || records.some((record, index) => record !== index)) violated(records.join());
      // The last append of a life may come after its death.
      if (records.length < begun - 1) losses += 1;
      for (begun = records.length; isLoaded(); await sleep(50)) {
        await disk.append(begun++).then(() => Promise.all([disk.append(begun++), sleep(5)]));
        synced = begun;
      }
    }
    const begin = () => void ([synced, begun] = [0, 0]);
    const counts = await assertHolds({ faults: [fault], seeds: 20, processes: { writer }, begin });
    assert.ok(counts["clients killed"]! > 0);
    assert.equal(counts["losses of unsynced writes"]! > 0, fault === "power-loss");
    if (fault === "kill") assert.equal(losses, 0);
  }
});

test("messages and records are copies", async () => {
  const seen: unknown[] = [];
  async function only({ net, disk }: ProcessTools) {
    const value = { list: [1], map: new Map([[1, 2]]) };
    net.listen((message) => seen.push(message));
    net.send("only", value);
    const written = disk.append(value);
    value.list.push(2);
    value.map.clear();
    await written;
    (await disk.read())[0].list.push(3);
    seen.push(...(await disk.read()));
  }
  await assertHolds({ processes: { only } });
  const original = { list: [1], map: new Map([[1, 2]]) };
  assert.deepEqual(seen.slice(0, 2), [original, original]);
});

test("after a pause, no listener runs in the middle of a send", async () => {
  const processes = {
    async echo({ net, faults, violated }: ProcessTools) {
      let isSending = false;
      net.listen((message, from) => {
        if (isSending) violated("the listener has interrupted itself");
        isSending = true;
        net.send(from, message);
        isSending = false;
      });
      await faults.pause(100);
    },
    caller: ({ net }: ProcessTools) => [1, 2, 3].forEach((number) => net.send("echo", number)),
  };
  assert.equal((await assertHolds({ processes }))["messages sent"], 6);
});

test("a server serves on after it has returned, and the signal ends the load of processes and clients", async () => {
  const events = new Set<string>();
  const processes = {
    server: ({ net }: ProcessTools) => net.listen((message, from) => net.send(from, message)),
    async caller({ net, signal, isLoaded }: ProcessTools) {
      net.listen((phase: string) => events.add(`echo in the ${phase}`));
      setInterval(() => net.send("server", isLoaded() ? "load" : "calm"), 300);
      await sleep(1e9, null, { signal });
    },
  };
  const { failure } = await findFailure({
    ...CALM,
    processes,
    clients: [
      async (_q, { signal, isLoaded }) => {
        await new Promise((resolve) => signal.addEventListener("abort", resolve));
        events.add(`aborted, and loaded: ${isLoaded()}`);
      },
    ],
  });
  assert.equal(failure, null, failure?.text);
  assert.deepEqual([...events], ["echo in the load", "aborted, and loaded: false", "echo in the calm"]);
});

test("with nodes, processes use both Quorate and their network", async () => {
  const processes = {
    server({ net }: ProcessTools) {
      const q = connect(["127.0.0.1:7001"]);
      net.listen((text: string) => q.kv.put("last", text));
    },
    caller: ({ net }: ProcessTools) => net.send("server", "hello"),
  };
  const { failure } = await findFailure({
    ...CALM,
    nodes: 1,
    processes,
    invariants: [async (q) => ((await q.kv.get("last"))?.text === "hello" ? null : "the message is not stored")],
  });
  assert.equal(failure, null, failure?.text);
});

test("mistakes in a process and in the options are named", async () => {
  const rows: { main: (tools: ProcessTools) => void | Promise<void>; witness: RegExp }[] = [
    { main: ({ net }) => net.send("b", 1), witness: /there is no process "b"\. The processes are a\./u },
    {
      main: ({ net }) => net.send("a", { run() {} }),
      witness: /net\.send at \S+\.slow\.test\.ts(?:\.mjs)?:\d+ needs a value/u,
    },
    { main: ({ disk }) => disk.append(Symbol()), witness: /disk\.append at .* needs a value/u },
    { main: ({ net }) => [1, 2].forEach(() => net.listen(() => 0)), witness: /has a listener already/u },
    { main: ({ net }) => (net.listen(() => Promise.reject(new Error("oops"))), net.send("a", 1)), witness: /oops/u },
    { main: ({ faults }) => faults.kill("leader"), witness: /nodes: 0/u },
    { main: () => void connect(["127.0.0.1:7001"]), witness: /calls connect\(\)/u },
    { main: () => new Promise(() => undefined), witness: /a has not returned.*A server should return/u },
  ];
  for (const { main, witness } of rows)
    assert.match((await findFailure({ ...CALM, processes: { a: main } })).failure?.witness ?? "", witness);
  const idle = { ...CALM, processes: { a() {} } };
  const { failure } = await findFailure({
    ...idle,
    begin: async (q) => {
      await q.kv.get("a");
    },
  });
  assert.match(failure!.witness, /q\.kv needs Quorate/u);
  for (const wrong of [{ machines: [] }, { faults: ["wipe"] }, { processes: {} }, { processes: { a: 1 } }])
    await assert.rejects(findFailure({ ...idle, ...(wrong as object) }), { code: "BAD_OPTION" });
});

test("a failure shrinks to the faults that it needs, and its report, picture and replay show them", async (t) => {
  const program = (waitsForSync: boolean) => {
    const acknowledged = new Set<string>();
    async function store({ net, disk, violated }: ProcessTools) {
      const saved = (await disk.read()).map(({ id }: { id: string }) => id);
      for (const id of acknowledged) if (!saved.includes(id)) violated(`"${id}" is lost`);
      net.listen(async ({ id }, from) => {
        const written = disk.append({ type: "entry", id });
        if (waitsForSync) await written;
        acknowledged.add(id);
        net.send(from, { type: "ack", id });
      });
    }
    async function writer({ net, isLoaded }: ProcessTools) {
      for (; isLoaded(); await sleep(100)) net.send("store", { type: "put", id: crypto.randomUUID().slice(0, 8) });
    }
    return { ...QUIET, seeds: 100, processes: { store, writer }, begin: () => acknowledged.clear() };
  };
  const { failure } = await findFailure({ ...program(false), shrinkSeconds: 20 });
  assert.ok(failure!.faults.length <= 2, failure!.text);
  assert.match(
    failure!.text,
    /store gets \{type: "put", id: "\w+"\} from writer[^]*loses? power[^]*store starts again/u,
  );
  const folder = mkdtempSync(join(tmpdir(), "quorate-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [reproFile, textFile, pageFile] = writeFailure(folder, failure!) as [string, string, string];
  assert.match(
    readFileSync(textFile, "utf8"),
    /seconds +sto +wri *\n[^]*to store: \{type: "put"[^]*writes \{type: "entry"/u,
  );
  assert.match(readFileSync(pageFile, "utf8"), /class="m" data-k="put"/u);
  const replay = readRepro(reproFile);
  assert.equal((await findFailure({ ...program(false), replay })).failure?.text, failure!.text);
  assert.equal((await findFailure({ ...program(true), replay })).failure, null);
});

test("an invariant that returns true fails with a text that says what to return", async () => {
  const { failure } = await findFailure({
    nodes: 0,
    seeds: 1,
    faults: [],
    processes: { a: async () => {} },
    invariants: [async () => true as never],
  });
  assert.match(failure!.text, /^U1 .*has returned true\. Return null if it holds/u);
});
