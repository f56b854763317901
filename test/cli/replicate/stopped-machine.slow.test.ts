import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { connect, fromReducer, keyed } from "quorate";
import { BIN, type Ended, finished } from "../../quorate/command.ts";
import { limitText } from "../../real-time.ts";
import { embeddedCluster, until } from "../../server/embedded-cluster.ts";

/** Its command stores the id of the node that runs it. */
function signerOf(node: number, name: string) {
  const commands = { sign: (): [number, number] => [node, node] };
  return fromReducer({ name, version: 1, initial: 0, commands, queries: { tenfold: (id: number) => 10 * id } });
}

/** The same as a hand-written machine. */
function handWrittenOf(node: number) {
  const bytes = { encode: (value: Uint8Array) => value, decode: (value: Uint8Array) => value };
  const create = (state: Uint8Array) => ({
    apply: () => (state = Uint8Array.of(node)),
    image() {
      const chunks = [state];
      return { next: () => chunks.pop() ?? null, release: () => undefined };
    },
  });
  return {
    name: "raw",
    version: 1,
    codecs: { command: bytes, result: bytes, query: bytes, answer: bytes, watch: bytes, event: bytes },
    create: () => create(Uint8Array.of(0)),
    restore() {
      let state = new Uint8Array(0);
      return {
        push: (chunk: Uint8Array) => void (state = Uint8Array.of(...state, ...chunk)),
        end: () => create(state),
      };
    },
  };
}

test("the commands show stopped machines, read what they have acknowledged, and resume them", async () => {
  const errors: string[] = [];
  await using cluster = await embeddedCluster({
    groups: 1,
    onEvent() {},
    onError: ({ message }) => errors.push(message),
  });
  const machinesOf = (id: number) => [signerOf(id, "audit"), keyed(signerOf(id, "rooms")), handWrittenOf(id)] as const;
  const [node] = await Promise.all([1, 2, 3].map((id) => cluster.start(id, { machines: machinesOf(id) })));
  const endpoints = Object.values(cluster.peers);
  await using quorate = connect(endpoints);
  const run = (line: string): Promise<Ended> => {
    const words = [...line.split(" "), "--endpoints", endpoints.join(), "--timeout", limitText(30)];
    return finished(spawn(process.execPath, [BIN, ...words]));
  };
  const [audit, rooms, raw] = machinesOf(0);
  const inRoom = await quorate.keyed(rooms).at("ann").sign();
  const [signed, [byte]] = await Promise.all([
    quorate.machine(audit).sign(),
    quorate.machine(raw).call(Uint8Array.of(0)),
  ]);
  const readMetrics = async () => (await fetch(`http://${endpoints[0]}/metrics`)).text();
  await until(
    "all three are stopped",
    async () => (await readMetrics()).match(/^quorate_machine_stopped/gmu)?.length === 3,
  );
  assert.match(await readMetrics(), /^quorate_machine_stopped\{machine="rooms",group="2",cause="replicas"\} 1$/mu);
  assert.ok(errors.some((message) => /^group 2: machine "rooms" is stopped.* resume rooms$/u.test(message)));

  const status = await run("status");
  assert.equal(status.code, 1);
  assert.match(status.stderr, /group 1: machine "audit" is stopped, because .* revision \d+ to \d+ .* resume audit$/mu);
  assert.match((await run("machine list")).stdout, /^audit +reducer +1 +stopped /mu);
  const reads = {
    "machine read audit": `${signed}\n`,
    "machine read audit tenfold": `${10 * signed}\n`,
    "room get rooms ann": `${inRoom}\n`,
    "room export rooms -": `"key":"ann","state":${inRoom},`,
    "machine export raw -": `\n{"chunk":{"$bytes":"${Buffer.of(byte!).toString("base64")}"}}\n`,
  };
  for (const [line, printed] of Object.entries(reads)) {
    const { stdout, stderr } = await run(line);
    assert.ok(stdout.includes(printed), `${line}: ${stdout}${stderr}`);
    assert.match(stderr, /is stopped\. This is the state with which it would resume/u, line);
  }
  assert.match((await run("machine log audit")).stdout, / applied sign\n$/u);
  const verified = await run("verify --json");
  assert.deepEqual([verified.code, JSON.parse(verified.stdout).stops.length], [1, 3]);

  assert.match((await run("machine resume audit")).stdout, /^machine "audit" runs again in group 1\n/u);
  assert.equal((await run("machine resume audit")).stdout, 'machine "audit" is not stopped\n');
  assert.equal(await node!.machine(audit).tenfold(), 10 * signed);
});
