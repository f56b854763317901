/** Jobs that bring a new version of a machine into force. */
import { decodeCbor, encodeCbor } from "@quorate/base";
import { ACTIVATE_TOPIC, activationCodecs, promiseOf } from "@quorate/cluster";
import type { KeyedOutdatedAnswer } from "@quorate/keyed";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import { codeOf, insist } from "../patience.ts";
import { BOXES } from "./boxes.ts";
import { type Job, restart, waitFor } from "./desk.ts";

function versionsOn(nodes: readonly VirtualNode[]): number[] {
  return nodes.flatMap(({ assembled }) =>
    assembled.keyedGroups.replicas.map((replica) => replica.state().versions.get(BOXES) ?? 0),
  );
}

/** Restarts the nodes with the next version of the rooms, and brings it into force. Every second time, converts all rooms. */
export const upgrade: Job = async (desk) => {
  const { run, cluster, admin } = desk;
  const { client } = admin;
  const version = ++desk.version;
  for (const node of cluster.nodes) {
    await node.stop();
    await restart(desk, node);
  }
  for (const endpoint of cluster.endpoints)
    await waitFor(desk, async () => (await codeOf(client.status(endpoint, PATIENT))) === "");
  if (versionsOn(cluster.nodes).includes(version)) return `version ${version} came into force by itself`;
  await waitFor(desk, async () => {
    for (const endpoint of cluster.endpoints) {
      await codeOf(client.activateVersions(endpoint, false, PATIENT));
      await codeOf(client.askNode(endpoint, ACTIVATE_TOPIC, activationCodecs.force.encode(false), PATIENT));
    }
    return versionsOn(cluster.nodes).every((each) => each === version);
  });
  // The next release must then prove that it converts the oldest rooms alike.
  if (version % 2 === 0) return undefined;
  for (const caller of await client.groups.callersOf(BOXES, PATIENT)) {
    const query = encodeCbor({ kind: "outdated", after: "", limit: 100 });
    const outdated = async (): Promise<readonly string[]> =>
      (decodeCbor((await insist(run, () => caller.read(BOXES, query, PATIENT))).bytes) as KeyedOutdatedAnswer).keys;
    for (let convert = await outdated(); convert.length > 0;) {
      await insist(run, () => caller.call(BOXES, encodeCbor(["", { convert }]), PATIENT));
      const left = await outdated();
      if (left[0] === convert[0]) return `room ${left[0]} was not converted to version ${version}`;
      convert = left;
    }
  }
  return undefined;
};

/** One node keeps the old release. The new version needs force, which stops the keyed groups there, and no others. */
export const forceUpgrade: Job = async (desk) => {
  const { cluster, admin, random } = desk;
  const old = random.pick(cluster.nodes);
  const upgraded = cluster.others(old);
  // A group that has stopped takes no last checkpoint, and the next release reads only the present version.
  await old.stop();
  await restart(desk, old);
  const groups = old.assembled.keyedGroups.replicas.map(({ group }) => group);
  const version = ++desk.version;
  for (const node of upgraded) {
    await node.stop();
    await restart(desk, node);
  }
  for (const group of groups) {
    const activate = async (force: boolean): Promise<string> => {
      const leader = await cluster.leader(group);
      if (leader === old) old.replica(group)!.stepDown();
      return leader === old ? "NO_LEADER" : codeOf(promiseOf((done) => leader.replica(group)!.activate(force, done)));
    };
    let code = "";
    await waitFor(desk, async () => (code = await activate(false)) !== "NO_LEADER");
    if (code !== "NOT_ACTIVE") return `group ${group} has answered "${code}" while node ${old.id} lacks the version`;
    await waitFor(desk, async () => (await activate(true)) === "");
  }
  await waitFor(desk, () => groups.every((group) => old.replica(group)?.state().error?.code === "LOG_NEWER"));
  const reported = new Set(old.failures.splice(0).map(({ code }) => code));
  if ([...reported].join() !== "LOG_NEWER") return `the old release has reported "${[...reported].join()}"`;
  await insist(desk.run, () => admin.kv.get("a", { ...PATIENT, at: old.id }));
  await old.stop();
  await restart(desk, old);
  await waitFor(desk, () => versionsOn(cluster.nodes).every((each) => each === version));
  return undefined;
};
