import { table, typed } from "@quorate/app";
import type { CallOptions } from "@quorate/machine";
import { type QueueJob, TABLE_KEYSPACES } from "@quorate/sdk";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun, Strikes } from "../scenario.ts";
import { ON_PURPOSE, orders } from "./deployed-app.ts";
import { WorkerPair } from "./worker-pair.ts";
import { attempt, isClientDenied, keyTarget, type Target } from "./workload.ts";

interface Order {
  readonly number: number;
  readonly request: number;
  readonly completions: number;
}

const TENANT = "shop";
const book = table({ name: "book", record: typed<Order>(), key: "number" });
const WORK = { concurrency: 2, visibilityTimeoutMs: 1_000, attemptsMax: 2, retryMs: 40, onFailed: () => undefined };

/** Clients place orders with idempotency keys. Each adds a job, whose completion counts in the order's record. */
export class Orders {
  readonly targets: readonly Target[] = [keyTarget("record/", TABLE_KEYSPACES + book.name, TENANT)];
  readonly #run: ScenarioRun;
  /** By request: the number that a client has got for it; 0 if none has. */
  readonly #numbers: number[] = [];
  readonly #workers: WorkerPair;
  readonly strikes: Strikes;

  constructor(run: ScenarioRun, cluster: VirtualCluster, connect: VirtualCluster["connect"]) {
    this.#run = run;
    this.#workers = new WorkerPair(run, cluster, connect, (client) => this.#work(client));
    this.strikes = { "order-worker-kill": this.#workers.kill };
  }

  start(): void {
    this.#workers.start();
  }

  async place(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const isRepeated = this.#numbers.length > 0 && random.below(3) === 0;
    const request = isRepeated ? random.below(this.#numbers.length) : this.#numbers.push(0) - 1;
    const { value: number } = await attempt(() =>
      client.transact(
        async (tx) => {
          const records = tx.table(book).at(TENANT);
          const next = await records.nextNumber();
          records.put({ number: next, request, completions: 0 });
          tx.queue(orders).add(next);
          return next;
        },
        { ...options, idempotencyKey: `order ${request}`, request: "place an order" },
      ),
    );
    if (number === undefined) return false;
    const earlier = this.#numbers[request]!;
    if (earlier !== 0 && earlier !== number)
      this.#run.fail("U8", `request ${request} got the numbers ${earlier} and ${number}`);
    if (earlier !== 0) this.#run.hit("order repeated");
    this.#numbers[request] = number;
    return true;
  }

  async verify(client: VirtualClient): Promise<void> {
    const records = await this.#drain(client);
    for (const [request, number] of this.#numbers.entries())
      if (number !== 0 && records[number - 1]?.request !== request)
        this.#run.fail(
          "U8",
          `request ${request} got the number ${number}, which has ${JSON.stringify(records[number - 1])}`,
        );
  }

  async verifyCopy(client: VirtualClient): Promise<void> {
    this.#run.spawn(this.#work(client));
    await this.#drain(client);
  }

  /** Returns all orders, once each is completed. */
  async #drain(client: VirtualClient): Promise<readonly Order[]> {
    let all: Order[] = [];
    await eventually(this.#run.world, "U8", async () => {
      await client.queue(orders).retryFailed(PATIENT);
      const jobs = { prefix: `quorate/queues/${orders.name}/jobs/` };
      // While the workers run, a count of several pages may outlast a short history.
      const [job] = (await client.kv.range(jobs, { ...PATIENT, limit: 1 })).entries;
      all = await this.#list(client);
      const open = all.find(({ completions }) => completions === 0);
      return open === undefined && job === undefined
        ? ""
        : `${job?.key ?? "no job"} waits, and ${JSON.stringify(open)} is not completed`;
    });
    const isWrong = ({ number, request, completions }: Order, index: number): boolean =>
      number !== index + 1 || completions !== 1 || all.findIndex((other) => other.request === request) !== index;
    if (all.some(isWrong)) this.#run.fail("U8", `${JSON.stringify(all.find(isWrong))} is among ${JSON.stringify(all)}`);
    return all;
  }

  async #list(client: VirtualClient, after: string = ""): Promise<Order[]> {
    const { records, next } = await client.table(book).at(TENANT, PATIENT).list({ after });
    return next === "" ? records : [...records, ...(await this.#list(client, next))];
  }

  /** Some attempts are so slow that others overtake them, and some throw before or after their completion. */
  async #work(client: VirtualClient): Promise<void> {
    const run = this.#run;
    const random = run.random(`orders of ${client.owner}`);
    const sleep = (ms: number): Promise<void> => new Promise((resolve) => client.process.clock.after(ms, resolve));
    const handle = async ({ data: number, attempt: tries, complete }: QueueJob<number>): Promise<void> => {
      const mishap = run.world.areFaultsActive ? random.pick(["before", "after", "after", "slow", "", "", "", ""]) : "";
      if (mishap === "before") throw new Error(ON_PURPOSE);
      await complete(async (tx) => {
        const order = await tx.table(book).at(TENANT).get(number);
        if (order === null) return run.fail("U8", `there is a job for order ${number}, but no record`);
        if (mishap === "slow") await sleep(980);
        tx.table(book)
          .at(TENANT)
          .put({ ...order, completions: order.completions + 1 });
      });
      if (tries > 1) run.hit("order completed again");
      if (mishap === "after") throw new Error(ON_PURPOSE);
    };
    for (; ; await sleep(200)) {
      await client
        .queue(orders)
        .work(handle, WORK)
        .catch((error: unknown) => {
          if (!isClientDenied(error)) throw error;
        });
    }
  }
}
