// The polite client of `bench overload`: `main.ts WORKLOAD ENDPOINT...`. It has a process of its own, so that the busy
// event loop of the generator does not delay it. It answers each message of its parent, which begins or ends a watch.
import { on } from "node:events";
import { countFailures, OpenLoop, percentileMs } from "../open-loop.ts";
import { WORKLOADS } from "../workloads.ts";

const CALLS_PER_SECOND = 5;

export interface PoliteReport {
  readonly hasKeptLock: boolean;
  /** Null if more than 1 % of the calls have failed. */
  readonly p99Ms: number | null;
  readonly failures: Readonly<Record<string, number>>;
}

const [name = "", ...endpoints] = process.argv.slice(2);
const messages = on(process, "message");
process.on("disconnect", () => process.exit());
for (let round = 0; ; round++) {
  await messages.next();
  const client = await WORKLOADS[name]!.connectPolite(endpoints, `polite-${round}`);
  const loop = new OpenLoop(client.call, CALLS_PER_SECOND);
  process.send!("holding");
  await messages.next();
  await loop.stop();
  const p99Ms = percentileMs(loop.samples, 0.99);
  const report: PoliteReport = {
    hasKeptLock: await client.hasKeptLock(),
    p99Ms: Number.isFinite(p99Ms) ? Math.round(p99Ms) : null,
    failures: countFailures(loop.samples),
  };
  await client.close();
  process.send!(report);
}
