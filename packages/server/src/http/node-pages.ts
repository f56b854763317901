import type { Host, Replica } from "@quorate/log";
import type { ReplicaReport } from "@quorate/client";
import { isNodeHost } from "@quorate/net/node";
import { livePages, withCorsAndFrameHeaders } from "../live/live-page.ts";
import { LiveView, type LiveViewOptions } from "../live/live-view.ts";
import type { LogTrace } from "../live/log-trace.ts";
import type { NodeOptions } from "../node-options.ts";
import type { MetricSources } from "../observe/metrics.ts";
import { metricsPage } from "../observe/metrics-page.ts";
import { livenessPage, readinessPage } from "./health.ts";
import { type HttpHandler, type PagesOptions, servePages } from "./pages.ts";

/** What the HTTP pages of a node need. */
export interface NodePagesContext {
  readonly options: Pick<NodeOptions, "http" | "origins">;
  /** The addresses of all nodes. */
  readonly endpoints: ReadonlyMap<number, string>;
  readonly trace: LogTrace;
  /** Returns the host; `null` until the node reads its data folder. */
  readonly host: () => Host | null;
  /** Returns the replica of the main group; `null` while the node starts, and once it stops. */
  readonly replica: () => Replica | null;
  /** Describes why the node does not serve yet. */
  readonly waitsFor: () => string;
  /** Returns why this node cannot serve one of its groups, for example with a stalled disk; empty if it can. */
  readonly groupObstacle: () => string;
  /** Returns whether this node has caught up since its start (see `CatchUp`). */
  readonly hasCaughtUp: () => Promise<boolean>;
  /** Returns whether it cannot catch up, because its program lacks a machine or a version. */
  readonly lacksMachine: () => boolean;
  readonly status: () => ReplicaReport;
  /** Returns the replicas of this node, of all groups. */
  readonly replicas: LiveViewOptions["replicas"];
  readonly ranges: LiveViewOptions["ranges"];
  readonly metrics: () => Omit<MetricSources, "state" | "jobs"> | null;
  readonly mayRead: PagesOptions["mayRead"];
}

/** Returns the handler of all HTTP requests to a node. */
export function createNodePages(context: NodePagesContext): HttpHandler {
  const { options, endpoints, metrics, mayRead } = context;
  const { http, origins = [] } = options;
  const handler = servePages({
    pages: {
      ...livePages(new LiveView(context)),
      "/livez": livenessPage(context),
      "/readyz": readinessPage(context),
      "/metrics": metricsPage(metrics),
    },
    isOwnHost: (host) => isNodeHost(host, [...endpoints.values(), ...origins]),
    mayRead,
    otherwise: http,
  });
  return withCorsAndFrameHeaders(endpoints, origins, handler);
}
