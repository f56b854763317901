import { nameNodes } from "@quorate/base";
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

/**
 * Explains why no node leads. Returns "" if a node leads.
 *
 * @param answers - one for each address that was asked. If no node answered there, `why` says the
 * reason, and `node` is set only if it is known which node has this address.
 */
export function explainMissingLeader(answers: readonly NodeAnswer[]): string {
  const reachedNodes = answers.filter(({ why }) => why === undefined);
  if (reachedNodes.some(({ role }) => role === "leader")) return "";
  // A leader that only its peers can reach, and that is too old to send its status through them.
  const isNamedLeader = (node?: number): boolean => reachedNodes.some(({ leader }) => leader === node);
  if (answers.some(({ node, state }) => state === "running" && isNamedLeader(node))) return "";
  const [latest] = reachedNodes
    .filter(({ voters = "" }) => voters !== "")
    .sort((one, silentEndpoint) => (silentEndpoint.applied ?? 0) - (one.applied ?? 0));
  if (latest === undefined) {
    const awaited = [...new Set(reachedNodes.flatMap(({ missing = "" }) => missing.split(" ")))].filter(
      (node) => node !== "",
    );
    return awaited.length === 0
      ? "no leader: the nodes are starting"
      : `no leader: the cluster is new, and waits for ${nameNodes(awaited.sort())}`;
  }
  const voters = parseNodeIds(latest.voters);
  const respondingVoters = voters.filter((voter) =>
    reachedNodes.some(({ node, vote }) => node === voter && vote !== "lost"),
  );
  const needed = Math.floor(voters.length / 2) + 1;
  const respondingVotersText = `no leader: ${respondingVoters.length} of ${voters.length} voters ${respondingVoters.length === 1 ? "answers" : "answer"}`;
  if (respondingVoters.length >= needed)
    return `${respondingVotersText}, so an election is in progress. Try again in a moment`;
  // At these addresses, no node has ever answered, so it is unknown which nodes have them. They
  // probably belong to voters that do not answer and whose addresses are unknown. So the message
  // shows one of these addresses for each such voter.
  const silentEndpoints = answers.filter(({ node, why }) => node === undefined && why !== undefined);
  const silentVoterTexts = voters
    .filter((voter) => !respondingVoters.includes(voter))
    .map((voter) => {
      const answer = answers.find(({ node }) => node === voter);
      if (answer !== undefined) return `node ${voter} at ${answer.endpoint}: ${answer.why ?? "it lost its vote"}`;
      const other = silentEndpoints.shift();
      return other === undefined ? `node ${voter}: its address is not known` : `${other.endpoint}: ${other.why}`;
    });
  return `${respondingVotersText}, ${needed} are needed; ${silentVoterTexts.join("; ")}`;
}
