import { connect, type Quorate, startTestCluster } from "quorate";
import { Load, pause } from "../packages/cli/src/load.ts";
import { KEYED_VALUES_FILE, keyedValues } from "./keyed-values.ts";
import { median } from "./median.ts";

/** How much one busy group loses through idle ones, and what many busy groups reach together. */
export interface BusyGroups {
  readonly groups: number;
  /** Puts per second. They all go to the main group, so all other groups are idle. */
  readonly putsOneIdleGroup: number;
  readonly putsAllIdleGroups: number;
  /** The second value divided by the first one: the median of all rounds. */
  readonly putsRatio: number;
  /** Calls per second to keys in all groups, in a cluster that has only one. */
  readonly callsOneGroup: number;
  readonly callsAllGroups: number;
  readonly callsRatio: number;
}

/** So many that each of 64 groups is busy: 128 for each. */
const CALLERS = 8_192;
const CONNECTIONS = 8;
const KEYS = 100_000;
const ROUNDS = 5;
/** In the first round, Node compiles the hot code, so its results do not count. */
const WARM_UP_ROUNDS = 1;
/** Load before each measurement. */
const BEFORE_MS = 500;

/** Calls have no time limit, since an election may delay them on a busy machine. */
const NO_LIMIT = { timeoutMs: 0 };

type Call = (client: Quorate, key: string) => Promise<unknown>;

/**
 * Measures two clusters in turn, in several rounds: one with a single group, and one with `groups`.
 * So changes in the speed of the machine affect both.
 */
export async function measureBusyGroups(
  folder: string,
  groups: number,
  valueBytes: number,
  seconds: number,
): Promise<BusyGroups> {
  const machines = [KEYED_VALUES_FILE];
  await using one = await startTestCluster({ folder, groups: 1, machines });
  await using many = await startTestCluster({ folder, groups, machines });
  const value = "x".repeat(valueBytes);
  const connectAll = (endpoints: readonly string[]): readonly Quorate[] =>
    Array.from({ length: CONNECTIONS }, () => connect(endpoints));
  const clients = [connectAll(one.endpoints), connectAll(many.endpoints)] as const;
  const compare = async (call: Call): Promise<readonly [one: number, many: number, ratio: number]> => {
    const rounds: (readonly [one: number, many: number])[] = [];
    for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round++)
      rounds.push([await measureRate(clients[0], call, seconds), await measureRate(clients[1], call, seconds)]);
    const counted = rounds.slice(WARM_UP_ROUNDS);
    return [
      Math.round(median(counted.map(([rate]) => rate))),
      Math.round(median(counted.map(([, rate]) => rate))),
      Math.round(1_000 * median(counted.map(([oneRate, manyRate]) => manyRate / oneRate))) / 1_000,
    ];
  };
  const [putsOneIdleGroup, putsAllIdleGroups, putsRatio] = await compare((client, key) =>
    client.kv.put(key, value, NO_LIMIT),
  );
  const [callsOneGroup, callsAllGroups, callsRatio] = await compare((client, key) =>
    client.keyed(keyedValues).at(key).call(value, NO_LIMIT),
  );
  await Promise.all(clients.flat().map((client) => client.close()));
  return { groups, putsOneIdleGroup, putsAllIdleGroups, putsRatio, callsOneGroup, callsAllGroups, callsRatio };
}

async function measureRate(clients: readonly Quorate[], call: Call, seconds: number): Promise<number> {
  const load = new Load(CALLERS, (caller, index) =>
    call(clients[caller % CONNECTIONS]!, `key-${(caller + index * CALLERS) % KEYS}`),
  );
  await pause(BEFORE_MS);
  const measured = await load.measure(seconds * 1_000);
  await load.stop();
  if (measured.firstError !== null) throw measured.firstError as Error;
  return measured.count / measured.seconds;
}
