/** Draws a layout and a state, asks `forecastWithout`, removes those nodes, and compares the answer with what happens. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "@quorate/base";
import { readAvailableView, readSituation } from "@quorate/cluster";
import { forecastWithout } from "@quorate/placement";
import { isTransient } from "@quorate/sdk";
import { counter } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import { IS_ABRIDGED } from "../../abridged.ts";
import { assertCoverage, seededRandom } from "../../seeded-random.ts";
import { failOver, losePrimary, startLoad, startTwoSites, type TwoSites } from "./start.ts";

type Pick = <T>(choices: readonly T[]) => T;
type Nodes = TwoSites["east"];

const RUNS = IS_ABRIDGED ? 2 : 60;
/** Longer than an election and a fall-back together, or than an automatic failover. */
const SETTLE_MS = 12_000;
const NOTICE_MS = 3_000;
const LIMIT = { timeoutMs: SETTLE_MS };

const stop = (nodes: Nodes): void => nodes.forEach((node) => node.isUp && node.losePower());

type Troubles = Record<string, (sites: TwoSites, pick: Pick) => unknown>;

const OUTAGES: Troubles = {
  "the arbiter is down": ({ arbiter }) => stop(arbiter),
  "east lacks the arbiter": ({ world, east, arbiter }) => world.cut(east, arbiter),
  "west lacks the arbiter": ({ world, west, arbiter }) => world.cut(west, arbiter),
  "a voter is down": ({ east }) => stop(east.slice(2, 3)),
  "a standby node is down": ({ west }, pick) => stop([pick(west)]),
  "the sites are cut": ({ world, east, west }) => world.cut(east, west),
  "the operator has let east fall back": async (sites) => {
    sites.world.cut(sites.east, sites.west);
    await sites.world.sleep(3_000);
    await sites.operate(
      async (operator) => (await operator.status()).mode === "performance" || operator.fallBack(true),
    );
  },
};

const withFullMemory = new WeakSet<Nodes[number]>();

/** The nodes run and answer, but some cannot store a write. */
const IMPAIRMENTS: Troubles = {
  "a voter's disk is full": ({ east }, pick) => pick(east).disk.fill({ freeBytes: 0, copiesOnWrite: true }),
  "a voter's memory is full": ({ east }, pick) => withFullMemory.add(pick(east)),
  "a voter's disk is stalled": ({ east }, pick) => pick(east).disk.stall(),
  "a voter is emptied": (sites) => empty(sites, sites.east[2]!),
  "a link between voters is cut": ({ world, east }) => world.cut(east.slice(0, 1), east.slice(1, 2)),
  "a standby node's disk is full": ({ west }, pick) => pick(west).disk.fill({ freeBytes: 0, copiesOnWrite: true }),
  "a standby node's memory is full": ({ west }, pick) => withFullMemory.add(pick(west)),
  "a standby node's disk is stalled": ({ west }, pick) => pick(west).disk.stall(),
  "a standby node is emptied": (sites, pick) => empty(sites, pick(sites.west)),
};

const NEED_THREE_VOTERS = ["a voter is emptied", "a link between voters is cut"];

/** The start of an empty node ends only when it has reached a peer, which a cut may prevent. */
function empty({ world }: TwoSites, node: Nodes[number]): Promise<void> {
  node.wipe();
  return Promise.race([node.start({ join: true }), world.sleep(SETTLE_MS)]);
}

async function ask(sites: TwoSites, lost: Nodes) {
  const client = sites.connect();
  const situation = await readSituation(client, await readAvailableView(client, LIMIT, () => undefined));
  client.process.end();
  return forecastWithout(
    situation,
    lost.map(({ id }) => id),
  );
}

/** Returns a function that writes to each group, and returns those that have not answered. */
async function prepareWrites(sites: TwoSites): Promise<() => Promise<number[]>> {
  const client = sites.connect(sites.cluster.nodes, 300_000);
  let count = 0;
  const writes = new Map<number, () => Promise<unknown>>([[1, () => client.kv.put(`${++count}`, "new", LIMIT)]]);
  for (let key = 0; writes.size < 3; key++) {
    const { group } = await client.client.groups.locate(counter.name, `${key}`, LIMIT);
    writes.set(group, () => client.keyed(counter).at(`${key}`).call(null, LIMIT));
  }
  for (const write of writes.values()) await write();
  return async () => {
    const stopped: number[] = [];
    const attempts = [...writes].map(([group, write]) =>
      write().catch((error) => {
        if (!isTransient(error)) throw error;
        stopped.push(group);
      }),
    );
    await Promise.all(attempts);
    return stopped.sort((one, other) => one - other);
  };
}

/** Returns the safest way in which west takes over. */
async function tryFailover(sites: TwoSites): Promise<string> {
  await sites.world.sleep(SETTLE_MS);
  if (sites.west.some((node) => (sites.timelineOf(node) ?? 0) > 0)) return "automatic";
  if (sites.west.every(({ isUp }) => !isUp)) return "impossible";
  try {
    if ((await failOver(sites, { isForced: true })).isOpen) return "by-hand";
  } catch (error) {
    if (hasCode(error, "BAD_OPTION") && /needs a majority/u.test(String(error))) return "impossible";
    throw error;
  }
  return "may-lose";
}

function draw(seed: number) {
  const random = seededRandom(seed);
  const pick: Pick = (choices) => choices[Math.floor(random() * choices.length)]!;
  const layout = {
    mode: pick(["protection", "protection", "availability", "availability", "performance"] as const),
    hasArbiter: pick([true, true, false]),
    sizes: [pick([1, 2, 3, 3, 4]), pick([1, 2, 3, 3, 4])] as const,
  };
  const troubles = Array.from({ length: pick([0, 1, 1, 2]) }, () => pick(Object.keys(OUTAGES)));
  return { pick, layout, troubles };
}

/** Each second seed takes the next impairment, in place of its second outage, so that even a short run has most kinds. */
function drawWithImpairment(seed: number) {
  const { pick, layout, troubles } = draw(seed);
  if (seed % 2 === 0) return { pick, layout, outages: troubles, impairments: [] };
  const kinds = Object.keys(IMPAIRMENTS);
  const impairment = kinds[Math.floor(seed / 2) % kinds.length]!;
  const sizes = NEED_THREE_VOTERS.includes(impairment) ? ([3, layout.sizes[1]] as const) : layout.sizes;
  return { pick, layout: { ...layout, sizes }, outages: troubles.slice(0, 1), impairments: [impairment] };
}

async function suffer(sites: TwoSites, troubles: readonly string[], pick: Pick): Promise<void> {
  for (const trouble of troubles) {
    await OUTAGES[trouble]!(sites, pick);
    await sites.world.sleep(7_000);
  }
}

/** No replica is replaced between the question and the check. */
const STABLE = { repairAfterMs: 300_000 };

test("the groups that stop without some nodes are those of the forecast", async (t) => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= RUNS; seed++) {
    const { pick, layout, outages, impairments } = drawWithImpairment(seed);
    const troubles = [...outages, ...impairments];
    await t.test(JSON.stringify({ seed, ...layout, troubles }), async (run) => {
      const nodes: Nodes[number][] = [];
      const sites = await startTwoSites(run, {
        ...layout,
        ...STABLE,
        seed,
        perNode: ({ id }) => ({ isMemoryFull: () => withFullMemory.has(nodes[id - 1]!) }),
      });
      nodes.push(...sites.cluster.nodes);
      const findStopped = await prepareWrites(sites);
      await suffer(sites, outages, pick);
      for (const impairment of impairments) {
        await IMPAIRMENTS[impairment]!(sites, pick);
        // A node notices the state of its disk when it writes.
        await Promise.all([findStopped(), sites.world.sleep(7_000)]);
      }
      const { east, west } = sites;
      const lost = pick([west, [pick(west)], [pick(east)], [pick(east), pick(west)], [pick(west), pick(west)]]);
      const { stopped, waitingForStandby } = await ask(sites, lost);
      stop(lost);
      const lacksMemory = nodes.some((node) => withFullMemory.has(node));
      // Until it notices the loss, a leader counts on the memory of the lost voters, and a full follower stores its entries.
      if (lacksMemory) await sites.world.sleep(NOTICE_MS);
      const found = await findStopped();
      // Full memory refuses only writes that need more, and those to the counters do not.
      const expected = stopped.filter((group) => !lacksMemory || group === 1 || found.includes(group));
      assert.deepEqual(found, expected, `without ${lost.map(({ id }) => id).join()}: [${stopped.join()}]`);
      seen.add(waitingForStandby.length > 0 ? `waits in ${layout.mode}` : `stops: ${stopped.length > 0}`);
    });
  }
  assertCoverage(IS_ABRIDGED || seen.size === 4, `only ${[...seen].join()}`);
});

test("full memory of a standby node stops no group whose leader has fallen back, and cannot hear it", async (t) => {
  const full = new Set<number>();
  const sites = await startTwoSites(t, {
    mode: "protection",
    hasArbiter: false,
    sizes: [3, 3],
    ...STABLE,
    perNode: ({ id }) => ({ isMemoryFull: () => full.has(id) }),
  });
  const findStopped = await prepareWrites(sites);
  await suffer(sites, ["the operator has let east fall back"], (choices) => choices[0]!);
  full.add(sites.west[0]!.id);
  await sites.world.sleep(7_000);
  const lost = sites.west.slice(1);
  const { stopped } = await ask(sites, lost);
  stop(lost);
  assert.deepEqual([stopped, await findStopped()], [[], []]);
});

test("a failover is as safe as the forecast says", async (t) => {
  const seen = new Set<string>();
  for (let seed = 1_001; seed <= 1_000 + RUNS; seed++) {
    const { pick, layout, troubles } = draw(seed);
    // A cut lets west take over before the question is asked.
    const isCut = troubles.some((trouble) => /cut|fall back/u.test(trouble));
    const failoverAfterMs = layout.hasArbiter && layout.mode !== "performance" && !isCut ? pick([0, 4_000, 4_000]) : 0;
    await t.test(JSON.stringify({ seed, ...layout, failoverAfterMs, troubles }), async (run) => {
      const sites = await startTwoSites(run, { ...layout, ...STABLE, failoverAfterMs, seed });
      const ledger = await startLoad(sites, sites.east);
      await suffer(sites, troubles, pick);
      const lost = pick([[], [], [pick(sites.west)]]);
      const { failover, risks } = await ask(sites, [...sites.east, ...lost]);
      seen.add(failover);
      losePrimary(sites);
      stop(lost);
      await ledger.stop();
      const outcome = await tryFailover(sites);
      // While the primary waits for a standby that it cannot reach, nobody reports whether that is in sync.
      const lacksReport = isCut && risks.includes("standby-down");
      // A leader that was elected without the arbiter cannot read the mark that its predecessor has stored there.
      const lacksMark =
        troubles.includes("east lacks the arbiter") &&
        troubles.includes("a voter is down") &&
        risks.includes("out-of-sync");
      const isUncertain = failover === "unknown" || (failover === "may-lose" && (lacksReport || lacksMark));
      if (isUncertain) assert.notEqual(outcome, "impossible");
      else assert.equal(outcome, failover === "needs-arbiter" ? "may-lose" : failover);
      if (failover === "automatic" || failover === "by-hand")
        assert.deepEqual(await ledger.findFaults(sites.connect(sites.west)), []);
    });
  }
  for (const outcome of ["automatic", "by-hand", "needs-arbiter", "may-lose", "impossible"])
    assertCoverage(IS_ABRIDGED || seen.has(outcome), `no forecast was ${outcome}`);
});
