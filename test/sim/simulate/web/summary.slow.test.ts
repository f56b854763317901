import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { findFailure } from "quorate/sim";

/** Answers with the status in the path, or else not at all. */
function web() {
  createServer(({ url }, reply) => url === "/" || reply.writeHead(Number(url.slice(1))).end()).listen(80);
}

async function request(urls, options) {
  let summary;
  async function client(_q, { sleep }) {
    await sleep(100);
    for (const url of urls) await fetch(`http://${url}`, { signal: AbortSignal.timeout(500) }).catch(() => null);
  }
  const usual = { nodes: 0, seeds: 2, faults: ["wall-jump"], clients: [client], processes: { web, api: web } };
  const { failure } = await findFailure({ ...usual, print: (text) => (summary = text), ...options });
  return { failure, summary };
}

test("the summary counts the replies of each server", async () => {
  const { summary } = await request(["web/404", "web/200", "web/200", "web/", "api/502"]);
  assert.match(summary, /^ {2}Replies of web: 200 × 4, 404 × 2, no reply × 2$/mu);
  assert.match(summary, /^ {2}Replies of api: 502 × 2 \(it never succeeded\)$/mu);
});

test("a simulation without a successful request fails, unless it has no faults", async () => {
  for (const url of ["web/502", "web/401", "web/"]) {
    assert.match((await request([url])).failure?.text, /^U13 .* Replies of web: (?:502|401|no reply) × 2/u);
    assert.equal((await request([url], { faults: [] })).failure, null);
  }
  assert.equal(
    (
      await request(["web/401"], {
        invariants: [
          async () => {
            await fetch("http://web/200");
          },
        ],
      })
    ).failure,
    null,
  );
});

test("the summary names a timer that never came due, but none that has fired or was cleared", async () => {
  function jobs() {
    setInterval(() => {}, 3_600_000);
    setInterval(() => {}, 2_000);
    clearTimeout(setTimeout(() => {}, 60_000));
  }
  const { summary } = await request(["web/200"], { processes: { web, jobs } });
  assert.match(summary, /^ {2}These timers never came due: \S+\.test\.ts\S*:\d+ \(1 h\)$/mu);
});
