import type { HttpPage } from "../http/pages.ts";
import { MONITORING } from "../security/permission.ts";
import { type Metric, METRICS, type MetricSources, type Sample } from "./metrics.ts";
import { countJobs, countState } from "./state-counter.ts";

const CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Returns the page with all metrics in the text format of Prometheus. */
export function metricsPage(sources: () => Omit<MetricSources, "state" | "jobs"> | null): HttpPage {
  const [counter, jobCounter] = [countState(), countJobs()];
  return {
    permissions: MONITORING,
    async reply() {
      const nodeSources = sources();
      if (nodeSources === null) return { status: 200, type: CONTENT_TYPE, body: "\n" };
      const { replica } = nodeSources;
      const state = replica === null ? null : await counter.read(replica);
      const jobs = replica === null ? null : await jobCounter.read(replica);
      const body = METRICS.map((metric) => formatMetric(metric, metric.read({ ...nodeSources, state, jobs }))).join(
        "\n",
      );
      return { status: 200, type: CONTENT_TYPE, body };
    },
  };
}

export function formatMetric({ name, type, help }: Omit<Metric, "read">, samples: readonly Sample[]): string {
  const lines = samples.map(({ metricName = name, labels, value }) => {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escape(String(text), /[\\\n"]/g)}"`);
    const number = String(value).replace(/^Inf/, "+Inf").replace("Infinity", "Inf");
    return `${metricName}${pairs.length === 0 ? "" : `{${pairs.join(",")}}`} ${number}\n`;
  });
  return `# HELP ${name} ${escape(help, /[\\\n]/g)}\n# TYPE ${name} ${type}\n${lines.join("")}`;
}

function escape(text: string, special: RegExp): string {
  return text.replace(special, (character) => (character === "\n" ? "\\n" : `\\${character}`));
}
