/** The commands of the model of queues, for one caller with the client of any release. Workers run only between the others. */
import { JobKeys } from "@quorate/sdk";
import { ATTEMPTS_MAX, definitions, QUEUES } from "../../model/queues/commands.ts";
import { until } from "../processes.ts";

/** A transaction adds its jobs through the deployed application. */
export const QUEUE_APP = `import { queue, typed } from "quorate";
${QUEUES.map((name, index) => `export const queue${index} = queue({ name: "${name}", job: typed() });`).join("\n")}`;

export class QueueClient {
  readonly #library;
  readonly #q;
  /** What the handlers will do, by the number of the job. */
  readonly #plans: string[][] = [];

  constructor(q, library) {
    this.#library = library;
    this.#q = q;
  }

  async add(drawn) {
    return this.#queueOf(drawn.name).add(...this.#argumentsOf(drawn));
  }

  async addWithKey(drawn, key: string) {
    const [data, options] = this.#argumentsOf(drawn);
    return this.#queueOf(drawn.name).add(data, { ...options, key });
  }

  async cancel(name: string, key: string) {
    return this.#queueOf(name).cancel(key);
  }

  /** It adds one job, because those of one transaction arrive in any order. */
  async addInTransaction([drawn], commits: boolean) {
    const readCounter = async () => (await this.#q.kv.get(new JobKeys(drawn.name).counter))?.text;
    const [before, given] = [await readCounter(), this.#argumentsOf(drawn)];
    await this.#q.transact((tx) => {
      tx.queue(definitions[drawn.name]).add(...given);
      if (!commits) tx.queue(definitions[drawn.name]).add({ number: "none" });
    });
    await until("the job has arrived", async () => (await readCounter()) !== before);
    return readCounter();
  }

  async addBadly(name: string) {
    return this.#queueOf(name).add({ number: -1, content: [new Set([1])] });
  }

  async retryFailed(name: string) {
    return this.#queueOf(name).retryFailed();
  }

  /** Runs a worker until its queue is empty. Returns the attempts and the failures, sorted. */
  async work(name: string, concurrency: number | undefined) {
    const seen: string[] = [];
    const stop = new AbortController();
    const handle = async ({ id, data, attempt, complete }) => {
      seen.push(`job ${id}, attempt ${attempt}: ${JSON.stringify(data)}`);
      const [conduct, key] = [this.#plans[data.number]!.shift(), `done/${data.number}`];
      if (conduct === "returns") return undefined;
      if (conduct !== "throws") await complete?.((tx) => void tx.in(this.#q.keyspace("counts")).increment(key));
      if (conduct?.endsWith("throws")) throw new Error("on purpose");
      return this.#library.operation.increment(key);
    };
    const onFailed = ({ message }, { id, attempt }) => seen.push(`job ${id}, failure ${attempt}: ${message}`);
    const options = { concurrency, attemptsMax: ATTEMPTS_MAX[name], retryMs: 1, onFailed, signal: stop.signal };
    const working = this.#queueOf(name).work(handle, options);
    const prefix = new JobKeys(name).jobsPrefix;
    await until("the queue is empty", async () => (await this.#q.kv.range({ prefix })).entries.length === 0);
    stop.abort();
    await working;
    return seen.toSorted();
  }

  async end() {
    const attempts = await Promise.all(QUEUES.map((name) => this.work(name, 4)));
    const stores = [this.#q.kv, this.#q.keyspace("counts")];
    const pages = await Promise.all(stores.map((store) => store.range({ prefix: "done/" })));
    return { attempts, done: pages.map(({ entries }) => entries.map(({ key, text }) => [key, text])) };
  }

  #queueOf(name: string) {
    return name === "mail" ? this.#q.queue(definitions[name]) : this.#library.jobQueue(this.#q, name);
  }

  #argumentsOf({ plan, content, waitMs }) {
    const data = { number: this.#plans.push([...plan]) - 1, content };
    return [data, waitMs === null ? {} : { dueDateMs: Date.now() + waitMs }];
  }
}
