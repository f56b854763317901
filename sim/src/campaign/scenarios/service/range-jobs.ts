/** Jobs that split, merge and survey the ranges of a keyspace. */
import { routerOf } from "@quorate/client";
import { createAskNode, listRanges, type OwnedRange, RangeOperator, rangesByMachine } from "@quorate/cluster";
import { RANGE_TOPICS, rangeCodecs } from "@quorate/placement";
import { hasKey, KEYSPACE_MACHINE, overlaps, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { PATIENT } from "../../../world/facts/patience.ts";
import { codeOf, insist } from "../patience.ts";
import { type Desk, type Job, waitFor } from "./desk.ts";
import { TWIN_KEYS, TWIN_KEYSPACE } from "./twins.ts";

const TWIN_PREFIX = tenantPrefix(TWIN_KEYSPACE, "");
const TWIN_RANGE = { machine: KEYSPACE_MACHINE, ...spanOfPrefix(TWIN_PREFIX) };

function operatorOf({ admin }: Desk): RangeOperator {
  return new RangeOperator(admin, { clock: admin.process.clock, ...PATIENT, onProgress: () => undefined });
}

async function readOwned(operator: RangeOperator): Promise<readonly OwnedRange[]> {
  return rangesByMachine(await operator.read(true)).get(KEYSPACE_MACHINE) ?? [];
}

/** A range is not listed while its group has no leader that answers, so this waits until each key has one. */
async function findOwners(desk: Desk, keys: readonly string[]): Promise<readonly OwnedRange[]> {
  let owners: readonly OwnedRange[] = [];
  await waitFor(desk, async () => {
    const owned = await readOwned(operatorOf(desk));
    owners = keys.flatMap((key) => owned.find((range) => hasKey(range, key)) ?? []);
    return owners.length === keys.length;
  });
  return owners;
}

/** Splits the keyspace or merges its ranges, and waits until a new client and the nodes' own views agree. */
async function cutRanges(desk: Desk, change: (operator: RangeOperator) => Promise<unknown>): ReturnType<Job> {
  const { run, cluster } = desk;
  const operator = operatorOf(desk);
  let isDone = false;
  const listWhileMoving = async (): Promise<string | undefined> => {
    for (; !isDone; await run.world.sleep(20)) {
      const listed = listRanges(await insist(run, () => operator.read()));
      const twice = listed.find((one) =>
        listed.some((other) => other !== one && other.machine === one.machine && overlaps(one, other)),
      );
      if (twice !== undefined) return `the list has keys of group ${twice.group} twice`;
    }
    return undefined;
  };
  const [problem] = await Promise.all([
    listWhileMoving(),
    insist(run, () => change(operator)).finally(() => (isDone = true)),
  ]);
  const key = TWIN_PREFIX + TWIN_KEYS.at(-1)!;
  const show = (ranges: readonly { readonly end: string; readonly group: number }[]): string =>
    JSON.stringify(ranges.map(({ end, group }) => JSON.stringify([end, group])).sort());
  await waitFor(desk, async () => {
    const owned = await readOwned(operator);
    const live = (await Promise.all(cluster.nodes.map(({ assembled }) => assembled.ranges.live()))).flatMap((view) =>
      view.owned.filter(({ machine }) => machine === KEYSPACE_MACHINE),
    );
    const newcomer = cluster.connect();
    const { group } = await routerOf(newcomer.client).locate(KEYSPACE_MACHINE, key, PATIENT);
    await newcomer.close();
    return group === owned.find((range) => hasKey(range, key))?.group && show(live) === show(owned);
  });
  return problem;
}

export const split: Job = (desk) =>
  cutRanges(desk, (operator) => operator.split(TWIN_RANGE, TWIN_PREFIX + desk.random.pick(TWIN_KEYS.slice(1))));

export const merge: Job = async (desk) => {
  const operator = operatorOf(desk);
  const codes = [
    await codeOf(operator.merge(TWIN_RANGE, `${TWIN_PREFIX}no bound`)),
    await codeOf(operator.merge({ ...TWIN_RANGE, machine: "unknown" })),
    await codeOf(operator.allowMoves("unknown")),
  ].join();
  if (codes !== "BAD_OPTION,UNKNOWN_MACHINE,UNKNOWN_MACHINE") return `impossible orders got ${codes}`;
  return cutRanges(desk, () => operator.merge(TWIN_RANGE));
};

/** A survey of the load must find the one key that is written, and a split without a place must divide the keys. */
export const surveyLoad: Job = async (desk) => {
  const { run, admin, random } = desk;
  const name = `busy ${random.below(2 ** 30)}`;
  const [keyspace, prefix] = [admin.keyspace(name), tenantPrefix(name, "")];
  const tenant = { machine: KEYSPACE_MACHINE, ...spanOfPrefix(prefix) };
  const operator = operatorOf(desk);
  const keys = ["a", "b", "c", "d"];
  for (const key of keys) await insist(run, () => keyspace.put(key, key, PATIENT));
  const hotKey = random.pick(keys);
  const { group, leader } = (await findOwners(desk, [prefix + hotKey]))[0]!;
  const request = rangeCodecs.survey.encode({ ...tenant, group, by: "load" });
  let answer: Uint8Array | undefined;
  run.spawn(createAskNode(admin.client)(leader, RANGE_TOPICS.survey, request).then((bytes) => (answer = bytes)));
  for (; answer === undefined; await run.world.sleep(50)) await insist(run, () => keyspace.put(hotKey, "", PATIENT));
  const found = rangeCodecs.segments.decode(answer).map(({ from }) => from.slice(prefix.length));
  if (found.some((key) => key !== hotKey)) return `only ${hotKey} is written, but the survey has ${found.join()}`;
  const problem = await cutRanges(desk, () => operator.split(tenant));
  const paths = keys.map((key) => prefix + key);
  const groups = new Set((await findOwners(desk, paths)).map((range) => range.group));
  return groups.size === 2 ? problem : `after a split in the middle, ${groups.size} groups have the keys`;
};
