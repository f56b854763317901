import { encodeCbor, QuorateError, sameBytes, showData } from "@quorate/base";
import { KEEP_ALL, LOSE_ALL } from "@quorate/log";
import { PATIENT } from "../../../world/facts/patience.ts";
import { awaitRecovery } from "../../../world/recovery.ts";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { runDensePhase } from "../dense.ts";
import { checkNoneDiverged } from "../divergence.ts";
import { journal } from "../journal.ts";
import { codeOf, insist } from "../patience.ts";
import type { Scenario, ScenarioRun } from "../scenario.ts";
import { encodeOldValue, startFirstRelease } from "./first-release.ts";
import { ledger } from "./ledger.ts";
import { type Acknowledged, LOCK, writeOldLog } from "./old-load.ts";

const FAULTS_MS = 1_500;

/** Today's nodes take over the disks of the first release, under faults. Each has its checkpoint at another slot. */
export const oldLogs: Scenario = {
  name: "old-logs",
  needsSockets: true,
  steps: STEPS_BY_PROTOCOL.log,
  // A lock lasts for a span of log time.
  excludes: ["clock-drift", "time-jump"],
  keeps: ["sessions.callTtlMs", "kv.page"],
  events: ["old node left behind", "machine missing"],
  async run(run) {
    const random = run.random("operator");
    const machines = [journal(), ledger(random.below(2) === 0)] as never[];
    const limits = { checkpointEntries: random.pick([3, 1000]) };
    const cluster = run.createCluster({ machines, limits, setup: { createChecker: null } });
    const acknowledged = await useFirstRelease(run, cluster);
    if (random.below(3) === 0) await startWithoutLedger(run, cluster.node(1), machines);
    for (const node of cluster.nodes) {
      node.configure({ machines });
      node.supervisor.start();
    }
    const client = cluster.connect({ sessionTtlMs: 300_000 });
    // A fault may end the session, and with it a grant whose reply was on its way.
    const acquire = (): Promise<{ readonly token: number }> =>
      insist(run, () => client.lock.acquire(LOCK, PATIENT)).catch((error: unknown) => {
        if (error instanceof QuorateError && error.code === "SESSION_ENDED") return acquire();
        throw error;
      });
    const takeLock = async (): Promise<void> => {
      const { token } = await acquire();
      const earlyMs = acknowledged.heldUntilMs - run.world.nowMs;
      if (earlyMs > 0 || token <= acknowledged.token)
        run.fail("V15", `the lock of token ${acknowledged.token} got token ${token}, ${-earlyMs} ms after its expiry`);
    };
    await Promise.all([takeLock(), run.disturb({ ms: FAULTS_MS, clusters: [cluster] })]);
    await awaitRecovery(cluster);
    await checkReplicas(run, cluster, client, acknowledged);
    const node = random.pick(cluster.nodes);
    // A new entry behind the old ones must survive a power loss with them.
    await insist(run, () =>
      cluster
        .connect({ endpoints: [node.endpoint] })
        .machine(journal())
        .call({ word: "new" }),
    );
    acknowledged.words.push("new");
    for (const each of cluster.nodes) each.losePower();
    await cluster.start();
    await checkReplicas(run, cluster, client, acknowledged);
    await runDensePhase(run, cluster);
    checkNoneDiverged(run, cluster, "V15");
  },
};

async function useFirstRelease(run: ScenarioRun, cluster: VirtualCluster): Promise<Acknowledged> {
  const random = run.random("first release");
  const replicas = await startFirstRelease(cluster, random);
  const findLeader = (): Promise<(typeof replicas)[number]> =>
    run.world.until(() => replicas.find((each, index) => cluster.nodes[index]!.process && each.state().openBallot > 0));
  const acknowledged = await writeOldLog(run, findLeader, () => {
    if (random.below(2) === 0) return;
    run.hit("old node left behind");
    random.pick(cluster.nodes.slice(1)).losePower();
  });
  for (const node of cluster.nodes) node.losePower(random.pick([KEEP_ALL, LOSE_ALL]));
  return acknowledged;
}

async function startWithoutLedger(run: ScenarioRun, node: VirtualNode, [other]: readonly never[]): Promise<void> {
  let code = "";
  run.spawn(codeOf(node.start({ machines: [other!] })).then((own) => (code ||= own)));
  await run.world.until(async () => (code ||= node.failures.pop()?.code ?? ""));
  if (code !== "UNKNOWN_MACHINE") run.fail("V16", `a node without a machine of its log has stopped with ${code}`);
  node.kill();
  run.hit("machine missing");
}

async function checkReplicas(
  run: ScenarioRun,
  cluster: VirtualCluster,
  client: VirtualClient,
  { revisions, words, entries, sessions }: Acknowledged,
): Promise<void> {
  const keys = [...revisions].map(([key, revision]) => `${key}=${key}@${revision}`).sort();
  const expected = [
    keys,
    { words },
    { entries: entries.map((entry, at) => ({ entry, at })), authors: [], ended: sessions },
  ];
  let first: Uint8Array | undefined;
  for (const { id } of cluster.nodes) {
    const found = await insist(run, async () => {
      const options = { ...PATIENT, at: id };
      const page = await client.kv.range({ prefix: "key" }, options);
      return [
        page.entries.map(({ key, text, modRevision }) => `${key}=${text}@${modRevision}`).sort(),
        await client.machine(journal()).read(null, options),
        await client.machine(ledger(false)).read(null, options),
      ];
    });
    if (!sameBytes(encodeOldValue(found), encodeOldValue(expected)))
      run.fail("V15", `node ${id} has ${showData(found)}, not ${showData(expected)}`);
    // The order of keys is part of a state.
    if (!sameBytes(encodeCbor(found), (first ??= encodeCbor(found))))
      run.fail("V15", `node ${id} encodes ${showData(found)} unlike node 1`);
  }
}
