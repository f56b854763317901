import { MAIN_GROUP } from "@quorate/ranges";
import type { Mix } from "../mix/mix.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import type { Interception } from "../../../world/traffic.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { ScenarioRun, Strikes } from "../scenario.ts";
import { unlessBug } from "./ghost.ts";
import type { Plan } from "./plan.ts";
import type { TwoSites } from "./two-sites.ts";

/** By then, the nodes have read the arbiter again. */
const ARBITER_READ_MS = 6_000;

/** Returns the faults that last until the sites are healed. East is the primary when it begins. */
type Prelude = (run: ScenarioRun, sites: TwoSites, mix: Mix) => Promise<readonly Interception[]>;

/** Long enough for a fall-back, and for writes after it. */
const FALL_BACK_MS = 3_200;
const FAULTS_MS = 5_000;

export const PRELUDES: Readonly<Record<Plan["prelude"], Prelude>> = {
  none: () => Promise.resolve([]),

  async faults(run, sites, mix) {
    const { cluster, east, west } = sites;
    // A site must survive the loss of a disk by itself.
    if (east.length > 2 && west.length > 2) cluster.dataLossGuard.lossesMax = 1;
    await Promise.all([mix.load(FAULTS_MS), disturbSites(run, sites, mix, FAULTS_MS)]);
    cluster.dataLossGuard.lossesMax = 0;
    await awaitRecovery(cluster);
    await run.world.sleep(run.random("rest").pick([0, 300, 2_500]));
    return [];
  },

  async switchover(run, sites) {
    await sites.switchOver("west");
    run.hit("switchover");
    return [];
  },

  /** The standby votes for the entries of a new leader, but lacks those of a fall-back before. */
  async gap({ world }, sites) {
    const lag = dropTo(sites, sites.west);
    await world.sleep(FALL_BACK_MS);
    await changeLeader(sites, sites.east);
    lag.end();
    const noCatchUp = dropFetches(sites);
    await world.sleep(1_500);
    return [noCatchUp];
  },

  /** The standby has votes that were never chosen, and right above them those of a later leader. */
  async "stale votes"({ world }, sites) {
    const first = await sites.cluster.leader();
    const others = sites.east.filter((node) => node !== first);
    const { kv } = sites.connect([first]);
    await kv.put("stale", "");
    const mend = world.cut(first, others);
    const noCatchUp = dropFetches(sites);
    let hiddenTo = Infinity;
    const lag = world.drop((packet) => {
      if (packet.kind !== "peer" || packet.group !== MAIN_GROUP || packet.from === first) return false;
      return packet.to === sites.west[0] && "ballot" in packet.message && packet.message.ballot <= hiddenTo;
    });
    for (let count = 0; count < 8; count++, await world.sleep(15))
      void kv.put("stale", "", { timeoutMs: 200 }).catch(unlessBug);
    const second = await world.until(() => others.find((node) => node.replica()!.state().openBallot !== 0));
    hiddenTo = second.replica()!.state().ballot;
    await sites.connect(others).kv.put("lost", "");
    await changeLeader(sites, others);
    mend();
    await world.sleep(1_500);
    return [lag, noCatchUp];
  },

  /** The first node of the standby is behind the others. */
  async straggler({ world }, sites) {
    const lag = dropTo(sites, sites.west.slice(0, 1));
    await world.sleep(700);
    return [lag];
  },

  /** The last node of the standby is ahead of the others. */
  async uneven({ world }, sites) {
    const lag = dropTo(sites, sites.west.slice(0, -1));
    await world.sleep(1_000);
    return [lag];
  },

  /** The request of a leader that does not know of its successor reaches the arbiter after that of the successor. */
  async "late mark"(run, sites) {
    const { world } = run;
    const leader = await sites.cluster.leader();
    const others = sites.east.filter((node) => node !== leader);
    // Late answers keep it from resigning. The delay grows in steps, because one long silence would not.
    const mends: (() => void)[] = [];
    for (let ms = 150; ms <= 1_200; ms += 150, await world.sleep(200))
      mends.push(world.delay(others, leader, ms, { isOneWay: true }));
    const late = world.hold(({ kind, from, to }) => kind === "request" && from === leader && to === sites.arbiter[0]);
    mends.push(world.cut(leader, others, { isOneWay: true }), world.cut(leader, sites.west));
    const successor = await sites.cluster.leader(MAIN_GROUP, others);
    await world.sleep(300);
    const [old, next] = [leader, successor].map((node) => node.replica()!.state());
    if (old!.role === "leader" && old!.ballot < next!.ballot) run.hit("deposed leader asked the arbiter");
    late.end();
    await world.sleep(500);
    for (const mend of mends) mend();
    return [];
  },

  /** The only standby replica is replaced, and does not learn of it. */
  async "new replica"({ world }, sites) {
    // The primary cannot go on alone before both sites have adopted an arbiter that an earlier fault has wiped.
    if (sites.arbiter.length > 0) await world.sleep(ARBITER_READ_MS).then(() => sites.untilReady());
    const flagged = (): number | undefined =>
      sites.east[0]!.replica()!
        .state()
        .membership.members.nonVoters.find(({ isStandby }) => isStandby)?.node;
    const old = sites.cluster.node(flagged()!);
    const mend = world.cut(old, sites.cluster.others(old));
    await world.until(() => flagged() !== old.id);
    await world.sleep(2_500);
    mend();
    return [];
  },
};

/** Drops what the primary sends to the replicas of these nodes. */
function dropTo({ world, east }: TwoSites, nodes: readonly VirtualNode[]): Interception {
  return world.drop(
    ({ from, to, ...packet }) =>
      packet.kind === "peer" &&
      packet.group !== 0 &&
      east.some((node) => node === from) &&
      nodes.some((node) => node === to),
  );
}

function dropFetches({ world, east, west }: TwoSites): Interception {
  return world.drop(
    ({ from, to, ...packet }) =>
      packet.kind === "peer" &&
      packet.message.kind === "fetch" &&
      west.some((node) => node === from) &&
      east.some((node) => node === to),
  );
}

/** Lets the leader of the main group resign. Returns the next one, which is not open yet. */
async function changeLeader({ world, cluster }: TwoSites, among: readonly VirtualNode[]): Promise<VirtualNode> {
  const replica = (await cluster.leader(MAIN_GROUP, among)).replica()!;
  const { ballot } = replica.state();
  replica.stepDown();
  return world.until(() =>
    among.find((node) => node.replica()!.state().role === "leader" && node.replica()!.state().ballot > ballot),
  );
}

/** Lets faults hit the nodes of both sites, and now and then the arbiter. */
export function disturbSites(run: ScenarioRun, sites: TwoSites, mix: Mix, ms: number, hasOwn = true): Promise<void> {
  const { cluster, arbiterCluster } = sites;
  const clusters = [cluster, cluster, cluster, arbiterCluster ?? cluster];
  return run.disturb({ ms, clusters, site: hasOwn ? siteFaults(sites) : {}, workload: mix.strikes });
}

function siteFaults(sites: TwoSites): Strikes {
  const { east, west, arbiter, world } = sites;
  const onArbiter: Strikes = {
    "arbiter-link": (random) => ({ target: "the arbiter", end: world.cut(random.pick([east, west]), arbiter) }),
    "slow-arbiter": (random) => ({ target: "the arbiter", end: world.delay(random.some(east), arbiter, 600) }),
    "arbiter-wipe": () => {
      if (arbiter[0]!.replica() === undefined) return null;
      arbiter[0]!.wipe();
      arbiter[0]!.supervisor.start();
      return { target: "the arbiter" };
    },
    "operator-fall-back": (_, run) => {
      run.spawn(sites.operate((operator) => operator.fallBack(false), east).catch(unlessBug));
      return { target: "east" };
    },
  };
  return {
    "site-link": () => ({ target: "east and west", end: world.cut(east, west) }),
    "standby-lags": (random) => ({ target: "some standby nodes", end: world.cut(east, random.some(west)) }),
    ...(arbiter.length > 0 ? onArbiter : {}),
  };
}
