import { QuorateError } from "@quorate/base";
import type { FullKeyedShape } from "@quorate/keyed";
import type { Caller, MachineDefinition } from "@quorate/machine";
import { initialPositions, positionOf } from "@quorate/ranges";
import { keyedBits, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import { MAIN_GROUP } from "../model/machines-under-test.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import { repeatUntilAnswered } from "./last-calls.ts";
import type { Program } from "./program.ts";
import { settleIfUnknown } from "./settle-request.ts";
import { type Tally, TALLY_MACHINE, type TallyCommand, tallyMachine } from "./tally-machine.ts";

/** The public type of a keyed machine lacks the query for a page. */
type TallyShape = FullKeyedShape<Tally, TallyCommand, Tally, null, Tally>;

const { codecs } = tallyMachine(1) as unknown as MachineDefinition<TallyShape>;
const { command: commandCodec, query: queryCodec } = codecs;

/** The keys that clients use. Half of them belong to group 2 if there are three groups. */
const KEYS = ["room0", "room7", "room14", "room21", "room28", "room35", "room42", "room49"];
/** Longest time after which an alarm of a key rings, in milliseconds. */
const ALARM_MS_MAX = 3000;
/** After this many calls, a client pauses for up to `PAUSE_MS_MAX`, so that groups become idle. */
const CALLS_BETWEEN_PAUSES = 10;
const PAUSE_MS_MAX = 6000;
/** A watch of a key ends after this time, even if it has not shown the last change. */
const WATCH_MS_MAX = 2000;

/** Returns the group that owns a key of the keyed machines. */
function groupOfKey({ config: { groups } }: ModelCluster, key: string): number {
  const position = positionOf(key);
  for (let group = MAIN_GROUP + 1; group < groups; group++)
    if (position < initialPositions(group, groups - MAIN_GROUP).end) return group;
  return groups;
}

/**
 * Returns the caller that the client's routing chooses for a key. The checks expect its requests in the
 * group that owns the key. A group keeps two sessions of a client apart, so the keys use both kinds.
 */
function callerOfKey(world: ModelCluster, client: SimulatedClient, key: string): Caller {
  const options = { endsWithClient: KEYS.indexOf(key) % 4 !== 0 };
  return client.observe(client.groups.callerOf(TALLY_MACHINE, key, options), groupOfKey(world, key));
}

/** Returns a caller that sends everything to one group, whatever the key. */
async function callerOfGroup(client: SimulatedClient, group: number): Promise<Caller> {
  const callers = await client.groups.callersOf(TALLY_MACHINE);
  return client.observe(callers[group - MAIN_GROUP - 1]!, group);
}

/**
 * Calls, reads and watches the keyed machine. Now and then, it sends a command to a group that does not own
 * the key. This group must refuse it.
 */
export const keyedProgram: Program = async (world, client, number) => {
  const randomBits = (count: number, what: number): number =>
    keyedBits(world.seed, Purpose.program, number, count, what);
  for (let count = 1; world.isLoaded; count++) {
    const isPause = count % CALLS_BETWEEN_PAUSES === 0;
    const meanMs = isPause ? PAUSE_MS_MAX / 2 : world.thinkMs;
    await client.sleep(2 * meanMs * keyedFraction(world.seed, Purpose.program, number, count, 1));
    const key = KEYS[randomBits(count, 2) % KEYS.length]!;
    const choice = randomBits(count, 3) % 100;
    const owner = groupOfKey(world, key);
    if (choice < 10) await watch(world, client, owner, key);
    else if (choice < 30) await ask(world, client, owner, key);
    else {
      // Once the cluster is calm, no call may fail.
      const group =
        choice < 35 && world.areFaultsActive
          ? MAIN_GROUP + 1 + (randomBits(count, 4) % (world.config.groups - 1))
          : owner;
      await call(world, client, group, key, commandOf(choice, randomBits(count, 5)));
    }
  }
  const key = KEYS[randomBits(0, 2) % KEYS.length]!;
  const command = commandCodec.encode([key, { kind: "add", amount: 1 }]);
  const add = (): Promise<unknown> => callerOfKey(world, client, key).call(TALLY_MACHINE, command);
  await repeatUntilAnswered(world, client, add, groupOfKey(world, key));
  // Few sessions expire within a short run. The final reads show whether each key has noticed these ends.
  await client.closeGroups();
};

function commandOf(choice: number, bits: number): TallyCommand {
  if (choice < 80) return { kind: "add", amount: bits % 1000 };
  if (choice >= 92) return { kind: "delete" };
  // Two equal deadlines, and one that is usually due by the time they fire.
  const afterMs = [0, 0, 1].slice(0, 1 + (choice % 3)).map((laterMs) => (bits % ALARM_MS_MAX) + laterMs);
  return { kind: "alarm", afterMs };
}

async function call(
  world: ModelCluster,
  client: SimulatedClient,
  group: number,
  key: string,
  command: TallyCommand,
): Promise<void> {
  const what = `${command.kind} of ${key} by client ${client.id}`;
  let caller = callerOfKey(world, client, key);
  try {
    if (group !== groupOfKey(world, key)) caller = await callerOfGroup(client, group);
    await caller.call(TALLY_MACHINE, commandCodec.encode([key, command]));
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    world.failed(client, error, what, group);
    await settleIfUnknown(world, caller, error, what);
  }
}

async function ask(world: ModelCluster, client: SimulatedClient, group: number, key: string): Promise<void> {
  try {
    await callerOfKey(world, client, key).read(TALLY_MACHINE, queryCodec.encode({ kind: "ask", key, query: null }));
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    world.failed(client, error, `read of ${key} by client ${client.id}`, group);
  }
}

/**
 * Watches a key, and changes it once the watch has begun. Each event must show the state at its revision (J6),
 * and in a calm cluster the change must arrive (J4). A node without a replica of the group relays the watch.
 */
async function watch(world: ModelCluster, client: SimulatedClient, group: number, key: string): Promise<void> {
  const { checks } = world.groups[group - MAIN_GROUP]!;
  const caller = callerOfKey(world, client, key);
  const who = `the watch of ${key} by client ${client.id}`;
  const query = queryCodec.encode({ kind: "ask", key, query: null });
  const wasCalm = checks?.calm.isCalm === true;
  const abort = new AbortController();
  const cancelAbort = client.process.clock.after(WATCH_MS_MAX, () => abort.abort());
  let changedAt = 0;
  try {
    for await (const event of caller.watch(TALLY_MACHINE, () => codecs.watch.encode(key), { signal: abort.signal })) {
      const bytes = codecs.answer.encode({ kind: "ask", answer: codecs.event.decode(event.bytes) });
      checks?.queryAnswered(who, TALLY_MACHINE, query, { ...event, bytes });
      changedAt ||= (await caller.call(TALLY_MACHINE, commandCodec.encode([key, { kind: "add", amount: 1 }]))).revision;
      if (event.revision >= changedAt) return world.coverage.hit("change of a key watched");
    }
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    world.failed(client, error, who, group);
  } finally {
    cancelAbort();
  }
  if (wasCalm && checks.calm.isCalm) world.report("J4", `${who} has not shown a change within ${WATCH_MS_MAX} ms`);
}

/** Returns the queries that read all keys of a group. */
export function queriesOfGroup(world: ModelCluster, group: number): readonly Uint8Array[] {
  const keys = KEYS.filter((key) => groupOfKey(world, key) === group);
  const { from, end } = initialPositions(group, world.config.groups - MAIN_GROUP);
  const page = { kind: "page", positions: [[from, end]], prefix: "", limit: KEYS.length, content: "keys" } as const;
  return [
    ...["", ...keys].map((after) => queryCodec.encode({ ...page, after })),
    queryCodec.encode({ ...page, after: "", limit: 1 }),
    ...keys.map((key) => queryCodec.encode({ kind: "ask", key, query: null })),
  ];
}

/** Reads every key of every group. Rejects if a read fails. */
export async function readAllKeys(world: ModelCluster, client: SimulatedClient): Promise<void> {
  for (let group = MAIN_GROUP + 1; group <= world.config.groups; group++) {
    const caller = await callerOfGroup(client, group);
    for (const query of queriesOfGroup(world, group)) await caller.read(TALLY_MACHINE, query);
  }
}
