import { QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import {
  attempt,
  type Copy,
  drawNames,
  type MoveTarget,
  ORDERS,
  sample,
  startsWith,
  type Target,
  type Workload,
} from "./workload.ts";
import { type Cell, keyCell, type List, listOfEntry, lists, roomCell } from "./cells.ts";
import { ListHistory, type Step } from "./list-history.ts";
import { ShortenedHistories } from "./shortened-histories.ts";
import { KeysWatcher, RoomWatcher } from "./watchers.ts";

const PREFIX = "list/";

/** Appends to lists and reads them in all ways that the client offers. */
export class Lists implements Workload {
  readonly targets: readonly Target[];
  readonly #run: ScenarioRun;
  readonly #history: ListHistory;
  readonly #shortened: ShortenedHistories;
  readonly #rooms: readonly Cell[];
  readonly #keys: readonly Cell[];
  readonly #cells: readonly Cell[];
  readonly #keysWatchers: KeysWatcher[] = [];
  #roomWatcher: RoomWatcher<List> | null = null;

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    const random = run.random("lists");
    const count = random.pick([3, 5, 5]);
    this.#run = run;
    this.#history = new ListHistory(run);
    this.#shortened = new ShortenedHistories(run);
    cluster.observe(this.#shortened);
    this.#rooms = drawNames(random, count).map(roomCell);
    this.#keys = drawNames(random, count).map((name) => keyCell(ORDERS, "", PREFIX + name));
    this.#cells = [
      ...this.#rooms,
      ...this.#keys,
      ...drawNames(random, 2).map((name) => keyCell("mail", name, "inbox")),
    ];
    // Watches and scans are harder if the keys are often split, and move back and forth.
    this.targets = [...this.#cells, ...this.#keys, ...this.#keys].map(({ target }) => target);
  }

  async prepare(client: VirtualClient): Promise<void> {
    const run = this.#run;
    const random = run.random("watches");
    this.#roomWatcher = new RoomWatcher(run, client.keyed(lists).at(this.#rooms[0]!.key), (list) => list);
    for (const afterMs of [0, random.below(800)]) {
      const watcher = new KeysWatcher(
        run,
        this.#history,
        this.#shortened,
        run.random(`watch ${this.#keysWatchers.length}`),
      );
      this.#keysWatchers.push(watcher);
      run.spawn(run.world.sleep(afterMs).then(() => watcher.follow(client.keyspace(ORDERS), PREFIX)));
    }
    await this.#readAll(client);
  }

  /** Two keys visit each other's group. A resumed watch then almost always sees one return before its departure. */
  async stageMoves(client: VirtualClient, move: MoveTarget): Promise<void> {
    const run = this.#run;
    const random = run.random("visiting keys");
    const [one, other] = sample(random, this.#keys, 2).map(({ target }) => target);
    const groups = random.below(4) === 0 ? await move(other!) : null;
    if (groups === null) return;
    const cursor = await client.keyspace(ORDERS).watch({ prefix: PREFIX }).started();
    for (const to of [groups.to, groups.from]) await move(one!, to);
    for (const to of [groups.from, groups.to]) await move(other!, to);
    const watcher = new KeysWatcher(run, this.#history, this.#shortened, random, this.#history.lastElement);
    this.#keysWatchers.push(watcher);
    run.spawn(watcher.follow(client.keyspace(ORDERS), PREFIX, cursor));
    await run.world.sleep(20);
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const kind = random.pick([
      "single",
      "single",
      "single",
      "atomic",
      "atomic",
      "atomic",
      "transact",
      "transact",
      "scan",
    ]);
    if (kind === "scan") return this.#scan(client, random, options);
    const steps = this.#drawSteps(random, kind === "single" ? 1 : random.pick([2, 2, 3]), kind !== "single");
    const outcome = await this.#history.record(steps, () => {
      if (kind === "atomic") return this.#commit(client, steps, random.below(12) === 0, options);
      if (kind === "transact") return transact(client, steps, random.below(3) === 0, options);
      const { cell, element } = steps[0]!;
      if (element !== null) return cell.append(element, options, client).then(() => []);
      return cell.read(options, client).then((list) => [list]);
    });
    const { cell, element } = random.pick(steps);
    if (outcome !== "ok" || element === null) return outcome === "ok";
    if (kind !== "single") this.#run.hit(`${kind} committed`);
    if (random.below(3) === 0) await this.#readBack(client, { cell, element }, random, options);
    return true;
  }

  /** The participant may not have resolved its intent yet. */
  async #readBack(client: VirtualClient, { cell, element }: Step, random: Random, options: CallOptions): Promise<void> {
    if (random.below(2) === 0) {
      await this.#history.record([{ cell, element: null }], async () => [await cell.read(options, client)]);
      return;
    }
    const { value } = await attempt(() => cell.read({ ...options, level: "session" }, client));
    if (value?.includes(element!) === false)
      this.#run.fail("R2", `${client.owner} misses its ${element} in ${cell.name}`);
  }

  /** Appends to all lists in one transaction. */
  async appendToAll(client: VirtualClient): Promise<void> {
    const steps = this.#cells.map((cell) => ({ cell, element: this.#history.nextElement() }));
    await this.#history.record(steps, () => this.#commit(client, steps, false, PATIENT));
  }

  async verify(client: VirtualClient): Promise<void> {
    const invokedAt = this.#history.now();
    const final = await this.#readAll(client);
    for (const cell of this.#cells) this.#history.addRead(cell, final.get(cell.name)!, invokedAt);
    this.#history.judge();
    const byKey = new Map(this.#keys.map(({ key, name }) => [key, final.get(name)!]));
    for (const watcher of this.#keysWatchers) await watcher.reach(byKey);
    await this.#roomWatcher!.reach(final.get(this.#rooms[0]!.name)!);
  }

  async verifyCopy(client: VirtualClient, { wholeAtMs, survivors }: Copy): Promise<void> {
    const restored = await this.#readAll(client);
    const loss = wholeAtMs === null ? "" : this.#history.findLoss(restored, wholeAtMs);
    if (loss !== "") this.#run.fail("V5", loss);
    for (const cell of this.#cells) {
      const list = restored.get(cell.name)!;
      if (new Set(list).size < list.length) this.#run.fail("V5", `${cell.name} has an element twice: ${list.join()}`);
      for (const survivor of survivors) {
        const survived = peek(cell, survivor);
        if (!startsWith(list, survived))
          this.#run.fail("V5", `${cell.name} has [${list.join()}], although [${survived.join()}] has survived`);
      }
    }
  }

  /** Reads come first, as `transact` requires. */
  #drawSteps(random: Random, count: number, mayDoBoth: boolean): Step[] {
    const uses = sample(random, this.#cells, count).map((cell) => ({ cell, use: random.below(mayDoBoth ? 3 : 2) }));
    return [
      ...uses.filter(({ use }) => use !== 1).map(({ cell }) => ({ cell, element: null })),
      ...uses.filter(({ use }) => use !== 0).map(({ cell }) => ({ cell, element: this.#history.nextElement() })),
    ];
  }

  async #commit(
    client: VirtualClient,
    steps: readonly Step[],
    refuses: boolean,
    options: CallOptions,
  ): Promise<List[] | null> {
    const atomic = client.atomic();
    for (const { cell, element } of steps) cell.addTo(atomic, element, client);
    if (refuses) atomic.call(client.keyed(lists).at(this.#rooms[1]!.key), "refuse");
    const result = await atomic.commit(options);
    if (result.succeeded === refuses || (!result.succeeded && result.failedPart !== steps.length))
      this.#run.fail("V2", `a transaction that ${refuses ? "is" : "is not"} refused gets ${JSON.stringify(result)}`);
    const results: readonly unknown[] = result.results;
    if (!result.succeeded) return null;
    return steps.map(({ cell, element }, index) => (element === null ? cell.listOf(results[index]) : []));
  }

  /** Each key of a scan, and each that it leaves out, counts as a read. */
  async #scan(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const invokedAt = this.#history.now();
    const kind = random.pick(["keys", "entries", "scan", "pages"]);
    const isOfRooms = kind === "keys" || kind === "entries";
    const descending = !isOfRooms && random.below(2) === 0;
    const found: (readonly [key: string, list: List | null])[] = [];
    const [rooms, orders] = [client.keyed(lists), client.keyspace(ORDERS)];
    const { outcome } = await attempt(async () => {
      if (kind === "keys") for await (const key of rooms.keys(options)) found.push([key, null]);
      if (kind === "entries") for await (const entry of rooms.entries(options)) found.push(entry);
      if (kind === "scan")
        for await (const entry of orders.scan({ prefix: PREFIX }, { ...options, descending }))
          found.push([entry.key, listOfEntry(entry)]);
      for (let after = kind === "pages" ? "" : null; after !== null; await this.#run.world.sleep(random.below(50))) {
        const page = await orders.range({ prefix: PREFIX }, { ...options, descending, limit: 2, after });
        for (const entry of page.entries) found.push([entry.key, listOfEntry(entry)]);
        after = page.next || null;
      }
    });
    if (outcome !== "ok") return false;
    this.#run.hit("scan completed");
    const cells = isOfRooms ? this.#rooms : this.#keys;
    const listed = new Map(found);
    const keys = (descending ? found.toReversed() : found).map(([key]) => key);
    if (keys.join() !== cells.flatMap(({ key }) => (listed.has(key) ? key : [])).join())
      this.#run.fail("R4", `${kind} yields ${keys.join(" ")}`);
    for (const cell of cells) {
      const list = listed.get(cell.key);
      if (list !== null) this.#history.addRead(cell, list ?? [], invokedAt);
    }
    return true;
  }

  async #readAll(client: VirtualClient): Promise<Map<string, List>> {
    return new Map(
      await Promise.all(this.#cells.map(async (cell) => [cell.name, await cell.read(PATIENT, client)] as const)),
    );
  }
}

function transact(
  client: VirtualClient,
  steps: readonly Step[],
  byRange: boolean,
  options: CallOptions,
): Promise<List[]> {
  return client.transact(async (transaction) => {
    const read: List[] = [];
    for (const { cell, element } of steps) {
      if (element === null) read.push(await cell.readIn(transaction, client, byRange));
      else cell.appendIn(transaction, element, client);
    }
    return read;
  }, options);
}

function peek(cell: Cell, survivor: Copy["survivors"][number]): List {
  try {
    return cell.peek(survivor);
  } catch (error) {
    if (error instanceof QuorateError && error.code === "WRONG_GROUP") return [];
    throw error;
  }
}
