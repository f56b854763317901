import { showDuration } from "@quorate/base";
import { createNodeClock } from "@quorate/log/node";
import type { Quorate } from "@quorate/sdk";
import { type Availability, AvailabilityMeter, countGroups, ninesOf, type Outage } from "./availability.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../../shared/output.ts";

/** Runs `quorate bench --availability`. Ctrl-C ends it early, with the result so far. */
export async function benchAvailability(durationMs: number, options: CommonOptions): Promise<void> {
  const result = await withCluster(options, (quorate) => measure(quorate, durationMs, options));
  const { calls, down, groups, outages } = result;
  // Without a down call, the measurement shows only that there are at least this many.
  const nines = ninesOf(Math.max(1, down) / calls);
  if (options.json) return printJson({ ...result, availability: 1 - down / calls, nines });
  if (outages.length > 0) {
    printTable(
      ["outage began", "lasted", "calls", "groups", "why"],
      outages.map((outage) => [
        new Date(outage.beganMs).toISOString(),
        showDuration(outage.durationMs),
        outage.calls,
        `${outage.groups.length} of ${groups}`,
        outage.error || "slow",
      ]),
    );
    print("");
  }
  for (const line of describeAvailability(result, nines)) print(line);
}

async function measure(
  quorate: Quorate,
  durationMs: number,
  options: CommonOptions,
): Promise<Availability & { readonly groups: number }> {
  const groups = await countGroups(quorate, timeoutOf(options));
  const clock = createNodeClock();
  const tell = (line: string): void => (options.json ? undefined : printMessage(line));
  tell(`measuring for ${showDuration(durationMs)}; press Ctrl-C for the result so far`);
  const onOutageEnded = (outage: Outage): void =>
    tell(`an outage of ${showDuration(outage.durationMs)} began at ${new Date(outage.beganMs).toISOString()}`);
  const meter = new AvailabilityMeter({ quorate, clock, groups, onOutageEnded });
  await new Promise<void>((resolve) => {
    const end = (): void => {
      cancel();
      process.off("SIGINT", end).off("SIGTERM", end);
      resolve();
    };
    const cancel = clock.after(durationMs, end);
    process.on("SIGINT", end).on("SIGTERM", end);
  });
  return { groups, ...(await meter.stop()) };
}

function describeAvailability({ calls, down, skipped, slowestMs }: Availability, nines: number): readonly string[] {
  const percent = (Math.floor((1 - down / calls) * 1e7) / 1e5).toString();
  return [
    down === 0
      ? `None of ${calls} calls was down. So many calls can show at most ${nines} nines.`
      : `${down} of ${calls} calls were down: ${percent} % availability, or ${nines} nines.`,
    `The slowest call took ${slowestMs} ms.`,
    ...(skipped > 0 ? [`${skipped} calls were not sent, because this process stood still.`] : []),
  ];
}
