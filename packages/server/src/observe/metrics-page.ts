import type { Metric as PrometheusMetric } from "prom-client";
import type { HttpPage } from "../http/pages.ts";
import { MONITORING } from "../security/permission.ts";
import { METRICS, type MetricSources } from "./metrics.ts";
import { StateCounter } from "./state-counter.ts";

/** Returns the page with all metrics in the text format of Prometheus. */
export function metricsPage(sources: () => Omit<MetricSources, "state"> | null): HttpPage {
  const counter = new StateCounter();
  return {
    permissions: MONITORING,
    async reply() {
      // Load this library only when it is needed. It takes longer to load than the rest of the
      // node, and many nodes never need it.
      const { Registry } = await import("prom-client");
      const registry = new Registry();
      const nodeSources = sources();
      if (nodeSources !== null) {
        const { replica } = nodeSources;
        const counted = replica === null ? null : await counter.read(replica);
        for (const { name, type, help, read } of METRICS) {
          const get = () => Promise.resolve({ name, type, help, values: read({ ...nodeSources, state: counted }) });
          // The cast is safe: the registry uses only the name and the `get` function of a metric.
          registry.registerMetric({ name, get } as unknown as PrometheusMetric);
        }
      }
      return { status: 200, type: registry.contentType, body: await registry.metrics() };
    },
  };
}
