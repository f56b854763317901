import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { type LoadTools, type SimulationOptions, findFailure } from "quorate/sim";
import type { Trace } from "../../../../sim/src/search/trace/trace.ts";

function payments(): void {
  const charges: unknown[] = [];
  createServer(({ method, url }, response) => {
    if (method === "POST") charges.push(url);
    response.end(method === "GET" ? charges.find((each, index) => charges.indexOf(each) < index) : "");
  }).listen(80);
}

const payAt =
  (origin: string) =>
  async ({ isLoaded, sleep, signal }: LoadTools): Promise<void> => {
    for (let order = 1; isLoaded(); await sleep(200))
      if (await fetch(`${origin}/charge/order${order}`, { method: "POST", signal }).catch(() => null)) order++;
  };

const SHOP: SimulationOptions = {
  nodes: 0,
  seeds: 50,
  faults: ["loss", "slow-link"],
  processes: { "web 1": payAt("http://payments"), payments: { main: payments, spared: true } },
  invariants: [async () => (await (await fetch("http://payments/twice")).text()) || null],
  print: () => undefined,
};

test("a lost reply shrinks to one fault, shows in the report and the picture, and replays", async () => {
  const failure = (await findFailure(SHOP)).failure!;
  assert.equal(failure.faults.length, 1, failure.text);
  assert.match(failure.text, /web 1 → payments: POST \/charge\/order\d+, 200, reply lost\n/u);
  assert.doesNotMatch(failure.text, /chunks|HTTP\/1/u);
  const { events } = (failure as unknown as { trace: Trace }).trace;
  assert.ok(events.some(({ kind, text }) => kind === "arrive" && text.startsWith("from web 1: POST /charge")));
  assert.ok(events.some(({ kind, text }) => kind === "lost" && text === "lost on the way to web 1: 200"));
  const replayed = await findFailure({
    ...SHOP,
    replay: JSON.parse(JSON.stringify(failure.replay)) as typeof failure.replay,
  });
  assert.equal(replayed.failure?.text, failure.text);
});

test("a report shows only both ends of a poll", async () => {
  const poll = async (): Promise<string> => {
    for (let count = 0; count < 30; count++) await (await fetch("http://payments/status")).text();
    return "it never changes";
  };
  const { failure } = await findFailure({ ...SHOP, faults: [], seconds: 1, invariants: [poll] });
  assert.deepEqual(failure?.text.match(/GET.*/gu), [
    "GET /status, 200",
    "GET /status, 200",
    "GET /status, 200 (the last of 30 in a row)",
  ]);
});

test("a simulation fails if all connections of its load are refused", async () => {
  const processes = { ...SHOP.processes, "web 1": payAt("http://payments:81") };
  const { failure } = await findFailure({ ...SHOP, seeds: 2, processes });
  assert.equal(failure?.invariant, "U13");
  assert.match(failure.witness, /payments:81 \(it listens at \[::\]:80\)/u);
});

test("the summary names a port that has refused all connections", async () => {
  let summary = "";
  const processes = { ...SHOP.processes, "web 2": payAt("http://payments:81") };
  await findFailure({ ...SHOP, seeds: 1, faults: [], processes, print: (text) => (summary = text) });
  assert.match(summary, /refused all connections: payments:81 [^,]*$/mu);
});
