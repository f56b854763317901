import { catalogMachine } from "@quorate/catalog";
import { callGroup, queryGroup, readLossReport, untilRepaired } from "@quorate/cluster";
import { ALL_KEYS, FIRST_KEYED_GROUP, KEYSPACE_MACHINE, MAIN_GROUP, ROUTING_END } from "@quorate/ranges";
import { eventually, PATIENT, STUCK_MS } from "../../../world/facts/patience.ts";
import { runDensePhase } from "../dense.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { GroupGhost } from "../mix/group-ghost.ts";
import { Load } from "../mix/load.ts";
import { driveMoves, operate } from "../mix/movers.ts";
import { attempt } from "../workloads/workload.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { TwoSites } from "../standby/two-sites.ts";
import { cutFromStandby } from "./cuts.ts";
import { LostLeases } from "./lost-leases.ts";
import { books, Transfers } from "./transfers.ts";

/** With the lag of a healthy standby, this is still below the wait of standby rule 12. */
const BRIEF_LAG_MS = 250;
/** A standby may also fall behind by itself. In a brief story, the primary dies at this lag, before any wait is cut short. */
const WAITED_LAG_MS_MAX = 400;
const LAG_SAMPLE_MS = 10;
const FAULTS_MS = 2_000;

/** Transactions, moves and effects run while the standby loses some groups, and then the primary dies. */
export const losses: Scenario = {
  name: "losses",
  steps: ["timeline-entered", "timeline-opened", "opened", "close", "close", "repair", "repair"],
  gapMs: 200,
  events: [
    ...["split", "merge", "add"].map((kind) => `operator's ${kind} ended`),
    "import lost",
    "failover after a brief lag",
    "half transaction named",
    "repair interrupted",
    "repair planned twice",
    "lease lost with its entry",
  ],
  async run(run) {
    const random = run.random("layout");
    const isBrief = random.below(3) === 0;
    const rttMs = run.random("distance").pick([2, 20]);
    const ghost = new GroupGhost(run);
    const sites = new TwoSites(
      run.world,
      {
        mode: "performance",
        hasArbiter: false,
        sizes: [1, random.pick([1, 1, 1, 3])],
        rttMs,
        groups: random.pick([2, 3]),
        machines: [books],
        limits: { checkpointEntries: random.pick([30, 1_000]) },
        rangeLimits: { rangeRoundMs: 500 },
      },
      run.createCluster,
    );
    sites.cluster.observe(ghost);
    await sites.start();
    const transfers = new Transfers(run);
    const writer = sites.connect(sites.east);
    await transfers.prepare(writer);
    await writer.close();
    const leases = run.random("leases").below(4) === 0 ? new LostLeases(run, sites.connect(sites.east)) : null;
    await leases?.prepare();
    await runDensePhase(run, sites.cluster, [transfers.namedStep], rttMs);
    await sites.operate(
      (operator) => operator.until("the standby", ({ isReady, lagMs }) => isReady && lagMs === 0),
      sites.cluster.nodes,
      STUCK_MS,
    );
    if (leases !== null) run.spawn(leases.keepTaking());
    const moving = await losePrimary(run, sites, { ghost, transfers, isBrief, cutsMain: leases !== null });
    leases?.stop();
    if (isBrief) run.hit("failover after a brief lag");
    const client = sites.connect(sites.west);
    disturbRepair(run, sites, client);
    const failingOver = failOver(sites);
    const leasing = failingOver.then(() => leases?.verify(sites.connect(sites.west)));
    run.spawn(leasing);
    // In half of the runs, only the repair meets random faults.
    if (random.below(2) === 0) await failingOver;
    await Promise.all([failingOver, run.disturb({ ms: FAULTS_MS, clusters: [sites.cluster] })]);
    await untilRepaired(client, client.process.clock, PATIENT);
    await Promise.all([awaitRecovery(sites.cluster), ...moving]);
    await eventually(run.world, "Y10", () => describeDisorder(client));
    const report = await readLossReport(client, PATIENT);
    if (report === null) return run.fail("Y10", "there is no report");
    // The repair cannot tell a group that was never written from one that has lost everything.
    const unwritten = report.groups.filter(({ lastRevision }) => lastRevision === 0).map(({ group }) => group);
    const spans = report.spans.filter(({ group, owners }) => owners.length > 0 || !unwritten.includes(group));
    if (spans.length > 0) run.fail("Y10", `spans had two owners or none: ${JSON.stringify(spans)}`);
    await transfers.verify(client, report, isBrief);
    await leasing;
  },
};

/**
 * Resolves once the standby lags by `WAITED_LAG_MS_MAX` in any group, or the primary is lost. The leaders' own `lagMs`
 * alone would be too low, because they note the times of slots only at their ticks.
 */
async function untilLagging({ world, east }: TwoSites, ghost: GroupGhost): Promise<void> {
  const samples: { readonly group: number; readonly chosenTo: number; readonly atMs: number }[] = [];
  for (; east.some((node) => node.isUp); await world.sleep(LAG_SAMPLE_MS))
    for (const group of new Set([MAIN_GROUP, ...ghost.groups]))
      for (const node of east) {
        const { chosenTo = 0, standby } = node.replica(group)?.state() ?? {};
        if (!standby || standby.lagSlots === 0) continue;
        samples.push({ group, chosenTo, atMs: world.nowMs });
        const oldest = samples.find((each) => each.group === group && each.chosenTo > standby.standbyTo);
        if (Math.max(standby.lagMs, world.nowMs - (oldest?.atMs ?? world.nowMs)) >= WAITED_LAG_MS_MAX) return;
      }
}

/** Repeats the command until a timeline has opened, because faults may interrupt it. */
async function failOver(sites: TwoSites): Promise<void> {
  for (; !sites.west.some((node) => (sites.timelineOf(node) ?? 0) > 0); await sites.world.sleep(300))
    await attempt(() =>
      sites.operate((operator) => operator.failOver("west", { acceptsLoss: true }), sites.west).catch(unlessPrimary),
    );
}

/** An earlier command may succeed while the next one is on its way, and nodes need a moment to miss their leaders. */
function unlessPrimary(error: Error): void {
  if (!/is the primary already|so the primary works/u.test(error.message)) throw error;
}

/** Returns the operations on ranges that may still run. */
async function losePrimary(
  run: ScenarioRun,
  sites: TwoSites,
  {
    ghost,
    transfers,
    isBrief,
    cutsMain,
  }: { ghost: GroupGhost; transfers: Transfers; isBrief: boolean; cutsMain: boolean },
): Promise<readonly Promise<unknown>[]> {
  const { world, cluster, east } = sites;
  const random = run.random("loss");
  const load = new Load(run, cluster, [transfers.namedStep], { ms: 1_000 });
  // The functions that move ranges read `endMs` once, so they end by themselves.
  const healthyMs = 300 + random.below(1_200);
  const moves = { ghost, targets: transfers.targets, endMs: world.nowMs + healthyMs + 700, round: 1 };
  const mover = random.pick([operate, operate, driveMoves, driveMoves, null]);
  const moving = mover === null ? [] : [mover(run, cluster, moves)];
  let isLagging = false;
  const lagging = isBrief ? [untilLagging(sites, ghost).then(() => (isLagging = true))] : [];
  const sleep = (ms: number): Promise<unknown> => Promise.race([world.sleep(ms), ...lagging]);
  await sleep(healthyMs);
  const aims = [...ghost.groups, "decide", "resolve", "reserve"] as const;
  const first = mover !== null && random.below(3) > 0 ? "import" : random.pick(aims);
  const more = Array.from({ length: random.below(3) }, () => random.pick([...aims, MAIN_GROUP]));
  if (cutsMain) more.push(MAIN_GROUP);
  const cuts = [cutFromStandby(sites, first)];
  const endMs = world.nowMs + 1_000;
  while (cuts[0]!.group === null && world.nowMs < endMs && !isLagging) await sleep(10);
  if (first === "import" && cuts[0]!.group !== null) run.hit("import lost");
  const lagMs = isBrief ? BRIEF_LAG_MS : random.pick([700, 1_200, 2_500]);
  for (const aim of more) world.time.after(random.below(lagMs), () => cuts.push(cutFromStandby(sites, aim)));
  await sleep(lagMs);
  for (const node of east) {
    node.losePower();
    node.supervisor.keepsDown = true;
  }
  for (const { process } of load.clients) process.end();
  cluster.clients.length = 0;
  await world.sleep(Math.max(500, moves.endMs - world.nowMs));
  for (const cut of cuts) cut.end();
  ghost.stop();
  return moving;
}

/** Lets some groups follow the plan of the repair before others. Then the nodes crash, or the plan becomes void. */
function disturbRepair(run: ScenarioRun, sites: TwoSites, client: VirtualClient): void {
  const random = run.random("repair");
  const fault = random.pick(["none", "crash", "crash", "close"]);
  if (fault === "none") return;
  const strike = (): void => {
    run.hit(fault === "crash" ? "repair interrupted" : "repair planned twice");
    // A slow controller of an earlier leader may send this at any time.
    const close = { kind: "close", lastRevision: null, mayLackEntries: false } as const;
    if (fault === "close")
      return run.spawn(attempt(() => callGroup(client, FIRST_KEYED_GROUP + random.below(2), close, PATIENT)));
    for (const node of random.some(sites.west)) {
      node.losePower();
      node.supervisor.start();
    }
  };
  sites.cluster.stepTraps.delay("repair", 1, 200);
  const step = fault === "crash" && random.below(4) === 0 ? "add-halves" : "repair";
  sites.cluster.stepTraps.beforeNext(step, () => run.world.time.after(random.pick([0.5, 30]), strike));
}

/** Describes a span without exactly one owner, or what the protocol has not cleaned up. */
async function describeDisorder(client: VirtualClient): Promise<string> {
  const catalog = await client.machine(catalogMachine).read(null, PATIENT);
  const groups = catalog.groups.map((_, index) => FIRST_KEYED_GROUP + index);
  for (const group of groups) {
    const { intents, outcomes, receipts, keptSlices, isClosed } = await queryGroup(
      client,
      group,
      { kind: "status" },
      PATIENT,
    );
    const left = { intents, outcomes, receipts, keptSlices, isClosed };
    if (Object.values(left).some(Boolean)) return `group ${group} has ${JSON.stringify(left)}`;
  }
  for (const machine of [books.name, KEYSPACE_MACHINE]) {
    const query = { kind: "places", machine, span: ALL_KEYS } as const;
    const answers = await Promise.all(groups.map((group) => queryGroup(client, group, query, PATIENT)));
    const owned = answers.flatMap(({ places }) => places.filter(({ state }) => state === "owned"));
    owned.sort((one, other) => (one.span.from < other.span.from ? -1 : 1));
    const isChain = owned.every(({ span }, index) => span.from === (owned[index - 1]?.span.end ?? ""));
    if (!isChain || owned.at(-1)?.span.end !== ROUTING_END)
      return `the owners of ${machine} are ${JSON.stringify(owned)}`;
  }
  return "";
}
