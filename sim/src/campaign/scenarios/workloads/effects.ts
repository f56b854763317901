import { QuorateError } from "@quorate/base";
import { callEffects } from "@quorate/cluster";
import { EFFECTS_MACHINE, effectsCommands } from "@quorate/keyed";
import { type CallOptions, machineNameOf } from "@quorate/machine";
import { JobKeys } from "@quorate/sdk";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { eventually, PATIENT, type Problem, type PromisedTime } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun, Strike, Strikes } from "../scenario.ts";
import { checkClosedRoom, floodClosedRoom } from "./closed-room.ts";
import { attemptDated } from "./dated-call.ts";
import { countAppends, FEED_TARGETS, ticker } from "./feed.ts";
import { FEED, JOBS, type RelayCommand, relays } from "./relays.ts";
import { type Copy, roomTarget, succeeds, type Target, type Workload, type WorkloadKind } from "./workload.ts";

const KEYS = ["a", "b", "c", "d"];
const COMPARED: PromisedTime = {
  ms: 7_000,
  promise: "a leader compares the clocks every 5 s (internals/protocol-effects.md)",
};
const YEAR_MS = 365 * 86_400_000;

/** Rooms with timers at dates send effects, add jobs and append to a log, while clocks jump. */
export const effects: WorkloadKind = {
  machines: [relays, ticker],
  loadMs: 2_500,
  steps: [...STEPS_BY_PROTOCOL.effects, "effects deliver", "effects settle", "decide", "resolve"],
  // Dates follow the clocks of the majority, so this workload sets them itself.
  excludes: ["wall-jump", "clock-drift"],
  always: ["workload"],
  gapMs: 200,
  events: [
    "transaction with effects",
    "all clocks set back",
    "late copy of a delivery",
    "cycle above the limits",
    "target refused for long",
  ],
  create: (run, cluster) => new Effects(run, cluster),
};

class Effects extends IgnoringObserver implements Workload {
  readonly targets: readonly Target[] = [...KEYS.map((key) => roomTarget(relays.name, key)), ...FEED_TARGETS];
  readonly strikes: Strikes;
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  /** The true date at the start of the run. */
  readonly #epochMs: number;
  /** Whether clocks only jump ahead. While no other fault has struck, the date then does not lag. */
  readonly #isStrict: boolean;
  readonly #backlog: string;
  readonly #deliveries: Uint8Array[] = [];
  #mayLag = false;
  #floodCount = 0;

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    super();
    const random = run.random("effects");
    const isAlone = run.plan.scenario === "one-site";
    this.#run = run;
    this.#cluster = cluster;
    this.#epochMs = cluster.node(1).clocks.wallMs() - run.world.time.trueMs;
    this.#isStrict = isAlone && random.below(2) === 0;
    // Large backlogs make a run slow, most of all under low limits.
    this.#backlog = isAlone && run.world.hasDefaultLimits ? random.pick(["late cycle", "cycle", "flood"]) : "none";
    const wrong = random.pick(cluster.nodes);
    const jump: Strike = (strike) => {
      const ms = strike.pick(this.#isStrict ? [3_000, YEAR_MS] : [3_000, YEAR_MS, -3_000, -YEAR_MS]);
      wrong.clocks.jumpWallClock(ms);
      return { target: wrong.endpoint, end: () => wrong.clocks.jumpWallClock(-ms) };
    };
    // In other layouts, one node may be the majority of a group.
    this.strikes = {
      ...(isAlone ? { "wrong-clock": jump } : {}),
      ...(this.#isStrict ? {} : { "clocks-back": setBack(cluster) }),
    };
    cluster.observe(this);
  }

  override requestSent(_node: number, _session: number, _number: number, machine: string, command: Uint8Array): void {
    if (machineNameOf(machine) === EFFECTS_MACHINE) this.#deliveries.push(new Uint8Array(command));
  }

  override faultStruck(_index: number, { kind }: { readonly kind: string }): void {
    // A late answer may hold the date back while another node is down.
    this.#mayLag ||= !["workload", "kill", "power-loss", "blackout", "transfer", "step-down"].includes(kind);
  }

  async prepare(client: VirtualClient): Promise<void> {
    for (const key of KEYS) await client.keyed(relays).at(key).call({ kind: "shut", forMs: 0 }, PATIENT);
    if (this.#backlog === "flood") this.#floodCount = await floodClosedRoom(client, KEYS[0]!);
    if (this.#backlog === "cycle") await startCycle(this.#run, client);
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const run = this.#run;
    const [one, other] = [random.pick(KEYS), random.pick(KEYS)].map((key) => client.keyed(relays).at(key));
    if (random.below(8) === 0) return succeeds(() => client.machine(ticker).call(1 + random.below(3), options));
    if (random.below(5) === 0) {
      const atomic = client.atomic().call(one!, drawCommand(random)).call(other!, drawCommand(random));
      const { outcome } = await attemptDated(this.#cluster, () => atomic.commit(options));
      if (outcome === "ok") run.hit("transaction with effects");
      return outcome === "ok";
    }
    const sentMs = this.#epochMs + run.world.time.trueMs;
    const { value: dateMs } = await attemptDated(this.#cluster, () => one!.call(drawCommand(random), options));
    const lagMsMax = this.#isStrict && !this.#mayLag ? 300 : Infinity;
    if (dateMs !== undefined && (dateMs > this.#epochMs + run.world.time.trueMs + 300 || dateMs < sentMs - lagMsMax))
      run.fail("Q1", `${one!.key} saw a date ${Math.round(dateMs - sentMs)} ms after its command was sent`);
    return dateMs !== undefined;
  }

  async verify(client: VirtualClient): Promise<void> {
    const run = this.#run;
    await checkDelivered(run, client);
    // A move gives a cycle the space of another group, and so can hide a deadlock.
    if (this.#backlog === "late cycle") await startCycle(run, client).then(() => checkDelivered(run, client));
    if (this.#floodCount > 0) await checkClosedRoom(run, client, this.#cluster.groups.length - 1, this.#floodCount);
    await this.#repeatDeliveries(client);
    await checkDelivered(run, client);
    await checkDateRecovers(run, client, this.#epochMs);
  }

  async verifyCopy(client: VirtualClient, { isBackup }: Copy): Promise<void> {
    if (isBackup) await checkDelivered(this.#run, client);
  }

  /** Sends some deliveries again once their receipts are gone, as a deposed leader might. */
  async #repeatDeliveries(client: VirtualClient): Promise<void> {
    const run = this.#run;
    const random = run.random("copies");
    const deliveries = this.#deliveries
      .map((bytes) => effectsCommands.decode(bytes))
      .filter(({ kind }) => kind === "deliver");
    await run.world.sleep(2_500);
    for (let count = 0; count < Math.min(8, deliveries.length); count++) {
      const delivery = random.pick(deliveries);
      for (const { id } of this.#cluster.groups) {
        await callEffects(client, id, delivery, { timeoutMs: 1_500 }).catch((error: unknown) => {
          if (!(error instanceof QuorateError)) throw error;
        });
      }
      run.hit("late copy of a delivery");
    }
  }
}

/** A room answers its own effects until its channel has more than four times its limit. */
async function startCycle(run: ScenarioRun, client: VirtualClient): Promise<void> {
  const key = KEYS[0]!;
  await client
    .keyed(relays)
    .at(key)
    .call({ kind: "exchange", to: key, fan: [300, 15] }, PATIENT);
  run.hit("cycle above the limits");
}

/** Each group's date then stands still at another value. */
function setBack({ nodes }: VirtualCluster): Strike {
  const jump = (ms: number): void => nodes.forEach(({ clocks }) => clocks.jumpWallClock(ms));
  return (_random, run) => {
    jump(-5_000);
    run.hit("all clocks set back");
    return { target: "all nodes", end: () => jump(5_000) };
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

/** Once the clocks are right again, a leader's next comparison must end any lag. */
async function checkDateRecovers(run: ScenarioRun, client: VirtualClient, epochMs: number): Promise<void> {
  for (const key of KEYS) {
    const findLag = async (): Promise<Problem> => {
      const sentMs = epochMs + run.world.time.trueMs;
      const lagMs = sentMs - (await client.keyed(relays).at(key).call({ kind: "shut", forMs: 0 }, PATIENT));
      return lagMs < 1_000 ? "" : `the date of ${key} lags by ${Math.round(lagMs)} ms`;
    };
    await eventually(run.world, "Q1", findLag, { within: COMPARED, pollMs: 1_000 });
  }
}

/** Waits until all timers have fired and all effects have arrived. */
function checkDelivered(run: ScenarioRun, client: VirtualClient): Promise<void> {
  return eventually(run.world, "Q3", () => findMissing(run, client), { pollMs: 500 });
}

async function findMissing(run: ScenarioRun, client: VirtualClient): Promise<Problem> {
  const rooms = await Promise.all(KEYS.map((key) => client.keyed(relays).at(key).read(null, PATIENT)));
  const jobs = new Map<string, number>();
  // Jobs may still arrive, faster than a watch can follow a tiny history.
  const options = { ...PATIENT, allowMixedRevisions: true };
  for await (const { text } of client.kv.scan({ prefix: new JobKeys(JOBS).jobsPrefix }, options)) {
    const [from, number] = JSON.parse(text) as [string, number];
    if (number !== (jobs.get(from) ?? 0) + 1) run.fail("Q3", `job ${number} of ${from} follows ${jobs.get(from)}`);
    jobs.set(from, number);
  }
  const appends = await countAppends(run, client);
  const ticks = await client.machine(ticker).read(null, PATIENT);
  if ((appends.get("") ?? 0) !== ticks)
    return ["Q3", `the log has ${appends.get("")} of the ${ticks} appends of ticker`];
  for (const [index, { flaw }] of rooms.entries()) if (flaw !== null) run.fail(flaw[0], `${KEYS[index]} ${flaw[1]}`);
  for (const [index, { sent, alarm }] of rooms.entries()) {
    const from = KEYS[index]!;
    if (alarm !== null) return ["Q2", `the timer of ${from} has not fired`];
    for (const to of [...KEYS, JOBS, FEED]) {
      const counts = to === JOBS ? jobs : appends;
      const got = (KEYS.includes(to) ? rooms[KEYS.indexOf(to)]!.got[from] : counts.get(from)) ?? 0;
      if (got !== (sent[to] ?? 0)) return ["Q3", `${to} has ${got} of the ${sent[to] ?? 0} effects of ${from}`];
    }
  }
  return "";
}
