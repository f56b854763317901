/** The calls about the cluster: members, status, alarms, health, and logging in. */
import type { Call } from "../call.ts";
import { etcdError, ownError } from "../errors.ts";
import { ENUMS, type Received, type Sent } from "../messages.ts";
import type { NodeFacts, Store } from "../store.ts";

/**
 * Kubernetes asks for progress only from 3.5.13 on, and kubeadm demands 3.5.24. Before you raise it, read etcd's changelog
 * for what clients may then expect.
 */
export const ETCD_VERSION = "3.5.24";
/** The service of the health check that is also served while the store is full. */
export const READ_SERVICE = "linearizable_read";

export async function listMembers(
  { store }: Call,
  { linearizable }: Received<"MembersRequest">,
): Promise<Sent<"MembersResponse">> {
  const { revision } = await store.status(linearizable ? "linearizable" : "session");
  const members = (await describeMembers(store)).map(({ node, url, peerUrl, isLearner }) => ({
    ID: node,
    name: `node-${node}`,
    peerURLs: peerUrl === "" ? [] : [peerUrl],
    clientURLs: url === "" ? [] : [url],
    isLearner,
  }));
  return { header: store.header(revision), members };
}

export async function status({ store }: Call): Promise<Sent<"StatusResponse">> {
  const { revision, bytes, isFull } = await store.status("session");
  const { node, replica } = store.node;
  const lacksSpace = isFull || (await store.node.describeNode(node)).isFull;
  // The last probe may be older than the leader, which may already have taken writes of this client.
  if (store.isLeaderless && replica.state().leader !== 0) await store.probe();
  const state = replica.state();
  const leader = store.isLeaderless ? 0 : state.leader;
  // Clients divide by the size.
  const size = Math.max(1, bytes);
  return {
    header: store.header(revision),
    version: ETCD_VERSION,
    dbSize: size,
    dbSizeInUse: size,
    leader,
    raftIndex: state.chosenTo,
    raftAppliedIndex: state.appliedTo,
    raftTerm: state.ballot,
    errors: [
      ...(leader === 0 ? [etcdError("no leader").message] : []),
      ...(lacksSpace ? [`memberID:${node} alarm:NOSPACE`] : []),
    ],
    isLearner: state.role === "non-voter",
  };
}

export async function listAlarms(
  { store }: Call,
  { action }: Received<"AlarmRequest">,
): Promise<Sent<"AlarmResponse">> {
  if (ENUMS.AlarmAction[action] !== "GET")
    throw ownError("unimplemented", "an alarm begins and ends with its cause. To see that, run: quorate status");
  const { revision, isFull } = await store.status("session");
  const full = (await describeMembers(store)).filter((member) => isFull || member.isFull);
  const alarm = ENUMS.AlarmType.indexOf("NOSPACE");
  return { header: store.header(revision), alarms: full.map(({ node }) => ({ memberID: node, alarm })) };
}

/** Each checkpoint writes the store anew, so there is nothing to do. */
export async function defragment({ store }: Call): Promise<Sent<"HeaderOnly">> {
  return { header: store.header((await store.status("session")).revision) };
}

export async function checkHealth(
  { store }: Call,
  { service }: Received<"HealthRequest">,
): Promise<Sent<"HealthResponse">> {
  const { node } = store;
  const hasSpace = async (): Promise<boolean> =>
    !(await store.status("session")).isFull && !(await node.describeNode(node.node)).isFull;
  const isServing = (await store.probe()) && (service === READ_SERVICE || (await hasSpace()));
  return { status: ENUMS.Health.indexOf(isServing ? "SERVING" : "NOT_SERVING") };
}

/** The password is a token of Quorate, and the name is of no account. */
export async function authenticate(
  { store, sender }: Call,
  { password }: Received<"AuthenticateRequest">,
): Promise<Sent<"AuthenticateResponse">> {
  if (sender.admit === undefined) throw etcdError("authentication is not enabled");
  if (password === "" || sender.admit(password) === null)
    throw etcdError("authentication failed, invalid user ID or password");
  return { header: store.header((await store.status("session")).revision), token: password };
}

function describeMembers(store: Store): Promise<readonly (NodeFacts & { node: number; isLearner: boolean })[]> {
  const { voters, nonVoters } = store.node.replica.state().membership.members;
  const nodes = new Set([...voters, ...nonVoters].map(({ node }) => node));
  return Promise.all(
    [...nodes].map(async (node) => ({
      node,
      isLearner: voters.every((voter) => voter.node !== node),
      ...(await store.node.describeNode(node)),
    })),
  );
}
