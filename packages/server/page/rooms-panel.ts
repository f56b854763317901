import { APP_MACHINE } from "@quorate/app";
import { catalogMachine } from "@quorate/catalog";
import { highest, type Ranking } from "@quorate/keyed";
import { isTransient, UntypedRooms } from "@quorate/sdk";
import type { Quorate } from "@quorate/sdk/browser";
import { explain, say } from "./control.ts";
import { byId, element, row, setChildren, setText } from "./dom.ts";
import { showWhole } from "./show-value.ts";

const PAUSE_MS = 1_500;
const LIMIT = { timeoutMs: 2_000 };
/** A busy room is drawn at most once in this time. */
const DRAW_MS = 250;

type Ranks = Ranking["largest"];

/** What one group has answered. */
interface GroupRanks {
  readonly rooms: number;
  readonly revision: number;
  readonly atMs: number;
  readonly rates: Ranks;
  /** The scan for large rooms takes many answers: where it continues, what it has found, and what the last one found. */
  readonly next: string;
  readonly found: Ranks;
  readonly foundBefore: Ranks;
}

/** Shows the busiest and the largest rooms of one keyed machine, and the state of one room. */
export class RoomsPanel {
  readonly #quorate: Quorate;
  readonly #machine = byId<HTMLSelectElement>("room-machine");
  readonly #key = byId<HTMLInputElement>("room-key");
  readonly #message = byId("room-message");
  #groups = new Map<number, GroupRanks>();
  #watch = new AbortController();
  #dueMs = 0;

  constructor(quorate: Quorate) {
    this.#quorate = quorate;
    this.#machine.addEventListener("change", () => this.#forget());
    byId("room").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#open(this.#key.value);
    });
  }

  /** Shows the state of a room, and scrolls to it. */
  reveal(machine: string, key: string): void {
    if (this.#machine.value !== machine) this.#forget();
    this.#machine.value = machine;
    this.#open(key);
    byId("rooms-section").scrollIntoView({ block: "nearest" });
  }

  #forget(): void {
    this.#groups = new Map();
    this.#watch.abort();
    setText(byId("room-state"), "");
    say(this.#message, "");
  }

  /** Begins a reading if one is due. */
  refresh(): void {
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = Infinity;
    this.#read()
      .catch((error: unknown) => {
        // The top of the page reports outages.
        if (!isTransient(error)) setText(byId("rooms-count"), String(error));
      })
      .finally(() => (this.#dueMs = performance.now() + PAUSE_MS));
  }

  async #read(): Promise<void> {
    const catalog = await this.#quorate.machine(catalogMachine).read(null, { ...LIMIT, level: "stale" });
    const names = [...new Set(catalog.nodes.flatMap(({ state, keyed }) => (state === "removed" ? [] : keyed)))].sort();
    byId("rooms-section").hidden = names.length === 0;
    if (names.length === 0) return;
    const option = (name: string): Node =>
      element("option", { value: name }, name === APP_MACHINE ? "application" : name);
    setChildren(this.#machine, names, () => names.map(option));
    const machine = this.#machine.value;
    // The top of the page says if the machine is stopped.
    const rooms = new UntypedRooms(this.#quorate.client, machine, () => undefined);
    const ids = catalog.inMainGroup.includes(machine) ? [1] : catalog.groups.map((_, index) => index + 2);
    const groups = this.#groups;
    const answers = await Promise.allSettled(
      ids.map(async (id) => groups.set(id, await rank(rooms, id, groups.get(id)))),
    );
    for (const [index, { status }] of answers.entries()) if (status === "rejected") groups.delete(ids[index]!);
    if (groups !== this.#groups) return;
    const all = [...groups.values()];
    const count = all.reduce((sum, group) => sum + group.rooms, 0).toLocaleString("en");
    setText(
      byId("rooms-count"),
      all.length === ids.length ? count : `${count} in the ${all.length} of ${ids.length} groups that answer`,
    );
    const sizes = new Map(all.flatMap(({ found, foundBefore }) => [...foundBefore, ...found]));
    this.#showRanks("busiest", highest(all.flatMap(({ rates }) => rates)), (rate) => `${rate.toFixed(1)} changes/s`);
    this.#showRanks("largest", highest(sizes), (bytes) => `about ${bytes.toLocaleString("en")} bytes`);
  }

  #showRanks(id: string, ranks: Ranks, format: (value: number) => string): void {
    const content = ranks.map(([key, value]) => [key, format(value)] as const);
    byId(id).parentElement!.hidden = content.length === 0;
    setChildren(byId(id), content, () =>
      content.map(([key, words]) => {
        const button = element("button", { class: "room", title: key }, key);
        button.addEventListener("click", () => this.#open(key));
        return row(button, words);
      }),
    );
  }

  #open(key: string): void {
    this.#key.value = key;
    this.#watch.abort();
    const { signal } = (this.#watch = new AbortController());
    setText(byId("room-state"), "");
    say(this.#message, "Reading …");
    this.#follow(key, signal).catch((error: unknown) => {
      if (!signal.aborted) say(this.#message, explain(error), "bad");
    });
  }

  async #follow(key: string, signal: AbortSignal): Promise<void> {
    const { rooms } = new UntypedRooms(this.#quorate.client, this.#machine.value);
    for await (const state of rooms.at(key).watch({ signal })) {
      if (signal.aborted) return;
      say(this.#message, "");
      setText(byId("room-state"), showWhole(state, "quorate room get"));
      await new Promise((resolve) => setTimeout(resolve, DRAW_MS));
    }
  }
}

async function rank(rooms: UntypedRooms, group: number, last: GroupRanks | undefined): Promise<GroupRanks> {
  const after = last?.next ?? "";
  const answer = await rooms.rank(group, { after, afterRevision: last?.revision ?? Number.MAX_SAFE_INTEGER }, LIMIT);
  const atMs = performance.now();
  const found = highest([...(after === "" ? [] : last!.found), ...answer.largest]);
  return {
    ...answer,
    atMs,
    rates: answer.busiest.map(([key, changes]) => [key, (1_000 * changes) / (atMs - (last?.atMs ?? 0))]),
    found,
    foundBefore: answer.next === "" ? found : (last?.foundBefore ?? []),
  };
}
