import type { Code, Detail } from "@quorate/base";
import type { Link } from "./link.ts";
import type { Refusals } from "./refusals.ts";
import { withFullStop } from "./with-full-stop.ts";

export const TWO_CLUSTERS_ADVICE =
  "Check the endpoints. If the new cluster is the right one, restart this program. If emptied nodes were started without --join, stop them all, move their data folders aside, and start them with --join.";
const TWO_CLUSTERS = ["The endpoints lead to several clusters with separate data.", TWO_CLUSTERS_ADVICE] as const;

type KnownRefusals = Pick<Refusals, "lastCode" | "reasonOf">;
export const NO_REFUSALS: KnownRefusals = { lastCode: null, reasonOf: () => "" };

/** Explains why requests get no answer. Used in the errors of requests that failed. */
export interface NoAnswerReport {
  /** The most likely cause. Null if a replica is connected and has not refused the last call. */
  readonly code: Code | null;
  /** Whole sentences: which nodes answer, which do not, and what to do. */
  readonly words: string;
  /**
   * Details for programs. `answering` and `silent` list the nodes or endpoints that answer, and those
   * that do not, separated by commas. `refused` is `client` if every node refuses this client. It is
   * absent if a node has only refused a request. `served` is `earlier` if they deny a client that they have served, or
   * if it refuses the cluster that answers in place of its own. `outage` repeats `words` if no connection is open and one
   * has failed, for errors that replace this one, such as those of locks.
   */
  readonly detail: Detail;
}

export const NO_REPORT: NoAnswerReport = { code: null, words: "", detail: {} };

/**
 * Describes the state of the replicas as this client sees them.
 *
 * @param refusals - the refusals of requests to the group that gives no answer.
 * @param configured - the endpoints that the user has given. Another cluster at any other address is no mistake of theirs,
 *   so it counts as no answer.
 * @param clusterRefusal - see `ClusterChoice.refusal`.
 */
export function createReport(
  links: readonly Link[],
  refusals: KnownRefusals,
  configured?: ReadonlySet<string>,
  clusterRefusal: string = "",
): NoAnswerReport {
  const clientRefusal = findClientRefusal(links);
  const open = links.filter((link) => link.isOpen && !(link.isForeign && configured?.has(link.endpoint) === false));
  const isForeign =
    clusterRefusal !== "" || (open.some((link) => link.isForeign) && !open.some((link) => link.isUsable));
  const code = isForeign ? "WRONG_CLUSTER" : (clientRefusal ?? (open.length > 0 ? refusals.lastCode : "NO_REPLICA"));
  const linkStates = links.map((link) => `${formatName(link)}: ${describeState(link, refusals)}`).join("; ");
  const listNames = (answering: boolean): string =>
    links
      .filter((link) => open.includes(link) === answering)
      .map((link) => (link.node === 0 ? link.endpoint : String(link.node)))
      .join(",");
  const [summary, action] = isForeign ? TWO_CLUSTERS : explainCode(code);
  const words =
    clusterRefusal || [summary, withFullStop(linkStates), action].filter((sentence) => sentence !== "").join(" ");
  return {
    code,
    words,
    detail: {
      answering: listNames(true),
      silent: listNames(false),
      ...(clientRefusal === null ? {} : { refused: "client" }),
      ...(isDisconnected(links) ? { outage: words } : {}),
    },
  };
}

/** Returns whether no connection is open, and at least one has failed. */
export function isDisconnected(links: readonly Link[]): boolean {
  return !links.some((link) => link.isOpen) && links.some((link) => link.why !== "");
}

/** Returns why every node refuses this client; null if one does not, or if the reasons differ. */
function findClientRefusal(links: readonly Link[]): Code | null {
  const [refusal = "", ...others] = new Set(links.map((link) => link.clientRefusal));
  return refusal === "" || others.length > 0 ? null : refusal;
}

function explainCode(code: Code | null): readonly [summary: string, action: string] {
  switch (code) {
    case null:
      return ["", ""];
    case "NO_LEADER":
      return ["No leader is known.", "A majority of the nodes must run and reach each other."];
    case "NO_REPLICA":
      return ["No node answers.", "Check the addresses, and that the nodes run."];
    case "DENIED":
    case "WRONG_CLUSTER":
      return ["Every node refuses this client.", "Check the options of the connection."];
    default:
      return ["", "Try again later."];
  }
}

function formatName(link: Link): string {
  return link.node === 0 ? link.endpoint : `node ${link.node} at ${link.endpoint}`;
}

function describeState(link: Link, refusals: KnownRefusals): string {
  const why = link.why || refusals.reasonOf(link);
  if (why !== "") return why;
  if (link.state === "dialling") return "did not answer yet";
  return link.isOpen ? "answers" : "not tried";
}
