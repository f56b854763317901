/**
 * How a typed client learns that its caller has given up its cluster for another one, as after a restore. The revisions
 * of the two are unrelated. The keys are symbols, because none of this is for users.
 */
import { QuorateError } from "@quorate/base";
import type { Caller, WatchCallOptions } from "./caller.ts";

/** A restore changes the id. It also changes the name, unless the new cluster replaces a lost one. A failover keeps both. */
export interface ClusterIdentity {
  readonly id: number;
  readonly name: string;
}

/** The clusters that the caller of one group has used. */
export interface Lineage {
  readonly presentCluster?: () => ClusterIdentity | null;
  /** How often the caller has changed clusters. Two revisions can be compared only if this has not changed between them. */
  readonly replacements: number;
  /** Whether a revision of unknown origin may be one of an earlier cluster, and is not known to be one of the present. */
  isFormerRevision(revision: number): boolean;
}

/** The key under which a caller offers its {@link Lineage}. */
export const LINEAGE: unique symbol = Symbol.for("quorate.lineage");

/** An option of `Caller.watch`: if the cluster is replaced, the watch ends with {@link clusterReplacedError}. */
export const ENDS_WITH_CLUSTER: unique symbol = Symbol.for("quorate.endsWithCluster");

export interface InternalWatchOptions extends WatchCallOptions {
  readonly [ENDS_WITH_CLUSTER]?: boolean;
}

const ONE_CLUSTER: Lineage = { replacements: 0, isFormerRevision: () => false };

/** A caller that a user has made by hand has no lineage, and counts as staying in one cluster. */
export function lineageOf(caller: Caller): Lineage {
  return (caller as { readonly [LINEAGE]?: Lineage })[LINEAGE] ?? ONE_CLUSTER;
}

/** Returns null before a node has answered, and for a connection that a user has made by hand. */
export function clusterOf(caller: Caller | undefined): ClusterIdentity | null {
  return caller === undefined ? null : (lineageOf(caller).presentCluster?.() ?? null);
}

export function endingWithCluster(options: WatchCallOptions): InternalWatchOptions {
  return { ...options, [ENDS_WITH_CLUSTER]: true };
}

/** @param what - the subject of the message. */
export function clusterReplacedError(what: string): QuorateError {
  const message = `${what} has ended, because the cluster was replaced. Read the state again.`;
  return new QuorateError("COMPACTED", message, { outcome: "not-applied", detail: { subject: "cluster" } });
}

export function isClusterReplaced(error: unknown): boolean {
  return error instanceof QuorateError && error.code === "COMPACTED" && error.detail["subject"] === "cluster";
}
