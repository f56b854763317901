import type { FailoverResult } from "@quorate/cluster";
import type { ReplicaObserver } from "@quorate/log";
import { crc32c, QuorateError } from "@quorate/machine";
import { STANDBY_MODES } from "@quorate/paxos";
import type { VirtualNode } from "../../virtual/virtual-node.ts";
import type { Scenario, ScenarioRun, Strikes } from "../scenario.ts";
import { counter, Ledger } from "./ledger.ts";
import { TwoSites } from "./two-sites.ts";

/** A primary site with a standby is disturbed, and then dies, is cut off, or loses one link. */
export const standby: Scenario = {
  name: "standby",
  invariants: {
    Y1: "Unless a failover has reported a loss, the history is linearizable.",
    Y2: "After a failover, the main group has every acknowledged write up to the reported revision.",
    Y3: "Within a timeline, all replicas apply the same entry in each slot.",
    Y4: "Fencing tokens of a new timeline exceed all older ones.",
    Y5: "No lock and no followed map outlives a loss unnoticed.",
    Y6: "Once all faults have ended, all groups return to being in sync.",
    Y7: "One cut link causes no failover.",
  },
  events: ["one link cut", "automatic failover", "failover by hand", "failover with a loss", "switchover begun"],
  async run(run) {
    const random = run.random("layout");
    const mode = random.pick(STANDBY_MODES);
    const hasArbiter = random.fraction() < 0.75;
    const sites: TwoSites = new TwoSites(run.world, {
      mode,
      hasArbiter,
      sizes: random.pick([
        [3, 3],
        [1, 3],
        [3, 1],
        [1, 4],
      ] as const),
      rttMs: random.pick([2, 40, 150]),
      leaseMs: random.pick([0, 0, 1_000]),
      failoverAfterMs: hasArbiter && mode !== "performance" ? 3_000 : 0,
      machines: [counter],
      limits: { checkpointEntries: random.pick([20, 1_000]) },
      perNode: observeEntries(run),
    });
    await sites.start();
    const ledger = new Ledger(run.world).run(sites.connect(sites.east), 150).run(sites.connect(sites.west), 150);
    await ledger.untilWritten();
    if (random.fraction() < 0.2) await cutOneLink(run, sites, ledger);
    else await losePrimary(run, sites, ledger);
    await sites.untilReady().catch((error: unknown) => run.fail("Y6", String(error)));
  },
};

async function cutOneLink(run: ScenarioRun, sites: TwoSites, ledger: Ledger): Promise<void> {
  const { east, west, arbiter } = sites;
  const [one, other] = run.random("link").pick([
    [east, west],
    [east, west],
    [east, arbiter],
    [west, arbiter],
  ] as const);
  const mend = run.world.cut(one, other);
  await run.world.sleep(9_000);
  mend();
  run.hit("one link cut");
  if (west.some((node) => sites.timelineOf(node) !== 0)) run.fail("Y7", "the standby has begun a failover");
  await ledger.stop();
  for (const fault of await ledger.findFaults(sites.connect())) run.fail("Y1", fault);
}

async function losePrimary(run: ScenarioRun, sites: TwoSites, ledger: Ledger): Promise<void> {
  const { world } = run;
  const { east, west, arbiter } = sites;
  const random = run.random("loss");
  const witness = sites.connect();
  const held = await witness.lock.acquire("held");
  const followed = await witness.kv.follow("ledger/");
  const disturbed = run.disturb({ ms: 8_000, faults: siteFaults(run, sites), gapMs: 1_200 });
  await world.sleep(random.below(5_000));
  if (random.fraction() < 0.2) {
    run.hit("switchover begun");
    run.spawn(unlessRefused(sites.operate((operator) => operator.switchOver("west"))));
    await world.sleep(random.below(1_200));
  }
  // A primary that is only cut off goes on serving its own clients.
  const mend = world.cut(east, [...west, ...arbiter, witness]);
  await disturbed;
  const result = await failOver(run, sites);
  await world.sleep(2_000);
  await ledger.stop();
  const reader = sites.connect(west);
  const { token } = await reader.lock.acquire("new", { timeoutMs: 60_000 });
  if (
    sites.timelineOf(west[0]!) !== 0 &&
    token <= Math.max(...[...ledger.acknowledged.values()].filter((revision) => revision < 1e9))
  )
    run.fail("Y4", `the token ${token} is not above the revisions of the old primary`);
  if (result === null || result.losses.length === 0) {
    for (const fault of await ledger.findFaults(reader)) run.fail("Y1", fault);
  } else {
    const { revision: promised = Infinity } = result.losses.find(({ group }) => group === 1) ?? {};
    for (const [key, revision] of await ledger.findLostKeys(reader))
      if (revision <= promised)
        run.fail("Y2", `${key} of revision ${revision} is lost, although ${promised} was reported`);
    const keys = await reader.kv.count({ prefix: "ledger/" });
    await world
      .until(() => held.signal.aborted && followed.size === keys.count, 40_000)
      .catch(() =>
        run.fail(
          "Y5",
          `the lock is ${held.signal.aborted ? "lost" : "held"}; the map has ${followed.size} of ${keys.count} keys`,
        ),
      );
  }
  mend();
  await world.sleep(3_000);
  for (const node of sites.cluster.nodes)
    if (sites.superseded.has(node) || sites.timelineOf(node) !== sites.timelineOf(await sites.cluster.leader(1, west)))
      await sites.rejoin(node);
}

/** Tries as an operator would: first without a loss. Returns null if none was needed. */
async function failOver(run: ScenarioRun, sites: TwoSites): Promise<FailoverResult | null> {
  const { west } = sites;
  let acceptsLoss = false;
  for (let attempt = 0; attempt < 10; attempt++) {
    await run.world.sleep(1_000);
    const result = await sites
      .operate(
        (operator) =>
          operator.failOver("west", { acceptsLoss, isForced: sites.arbiter.length === 0, lockPauseMs: 1_000 }),
        west,
      )
      .catch((error: unknown) => (error instanceof QuorateError ? error.message : Promise.reject(error as Error)));
    if (typeof result === "string" && result.includes("is the primary already")) {
      if (west.some((node) => sites.timelineOf(node) === 1)) run.hit("automatic failover");
      return null;
    }
    if (typeof result === "string") continue;
    acceptsLoss = true;
    if (!result.isOpen) continue;
    run.hit(result.losses.length === 0 ? "failover by hand" : "failover with a loss");
    return result;
  }
  throw new Error("no failover was possible");
}

function siteFaults(run: ScenarioRun, sites: TwoSites): Strikes {
  const { east, west, arbiter, cluster, world } = sites;
  const crash = (nodes: readonly VirtualNode[]): ReturnType<Strikes[string]> => {
    const running = nodes.filter(({ isUp }) => isUp);
    for (const node of running) node.losePower();
    return {
      target: running.map(({ endpoint }) => endpoint).join(" "),
      end: () => running.forEach((node) => run.spawn(sites.restart(node))),
    };
  };
  return {
    "power-loss": (random) => crash([random.pick([...cluster.nodes, ...arbiter])]),
    "standby-blackout": () => crash(west),
    "site-link": () => ({ target: "east and west", end: world.cut(east, west) }),
    "standby-lags": (random) => ({ target: "some standby nodes", end: world.cut(east, random.some(west)) }),
    "arbiter-link": (random) => ({ target: "the arbiter", end: world.cut(random.pick([east, west]), arbiter) }),
    "slow-arbiter": () => ({ target: "the arbiter", end: world.delay(east, arbiter, 900) }),
    "standby-split": (random) => ({ target: "west", end: world.cut(random.pick(west), random.some(west)) }),
  };
}

async function unlessRefused(command: Promise<unknown>): Promise<void> {
  await command.catch((error: unknown) => {
    if (!(error instanceof QuorateError)) throw error;
  });
}

/** Returns the options that make each node report its entries, for Y3. */
function observeEntries(run: ScenarioRun): NonNullable<ConstructorParameters<typeof TwoSites>[1]["perNode"]> {
  const values = new Map<string, string>();
  const ignore = (): void => undefined;
  const observerOf = (node: VirtualNode, group: number): ReplicaObserver => ({
    began: ignore,
    output: ignore,
    readsAsked: ignore,
    readsAnswered: ignore,
    checkpointing: ignore,
    checkpointed: ignore,
    installed: ignore,
    applied: ({ slot, origin, bytes }) => {
      const place = `slot ${slot} of group ${group} in timeline ${node.assembled.host!.timelines!.current.number}`;
      const value = `${origin} ${crc32c(bytes)}`;
      if ((values.get(place) ?? value) !== value) run.fail("Y3", `node ${node.id} has another entry in ${place}`);
      values.set(place, value);
    },
  });
  return ({ node }) => ({
    hooks: { beforeOpen: (options) => ({ ...options, observer: observerOf(node, options.group) }) },
  });
}
