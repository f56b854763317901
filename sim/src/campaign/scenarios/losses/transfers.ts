import type { LossReport } from "@quorate/cluster";
import { operation } from "@quorate/kv";
import { type GroupWrites, keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { type CallOptions, fromReducer } from "@quorate/machine";
import { hasKey } from "@quorate/ranges";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import {
  drawNames,
  keyTarget,
  type NamedStep,
  ORDERS,
  roomTarget,
  sample,
  succeeds,
  type Target,
  type Workload,
} from "../workloads/workload.ts";
import type { ScenarioRun } from "../scenario.ts";

interface Entry {
  readonly id: string;
  /** The room that gets the id as an effect. The log `FEED` then gets it too. */
  readonly tell?: string;
}

/** Each room is a list of ids. */
export const books: KeyedMachineDefinition<readonly string[], Entry, null> = keyed(
  fromReducer<readonly string[], Entry, null>({
    name: "books",
    version: 1,
    effects: true,
    initial: [],
    apply(ids, { id, tell }, _at, room) {
      if (tell !== undefined) {
        room.send("books", tell, { id });
        room.append(FEED, id);
      }
      return [[...ids, id], null];
    },
  }),
);

const FEED = "feed";
const SHELVES = ["a", "m", "z"];
const OLD = "old";

/** What the cluster has: the ids in each room, and the keys of the keyspace. */
interface Contents {
  readonly rooms: ReadonlyMap<string, readonly string[]>;
  readonly keys: ReadonlySet<string>;
}

/** Each transfer leaves its id in two rooms and in a key of its own, so it shows which of its parts were applied. */
export class Transfers implements Omit<Workload, "verify"> {
  readonly targets: readonly Target[];
  readonly namedStep: NamedStep = ["losses", (...call) => this.step(...call)];
  readonly #run: ScenarioRun;
  readonly #rooms: readonly string[];
  /** Gets the effects of the first room. */
  readonly #inbox: string;
  readonly #tried: { readonly id: string; readonly rooms: readonly string[]; readonly key: string }[] = [];

  constructor(run: ScenarioRun) {
    const names = drawNames(run.random("rooms"), 9);
    this.#run = run;
    this.#rooms = names.slice(1);
    this.#inbox = names[0]!;
    this.targets = [...names.map((name) => roomTarget(books.name, name)), ...SHELVES.map((shelf) => keyTarget(shelf))];
  }

  async prepare(client: VirtualClient): Promise<void> {
    await Promise.all([
      ...this.#rooms.map((room) => client.keyed(books).at(room).call({ id: OLD }, PATIENT)),
      ...SHELVES.map((shelf) => client.keyspace(ORDERS).put(shelf, OLD, PATIENT)),
    ]);
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const id = `t${this.#tried.length}`;
    const [rooms, key] = [sample(random, this.#rooms, 2), `${random.pick(SHELVES)}/${id}`];
    this.#tried.push({ id, rooms, key });
    const [from, to] = rooms as [string, string];
    const atomic = client
      .atomic()
      .do(client.keyspace(ORDERS), operation.put(key, ""))
      .call(client.keyed(books).at(from), this.#entryOf(from, id))
      .call(client.keyed(books).at(to), this.#entryOf(to, id));
    return succeeds(() => atomic.commit(options));
  }

  /** @param isWhole - whether no wait for the standby was cut short. */
  async verify(client: VirtualClient, report: LossReport, isWhole: boolean): Promise<void> {
    const run = this.#run;
    const contents = await this.#read(client);
    for (const [room, ids] of contents.rooms) if (ids[0] !== OLD) run.fail("Y10", `room ${room} has lost its old data`);
    for (const shelf of SHELVES) if (!contents.keys.has(shelf)) run.fail("Y10", `the old key ${shelf} is lost`);
    this.#checkHalves(contents, report, isWhole);
    // A later effect of the channel must arrive, whatever its ends have lost.
    const sender = this.#rooms[0]!;
    await client.keyed(books).at(sender).call(this.#entryOf(sender, "last"), PATIENT);
    const sent = contents.rooms.get(sender)!.slice(1);
    await this.#checkTarget(sent, () => client.keyed(books).at(this.#inbox).read(null, PATIENT), isWhole);
    await this.#checkTarget(sent, () => readFeed(client), isWhole);
  }

  async #checkTarget(sent: readonly string[], read: () => Promise<readonly string[]>, isWhole: boolean): Promise<void> {
    const run = this.#run;
    await eventually(run.world, "Y16", async () => ((await read()).includes("last") ? "" : "effects are stuck"));
    const got = (await read()).slice(0, -1);
    // The repair may have applied the sender's last transaction again, with a new effect. Nothing else runs twice here.
    const first = got.at(-1) === sent.at(-1) ? got.slice(0, -1) : got;
    if (new Set(first).size < first.length || (isWhole && sent.join() !== got.join()))
      run.fail("Y16", `a room has sent ${sent.join()}, and its target has got ${got.join()}`);
  }

  #entryOf(room: string, id: string): Entry {
    return room === this.#rooms[0] ? { id, tell: this.#inbox } : { id };
  }

  async #read(client: VirtualClient): Promise<Contents> {
    const read = async (room: string) => [room, await client.keyed(books).at(room).read(null, PATIENT)] as const;
    const rooms = new Map(await Promise.all(this.#rooms.map(read)));
    const keys = new Set<string>();
    for await (const { key } of client.keyspace(ORDERS).scan({ prefix: "" }, PATIENT)) keys.add(key);
    return { rooms, keys };
  }

  #checkHalves(contents: Contents, { halves, uncertain }: LossReport, isWhole: boolean): void {
    const run = this.#run;
    for (const { id, rooms, key } of this.#tried) {
      const parts = [
        { ...keyTarget(key), isApplied: contents.keys.has(key) },
        ...rooms.map((room) => ({
          ...roomTarget(books.name, room),
          isApplied: contents.rooms.get(room)!.includes(id),
        })),
      ];
      const named = halves.find(({ applied, lost }) => names([...applied, ...lost], parts[0]!));
      const isHalf = parts.some(({ isApplied }) => isApplied !== parts[0]!.isApplied);
      // Wider spans name more keys than a transaction has written.
      if (!isHalf && (named === undefined || run.hasLow("receipts.writesWeightMax"))) continue;
      const witness = `${id} has the parts ${JSON.stringify(parts)}, and the report has ${JSON.stringify(named)}`;
      if (isWhole) run.fail("Y10", `although the standby lagged only briefly, ${witness}`);
      if (uncertain.length > 0 && run.hasLow("receipts.countMax")) continue;
      if (named === undefined || !parts.every((part) => names(part.isApplied ? named.applied : named.lost, part)))
        run.fail("Y10", witness);
      run.hit("half transaction named");
    }
  }
}

function names(writes: readonly GroupWrites[], { machine, key }: Target): boolean {
  return writes.some(({ spans }) => spans.some((each) => each.machine === machine && hasKey(each.span, key)));
}

/** With low limits, a page has a single entry. */
async function readFeed(client: VirtualClient, after: number = 0): Promise<readonly string[]> {
  const page = await client.log<string>(FEED).read({ ...PATIENT, after });
  return page.length === 0 ? [] : [...page.map(({ value }) => value), ...(await readFeed(client, page.at(-1)!.index))];
}
