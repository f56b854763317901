import type { ReplicaReport } from "@quorate/client";
import { isNodeHost } from "@quorate/net/node";
import { livePages, withCorsAndFrameHeaders } from "../live/live-page.ts";
import { LiveView, type LiveViewOptions } from "../live/live-view.ts";
import type { LogTrace } from "../live/log-trace.ts";
import type { NodeOptions } from "../node-options.ts";
import type { MetricSources } from "../observe/metrics.ts";
import { metricsPage } from "../observe/metrics-page.ts";
import { type HealthContext, livenessPage, readinessPage } from "./health.ts";
import { type HttpHandler, type PagesOptions, servePages } from "./pages.ts";

/** What the HTTP pages of a node need. */
export interface NodePagesContext extends HealthContext {
  readonly options: Pick<NodeOptions, "http" | "origins">;
  /** The addresses of all nodes. */
  readonly endpoints: ReadonlyMap<number, string>;
  readonly trace: LogTrace;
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
