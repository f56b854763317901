import { table, typed } from "@quorate/app";
import type { CallOptions } from "@quorate/machine";
import { TABLE_KEYSPACES, type TableHandle } from "@quorate/sdk";
import type { VirtualClient } from "../../world/virtual-world.ts";
import type { Random } from "../random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { keyTarget, PATIENT, succeeds, type Workload, type WorkloadKind } from "./workload.ts";

interface Item {
  readonly id: number;
  readonly color: string;
  readonly size?: number;
}

type Items = Pick<TableHandle<Item, number, "color" | "size">, "list" | "find" | "count">;

const COLORS = ["red", "re", "blue"];
const SIZES = [-1, 0, 2.5];
const IDS = 8;
const TENANT = "t";
const definition = { name: "items", record: typed<Item>(), key: "id" } as const;
const oldRelease = table({ ...definition, indexes: ["color"] });
const newRelease = table({ ...definition, indexes: ["color", ["size", "color"]] });

/** Clients of two releases change one table. The newer ones build an index that the older ones do not know. */
export const tables: WorkloadKind = {
  machines: [],
  steps: ["call", "call", "reserve", "decide", "resolve", "claim"],
  events: ["index built under load"],
  create: createTables,
};

function createTables(run: ScenarioRun): Workload {
  const drawItem = (random: Random, id: number): Item => {
    const size = random.pick([...SIZES, undefined]);
    return { id, color: random.pick(COLORS), ...(size === undefined ? {} : { size }) };
  };
  /** The reads of a run of `transact` agree only if it commits, so the comparison comes after that. */
  const audit = async (
    client: VirtualClient,
    random: Random,
    options: CallOptions,
    hasSizes: boolean,
  ): Promise<void> => {
    const [written, deleted] = [drawItem(random, random.below(IDS)), random.below(2 * IDS)];
    const problem = await client.transact(async (tx) => {
      const items = tx.table(newRelease).at(TENANT);
      items.put(written);
      items.delete(deleted);
      return hasSizes
        ? findDifference(items, "size", random.pick(SIZES))
        : findDifference(items, "color", random.pick(COLORS));
    }, options);
    if (problem !== "") run.fail("U7", problem);
  };
  const check = async (client: VirtualClient): Promise<void> => {
    const items = client.table(newRelease).at(TENANT, PATIENT);
    const problems = [];
    for (const size of SIZES) problems.push(await findDifference(items, "size", size));
    for (const color of COLORS) problems.push(await findDifference(items, "color", color));
    if (problems.join("") !== "") run.fail("U7", problems.join(" "));
  };
  let isBuilt = false;
  return {
    targets: ["index/1/sre", "index/2/", "record/"].map((key) =>
      keyTarget(key, TABLE_KEYSPACES + definition.name, TENANT),
    ),
    prepare: (client) =>
      client.transact((tx) => {
        const random = run.random("items");
        for (let id = 0; id < IDS; id++) tx.table(oldRelease).at(TENANT).put(drawItem(random, id));
      }, PATIENT),
    async step(client, random, options) {
      const items = client.table(oldRelease).at(TENANT, options);
      const [choice, id] = [random.below(8), random.below(IDS)];
      if (choice < 4) return succeeds(() => items.put(drawItem(random, id)));
      if (choice < 5) return succeeds(() => items.delete(id));
      if (choice < 7 || isBuilt) return succeeds(() => audit(client, random, options, isBuilt));
      // An index that the dense phase has built would meet no fault.
      if (!run.world.areFaultsActive && run.random("early index").below(4) > 0) return succeeds(() => items.get(id));
      if (!(await succeeds(() => client.table(newRelease).at(TENANT, options).count("size", 0)))) return false;
      run.hit("index built under load");
      return (isBuilt = true);
    },
    verify: check,
    verifyCopy: (client, { wholeAtMs }) => (wholeAtMs === null ? Promise.resolve() : check(client)),
  };
}

/** Compares an index with the records. Returns an empty text if they agree. */
async function findDifference(items: Items, field: "color" | "size", value: string | number): Promise<string> {
  const readAll = async (read: (after: string) => ReturnType<Items["list"]>, after: string = ""): Promise<Item[]> => {
    const { records, next } = await read(after);
    return next === "" ? records : [...records, ...(await readAll(read, next))];
  };
  const all = await readAll((after) => items.list({ after, limit: 5 }));
  const expected = all.filter((item) => item[field] === value);
  expected.sort((one, other) => (one.color === other.color ? one.id - other.id : one.color < other.color ? -1 : 1));
  const found = await readAll((after) => items.find(field, value, { after, limit: 2 }));
  const count = await items.count(field, value);
  if (JSON.stringify(found) === JSON.stringify(expected) && count === expected.length) return "";
  return `${field} ${value} counts ${count} and finds ${JSON.stringify(found)}, but the records are ${JSON.stringify(all)}.`;
}
