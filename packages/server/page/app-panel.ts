import { APP_MACHINE, type Manifest, splitRoomKey } from "@quorate/app";
import { catalogMachine } from "@quorate/catalog";
import { aboutOf, listEffects, nameEnds, queryCode } from "@quorate/cluster";
import { FIRST_KEYED_GROUP, MAIN_GROUP } from "@quorate/ranges";
import { isTransient, listJobs, listQueues, retryJob, TABLE_KEYSPACES, UntypedRooms } from "@quorate/sdk";
import type { Quorate } from "@quorate/sdk/browser";
import { Control, createMessage, explain } from "./control.ts";
import { button, byId, element, row, setChildren, setText } from "./dom.ts";
import type { ObservedCluster } from "./observed.ts";

const PAUSE_MS = 1_500;
const LIMIT = { timeoutMs: 2_000 };
/** Each list shows this many items. The commands list all. */
const ITEMS_MAX = 5;
const QUEUES_MAX = 20;
const HEALTH = [
  ["failingTimers", "Failing timers"],
  ["slowMethods", "Slow methods"],
  ["lostRunners", "Runners lost since the nodes started"],
] as const;

type Count = (typeof HEALTH)[number][0] | "effectsPending";

interface Actions {
  readonly openRoom: (machine: string, key: string) => void;
  readonly offerTables: (names: readonly string[]) => void;
  readonly openTenant: (table: string, tenant: string) => void;
}

/** Shows the deploy in force with its rooms and tables, the queues, and the effects that wait. */
export class AppPanel {
  readonly #quorate: Quorate;
  readonly #actions: Actions;
  /** By queue and id of a listed job. A button keeps its message when the list changes. */
  #retries = new Map<string, Node>();
  #dueMs = 0;

  constructor(quorate: Quorate, actions: Actions) {
    this.#quorate = quorate;
    this.#actions = actions;
  }

  /** Begins a reading if one is due. */
  refresh(cluster: ObservedCluster): void {
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = Infinity;
    void this.#read(cluster).finally(() => (this.#dueMs = performance.now() + PAUSE_MS));
  }

  async #read({ nodes }: ObservedCluster): Promise<void> {
    const reports = [...nodes.values()].flatMap(({ report }) => report ?? []);
    const sum = (field: Count): number => reports.reduce((all, report) => all + (report[field] ?? 0), 0);
    const counts = HEALTH.filter(([field]) => sum(field) > 0).map(([field, label]) => `${label}: ${sum(field)}.`);
    setText(byId("app-health"), counts.join(" "));
    const manifest = reports.some(({ deploy = 0 }) => deploy > 0) ? this.#showDeploy() : Promise.resolve(null);
    const results = await Promise.allSettled([
      manifest.then((found) => this.#showRooms(found?.rooms ?? [])),
      manifest.then((found) => this.#showTables(found?.tables ?? [])),
      manifest.then((found) => this.#showQueues(found?.queues ?? [])),
      this.#showEffects(sum("effectsPending")),
    ]);
    // The top of the page reports outages.
    const failure = results.find((each) => each.status === "rejected" && !isTransient(each.reason));
    setText(byId("app-problem"), failure?.status === "rejected" ? explain(failure.reason) : "");
    const section = byId("app-section");
    section.hidden = failure === undefined && section.querySelector("tbody tr") === null;
  }

  async #showDeploy(): Promise<Manifest | null> {
    const deploy = await queryCode(this.#quorate, MAIN_GROUP, { kind: "about" }, { ...LIMIT, level: "stale" });
    const about = aboutOf(deploy);
    if (about === null) return null;
    setText(byId("app-deploy"), `deploy ${deploy.id}: ${about.file}, ${new Date(about.dateMs).toLocaleString()}`);
    return about.manifest;
  }

  async #showRooms(kinds: Manifest["rooms"]): Promise<void> {
    const { rooms } = new UntypedRooms(this.#quorate.client, APP_MACHINE);
    const content = await Promise.all(
      kinds.map(async ({ name, methods }) => {
        return { name, methods, keys: await take(rooms.keys({ ...LIMIT, prefix: `${name}/` }), ITEMS_MAX + 1) };
      }),
    );
    const link = (key: string): Node => button(splitRoomKey(key)[1], () => this.#actions.openRoom(APP_MACHINE, key));
    fill("app-rooms", content, ({ name, methods, keys }) => row(name, methods.join(", "), listOf(keys, link)));
  }

  async #showTables(tables: Manifest["tables"]): Promise<void> {
    this.#actions.offerTables(tables.map(({ name }) => name));
    const content = await Promise.all(
      tables.map(async ({ name, indexes }) => {
        const tenants = await take(this.#quorate.tenants(TABLE_KEYSPACES + name).list(LIMIT), ITEMS_MAX + 1);
        return [name, indexes.join("; ") || "none", tenants] as const;
      }),
    );
    fill("app-tables", content, ([name, indexes, tenants]) => {
      const link = (tenant: string): Node => button(tenant, () => this.#actions.openTenant(name, tenant));
      return row(name, indexes, listOf(tenants, link));
    });
  }

  async #showQueues(deployed: readonly string[]): Promise<void> {
    const { kv } = this.#quorate;
    const used = await take(listQueues(kv, LIMIT), QUEUES_MAX);
    const unused =
      used.length === QUEUES_MAX ? [] : deployed.filter((name) => !used.some((each) => each.name === name));
    const queues = [...used, ...unused.map((name) => ({ name, waiting: 0, failed: 0 }))];
    fill("app-queues", queues, ({ name, waiting, failed }) => row(name, String(waiting), String(failed)));
    const failedJobs = await Promise.all(
      used.map(async ({ name, failed }) =>
        failed === 0 ? [] : (await take(listJobs(kv, name, true, LIMIT), ITEMS_MAX)).map((job) => ({ name, ...job })),
      ),
    );
    const jobs = failedJobs.flat().map((job) => ({ ...job, title: `${job.name} ${job.id}` }));
    this.#retries = new Map(
      jobs.map(({ title, name, id }) => [
        title,
        this.#retries.get(title) ?? createRetry(() => retryJob(kv, name, id, LIMIT)),
      ]),
    );
    fill("app-failed", jobs, ({ title, data, error }) =>
      row(element("div", {}, `${title} `, this.#retries.get(title)!), data, error),
    );
  }

  async #showEffects(pending: number): Promise<void> {
    const rows: (readonly string[])[] = [];
    const catalog = pending === 0 ? null : await this.#quorate.machine(catalogMachine).read(null, LIMIT);
    const groups = catalog === null ? [] : [MAIN_GROUP, ...catalog.groups.map((_, index) => FIRST_KEYED_GROUP + index)];
    for (const group of groups) {
      if (rows.length === ITEMS_MAX) break;
      const effects = await take(listEffects(this.#quorate, group, false, LIMIT), ITEMS_MAX - rows.length).catch(none);
      for (const { channel, reason } of effects) rows.push([...nameEnds(channel).map(shorten), reason || "under way"]);
    }
    setText(byId("app-pending"), `Waiting effects (${Math.max(pending, rows.length)})`);
    fill("app-effects", rows, (cells) => row(...cells));
  }
}

function createRetry(retry: () => Promise<unknown>): Node {
  const made = element("button", { class: "room" }, "Retry");
  const message = createMessage();
  const work = (): Promise<string> => retry().then(() => "Queued again.");
  new Control({ button: made, message, progress: "Retrying …", work }).offer(true);
  return element("span", {}, made, message);
}

/** A group without a quorum must not hide the effects that wait for it in other groups. */
function none(error: unknown): never[] {
  if (isTransient(error)) return [];
  throw error;
}

function shorten(end: string): string {
  return end.replace(`${APP_MACHINE} `, "");
}

async function take<T>(items: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

/** Fills a table. One without rows is hidden. */
function fill<T>(id: string, content: readonly T[], toRow: (item: T) => Node): void {
  byId(id).parentElement!.hidden = content.length === 0;
  setChildren(byId(id), content, () => content.map(toRow));
}

function listOf(names: readonly string[], show: (name: string) => Node | string): Node {
  const shown = [...names.slice(0, ITEMS_MAX).map(show), ...(names.length > ITEMS_MAX ? ["…"] : [])];
  const separated = shown.flatMap((item, index) => (index === 0 ? [item] : [", ", item]));
  return names.length === 0 ? element("span", { class: "empty" }, "none yet") : element("span", {}, ...separated);
}
