import { nameNodes } from "@quorate/base";
import { describeObstacles, forecastMainGroup } from "@quorate/placement";
import { parseNodeIds } from "@quorate/sdk";

/** The answer of one node to a status request. */
export interface NodeAnswer {
  readonly endpoint: string;
  readonly node?: number;
  readonly state?: string;
  /** Why the node did not answer; missing if it did. */
  readonly why?: string;
  readonly role?: string;
  readonly voters?: string;
  readonly vote?: string;
  readonly applied?: number;
  readonly missing?: string;
  readonly [field: string]: string | number | undefined;
}

/** Whether the node answers, but has stopped serving. `error` is that of its replica of the main group. */
export function hasFailed({ state, error = "" }: NodeAnswer): boolean {
  return state === "failed" || error !== "";
}

/**
 * Explains why no node leads. Returns "" if a node leads.
 *
 * @param answers - one for each address that was asked. If no node answered there, `why` says the
 * reason, and `node` is set only if it is known which node has this address.
 */
export function explainMissingLeader(answers: readonly NodeAnswer[]): string {
  const reachedNodes = answers.filter(({ why }) => why === undefined);
  if (reachedNodes.some(({ role }) => role === "leader")) return "";
  const { voters, members, needed, canElect } = forecastFrom(answers);
  const respondingVoters = voters.filter((voter) => members.some(({ node }) => node === voter));
  if (voters.length === 0) {
    const awaited = [...new Set(reachedNodes.flatMap(({ missing = "" }) => missing.split(" ")))].filter(
      (node) => node !== "",
    );
    return awaited.length === 0
      ? "no leader: the nodes are starting"
      : `no leader: the cluster is new, and waits for ${nameNodes(awaited.sort())}`;
  }
  const respondingVotersText = `no leader: ${respondingVoters.length} of ${voters.length} voters ${respondingVoters.length === 1 ? "answers" : "answer"}`;
  if (canElect) return `${respondingVotersText}, so an election is in progress. Try again in a moment`;
  if (respondingVoters.length >= needed) {
    const stalled = describeObstacles(members.filter(({ obstacle }) => obstacle === "disk-stalled"));
    return `${respondingVotersText}, but ${stalled.join(", and ") || "too few of them reach each other"}`;
  }
  // At these addresses, no node has ever answered, so it is unknown which nodes have them. They
  // probably belong to voters that do not answer and whose addresses are unknown. So the message
  // shows one of these addresses for each such voter.
  const silentEndpoints = answers.filter(({ node, why }) => node === undefined && why !== undefined);
  const silentVoterTexts = voters
    .filter((voter) => !respondingVoters.includes(voter))
    .map((voter) => {
      const answer = answers.find(({ node }) => node === voter);
      if (answer !== undefined)
        return `node ${voter} at ${answer.endpoint}: ${answer.why ?? (hasFailed(answer) ? "it has failed" : "it lost its vote")}`;
      const other = silentEndpoints.shift();
      return other === undefined ? `node ${voter}: its address is not known` : `${other.endpoint}: ${other.why}`;
    });
  return `${respondingVotersText}, ${needed} are needed; ${silentVoterTexts.join("; ")}`;
}

/**
 * Says which nodes have lost their vote in the main group, and what to do. It advises a replacement only while the
 * other voters are a quorum with a leader. Otherwise a damaged folder may hold the last copy of a write.
 */
export function explainLostVotes(answers: readonly NodeAnswer[]): readonly string[] {
  const lost = [...new Set(answers.filter(({ vote }) => vote === "lost").map(({ node }) => node!))];
  if (lost.length === 0) return [];
  const { voters, needed, canElect } = forecastFrom(answers);
  if (canElect && explainMissingLeader(answers) === "") {
    // The answers do not show whether each keyed group has a quorum, so the text states that condition.
    return lost.map(
      (node) =>
        `node ${node} has lost its vote in the main group, so one more failure may stop all writes. ` +
        `It regains the vote once all other voters run. If it does not, and each group has a leader (quorate group list), ` +
        `stop it, move its data folder aside, start it with --join, and run: quorate member replace ${node}`,
    );
  }
  // A node regains its vote only from a leader, which the other voters must elect without it.
  const areEnoughLeft = voters.filter((voter) => !lost.includes(voter)).length >= needed;
  const next = areEnoughLeft
    ? "Start the voters that are down. If too many are lost for good, follow"
    : "Too few voters are left to elect a leader. To save the data, follow";
  return [
    `${nameNodes(lost)} ${lost.length === 1 ? "has lost its vote" : "have lost their votes"} in the main group. ` +
      `Keep all data folders, even damaged ones: they may hold the last copy of a write. ${next} "Lost quorum" in docs/operating/cluster.md`,
  ];
}

/** Says which nodes run without being members, and what to do. They answer calls, so nothing else shows it. */
export function explainNonMembers(answers: readonly NodeAnswer[]): readonly string[] {
  const { voters, canElect } = forecastFrom(answers);
  const adviceFor = (node: number): string => {
    if (!canElect)
      return 'Adding it needs a quorum, so keep all data folders, and start the voters that are down. If too many disks are lost, follow "Lost quorum" in docs/operating/cluster.md';
    if (voters.includes(node))
      return `Its vote belongs to an earlier disk. Before you stop another node, run: quorate member replace ${node}`;
    return `If it was removed, stop it. To make it a voter, run: quorate member add ${node}. For a spare or standby node: quorate node add ${node}`;
  };
  const outsiders = new Set(answers.filter(({ role }) => role === "removed").map(({ node }) => node!));
  return [...outsiders].map(
    (node) => `node ${node} runs, but is not a member, so it does not count as a copy. ${adviceFor(node)}`,
  );
}

/** Returns the voters that the most up-to-date node knows, and what they can do. */
function forecastFrom(answers: readonly NodeAnswer[]) {
  const reachedNodes = answers.filter(({ why }) => why === undefined);
  const [latest] = reachedNodes
    .filter(({ voters = "" }) => voters !== "")
    .sort((one, other) => (other.applied ?? 0) - (one.applied ?? 0));
  const voters = parseNodeIds(latest?.voters);
  return { voters, ...forecastMainGroup(voters, reachedNodes) };
}
