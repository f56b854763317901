import { shapeLinks } from "@quorate/net/node";
import { registers } from "@quorate/sdk";
import { connect } from "@quorate/server/connect";
import { atMost, type Figure, type FigureOptions } from "./figure.ts";
import { LocalSites, medianMs } from "./local-sites.ts";

/** Measures registers in three distant stores, before and after one of them has fallen silent. */
export async function measureRegisters({ folder, rttMs, calls }: FigureOptions): Promise<readonly Figure[]> {
  const start = (sites: string): Promise<LocalSites> => LocalSites.start({ folder, sites, groups: 0 });
  await using east = await start("east");
  await using west = await start("west");
  await using north = await start("north");
  const endpoints = [east, west, north].map(({ processes }) => processes.endpoints[0]!);
  shapeLinks(Object.fromEntries(endpoints.map((endpoint) => [new URL(endpoint).host, { rttMs, isCut: false }])));
  const stores = endpoints.map((endpoint) => connect(endpoint));
  try {
    const carts = registers({ name: "carts", stores });
    await carts.repair();
    await carts.put("key", "value");
    const measure = async (when: string): Promise<readonly Figure[]> => [
      atMost(
        `registers: put${when}, in RTTs`,
        rttMs,
        (await medianMs(calls, () => carts.put("key", "value"))) / rttMs,
        2.3,
      ),
      atMost(`registers: get${when}, in RTTs`, rttMs, (await medianMs(calls, () => carts.get("key"))) / rttMs, 1.2),
    ];
    const whole = await measure("");
    east.act("freeze", 1);
    const firstMs = await medianMs(1, () => carts.put("key", "value"));
    const degraded = await measure(" with a silent store");
    east.act("resume", 1);
    return [
      ...whole,
      atMost("registers: the put during which a store falls silent, in RTTs", rttMs, firstMs / rttMs, 2.3),
      ...degraded,
    ];
  } finally {
    await Promise.all(stores.map((store) => store.close()));
    shapeLinks({});
  }
}
