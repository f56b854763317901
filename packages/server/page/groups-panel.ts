import { byId, element, setText } from "./dom.ts";
import { describeGroup, describeRow, type MapRow, mapGroups } from "./group-map.ts";
import type { ObservedCluster } from "./observed.ts";

/**
 * Shows which node has a replica of which group, one row per node and one cell per group. The section
 * is hidden while the cluster has only one group.
 */
export class GroupsPanel {
  /** The cells of each node, by its id. */
  readonly #strips = new Map<number, HTMLElement>();
  /** The line below the map: the group at which the visitor points, or the legend. */
  readonly #text = byId("group");
  readonly #legend: readonly Node[] = [...this.#text.childNodes];
  #map: readonly MapRow[] = [];
  /** The group at which the visitor points; 0 if there is none. */
  #picked = 0;

  constructor() {
    const groups = byId("groups");
    groups.addEventListener("pointerover", ({ target }) =>
      this.#pick(Number((target as HTMLElement).dataset["group"] ?? 0)),
    );
    groups.addEventListener("pointerleave", () => this.#pick(0));
  }

  show(cluster: ObservedCluster): void {
    this.#map = mapGroups(
      [...cluster.nodes.values()].map(({ id, report, replicas }) => ({ id, answers: report !== null, replicas })),
    );
    const section = byId("groups-section");
    const isHidden = this.#map.length === 0;
    if (section.hidden !== isHidden) section.hidden = isHidden;
    if (isHidden) return;
    setText(byId("groups-count"), `${this.#map[0]!.cells.length} groups`);
    for (const row of this.#map) this.#showRow(row);
    this.#showText();
  }

  #pick(group: number): void {
    this.#picked = group;
    this.#showText();
  }

  #showText(): void {
    this.#text.classList.toggle("picked", this.#picked !== 0);
    if (this.#picked !== 0) setText(this.#text, describeGroup(this.#map, this.#picked));
    else if (this.#text.firstChild !== this.#legend[0]) this.#text.replaceChildren(...this.#legend);
  }

  #showRow(row: MapRow): void {
    const strip = this.#strips.get(row.id) ?? this.#add(row.id);
    while (strip.childElementCount > row.cells.length) strip.lastElementChild!.remove();
    while (strip.childElementCount < row.cells.length) strip.append(element("i"));
    const elements = strip.children as HTMLCollectionOf<HTMLElement>;
    for (const [index, { group, kind, arrived }] of row.cells.entries()) {
      const cell = elements[index]!;
      if (cell.dataset["group"] !== String(group)) cell.dataset["group"] = String(group);
      if (cell.className !== `replica ${kind}`) cell.className = `replica ${kind}`;
      const share = kind === "arrives" ? `${arrived * 100}%` : "";
      if (cell.style.getPropertyValue("--arrived") !== share) cell.style.setProperty("--arrived", share);
    }
    const words = describeRow(row);
    if (strip.ariaLabel !== words) strip.ariaLabel = words;
  }

  #add(id: number): HTMLElement {
    const strip = element("div", { class: "replicas", role: "img" });
    const attributes = { class: "holder", "data-leader": String(((id - 1) % 5) + 1), "data-holder": String(id) };
    byId("groups").append(element("div", attributes, element("h3", {}, `Node ${id}`), strip));
    this.#strips.set(id, strip);
    return strip;
  }
}
