import { QuorateError } from "@quorate/base";
import { callEffects } from "@quorate/cluster";
import { EFFECTS_MACHINE, effectsCommands, machineNameOf } from "@quorate/machine";
import { FIRST_KEYED_GROUP, MAIN_GROUP, positionBound, positionOf } from "@quorate/ranges";
import { JobKeys } from "@quorate/sdk";
import type { Interception } from "../../virtual/traffic.ts";
import type { VirtualCluster } from "../../virtual/virtual-cluster.ts";
import type { VirtualClient } from "../../virtual/virtual-world.ts";
import { nodeFaults } from "../faults.ts";
import type { Random } from "../random.ts";
import { type Saved, startCopy, tryBackup } from "../ranges/copies.ts";
import type { Scenario, ScenarioRun, Strike } from "../scenario.ts";
import { checkClosedRoom, floodClosedRoom } from "./closed-room.ts";
import { JOBS, type RelayCommand, relays } from "./relays.ts";

const KEYS = ["a", "b", "c", "d"];
const GROUPS = 3;
const LOAD_MS = 4_000;
const SETTLE_MS_MAX = 60_000;
const COMPARISON_MS_MAX = 7_000;
const YEAR_MS = 365 * 86_400_000;
const LIMIT = { timeoutMs: 1_500 };
const PATIENT = { timeoutMs: 40_000 };

/** What the clients know about the true date. */
interface Truth {
  readonly epochMs: number;
  /** Infinity if the faults of the run allow the date to lag. */
  readonly lagMsMax: number;
}

/** Rooms with timers at dates send effects and jobs while they move, nodes die, and clocks jump. */
export const effects: Scenario = {
  name: "effects",
  invariants: {
    Q1: "The date of a room never goes back, and follows the clocks of the majority.",
    Q2: "A timer fires once its date has come, and before any later command.",
    Q3: "Each effect is applied once, in the order of its sender, also after a restore, and in cycles above the limits.",
    Q4: "A room that refuses for long holds up only the effects for it, and these can be dropped at once.",
  },
  events: [
    "room moved",
    "transaction with effects",
    "all clocks set back",
    "late copy of a delivery",
    "backup restored",
    "cycle above the limits",
    "target refused for long",
  ],
  async run(run) {
    const sizes = run.random("sizes");
    const options = { groups: GROUPS, machines: [relays], limits: { checkpointEntries: sizes.pick([20, 1000]) } };
    const cluster = await run.startCluster(options);
    const client = cluster.connect();
    for (const key of KEYS) await client.keyed(relays).at(key).call({ kind: "shut", forMs: 0 });
    // Large backlogs make a run slow, above all with many checkpoints.
    const backlog =
      options.limits.checkpointEntries === 20 ? "none" : run.random("backlog").pick(["late cycle", "cycle", "flood"]);
    const flood = backlog === "flood" ? await floodClosedRoom(client, KEYS[0]!) : 0;
    if (backlog === "cycle") await startCycle(run, client);
    // A clock that is behind, or a late answer, may hold the date back while another node is down.
    const isStrict = sizes.below(2) === 0;
    const truth = { epochMs: cluster.node(1).clocks.wallMs() - run.world.nowMs, lagMsMax: isStrict ? 300 : Infinity };
    const kinds = isStrict ? /^(?:kill|power-loss|blackout)$/u : /^(?!wall-jump)/u;
    const faults = Object.fromEntries(Object.entries(nodeFaults(cluster.nodes)).filter(([kind]) => kinds.test(kind)));
    const wrong = sizes.pick(cluster.nodes);
    const jump: Strike = (random) => {
      const ms = random.pick(isStrict ? [3_000, YEAR_MS] : [3_000, YEAR_MS, -3_000, -YEAR_MS]);
      wrong.clocks.jumpWallClock(ms);
      return { target: wrong.endpoint, end: () => wrong.clocks.jumpWallClock(-ms) };
    };
    const endMs = run.world.nowMs + LOAD_MS;
    const always = { "wrong-clock": jump, ...(isStrict ? {} : { "clocks-back": setBack(cluster, endMs) }) };
    const calls = run.world.record(
      (packet) =>
        packet.kind === "request" &&
        packet.frame.kind === "call" &&
        machineNameOf(packet.frame.machine) === EFFECTS_MACHINE,
    );
    const [backups] = await Promise.all([
      sizes.below(2) === 0 ? saveBackups(run, cluster, endMs) : [],
      run.disturb({ ms: LOAD_MS, faults, always, gapMs: 400 }),
      work(run, client, truth, endMs),
      work(run, cluster.connect(), truth, endMs),
      moveRooms(run, cluster, endMs),
    ]);
    calls.end();
    // A move gives a cycle the space of another group, and so can hide a deadlock.
    if (backlog === "late cycle") await checkDelivered(run, cluster).then(() => startCycle(run, cluster.connect()));
    await checkDelivered(run, cluster);
    if (flood > 0) await checkClosedRoom(run, client, GROUPS, flood);
    await repeatDeliveries(run, cluster, calls);
    await checkDelivered(run, cluster);
    await checkDateRecovers(run, client, truth);
    if (backups.length === 0) return;
    await checkDelivered(run, await startCopy(run, sizes.pick(backups), { ...options, cluster: "copy" }));
    run.hit("backup restored");
  },
};

/** A room answers its own effects until its channel has more than four times its limit. */
async function startCycle(run: ScenarioRun, client: VirtualClient): Promise<void> {
  const key = KEYS[0]!;
  await client
    .keyed(relays)
    .at(key)
    .call({ kind: "exchange", to: key, fan: [300, 15] }, PATIENT);
  run.hit("cycle above the limits");
}

/** Each group's date then stands still at another value. Half of the time, that lasts long enough for many moves. */
function setBack({ nodes }: VirtualCluster, endMs: number): Strike {
  const jump = (ms: number): void => nodes.forEach(({ clocks }) => clocks.jumpWallClock(ms));
  return (random, run) => {
    jump(-5_000);
    run.hit("all clocks set back");
    if (random.below(2) === 0) return { target: "all nodes", end: () => jump(5_000) };
    run.world.time.at(endMs, () => jump(5_000));
    return { target: "all nodes (until the load ends)" };
  };
}

function drawCommand(random: Random): RelayCommand {
  const kind = random.pick(["send", "send", "send", "send", "exchange", "alarm", "alarm", "shut"] as const);
  if (kind === "send") {
    const to = [random.pick(KEYS), random.pick([...KEYS, JOBS])];
    return { kind, to, via: random.below(4) === 0 ? random.pick([...KEYS, JOBS]) : "" };
  }
  if (kind === "exchange") return { kind, to: random.pick(KEYS), fan: [1, 1 + random.below(2), 1, random.below(2)] };
  if (kind === "shut") return { kind, forMs: random.below(300) };
  return { kind, to: random.pick([...KEYS, JOBS]), afterMs: 1 + random.below(1_000) };
}

async function work(run: ScenarioRun, client: VirtualClient, truth: Truth, endMs: number): Promise<void> {
  const { world } = run;
  const random = run.random(client.owner);
  for (; world.nowMs < endMs; await world.sleep(random.below(120))) {
    const [one, other] = [random.pick(KEYS), random.pick(KEYS)].map((key) => client.keyed(relays).at(key));
    const sentMs = truth.epochMs + world.nowMs;
    try {
      if (random.below(5) === 0) {
        await client.atomic().call(one!, drawCommand(random)).call(other!, drawCommand(random)).commit(LIMIT);
        run.hit("transaction with effects");
        continue;
      }
      const dateMs = await one!.call(drawCommand(random), LIMIT);
      if (dateMs > truth.epochMs + world.nowMs + 300 || dateMs < sentMs - truth.lagMsMax)
        run.fail("Q1", `${one!.key} saw a date ${Math.round(dateMs - sentMs)} ms after its command was sent`);
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code === "MACHINE_FAULT") throw error;
    }
  }
}

/** Once the clocks are right again, a leader's next comparison must end any lag. */
async function checkDateRecovers(run: ScenarioRun, client: VirtualClient, { epochMs }: Truth): Promise<void> {
  for (const key of KEYS) {
    for (const endMs = run.world.nowMs + COMPARISON_MS_MAX; ; await run.world.sleep(1_000)) {
      const sentMs = epochMs + run.world.nowMs;
      const lagMs = sentMs - (await client.keyed(relays).at(key).call({ kind: "shut", forMs: 0 }, PATIENT));
      if (lagMs < 1_000) break;
      if (run.world.nowMs > endMs) return run.fail("Q1", `the date of ${key} still lags by ${Math.round(lagMs)} ms`);
    }
  }
}

async function saveBackups(run: ScenarioRun, cluster: VirtualCluster, endMs: number): Promise<Saved[]> {
  const random = run.random("backups");
  const saved: Saved[] = [];
  for (await run.world.sleep(500); run.world.nowMs < endMs && saved.length < 2; await run.world.sleep(500))
    saved.push(...(await tryBackup(cluster, MAIN_GROUP + random.below(GROUPS + 1))));
  return saved;
}

async function moveRooms(run: ScenarioRun, cluster: VirtualCluster, endMs: number): Promise<void> {
  const random = run.random("moves");
  for (; run.world.nowMs < endMs; await run.world.sleep(random.below(200))) {
    const position = positionOf(random.pick(KEYS));
    const span = { from: positionBound(position), end: positionBound(position + 1) };
    // If `from` does not own the room, the move aborts.
    const [from, step] = [random.below(GROUPS), 1 + random.below(GROUPS - 1)];
    const groups = { from: FIRST_KEYED_GROUP + from, to: FIRST_KEYED_GROUP + ((from + step) % GROUPS) };
    const node = random.pick(cluster.nodes);
    if (node.replica() === undefined) continue;
    node.process!.clock.after(0, () => {
      const moving = node.moveSlice({ machine: relays.name, span, ...groups });
      run.spawn(moving.then(({ kind }) => kind === "moved" && run.hit("room moved")));
    });
  }
}

/** Sends some deliveries again once their receipts are gone, as a deposed leader might. */
async function repeatDeliveries(run: ScenarioRun, cluster: VirtualCluster, calls: Interception): Promise<void> {
  const random = run.random("copies");
  const client = cluster.connect();
  const deliveries = calls.packets
    .map((packet) => effectsCommands.decode((packet as { frame: { command: Uint8Array } }).frame.command))
    .filter(({ kind }) => kind === "deliver");
  await run.world.sleep(2_500);
  for (let count = 0; count < Math.min(8, deliveries.length); count++) {
    const delivery = random.pick(deliveries);
    for (let group = MAIN_GROUP; group <= MAIN_GROUP + GROUPS; group++) {
      await callEffects(client, group, delivery, LIMIT).catch((error: unknown) => {
        if (!(error instanceof QuorateError)) throw error;
      });
    }
    run.hit("late copy of a delivery");
  }
}

/** Waits until all timers have fired and all effects have arrived. */
async function checkDelivered(run: ScenarioRun, cluster: VirtualCluster): Promise<void> {
  const client = cluster.connect();
  for (const endMs = run.world.nowMs + SETTLE_MS_MAX; ; await run.world.sleep(500)) {
    const missing = await findMissing(run, client);
    if (missing === null) return client.close();
    if (run.world.nowMs > endMs) return run.fail(...missing);
  }
}

async function findMissing(run: ScenarioRun, client: VirtualClient): Promise<readonly [string, string] | null> {
  const rooms = await Promise.all(KEYS.map((key) => client.keyed(relays).at(key).read(null, PATIENT)));
  const jobs = new Map<string, number>();
  for await (const { text } of client.kv.scan({ prefix: new JobKeys(JOBS).jobsPrefix }, PATIENT)) {
    const [from, number] = JSON.parse(text) as [string, number];
    if (number !== (jobs.get(from) ?? 0) + 1) run.fail("Q3", `job ${number} of ${from} follows ${jobs.get(from)}`);
    jobs.set(from, number);
  }
  for (const [index, { flaw }] of rooms.entries()) if (flaw !== null) run.fail(flaw[0], `${KEYS[index]} ${flaw[1]}`);
  for (const [index, { sent, alarm }] of rooms.entries()) {
    const from = KEYS[index]!;
    if (alarm !== null) return ["Q2", `the timer of ${from} has not fired`];
    for (const to of [...KEYS, JOBS]) {
      const got = (to === JOBS ? jobs.get(from) : rooms[KEYS.indexOf(to)]!.got[from]) ?? 0;
      if (got !== (sent[to] ?? 0)) return ["Q3", `${to} has ${got} of the ${sent[to] ?? 0} effects of ${from}`];
    }
  }
  return null;
}
