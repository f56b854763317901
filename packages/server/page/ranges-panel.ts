import { showBytes } from "@quorate/base";
import type { LiveMove } from "@quorate/sdk";
import { byId, element, setChildren, setText } from "./dom.ts";
import type { ObservedCluster } from "./observed.ts";
import { describeRange, type Lane, type MappedRange, mapRanges } from "./range-map.ts";

/** Shows the key space: a lane for each machine, and in it a block for each range, as wide as its data. */
export class RangesPanel {
  readonly #lanes = new Map<string, HTMLElement>();
  /** The line below the map: the range at which the visitor points, or the legend. */
  readonly #text = byId("range");
  readonly #legend: readonly Node[] = [...this.#text.childNodes];
  #picked: HTMLElement | null = null;

  constructor() {
    const pick = (target: EventTarget | null): void => {
      this.#picked = target instanceof HTMLElement ? target.closest<HTMLElement>(".span") : null;
      this.#showText();
    };
    byId("ranges").addEventListener("pointerover", ({ target }) => pick(target));
    byId("ranges").addEventListener("pointerleave", () => pick(null));
  }

  show(cluster: ObservedCluster): void {
    const nodes = [...cluster.nodes.values()]
      .filter(({ report }) => report !== null)
      .map(({ id, ranges }) => ({ id, owned: [], moves: [], ...ranges }));
    const lanes = mapRanges(nodes);
    const section = byId("ranges-section");
    if (section.hidden !== (lanes.length === 0)) section.hidden = lanes.length === 0;
    for (const [machine, lane] of this.#lanes) {
      if (lanes.some((each) => each.machine === machine)) continue;
      lane.remove();
      this.#lanes.delete(machine);
    }
    for (const lane of lanes) this.#showLane(lane);
    const count = lanes.reduce((sum, { ranges }) => sum + ranges.length, 0);
    setText(byId("ranges-count"), count === 1 ? "1 range" : `${count} ranges`);
    const moves = nodes.flatMap((node) => node.moves);
    setChildren(byId("moves"), moves, () => moves.map(showMove));
    this.#showText();
  }

  #showText(): void {
    const words = this.#picked?.isConnected === true ? this.#picked.ariaLabel : null;
    this.#text.classList.toggle("picked", words !== null);
    if (words !== null) setText(this.#text, words);
    else if (this.#text.firstChild !== this.#legend[0]) this.#text.replaceChildren(...this.#legend);
  }

  /** Blocks stay in the page while their bounds shift, so that their widths glide. */
  #showLane({ machine, title, bytes, ranges }: Lane): void {
    let lane = this.#lanes.get(machine);
    if (lane === undefined) {
      lane = element(
        "div",
        { class: "holder" },
        element("h3", {}, title, element("small")),
        element("div", { class: "spans" }),
      );
      this.#lanes.set(machine, lane);
      byId("ranges").append(lane);
    }
    setText(lane.querySelector("small")!, showBytes(bytes));
    const strip = lane.lastElementChild as HTMLElement;
    const unused = [...strip.children] as HTMLElement[];
    const blocks = ranges.map((range) => {
      const index = unused.findIndex((block) => block.dataset["group"] === String(range.group));
      return index < 0 ? createBlock(range) : unused.splice(index, 1)[0]!;
    });
    for (const block of unused) block.remove();
    for (const [index, block] of blocks.entries()) {
      if (strip.children[index] !== block) strip.insertBefore(block, strip.children[index] ?? null);
      updateBlock(block, ranges[index]!);
    }
  }
}

function createBlock({ group }: MappedRange): HTMLElement {
  return element(
    "div",
    { role: "img", "data-group": String(group) },
    element("b", {}, `Group ${group}`),
    element("span"),
  );
}

function updateBlock(block: HTMLElement, range: MappedRange): void {
  const attributes = {
    class: `span ${range.state}`,
    "data-leader": String(((range.leader - 1) % 5) + 1),
    "aria-label": describeRange(range),
  };
  for (const [name, value] of Object.entries(attributes))
    if (block.getAttribute(name) !== value) block.setAttribute(name, value);
  block.style.flexGrow = (range.share * 100).toFixed(2);
  setText(block.lastElementChild as HTMLElement, showBytes(range.bytes));
}

function showMove({ from, to, why, bytes, moved }: LiveMove): HTMLElement {
  const total = Math.max(1, bytes, moved);
  const words = `Group ${from} gives keys to group ${to}, because ${why}: ${showBytes(moved)} of ${showBytes(total)}`;
  return element(
    "p",
    {},
    element("progress", { value: String(moved), max: String(total), "aria-label": "Moved" }),
    words,
  );
}
