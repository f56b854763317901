import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { operation } from "@quorate/kv";
import { keyed } from "@quorate/keyed";
import { fromReducer, refuse, type Room } from "@quorate/machine";
import { IS_ABRIDGED, releaseTest } from "../../abridged.ts";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import type { Quorate } from "@quorate/sdk";
import { type SimulationOptions, findFailure } from "@quorate/sim";
import {
  announce,
  discover,
  type Job,
  jobQueue,
  oncePer,
  rateLimiter,
  whileLeader,
} from "../../../packages/sdk/src/recipes/index.ts";

type Client = NonNullable<SimulationOptions["clients"]>[number];

const accounts = keyed(
  fromReducer({
    name: "accounts",
    version: 1,
    initial: 0,
    apply: (sum, add: number) => (sum + add < 0 ? refuse("too little") : [sum + add, sum + add]),
  }),
);
const tally = fromReducer({ name: "tally", version: 1, initial: 0, apply: (sum, add: number) => [sum + add, null] });
const NAMES = ["ann", "ben", "eve"];

function bank(transfer: (q: Quorate, from: string, to: string, count: number) => Promise<unknown>): SimulationOptions {
  const client: Client = async (q, { random, sleep, isLoaded }) => {
    for (let count = 0; isLoaded(); count++) {
      const from = Math.floor(3 * random(count));
      await transfer(q, NAMES[from]!, NAMES[(from + 1) % 3]!, count).catch((error: unknown) => {
        if (!(error instanceof QuorateError)) throw error;
      });
      await sleep(200);
    }
  };
  const total = async (q: Quorate) => {
    let sum = 0;
    for await (const [, balance] of q.keyed(accounts).entries()) sum += balance;
    return sum === 300 ? null : `the sum is ${sum}`;
  };
  return {
    machines: [accounts, tally],
    async begin(q) {
      for (const name of NAMES) await q.keyed(accounts).at(name).call(100);
    },
    clients: [client, client],
    invariants: [total],
    seconds: 2,
    settleSeconds: 2,
  };
}

const right = bank(async (q, from, to, count) => {
  const [source, target] = [q.keyed(accounts).at(from), q.keyed(accounts).at(to)];
  await q.machine(tally).call(1);
  if (count % 2 === 0) return q.atomic().call(source, -10).call(target, 10).commit();
  return q.transact(async (tx) => {
    const all = await tx.in(source).read();
    tx.in(source).call(-all);
    tx.in(target).call(all);
  });
});

releaseTest("transactions between rooms keep the sum under faults and moves", async () => {
  for (const options of [{ seeds: 2 }, { seeds: 1, faults: ["move"] as const }])
    assert.equal((await findFailure({ ...right, ...options })).failure?.text, undefined);
});

test("a mistake that needs no fault shrinks to one call, which can be replayed", async () => {
  const wrong = bank((q, from, to) =>
    q
      .atomic()
      .call(q.keyed(accounts).at(from), -10)
      .call(q.keyed(accounts).at(to), to === "eve" ? 9 : 10)
      .commit(),
  );
  const { failure } = await findFailure(wrong);
  assert.match(
    failure!.text,
    /^U1 in seed 1: the sum is 299\n.* client \d: atomic\(\)\.call\(accounts\.at\("ben"\), -10\).*succeeded: true.*$/u,
  );
  assert.deepEqual(
    (await findFailure({ ...wrong, replay: JSON.parse(JSON.stringify(failure!.replay)) })).failure,
    failure,
  );
});

test("the report names a machine whose state or result is not deterministic", async () => {
  let counted = 0;
  for (const apply of [() => [++counted, 0] as const, () => [0, ++counted] as const]) {
    const wayward = fromReducer<number, null, number>({ name: "wayward", version: 1, initial: 0, apply });
    const client: Client = (q) =>
      q
        .machine(wayward)
        .call(null)
        .then(
          () => undefined,
          () => undefined,
        );
    const options = { machines: [wayward], clients: [client], faults: [], seeds: 1, seconds: 0, shrinkSeconds: 0 };
    assert.match((await findFailure(options)).failure!.text, /^D[35] in seed 1: .*wayward/u);
  }
});

test("a machine that throws, one that is not deterministic, and a client that keeps a variable are found", async () => {
  let counted = 0;
  const find = async (apply: (state: number) => readonly [number, null], command = () => 0) => {
    const rooms = keyed(
      fromReducer({ name: "rooms", version: 1, initial: 0, apply: (state, _add: number) => apply(state) }),
    );
    const client = (q: Quorate) =>
      q
        .keyed(rooms)
        .at("a")
        .call(command())
        .then(
          () => undefined,
          () => undefined,
        );
    return (
      await findFailure({ machines: [rooms], clients: [client], faults: [], seeds: 1, seconds: 0, shrinkSeconds: 0 })
    ).failure?.invariant;
  };
  assert.equal(await find(() => assert.fail("broken")), "X3");
  assert.equal(await find(() => [++counted, null]), "D5");
  assert.equal(
    await find(
      (state) => [state, null],
      () => ++counted,
    ),
    "L1",
  );
});

test("an effect that its target always refuses is a failure", async () => {
  const debts = keyed(
    fromReducer({
      name: "debts",
      version: 1,
      effects: true,
      initial: 0,
      apply: (state, amount: number, _at, room) => [state, room.send(accounts, room.key, -amount)],
    }),
  );
  const begin = (q: Quorate) => q.keyed(debts).at("ann").call(1);
  const { failure } = await findFailure({
    machines: [accounts, debts],
    begin,
    clients: [],
    faults: [],
    seconds: 0,
    shrinkSeconds: 0,
    nodes: 1,
  });
  assert.match(
    failure!.text,
    /^K1 in seed 1: stuck for 180000 ms: an effect from debts "ann" to accounts "ann" is not delivered: .*too little/u,
  );
});

test("wrong options are refused, and the option `machine` with advice that works", async () => {
  await assert.rejects(findFailure({ ...right, faults: ["crash" as never] }), {
    code: "BAD_OPTION",
    message: /client-kill/u,
  });
  const clients = [
    async (q: Quorate) => {
      await q.keyed(accounts).at("a").call(1);
    },
  ];
  const options = { clients, faults: [], seeds: 1, seconds: 1, nodes: 1 };
  for (const wrong of [
    { machine: accounts, next: accounts },
    { machine: accounts, machines: [accounts] },
  ])
    await assert.rejects(findFailure({ ...options, ...wrong } as never), {
      code: "BAD_OPTION",
      message: /no option machine\. Pass machines: \[yourMachine\], and make next a list/u,
    });
  const { failure } = await findFailure({ ...options, machines: [accounts], next: [accounts] });
  assert.equal(failure, null, failure?.text);
});

test("unknown options, also of a process, and surplus arguments are refused", async () => {
  const main = () => undefined;
  const options = { nodes: 0, seeds: 1, processes: { main } };
  const rows = [
    { values: [{ ...options, invariant: [] }], message: /"invariants" in place of "invariant"/u },
    { values: [{ ...options, processes: { a: { main, restart: false } } }], message: /without "restart"/u },
    { values: [options, { seeds: 5 }], message: /further argument/u },
  ];
  for (const { values, message } of rows)
    await assert.rejects(Reflect.apply(findFailure, undefined, values), { code: "BAD_OPTION", message });
  const { failure } = await findFailure({
    ...options,
    processes: { a: ({ random }) => void random(undefined as never) },
  });
  assert.match(failure!.witness, /random: what must be a number/u);
});

test("machineSuite takes several machines, and checks their effects, also those of timers", () => {
  const payer = (pay: (room: Room) => void) =>
    keyed(
      fromReducer({
        name: "payer",
        version: 1,
        effects: true,
        initial: Infinity,
        apply: (_dueMs, afterMs: number, at) => [at.logTimeMs + afterMs, null],
        timer: { dueMs: (dueMs) => dueMs, fire: (_dueMs, _at, room) => (pay(room), Infinity) },
      }),
    );
  const strict = keyed(
    fromReducer({
      name: "strict",
      version: 1,
      initial: 0,
      apply: (sum, add: number) => (add < 0 ? refuse("too little") : [sum + Number(add.toFixed()), null]),
    }),
  );
  const options = { payer: { command: () => 50, runs: 2 }, strict: { command: () => 1, runs: 1 } };
  const failures = (pay: (room: Room) => void) =>
    machineSuite([payer(pay), strict], options).flatMap(({ name, run }) => {
      try {
        return (run(), []);
      } catch (error) {
        return [`${name.split(":")[0]}: ${String(error)}`];
      }
    });
  assert.deepEqual(
    failures((room) => [1, -1].forEach((add) => room.send(strict, "a", add))),
    [],
  );
  assert.match(failures((room) => room.send("strict", "a", "1")).join(), /^payer, strict: .* to strict "a" .*toFixed/u);
  assert.match(failures((room) => room.send("strikt", "a", 1)).join(), /^payer, strict: .*no keyed machine "strikt"/u);
  let counted = 0;
  assert.match(failures((room) => room.addJob("mails", ++counted)).join(), /^payer: Error: the same steps/u);
  assert.throws(() => machineSuite([strict], options), /one entry for each machine/u);
});

test("machineSuite takes the commands and queries of one room", () => {
  const command = (random: () => number) => Math.floor(random() * 9) - 3;
  for (const { run } of machineSuite(accounts, { command, query: () => null, runs: 2 })) run();
  let counted = 0;
  const impure = keyed(
    fromReducer({
      name: "impure",
      version: 1,
      initial: 0,
      apply: (_state, _pair: [string, number]) => [++counted, null],
    }),
  );
  const checks = machineSuite(impure, { command: (): [string, number] => ["x", 1], keys: ["a"] });
  assert.throws(checks.find(({ name }) => name.includes("the same steps"))!.run, /does not hold/u);
});

test("the recipes run under faults, and a seed repeats their random choices", async () => {
  let runs: string[] = [];
  const client: Client = async (q, { sleep, isLoaded, number }) => {
    const stop = new AbortController();
    const { signal } = stop;
    const mails = jobQueue<number>(q, "mails");
    const send = ({ data, attempt }: Job<number>) =>
      attempt === 1 ? assert.fail("the first attempt fails") : [operation.increment(`sent/${data}`)];
    const background = [
      mails.work(send, { signal, retryMs: 50, attemptsMax: 99, onFailed: () => undefined }),
      whileLeader(q, "boss", () => void runs.push("boss"), { signal }),
    ];
    try {
      await announce(q, "web", `host-${number}`);
      const web = await discover(q, "web");
      while (isLoaded()) {
        await q.kv.increment(`calls/${web.pick()}`);
        if (await rateLimiter(q, "mails", { limit: 2, periodMs: 60_000 }).tryAcquire()) runs.push("grant");
        await oncePer(q, "report", 3_600_000, () => void runs.push("report"));
        await oncePer(
          q,
          "nightly",
          { cron: "0 3 1 7 *", timeZone: "Europe/Berlin" },
          () => void runs.push("nightly"),
        ).catch(
          // The date is unknown while most nodes are down.
          (error: unknown) => assert.ok(error instanceof QuorateError && error.code !== "BAD_OPTION", error as Error),
        );
        await sleep(200);
      }
      await sleep(3_000);
    } finally {
      stop.abort();
      await Promise.all(background);
    }
  };
  const { failure } = await findFailure({
    machines: [tally],
    async begin(q) {
      runs = [];
      for (const data of [1, 2]) await jobQueue(q, "mails").add(data);
    },
    clients: [client, client],
    invariants: [
      async (q) => {
        assert.equal(await jobQueue(q, "mails").retryFailed(), 0);
        const sent = await Promise.all([1, 2].map(async (data) => (await q.kv.get(`sent/${data}`))?.text));
        assert.deepEqual(sent, ["1", "1"]);
        assert.deepEqual(runs.sort(), ["boss", "boss", "grant", "grant", "report"]);
        return null;
      },
    ],
    faults: ["kill"],
    seeds: 1,
    seconds: 2,
    settleSeconds: 0,
  });
  assert.equal(failure?.text, undefined);
});

/** Version 2 counts in cents. */
function inCents(upgrade: (sum: number) => number, factorAt = (version: number): number => (version >= 2 ? 100 : 1)) {
  return keyed(
    fromReducer({
      name: "accounts",
      version: 2,
      versionMin: 1,
      versionFor: () => 1,
      initial: 0,
      upgrade,
      apply(sum, add: number, { version }) {
        const next = sum + add * factorAt(version);
        return next < 0 ? refuse("too little") : [next, next];
      },
    }),
  );
}

test("rooms are upgraded under faults, and a wrong upgrade is found", async () => {
  const total = async (q: Quorate) => {
    let sum = 0;
    for await (const [, balance] of q.keyed(accounts).entries()) sum += balance;
    return sum === 30_000 ? null : `the sum is ${sum}`;
  };
  const transfers = bank((q, from, to) =>
    q.atomic().call(q.keyed(accounts).at(from), -10).call(q.keyed(accounts).at(to), 10).commit(),
  );
  const options = { ...transfers, invariants: [total], settleSeconds: 0 };
  const added = keyed(fromReducer({ ...tally.reducer, name: "added" }));
  const next = [inCents((sum) => sum * 100), tally, added];
  assert.equal((await findFailure({ ...options, next, seeds: IS_ABRIDGED ? 1 : 2 })).failure?.text, undefined);

  const find = async (rooms: NonNullable<SimulationOptions["machines"]>[number]) =>
    (await findFailure({ ...options, next: [rooms, tally], replay: { seed: 1, faults: [], calls: null } })).failure!
      .text;
  assert.match(await find(inCents((sum) => sum)), /^U1 in seed 1: the sum is 300\n[^]* s: upgrade of /u);
  assert.match(await find(inCents(() => assert.fail("broken"))), /^X3 .*broken/u);
  const ignoresVersion = inCents(
    (sum) => sum,
    () => 100,
  );
  assert.match(await find(ignoresVersion), /^D5 /u);
  await assert.rejects(findFailure({ ...options, next: [tally] }), {
    code: "BAD_OPTION",
    message: /lacks.*"accounts"/u,
  });
});
