import { nameNodes, showBytes } from "@quorate/base";
import type { LiveSlot } from "@quorate/sdk";
import { Control, createMessage } from "./control.ts";
import { byId, element, setText } from "./dom.ts";
import type { ObservedCluster, ObservedNode, ProcessState } from "./observed.ts";

/**
 * The page shows each node with a strip of cells, one for each of the last slots of its log. This
 * is the number of cells. `style.css` must have the same number.
 */
const CELLS = 60;
/** The number of cells on a narrow screen. `style.css` must have the same number. */
const CELLS_NARROW = 30;
const narrowScreenQuery = matchMedia("(max-width: 720px)");

const BYTES_PER_MIB = 2 ** 20;

/** Performs the action of a clicked button, such as `lead` or `kill`, on a node. */
export type PerformAction = (action: string, node: number) => Promise<void>;

interface Card {
  readonly role: HTMLElement;
  readonly facts: HTMLElement;
  readonly strip: HTMLElement;
  readonly cells: readonly HTMLElement[];
  readonly buttons: readonly { readonly action: string; readonly button: HTMLElement; readonly control: Control }[];
}

/** The actions of `quorate up` that are possible in each state of a node's process. */
const ACTIONS_BY_STATE: Readonly<Record<ProcessState, readonly string[]>> = {
  runs: ["kill", "freeze", "cut-off"],
  frozen: ["kill", "resume"],
  "cut-off": ["kill", "reconnect"],
  ended: ["restart"],
};

const WORDS_BY_STATE = { ended: "is dead", frozen: "is frozen", "cut-off": "is cut off" } as const;

const BUTTONS: readonly (readonly [action: string, label: string, progress: string, title: string])[] = [
  ["lead", "Make it lead", "Handing over …", "The present leader hands over"],
  ["kill", "Kill", "Killing …", "End the process at once, as kill -9 does"],
  ["restart", "Restart", "Starting …", "Start the process again, with its data"],
  ["freeze", "Freeze", "Freezing …", "Stop the process where it stands; it keeps its connections"],
  ["resume", "Thaw", "Thawing …", "Let the frozen process go on"],
  ["cut-off", "Cut off", "Cutting off …", "Break its connections to the other nodes"],
  ["reconnect", "Reconnect", "Reconnecting …", "Let it reach the other nodes again"],
];

/**
 * Shows each node with the last slots of its log, one column per slot. To read the content of a
 * slot, the visitor points at it or moves the slider below the nodes.
 */
export class NodesPanel {
  readonly #cards = new Map<number, Card>();
  readonly #act: PerformAction;
  readonly #slider = byId<HTMLInputElement>("slider");
  /** The line below the slider: the picked slot in words, or the legend of the colours. */
  readonly #slotText = byId("slot");
  readonly #legend: readonly Node[] = [...this.#slotText.childNodes];
  #nodes: readonly ObservedNode[] = [];
  /** The slot in the first column. */
  #slotFirst = 1;
  /** The newest slot that any node has. */
  #newestSlot = 1;
  #columns = CELLS;
  /** The slot that the visitor has picked; 0 if there is none. */
  #pickedSlot = 0;

  constructor(act: PerformAction) {
    this.#act = act;
    const nodesElement = byId("nodes");
    const slotAt = ({ target }: Event): number => {
      const cell = (target as HTMLElement).closest<HTMLElement>(".cell");
      return cell === null ? 0 : this.#slotFirst + [...cell.parentElement!.children].indexOf(cell);
    };
    // While the slider has the focus, pointing at a slot does not pick that slot.
    const pickUnlessSliderFocused = (slot: number): void => {
      if (document.activeElement !== this.#slider) this.#pick(slot);
    };
    nodesElement.addEventListener("pointerover", (event) => pickUnlessSliderFocused(slotAt(event)));
    nodesElement.addEventListener("pointerleave", () => pickUnlessSliderFocused(0));
    nodesElement.addEventListener("click", (event) => {
      const slot = slotAt(event);
      if (slot === 0) return;
      this.#slider.focus();
      this.#pick(slot);
    });
    this.#slider.addEventListener("focus", () => this.#pick(Number(this.#slider.value)));
    this.#slider.addEventListener("input", () => this.#pick(Number(this.#slider.value)));
    this.#slider.addEventListener("blur", () => this.#pick(0));
  }

  show(cluster: ObservedCluster): void {
    this.#nodes = [...cluster.nodes.values()].sort((one, other) => one.id - other.id);
    this.#newestSlot = Math.max(1, ...this.#nodes.map((node) => node.slotLast));
    this.#columns = narrowScreenQuery.matches ? CELLS_NARROW : CELLS;
    this.#slotFirst = Math.max(1, this.#newestSlot - this.#columns + 1);
    for (const node of this.#nodes) {
      const card = this.#cards.getOrInsertComputed(node.id, () => this.#add(node.id));
      showFacts(card, node, cluster);
      showButtons(card, node, cluster);
    }
    this.#showSlots();
  }

  #pick(slot: number): void {
    if (slot === this.#pickedSlot) return;
    this.#pickedSlot = slot;
    this.#showSlots();
  }

  /** Shows the strips, and the picked slot in words. */
  #showSlots(): void {
    for (const node of this.#nodes) this.#showStrip(this.#cards.get(node.id)!, node);
    // The log grows, so the picked slot may lie before the first column. The slider must still
    // reach it.
    this.#slider.min = String(this.#pickedSlot === 0 ? this.#slotFirst : Math.min(this.#slotFirst, this.#pickedSlot));
    this.#slider.max = String(this.#slotFirst + this.#columns - 1);
    this.#slider.value = String(this.#pickedSlot === 0 ? this.#newestSlot : this.#pickedSlot);
    this.#slotText.classList.toggle("picked", this.#pickedSlot !== 0);
    if (this.#pickedSlot === 0) {
      this.#slider.ariaValueText = `Slot ${this.#newestSlot}`;
      if (this.#slotText.firstChild !== this.#legend[0]) this.#slotText.replaceChildren(...this.#legend);
      return;
    }
    const words = this.#describe(this.#pickedSlot);
    // If no node remembers the slot any more, keep showing its last description.
    if (words === null) return;
    this.#slider.ariaValueText = words;
    setText(this.#slotText, words);
  }

  #add(id: number): Card {
    const role = element("span", { class: "role" });
    const facts = element("span", { class: "facts" });
    const cells = Array.from({ length: CELLS }, () => element("i", { class: "cell" }));
    const strip = element("div", { class: "strip", role: "img" }, ...cells);
    const message = createMessage();
    const buttons = BUTTONS.map(([action, label, progress, title]) => {
      const button = element("button", { title, "aria-label": `${label}: node ${id}`, "data-action": action }, label);
      return { action, button, control: new Control({ button, message, progress, work: () => this.#act(action, id) }) };
    });
    const heading = element("div", { class: "who" }, element("h3", {}, `Node ${id}`), role);
    const actions = element("span", { class: "actions" }, ...buttons.map(({ button }) => button));
    const footer = element("div", { class: "controls" }, actions, message);
    const card = element("article", {
      class: "node",
      "data-leader": String(((id - 1) % 5) + 1),
      "data-node": String(id),
    });
    card.append(heading, element("div", {}, strip, facts, footer));
    byId("nodes").append(card);
    return { role, facts, strip, cells, buttons };
  }

  #showStrip({ strip, cells }: Card, { slots, id }: ObservedNode): void {
    let chosen = 0;
    for (const [index, cell] of cells.slice(0, this.#columns).entries()) {
      const slot = slots.get(this.#slotFirst + index);
      if (slot?.isChosen === true) chosen += 1;
      const name = `cell${slot === undefined ? "" : slot.isChosen ? " chosen" : " voted"}`;
      cell.className = this.#slotFirst + index === this.#pickedSlot ? `${name} shown` : name;
      cell.dataset["leader"] = slot === undefined ? "0" : String(((proposerOf(slot) - 1) % 5) + 1);
    }
    const count = Math.min(this.#newestSlot, this.#columns);
    const words = `Node ${id} knows that ${chosen} of the last ${count} slots are chosen`;
    if (strip.ariaLabel !== words) strip.ariaLabel = words;
  }

  /** Describes what the nodes have in one slot. Returns null if no node remembers that slot. */
  #describe(slot: number): string | null {
    if (slot > this.#newestSlot) return `Slot ${slot}: empty.`;
    const nodesWithSlot = this.#nodes.filter((node) => node.slots.has(slot));
    const copies = nodesWithSlot.map((node) => node.slots.get(slot)!);
    const describedCopy = copies.find(({ words }) => words !== "") ?? copies[0];
    if (describedCopy === undefined) return null;
    const where = nameNodes(nodesWithSlot.map(({ id }) => id));
    const state = copies.some(({ isChosen }) => isChosen) ? "chosen" : "not chosen yet";
    return `Slot ${slot}: ${contentOf(describedCopy)}. On disk at ${where}, ${state}. Ballot ${describedCopy.ballot}.`;
  }
}

/**
 * Returns the id of the node that proposed the entry. This is the second number of the ballot, for
 * example 3 in `2.3`.
 */
function proposerOf({ ballot }: LiveSlot): number {
  return Number(ballot.split(".")[1]);
}

/** Returns the content of a slot in a few words, or its size if the node has not described it. */
export function contentOf({ words, bytes }: LiveSlot): string {
  return words === "" ? showBytes(bytes) : words;
}

function describeRole(node: ObservedNode, cluster: ObservedCluster): readonly [words: string, mood: string] {
  const { id, report, refusesToken } = node;
  const state = cluster.processes?.[id] ?? "runs";
  if (state !== "runs") return [WORDS_BY_STATE[state], "bad"];
  if (report === null) return [refusesToken === true ? "refuses the token" : "does not answer", "bad"];
  if (cluster.leader === node) return ["leads", "leads"];
  if (report.role !== "follower" && report.role !== "leader") return [report.role ?? report.state, ""];
  return [cluster.leader === null ? "has no leader" : "follows", ""];
}

function describeLag({ slotsBehind }: ObservedNode): string {
  if (slotsBehind === undefined) return "";
  if (slotsBehind === 0) return " · up to date";
  return ` · ${slotsBehind.toLocaleString("en")} ${slotsBehind === 1 ? "slot" : "slots"} behind`;
}

function showFacts({ role, facts }: Card, node: ObservedNode, cluster: ObservedCluster): void {
  const { report } = node;
  const [words, mood] = describeRole(node, cluster);
  setText(role, words);
  role.dataset["mood"] = mood;
  const state = cluster.processes?.[node.id];
  if (report === null || state === "ended" || state === "frozen") return setText(facts, "");
  const lag = mood === "leads" ? "" : describeLag(node);
  const { logDiskBytes, dataBytes = 0, cacheBytes = 0 } = report;
  const data = `${showBytes(logDiskBytes + dataBytes)} on disk${cacheBytes < BYTES_PER_MIB ? "" : `, ${showBytes(cacheBytes)} cached`}`;
  const etcd = report.etcdClients === undefined ? "" : ` · etcd clients: ${report.etcdClients}`;
  setText(
    facts,
    `${report.site === undefined ? "" : `${report.site} · `}ballot ${report.ballot ?? "–"}${lag} · ${data}${etcd}`,
  );
}

function showButtons({ buttons }: Card, node: ObservedNode, cluster: ObservedCluster): void {
  const state = cluster.processes?.[node.id];
  const possible = state === undefined ? [] : ACTIONS_BY_STATE[state];
  const canLead = node.report?.role === "follower" && (state ?? "runs") === "runs";
  for (const { action, button, control } of buttons) {
    button.hidden = action !== "lead" && !cluster.isFromUp;
    control.offer(action === "lead" ? canLead : possible.includes(action));
  }
}
