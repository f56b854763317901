import { setTimeout as delay } from "node:timers/promises";

import type { QuorateError } from "@quorate/base";
import type { Host, Replica } from "@quorate/log";
import { probeRead } from "@quorate/net";
import { NO_PERMISSIONS } from "../security/permission.ts";
import { type HttpPage, plainText } from "./pages.ts";

/** An election does not make a node unready. Probes give up after 1 s by default, so this is less. */
const ELECTION_WAIT_MS = 700;
const PROBE_PAUSE_MS = 25;
/** The first look sets the goal. While clients write, a healthy follower reaches it a moment later. */
const CATCH_UP_WAIT_MS = 200;

/** What the health pages need to know about their node. */
export interface HealthContext {
  /**
   * Returns the host, the part of the node that owns the disk; `null` until the node reads its data
   * folder.
   */
  readonly host: () => Host | null;
  /** Returns the replica; `null` while the node starts, and once it stops. */
  readonly replica: () => Replica | null;
  /** Describes why the node does not serve yet. */
  readonly waitsFor: () => string;
  /** Returns why this node cannot serve one of its groups, for example with a stalled disk; empty if it can. */
  readonly groupObstacle: () => string;
  /** Returns whether this node has caught up since its start (see `CatchUp`). */
  readonly hasCaughtUp: () => Promise<boolean>;
  /** Returns whether it cannot catch up, because its program lacks a machine or a version. */
  readonly lacksMachine: () => boolean;
}

/**
 * Returns the page that says whether this process works. Its status is 200, even while the node
 * waits for other nodes. It is 503 if the node has failed and only a restart can help.
 */
export function livenessPage({ host }: HealthContext): HttpPage {
  return {
    permissions: NO_PERMISSIONS,
    reply() {
      const error = host()?.status().error ?? null;
      return error === null ? plainText(200, "ok") : plainText(503, `failed: ${error.code}. Its log says more`);
    },
  };
}

/**
 * Returns the page that says whether this node can serve clients. Its status is 200 if the node is
 * a member of the main group, knows a leader that a quorum follows, and has applied everything that
 * was chosen before the request. All its replicas of keyed groups must also know a leader, and must
 * have caught up since the start. Otherwise the status is 503, with the reason.
 */
export function readinessPage(context: HealthContext): HttpPage {
  return {
    permissions: NO_PERMISSIONS,
    async reply() {
      const { isReady, reason } = await checkReadiness(context);
      return isReady ? plainText(200, "ok") : plainText(503, `not ready: ${reason}`);
    },
  };
}

/** The answer of `node.ready()` and of `/readyz`. */
export interface Readiness {
  readonly isReady: boolean;
  /** Why the node is not ready; empty if it is. */
  readonly reason: string;
}

export async function checkReadiness(context: HealthContext): Promise<Readiness> {
  const reason = await whyNotReady(context);
  return { isReady: reason === null, reason: reason ?? "" };
}

async function whyNotReady({
  replica,
  waitsFor,
  groupObstacle,
  hasCaughtUp,
  lacksMachine,
}: HealthContext): Promise<string | null> {
  const serving = replica();
  if (serving === null) return waitsFor();
  if (serving.state().role === "removed") return "not a member of the cluster";
  const error = await probeAcrossElection(serving);
  if (error !== null) return error.code === "NO_LEADER" ? "no quorum confirms a leader" : error.code;
  const obstacle = groupObstacle();
  if (obstacle !== "") return obstacle;
  if ((await hasCaughtUp()) || (await delay(CATCH_UP_WAIT_MS).then(hasCaughtUp))) return null;
  return lacksMachine()
    ? "it lacks a state machine or a version that the cluster uses. quorate member wait names it"
    : "some replicas still lack data, or cannot vote";
}

async function probeAcrossElection(replica: Replica): Promise<QuorateError | null> {
  const endMs = performance.now() + ELECTION_WAIT_MS;
  for (;;) {
    const error = await new Promise<QuorateError | null>((resolve) => probeRead(replica, resolve));
    if ((error?.code !== "NO_LEADER" && error?.code !== "NOT_FORMED") || performance.now() >= endMs) return error;
    await delay(PROBE_PAUSE_MS);
  }
}
