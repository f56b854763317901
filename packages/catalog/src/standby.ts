import {
  type Check,
  checkBoolean,
  checkInt,
  checkList,
  checkOneOf,
  checkText,
  expectObject,
  nameNodes,
} from "@quorate/base";
import type {
  CatalogNode,
  CatalogState,
  CatalogTimeline,
  KeptTimeline,
  NodeDisk,
  StandbySettings,
} from "./catalog-state.ts";
import type { CatalogExtension } from "./extension.ts";
import { extendRejoinLists, type FailoverProof, KEPT_TIMELINES_MAX, noteSetAside } from "./rejoin.ts";
import { checkSiteName, explainConflict, explainMissingSites, nodesBySite } from "./sites.ts";

/** `StandbySettings.failoverAfterMs` if no command has named one. Old entries replay by it, so it cannot change. */
export const FAILOVER_AFTER_MS = 10_000;
/** What operators' commands name by default. Locks and calls with the default limits outlast no longer wait. */
export const QUICK_FAILOVER_AFTER_MS = 4_000;
/** A shorter silence is an ordinary election, or a fall-back that has not been stored yet. */
const FAILOVER_AFTER_MS_MIN = 3_000;
/** All participants of a failover become voters of the main group, and a group has at most this many. */
export const PARTICIPANTS_MAX = 31;

export type StandbyCommand =
  /** Changes the settings in `change`, and keeps the others. */
  | { readonly kind: "set-standby"; readonly change: Partial<StandbySettings> }
  /** The cluster spreads its voters over all sites again. */
  | { readonly kind: "remove-standby" }
  /** Changes `arbiterId`. */
  | { readonly kind: "adopt-arbiter"; readonly id: string }
  | { readonly kind: "switch-over"; readonly to: string }
  /** Records a failover that has happened. All disks but those of the participants are removed. */
  | {
      readonly kind: "fail-over";
      readonly to: string;
      readonly timeline: CatalogTimeline;
      readonly participants: readonly NodeDisk[];
      readonly proof?: FailoverProof;
    }
  /** Records that an awaited node has accepted its invitation. */
  | { readonly kind: "note-set-aside"; readonly node: number };

export interface StandbyResult {
  readonly kind: "standby";
  /** The settings after the command; null if there is no standby. */
  readonly settings: StandbySettings | null;
  /** Why nothing has changed, for people; empty if the change was made. */
  readonly refusal: string;
}

const natural = checkInt(0, Number.MAX_SAFE_INTEGER);

function checkAscii(lengthMax: number): Check<string> {
  return (value) => {
    const text = checkText(lengthMax)(value);
    if (!/^[!"$-~]*$/u.test(text)) throw new TypeError("expected addresses in ASCII, without spaces and #");
    return text;
  };
}

const SETTING_CHECKS: { readonly [K in keyof StandbySettings]-?: Check<Required<StandbySettings>[K]> } = {
  primary: checkSiteName,
  standby: checkSiteName,
  mode: checkOneOf("protection", "availability", "performance"),
  // The members of a group have 1,000 characters for both.
  arbiter: checkAscii(960),
  arbiterId: checkAscii(32),
  failoverAfterMs: natural,
};

export const standbyCommands: CatalogExtension<StandbyCommand, StandbyResult> = {
  kinds: ["set-standby", "remove-standby", "adopt-arbiter", "switch-over", "fail-over", "note-set-aside"],
  check: checkCommand,
  apply: (state, command) => {
    const next = applyCommand(state, command);
    const [after, refusal] = typeof next === "string" ? [state, next] : [next, ""];
    return [after, { kind: "standby", settings: after.standby ?? null, refusal }];
  },
};

/** Returns the terms that the members of each group should have. They name the arbiter as `addresses#id`. */
export function termsOf({ mode, arbiter, arbiterId = "" }: StandbySettings): Pick<StandbySettings, "mode" | "arbiter"> {
  return { mode, arbiter: nameArbiter(arbiter, arbiterId) };
}

export function nameArbiter(addresses: string, id: string): string {
  return addresses === "" ? "" : `${addresses}#${id}`;
}

export function addressesOfArbiter(name: string): string {
  return name.split("#")[0]!;
}

/** Returns why a site has too many nodes for a failover; empty if none has. */
export function explainLargeSite(nodes: readonly Pick<CatalogNode, "site">[]): string {
  const [site, { length } = []] = [...nodesBySite(nodes)].find(([, all]) => all.length > PARTICIPANTS_MAX) ?? [];
  return site === undefined
    ? ""
    : `site ${site} has ${length} nodes, but at most ${PARTICIPANTS_MAX} can take part in a failover. Remove nodes`;
}

function checkCommand(command: Readonly<Record<string, unknown>>): StandbyCommand {
  const { kind, change, to, timeline, participants, proof } = command;
  if (kind === "note-set-aside") return { kind, node: natural(command["node"]) };
  if (kind === "adopt-arbiter") return { kind, id: SETTING_CHECKS.arbiterId(command["id"]) };
  if (kind === "remove-standby") return { kind };
  if (kind === "switch-over") return { kind, to: checkSiteName(to) };
  if (kind === "set-standby") {
    const given = Object.entries(SETTING_CHECKS).filter(([name]) => expectObject(change)[name] !== undefined);
    return {
      kind,
      change: Object.fromEntries(given.map(([name, check]) => [name, check(expectObject(change)[name])])),
    };
  }
  const { number, id, isLossy } = expectObject(timeline);
  const checkDisk = (disk: unknown): NodeDisk => ({
    node: natural(expectObject(disk)["node"]),
    incarnation: natural(expectObject(disk)["incarnation"]),
  });
  return {
    kind: "fail-over",
    to: checkSiteName(to),
    timeline: { number: natural(number), id: natural(id), isLossy: checkBoolean(isLossy) },
    participants: checkList(checkDisk, 1_023)(participants),
    ...(proof === undefined ? {} : { proof: checkProof(proof) }),
  };
}

function checkProof(value: unknown): FailoverProof {
  const { kept, departed } = expectObject(value);
  return {
    kept: checkList(checkKeptTimeline, KEPT_TIMELINES_MAX)(kept),
    departed: checkList(natural, 1_023)(departed),
  };
}

function checkKeptTimeline(value: unknown): KeptTimeline {
  const { number, id } = expectObject(value);
  return { number: natural(number), id: natural(id) };
}

/** Returns the next state, or why the command is refused. */
function applyCommand(state: CatalogState, command: StandbyCommand): CatalogState | string {
  const { standby: settings, ...withoutStandby } = state;
  switch (command.kind) {
    case "set-standby":
      return setStandby(state, command.change);
    case "remove-standby":
      return withoutStandby;
    case "adopt-arbiter":
      return settings === undefined ? state : { ...state, standby: { ...settings, arbiterId: command.id } };
    case "switch-over":
      if (settings === undefined) return "the cluster has no standby site";
      if (command.to !== settings.primary && command.to !== settings.standby)
        return `site ${command.to} is neither the primary, ${settings.primary}, nor the standby, ${settings.standby}`;
      if (!nodesBySite(stayingNodes(state)).has(command.to)) return `no node is in site ${command.to}`;
      return { ...state, standby: withPrimary(settings, command.to) };
    case "note-set-aside":
      return noteSetAside(state, command.node);
    case "fail-over": {
      const { to, timeline, participants, proof } = command;
      if (timeline.number === state.timeline?.number && timeline.id === state.timeline.id) return state;
      const takesPart = ({ node, incarnation }: NodeDisk): boolean =>
        participants.some((each) => each.node === node && each.incarnation === incarnation);
      const nodes = state.nodes.map((node): CatalogNode => (takesPart(node) ? node : { ...node, state: "removed" }));
      const leftBehind = state.nodes.filter((node) => node.state !== "removed" && !takesPart(node));
      const recorded =
        proof === undefined ? timeline : { ...timeline, rejoin: extendRejoinLists(state, proof, leftBehind) };
      return {
        ...state,
        nodes,
        timeline: recorded,
        ...(settings === undefined ? {} : { standby: withPrimary(settings, to) }),
      };
    }
  }
}

function withPrimary(settings: StandbySettings, primary: string): StandbySettings {
  return primary === settings.primary ? settings : { ...settings, primary, standby: settings.primary };
}

function stayingNodes({ nodes }: CatalogState): readonly CatalogNode[] {
  return nodes.filter(({ state }) => state === "up" || state === "drained");
}

function setStandby(state: CatalogState, change: Partial<StandbySettings>): CatalogState | string {
  const before = state.standby;
  const given = { ...before, ...change };
  const { primary, standby, mode, arbiter = "", arbiterId = "", failoverAfterMs = FAILOVER_AFTER_MS } = given;
  if (primary === undefined || standby === undefined || mode === undefined)
    return "the first setting of a standby must name the primary site, the standby site and the mode";
  const nodes = stayingNodes(state);
  const sites = nodesBySite(nodes);
  if (before !== undefined && primary !== before.primary && sites.has(before.primary))
    return `site ${before.primary} is the primary. To change that, run: quorate site switchover ${before.standby}`;
  if (primary === standby) return `site ${primary} cannot be its own standby`;
  const withoutSite = explainMissingSites(nodes);
  if (withoutSite !== "") return withoutSite;
  // After a failover, the standby site has no nodes.
  const empty = [primary, ...(standby === before?.standby ? [] : [standby])].find((site) => !sites.has(site));
  if (empty !== undefined) return `no node is in site ${empty}. The sites are ${[...sites.keys()].join(", ")}`;
  const others = nodes.filter(({ site }) => site !== primary && site !== standby).map(({ node }) => node);
  if (others.length > 0)
    return `${nameNodes(others)} would be in neither site. A cluster over three sites needs no standby`;
  if (failoverAfterMs > 0 && failoverAfterMs < FAILOVER_AFTER_MS_MIN)
    return `a failover after less than ${FAILOVER_AFTER_MS_MIN / 1_000} s would follow ordinary elections`;
  if ((change.failoverAfterMs ?? 0) > 0 && (arbiter === "" || mode === "performance"))
    return "an automatic failover needs an arbiter, and the mode protection or availability";
  const settings = { primary, standby, mode, arbiter, failoverAfterMs, ...(arbiter === "" ? {} : { arbiterId }) };
  const next = { ...state, standby: settings };
  return explainLargeSite(nodes) || explainConflict(next) || next;
}
