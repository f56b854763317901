import { describeBreach, eventually, PATIENT, type PromisedTime } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import { Caller, ledger } from "../overload/caller.ts";
import type { ScenarioRun } from "../scenario.ts";

/** Longer than a session lives. */
const CUT_MS = 12_000;
/** Long enough for a dial to time out, and for the next one. */
const RETURN_MS = 8_000;
const CALL_GAP_MS = 100;
const RELAYED: PromisedTime = { ms: 2_500, promise: "a follower relays the calls after about a second" };

/** Cuts a connected client and a new one off from the leader, and later heals the cut (K16). */
export async function callThroughFollowers(run: ScenarioRun, cluster: VirtualCluster): Promise<void> {
  const { world } = run;
  const random = run.random("only followers");
  const callers = ["connected", "new"].map((kind, id) => new Caller(run, cluster.connect(), id, kind, 0));
  const clients = callers.map(({ client }) => client);
  const callFor = async (ms: number): Promise<void> => {
    for (const endMs = world.nowMs + ms; world.nowMs < endMs; await world.sleep(CALL_GAP_MS))
      for (const caller of callers) caller.begin();
  };
  await callers[0]!.hold();
  await world.sleep(random.below(3_500));
  const leader = await cluster.leader();
  const heal = random.pick([
    () => world.cut(clients, leader),
    () => world.cut(clients, leader, { isOneWay: true }),
    () => world.cut(leader, clients, { isOneWay: true }),
  ])();
  run.spawn(callers[1]!.hold());
  await callFor(CUT_MS);
  heal();
  await callFor(RETURN_MS);
  await eventually(world, "K16", () =>
    callers.some(({ calls }) => calls.some(({ outcome }) => outcome === null)) ? "a call does not end" : "",
  );
  const state = await cluster.connect().machine(ledger).read(null, PATIENT);
  for (const caller of callers) {
    if (caller.loss !== "") run.fail("K16", `${caller.name} has lost ${caller.loss}`);
    for (const [index, call] of caller.calls.entries()) {
      const what = `call ${index} of ${caller.name}`;
      if (call.outcome !== "ok") run.fail("K16", `${what} failed as ${call.outcome}`);
      if (call.endedMs - call.beganMs > RELAYED.ms) run.fail("K16", `${what} is ${describeBreach(RELAYED)}`);
      call.isOrdered = true;
    }
    caller.verify(state);
    const { id } = await cluster.leader();
    if (!caller.client.client.endpoints().some(({ node, state: link }) => node === id && link === "open"))
      run.fail("K16", `${caller.name} has not returned to the leader`);
  }
}
