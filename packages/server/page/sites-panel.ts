import { showDuration } from "@quorate/base";
import { describeLoss, type SiteState, type SiteStatus } from "@quorate/placement";
import { Control, createMessage } from "./control.ts";
import { byId, element, setChildren, setText } from "./dom.ts";
import type { ObservedCluster } from "./observed.ts";
import { isLost, isWorking } from "./sites-verdict.ts";

/** The name by which `quorate up` knows the arbiter. */
const ARBITER = "arbiter";

/** Lets `quorate up` perform an action on a site, or on the link between two. */
type PerformAction = (action: string, target: string) => Promise<void>;

const BUTTONS = {
  "kill-site": ["Kill the site", "Killing …"],
  "restart-site": ["Restart", "Starting …"],
  "switch-over": ["Switch over", "Switching over …"],
  "fail-over": ["Fail over", "Failing over …"],
  rejoin: ["Rejoin", "Rejoining …"],
  cut: ["Cut", "Cutting …"],
  mend: ["Mend", "Mending …"],
} as const;

type Action = keyof typeof BUTTONS;

/** What a card or a link shows. Its element stays the same, so that buttons keep the focus. */
interface Shown {
  readonly mood: "" | "good" | "bad";
  readonly state: string;
  /** The buttons that can be used now. */
  readonly buttons: readonly Action[];
}

interface Card extends Shown {
  readonly name: string;
  readonly nodes: readonly (readonly [node: number, state: "leads" | "works" | "down"])[];
  readonly facts: readonly string[];
}

interface Link extends Shown {
  /** The indexes of the two cards. */
  readonly from: number;
  readonly to: number;
}

/** Shows a card for each site, and below them a line for each link. */
export class SitesPanel {
  readonly #act: PerformAction;
  readonly #controls = new WeakMap<Element, Control>();
  /** By site. `quorate up` numbers the nodes in the order in which the user has named the sites. */
  readonly #firstNodes = new Map<string, number>();

  constructor(act: PerformAction) {
    this.#act = act;
  }

  show(cluster: ObservedCluster, status: SiteStatus | null): void {
    byId("sites-section").hidden = status === null || status.sites.length === 0;
    if (status === null) return;
    const { standby } = status;
    const cards = status.sites.map((site) => cardOf(cluster, status, site));
    if (standby !== undefined && cards.every(({ name }) => name !== standby.standby))
      cards.push(fencedCard(cluster, standby.standby));
    // A failover must not change the order, because the visitor is looking at the buttons.
    const firstNodeOf = ({ name, nodes }: Card): number => this.#firstNodes.get(name) ?? nodes[0]?.[0] ?? Infinity;
    for (const card of cards) this.#firstNodes.set(card.name, firstNodeOf(card));
    cards.sort((one, other) => firstNodeOf(one) - firstNodeOf(other)).push(...arbiterCards(cluster));
    const names = cards.map(({ name }) => name);
    const links = linksOf(cluster, status, names);
    const grid = byId("sites");
    grid.style.setProperty("--sites", `${names.length}`);
    grid.classList.toggle("read-only", !cluster.isFromUp);
    setChildren(grid, [names, standby === undefined], () => [
      ...names.map((name) => this.#createCard(name, standby !== undefined && name !== ARBITER)),
      ...placeLinks(links).map(([link, row]) => this.#createLink(link, row, names)),
    ]);
    for (const [index, shown] of [...cards, ...links].entries())
      this.#update(grid.children[index] as HTMLElement, shown);
    for (const [index, card] of cards.entries()) showCard(grid.children[index] as HTMLElement, card);
    setText(byId("sites-settings"), describeSettings(status));
  }

  #createCard(name: string, canTakeOver: boolean): HTMLElement {
    const heading = element("div", { class: "who" }, element("h3", {}, name), element("span", { class: "state" }));
    const takeOver: readonly Action[] = canTakeOver ? ["switch-over", "fail-over", "rejoin"] : [];
    const controls = this.#createControls(name, ["kill-site", "restart-site", ...takeOver]);
    const chips = element("span", { class: "chips" });
    return element("article", { class: "site", "data-site": name }, heading, chips, controls, element("ul"));
  }

  #createLink({ from, to }: Link, row: number, names: readonly string[]): HTMLElement {
    const target = `${names[from]},${names[to]}`;
    const ends = element("span", { class: "ends" }, `${names[from]} – ${names[to]}`);
    const label = element(
      "div",
      { class: "label" },
      ends,
      element("span", { class: "state" }),
      this.#createControls(target, ["cut", "mend"]),
    );
    const link = element("div", { class: "link", "data-link": target }, label);
    for (const [name, value] of Object.entries({ from, to, row })) link.style.setProperty(`--${name}`, `${value}`);
    return link;
  }

  #createControls(target: string, actions: readonly Action[]): HTMLElement {
    const message = createMessage();
    const buttons = actions.map((action) => {
      const [label, progress] = BUTTONS[action];
      const name = `${label}: ${target.replace(",", " to ")}`;
      const button = element("button", { "data-action": action, "aria-label": name }, label);
      this.#controls.set(button, new Control({ button, message, progress, work: () => this.#act(action, target) }));
      return button;
    });
    return element("div", { class: "controls" }, element("span", { class: "actions" }, ...buttons), message);
  }

  #update(target: HTMLElement, { mood, state, buttons }: Shown): void {
    target.dataset["mood"] = mood;
    setText(target.querySelector(".state")!, state);
    for (const button of target.querySelectorAll("button"))
      this.#controls.get(button)!.offer(buttons.includes(button.dataset["action"] as Action));
  }
}

function showCard(target: HTMLElement, { nodes, facts }: Card): void {
  setChildren(target.querySelector("ul")!, facts, () => facts.map((fact) => element("li", {}, fact)));
  setChildren(target.querySelector(".chips")!, nodes, () =>
    nodes.map(([node, state]) => {
      const title = `Node ${node} ${state === "down" ? "is down" : state}`;
      return element("span", { class: `chip ${state}`, "data-leader": `${((node - 1) % 5) + 1}`, title }, `${node}`);
    }),
  );
}

function cardOf(cluster: ObservedCluster, status: SiteStatus, site: SiteState): Card {
  const { name, nodes, leads } = site;
  const { processes, leader } = cluster;
  const isDown = isLost(cluster, site);
  const isKilled = nodes.every((node) => processes?.[node] === "ended");
  const leadsMain = !isDown && nodes.includes(leader?.id ?? 0);
  const power = isKilled ? "restart-site" : "kill-site";
  const role = roleOf(cluster, status, site);
  const groups = status.groups > 1 ? [`Leads ${leads} of ${status.groups} groups.`] : [];
  return {
    name,
    mood: isDown ? "bad" : leadsMain ? "good" : "",
    state: isDown ? "is lost" : (role?.state ?? (leadsMain ? "leads" : "works")),
    nodes: nodes.map((node) => [
      node,
      !isWorking(cluster, site, node) ? "down" : node === leader?.id ? "leads" : "works",
    ]),
    facts: isDown
      ? ["No node answers."]
      : (role?.facts ?? [...groups, `If it is lost, ${describeLoss(site, status)}.`]),
    buttons: processes === null ? [] : [power, ...(isDown ? [] : (role?.buttons ?? []))],
  };
}

/** Returns what the card of a site shows in a cluster with a standby. */
function roleOf(
  cluster: ObservedCluster,
  status: SiteStatus,
  own: SiteState,
): Pick<Card, "state" | "facts" | "buttons"> | null {
  const { standby, sites } = status;
  if (standby === undefined) return null;
  const { groups, isReady, lagMs, lagEntries } = standby;
  const hasLeaders = groups["no-leader"] === undefined;
  const ifLost = hasLeaders ? [`If it is lost, ${describeLoss(own, status)}.`] : [];
  if (own.name === standby.primary) return { state: "primary", facts: ifLost, buttons: [] };
  if (!hasLeaders && sites.some((site) => site.name === standby.primary && isLost(cluster, site)))
    return { state: "standby", facts: ["It hears no leader."], buttons: ["fail-over"] };
  const sync = standby.mode === "performance" ? "Follows asynchronously." : "In sync.";
  const trouble = groups.waiting ? "Writes wait for it." : groups["fallen-back"] ? "Out of sync." : "Not ready yet.";
  return {
    state: "standby",
    facts: [
      isReady ? sync : trouble,
      lagMs === null ? "Lag: not known." : `Lag: ${showDuration(lagMs)}, ${lagEntries} entries.`,
      ...ifLost,
    ],
    buttons: isReady ? ["switch-over"] : [],
  };
}

/** The catalog has no nodes in an old primary. */
function fencedCard({ processes }: ObservedCluster, name: string): Card {
  const facts = ["A failover has left it behind. Once its data folders are moved aside, it can rejoin as the standby."];
  return {
    name,
    mood: "bad",
    state: "is fenced",
    nodes: [],
    facts,
    buttons: processes === null ? [] : ["rejoin"],
  };
}

function arbiterCards({ upSites }: ObservedCluster): readonly Card[] {
  if (upSites === null || upSites.arbiter === null) return [];
  const isKilled = upSites.arbiter === "ended";
  return [
    {
      name: ARBITER,
      mood: isKilled ? "bad" : "",
      state: isKilled ? "is dead" : "works",
      nodes: [],
      facts: ["Keeps no data. It decides which site may go on alone."],
      buttons: [isKilled ? "restart-site" : "kill-site"],
    },
  ];
}

/** Returns a link for each pair of cards, those between neighbours first. */
function linksOf({ upSites }: ObservedCluster, status: SiteStatus, names: readonly string[]): readonly Link[] {
  const pairs = names.flatMap((_, from) => names.slice(from + 1).map((__, step) => ({ from, to: from + step + 1 })));
  return pairs
    .sort((one, other) => one.to - one.from - (other.to - other.from))
    .map(({ from, to }) => {
      const joins = (sites: readonly string[]): boolean => sites.includes(names[from]!) && sites.includes(names[to]!);
      const isCut = upSites?.cuts.some(joins) ?? false;
      // No node measures its link to the arbiter. A fenced site has no nodes.
      const isFenced = (name: string): boolean => name !== ARBITER && status.sites.every((site) => site.name !== name);
      const setMs = isFenced(names[from]!) || isFenced(names[to]!) ? null : (upSites?.rttMs ?? null);
      const { rttMs } = status.links.find(({ sites }) => joins(sites)) ?? { rttMs: setMs };
      return {
        from,
        to,
        mood: isCut || rttMs === null ? "bad" : "",
        state: isCut ? "is cut" : rttMs === null ? "no answer" : `${Math.round(rttMs)} ms`,
        buttons: upSites === null ? [] : [isCut ? "mend" : "cut"],
      };
    });
}

/** Gives each link the first row in which it overlaps no other. */
function placeLinks(links: readonly Link[]): readonly (readonly [Link, number])[] {
  const placed: [Link, number][] = [];
  for (const link of links) {
    const overlapping = placed.filter(([other]) => other.from < link.to && link.from < other.to);
    placed.push([link, Math.max(-1, ...overlapping.map(([, row]) => row)) + 1]);
  }
  return placed;
}

function describeSettings({ settings: { replicas, leaders }, groups, standby }: SiteStatus): string {
  const parts = [
    standby === undefined ? "" : `mode ${standby.mode}`,
    groups > 1 ? `${replicas} replicas` : "",
    leaders.length > 0 ? `leaders in ${leaders.join(" or ")}` : "",
  ];
  return parts.filter((part) => part !== "").join(" · ");
}
