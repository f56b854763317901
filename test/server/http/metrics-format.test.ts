import assert from "node:assert/strict";
import { test } from "node:test";

import { formatMetric } from "../../../packages/server/src/observe/metrics-page.ts";

test("metrics follow the text format of Prometheus, whatever their labels and values", () => {
  const text = formatMetric({ name: "m", type: "gauge", help: 'a\\b\n"c"' }, [
    { labels: {}, value: 1.5 },
    { labels: { machine: 'a"} 1\nb\\', group: 2 }, value: Infinity },
    { labels: {}, value: -Infinity, metricName: "m_sum" },
  ]);
  const expected = String.raw`# HELP m a\\b\n"c"
# TYPE m gauge
m 1.5
m{machine="a\"} 1\nb\\",group="2"} +Inf
m_sum -Inf
`;
  assert.equal(text, expected);
});
