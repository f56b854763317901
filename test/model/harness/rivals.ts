/** Orders of events that chance seldom makes. A command uses them, with `run.rival` as the other process. */
import { machineNameOf, SESSION_MACHINE } from "@quorate/machine";
import type { Packet } from "../../cluster/virtual-cluster.ts";
import type { Caller, Run } from "./run.ts";

/** The rival may wait for something that the caller holds. */
const HOLD_MS = 300;
/** Enough for a request to arrive, or for the participants of a commit to resolve it. */
const SETTLE_MS = 15;
/** Work that takes longer has met a fault, so polling slows down. */
const QUICK_POLLS = 100;
/** A session must outlast an outage. */
const OUTAGE_MS = 500;

/** Runs one of `acts` before each of the first requests that `work` sends. Those that are left run after it. */
export function interleave(run: Run, caller: Caller, work: () => Promise<unknown>, acts: readonly (() => unknown)[]) {
  const { world } = run;
  const isOwn = (packet: Packet): boolean =>
    packet.kind === "request" &&
    packet.from === caller.client &&
    (packet.frame.kind === "call" || packet.frame.kind === "read") &&
    machineNameOf(packet.frame.machine) !== SESSION_MACHINE;
  return caller.shield(async () => {
    // The last gate holds all further requests, so that none overtakes another.
    const gates = acts.map((_, index) =>
      world.hold((packet) => isOwn(packet) && (index === acts.length - 1 || gates[index]!.packets.length === 0)),
    );
    let isDone = false;
    let acting: Promise<unknown> = Promise.resolve();
    const working = work().finally(() => (isDone = true));
    run.spawn(working);
    for (const [index, gate] of gates.entries()) {
      await world.until(() => isDone || gate.packets.length > 0);
      run.spawn((acting = acting.then(acts[index]).then(() => world.sleep(SETTLE_MS))));
      await Promise.race([acting, world.sleep(HOLD_MS)]);
      gate.end();
      await world.sleep(SETTLE_MS);
    }
    await Promise.all([working, acting]);
  });
}

/** Like `interleave`, but `work` runs freely until `hasBegun` returns true. */
export function interleaveFrom(
  run: Run,
  caller: Caller,
  work: () => Promise<unknown>,
  hasBegun: () => Promise<boolean>,
  acts: readonly (() => unknown)[],
) {
  return caller.shield(async () => {
    let isDone = false;
    const working = work().finally(() => (isDone = true));
    run.spawn(working);
    const isDue = async (): Promise<boolean> => isDone || hasBegun();
    for (let polls = 0; !(await isDue()); polls++) if (polls > QUICK_POLLS) await run.world.sleep(SETTLE_MS);
    await interleave(run, caller, () => working, acts);
  });
}

/** Cuts the caller off during `work`, so that its watches miss what happens. */
export function whileCutOff({ world, cluster }: Run, caller: Caller, work: () => Promise<void>): Promise<void> {
  const heal = world.cut(caller.client, cluster.nodes);
  world.resetConnections(caller.client);
  world.time.after(OUTAGE_MS, heal);
  return caller.shield(work).finally(heal);
}
