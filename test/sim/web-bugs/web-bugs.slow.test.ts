/**
 * Ten bugs of web services. A model wrote them from public reports, without a look at the simulator. Each `scenario.mjs`
 * credits its report, and `BUG=1` selects the faulty version.
 */
import assert, { AssertionError } from "node:assert/strict";
import { test } from "node:test";
import { type SimulationOptions, findFailure } from "quorate/sim";
import { releaseTest } from "../../abridged.ts";

type Urls = Readonly<Record<string, string>>;

interface Scenario {
  readonly services: Record<string, { file: string; env: Record<string, string>; reliable: boolean }>;
  readonly client: (urls: Urls, index: number, notes: unknown[]) => Promise<void>;
  readonly check: (urls: Urls, notes: unknown[]) => Promise<void>;
}

/** The search begins at `seed`, which only saves time. Those that run in every CI run need different kinds of fault. */
const BUGS = [
  { name: "ack-before-persist", seed: 1, witness: /events did not recover; last reply: \[/u, declare: releaseTest },
  { name: "cached-rejection", seed: 2, witness: /products\/\d+ did not recover/u, declare: releaseTest },
  { name: "double-charge-on-retry", seed: 2, witness: /was charged twice/u, declare: releaseTest },
  { name: "half-open-subscription", seed: 16, witness: /config did not recover; last reply: \{/u, declare: test },
  { name: "late-reply-wrong-user", seed: 2, witness: /got the profile of/u, declare: test },
  { name: "pool-leak-on-abort", seed: 4, witness: /"inUse":[1-4]/u, declare: releaseTest },
  { name: "split-utf8-body", seed: 4, witness: /is corrupt/u, declare: test },
  { name: "stale-cache-fill", seed: 8, witness: /is active after its revocation/u, declare: releaseTest },
  { name: "truncated-response-cached", seed: 2, witness: /is truncated/u, declare: test },
  { name: "unfenced-lease", seed: 17, witness: /acknowledged item .* is lost/u, declare: releaseTest },
];

async function optionsOf(name: string, hasBug: boolean): Promise<SimulationOptions> {
  const url = new URL(`programs/${name}/scenario.mjs`, import.meta.url);
  const { services, client, check } = (await import(url.href)) as Scenario;
  const urls = Object.fromEntries(Object.keys(services).map((host) => [host, `http://${host}:3000`]));
  const common = { PORT: "3000", HOST: undefined, BUG: hasBug ? "1" : "0" };
  const processes = Object.entries(services).map(
    ([host, { file, env, reliable }]) =>
      [host, { entry: new URL(file, url), env: { ...env, ...common }, spared: reliable }] as const,
  );
  let notes: unknown[] = [];
  return {
    nodes: 0,
    shrinkSeconds: 0,
    print: () => undefined,
    processes: Object.fromEntries(processes),
    begin: () => void (notes = []),
    // A client that starts again needs new ids.
    clients: [0, 1].map(
      (index) =>
        (_q, { number }) =>
          client(urls, 2 * number + index, notes),
    ),
    invariants: [() => check(urls, notes).catch(witnessOf)],
  };
}

function witnessOf(error: unknown): string {
  if (error instanceof AssertionError) return error.message;
  throw error;
}

for (const { name, seed, witness, declare } of BUGS) {
  void declare(`the simulator finds the bug ${name}`, async () => {
    const { failure } = await findFailure({ ...(await optionsOf(name, true)), seed, seeds: 100 });
    assert.equal(failure?.invariant, "U1", failure?.text ?? "no failure");
    assert.match(failure.witness, witness);
  });

  releaseTest(`the corrected version of ${name} passes`, async () => {
    const { failure } = await findFailure({ ...(await optionsOf(name, false)), seeds: 20 });
    assert.equal(failure?.text, undefined);
  });
}
