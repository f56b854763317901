/** Stops a client at a drawn request, while something else happens. */
import { machineNameOf, SESSION_MACHINE } from "@quorate/machine";
import * as fc from "fast-check";
import type { Packet, VirtualClient } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";

/**
 * - `request`: this request and all later ones wait.
 * - `reply`: they arrive, and their replies wait.
 * - `lost reply`: they arrive, and the connection breaks before their replies.
 * - `one request`: later requests overtake this one.
 * - `outage`, `long outage`: like `lost reply`, and the client then reaches no node for a while.
 */
export type Delayed = "request" | "reply" | "lost reply" | "one request" | "outage" | "long outage";

export interface Race<Act = () => unknown> {
  /** So many requests pass first, counted from the previous race. */
  readonly passed: number;
  /** Whether all reads pass, and do not count. Long work has few writes, and each rests on the reads before it. */
  readonly awaitsWrite?: boolean;
  readonly delayed: Delayed;
  readonly act: Act;
}

/** The act may wait for something that the client holds. */
const HOLD_MS = 600;
/** Longer than the attempt to settle a request, and than the default time limit of a call. */
const OUTAGE_MS = { outage: 1_300, "long outage": 10_500 };
/** Background work that sends nothing for this long has ended. */
const QUIET_MS = 100;

export const DELAYED: readonly Delayed[] = ["request", "request", "request", "reply", "reply", "lost reply"];
/** For work that promises to outlast any outage. */
export const WITH_OUTAGES: readonly Delayed[] = [...DELAYED, ...DELAYED, "long outage"];

export function racesOf<Act>(act: fc.Arbitrary<Act>, passedMax: number, maxLength = 3, kinds = DELAYED) {
  const race = (max: number) => fc.record({ passed: fc.nat(max), delayed: fc.constantFrom(...kinds), act });
  // Two conditions mostly have to meet within a few requests.
  const later = fc.array(race(Math.min(passedMax, 2)), { maxLength: maxLength - 1 });
  return fc.tuple(race(passedMax), later).map(([first, others]): Race<Act>[] => [first, ...others]);
}

/** Like `racesOf`, but most races wait for one of the first `writesMax` writes. */
export function racesAtWrites<Act>(
  act: fc.Arbitrary<Act>,
  writesMax: number,
  passedMax: number,
  maxLength: number,
  kinds = DELAYED,
) {
  const atWrites = racesOf(act, writesMax, maxLength, kinds).map((all) =>
    all.map((race) => ({ ...race, awaitsWrite: true })),
  );
  return fc.oneof({ weight: 3, arbitrary: atWrites }, racesOf(act, passedMax, maxLength, kinds));
}

/** Replaces each drawn act by the function that performs it. */
export function bindActs<Act>(races: readonly Race<Act>[], perform: (act: Act) => unknown): Race[] {
  return races.map((race) => ({ ...race, act: () => perform(race.act) }));
}

/** Runs the races during `work`, and those that are left after it. Settles as `work` does, once all acts have ended. */
export async function amid<T>(run: Run, client: VirtualClient, races: readonly Race[], work: () => Promise<T>) {
  const racing = runRaces(run, client, races, () => ended);
  const working = work();
  const ended = Promise.allSettled([working]);
  await racing;
  return working;
}

/** Like `amid`, for the work that `start` causes in the background, such as that of a watch. Acts wait for `start`. */
export async function amidBackground(run: Run, client: VirtualClient, races: readonly Race[], start: () => unknown) {
  const afterStart = races.map((race) => ({ ...race, act: () => started.then(race.act) }));
  const racing = runRaces(run, client, afterStart, async (countRequests) => {
    await started;
    for (let count = -1; count < countRequests();) {
      count = countRequests();
      await run.world.sleep(QUIET_MS);
    }
  });
  const started = Promise.resolve(start());
  await Promise.all([started, racing]);
}

/** It closes the first gate at once, and yields before it calls `untilOver`. */
async function runRaces(
  { world, cluster }: Run,
  client: VirtualClient,
  races: readonly Race[],
  untilOver: (countRequests: () => number) => Promise<unknown>,
): Promise<void> {
  let acting: Promise<unknown> = Promise.resolve();
  for (const { passed, awaitsWrite = false, delayed, act } of races) {
    let [requests, counted] = [0, 0];
    let notice!: () => void;
    const caught = new Promise<void>((resolve) => (notice = resolve));
    const late = new Set<number>();
    const matches = (packet: Packet): boolean => {
      if (packet.kind === "reply") return packet.to === client && "id" in packet.frame && late.has(packet.frame.id);
      if (packet.kind !== "request" || !isOwnRequest(packet, client)) return false;
      requests += 1;
      if (!awaitsWrite || packet.frame.kind === "call") counted += 1;
      if (counted <= passed) return false;
      if (delayed === "request" || delayed === "one request") return delayed === "request" || counted === passed + 1;
      late.add(packet.frame.id);
      return false;
    };
    const breaks = delayed === "lost reply" || delayed in OUTAGE_MS;
    const gate = world[breaks ? "drop" : "hold"]((packet) => matches(packet) && (notice(), true));
    await Promise.resolve();
    await Promise.race([caught, untilOver(() => requests)]);
    acting = acting.then(act);
    await Promise.race([acting, world.sleep(HOLD_MS)]);
    gate.end();
    if (!breaks || gate.packets.length === 0) continue;
    world.resetConnections(client);
    if (delayed in OUTAGE_MS) await world.sleep(OUTAGE_MS[delayed]).then(world.cut(client, cluster.nodes));
  }
  await acting;
}

function isOwnRequest({ from, frame }: Extract<Packet, { kind: "request" }>, client: VirtualClient): boolean {
  const isForMachine = frame.kind === "call" || frame.kind === "read" || frame.kind === "watch";
  return from === client && isForMachine && machineNameOf(frame.machine) !== SESSION_MACHINE;
}
