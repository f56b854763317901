import {
  type CatalogCommand,
  type CatalogGroup,
  catalogMachine,
  type CatalogNode,
  type CatalogState,
  FIRST_MEMBER_COUNT,
  type NodeDisk,
} from "@quorate/catalog";
import { type Composite, machineNameOf } from "@quorate/machine";
import type { Entry, Output } from "@quorate/paxos";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import { IgnoringObserver } from "../../world/facts/observer.ts";
import { commandsOf } from "../../world/state/value.ts";

const { name: CATALOG, codecs } = catalogMachine;

/** Follows the catalog in the log of group 1, and checks N1 to N4. */
export class CatalogChecker extends IgnoringObserver {
  /** The catalog after the last slot that any replica has applied. */
  state: CatalogState = { nodes: [], groups: [], inMainGroup: [] };
  readonly #report: Report;
  readonly #coverage: Coverage;
  #appliedTo = 0;
  /** The lowest number of voters that group 1 has had. */
  #votersMin = Infinity;
  /** The processes that an operator asked to drain, by their `life`. */
  readonly #drainedLives = new Set<number>();

  constructor(report: Report, coverage: Coverage) {
    super();
    this.#report = report;
    this.#coverage = coverage;
  }

  /** Returns the entry of the newest disk of a node; undefined if it never registered. */
  find(node: number): CatalogNode | undefined {
    const disks = this.state.nodes.filter((entry) => entry.node === node);
    return disks.find(({ state }) => state !== "removed") ?? disks.at(-1);
  }

  override output(_node: number, { membership }: Output): void {
    this.#votersMin = Math.min(this.#votersMin, membership.members.voters.length);
  }

  override applied(_node: number, entry: Entry, tookEffect: boolean, composite: Composite): void {
    if (entry.slot <= this.#appliedTo) return;
    this.#appliedTo = entry.slot;
    if (!tookEffect || entry.kind !== "batch") return;
    const sent = commandsOf(entry.bytes).filter(({ machine }) => machineNameOf(machine) === CATALOG);
    if (sent.length === 0 || !composite.versions.has(CATALOG)) return;
    const state = codecs.answer.decode(composite.query(CATALOG, codecs.query.encode(null)));
    this.changed(
      state,
      sent.map(({ command }) => codecs.command.decode(command)),
    );
  }

  /** Checks the state that a batch with these commands has left. */
  changed(state: CatalogState, commands: readonly CatalogCommand[]): void {
    const before = this.state;
    this.state = state;
    for (const command of commands)
      if (command.kind === "change-state" && command.state === "drained") this.#drainedLives.add(command.life);
    this.#checkNodes(before.nodes);
    if (before.groups.length === 0) this.#checkNewGroups(commands);
    else if (showGroups(before.groups) !== showGroups(state.groups))
      this.#report("N1", `the groups changed from ${showGroups(before.groups)} to ${showGroups(state.groups)}`);
  }

  /** Checks the members with which a node opens a keyed group (N2). */
  replicaOpens(node: number, group: number, voters: readonly NodeDisk[]): void {
    if (group < FIRST_KEYED_GROUP) return;
    const recorded = showDisks(this.state.groups[group - FIRST_KEYED_GROUP]?.firstMembers ?? []);
    if (showDisks(voters) !== recorded)
      this.#report(
        "N2",
        `node ${node} opens group ${group} with ${showDisks(voters)}, but the catalog has ${recorded}`,
      );
  }

  /** Returns how the entry of a running process is outdated (N4); empty if it is not. */
  explainOutdatedEntry(process: NodeDisk & { readonly life: number }): string {
    const entry = this.state.nodes.find((other) => isSameDisk(other, process));
    if (entry === undefined) return `the catalog lacks the disk of node ${process.node}`;
    if (entry.state === "removed" || entry.life === process.life) return "";
    return `the catalog has an earlier process of node ${process.node}`;
  }

  #checkNodes(before: readonly CatalogNode[]): void {
    const { nodes } = this.state;
    for (const entry of nodes) {
      const { node, state, life } = entry;
      const wasRemoved = before.some((other) => isSameDisk(other, entry) && other.state === "removed");
      if (state === "removed") {
        if (!wasRemoved) this.#coverage.hit("node removed from the catalog");
      } else if (wasRemoved) this.#report("N3", `the removed disk of node ${node} is ${state} again`);
      else if (nodes.some((other) => other !== entry && other.node === node && other.state !== "removed"))
        this.#report("N3", `the catalog has two present disks of node ${node}`);
      else if (state === "drained" && !this.#drainedLives.has(life))
        this.#report("N3", `node ${node} is still drained after a restart`);
    }
  }

  #checkNewGroups(commands: readonly CatalogCommand[]): void {
    const { groups, nodes } = this.state;
    const requests = commands.filter((command) => command.kind === "create-groups");
    const countZones = (disks: readonly NodeDisk[]): number =>
      new Set(disks.map((disk) => nodes.find((entry) => isSameDisk(entry, disk))?.zone)).size;
    const zonesMin = Math.min(FIRST_MEMBER_COUNT, ...requests.map(({ candidates }) => countZones(candidates)));
    const membersMin = Math.min(FIRST_MEMBER_COUNT, this.#votersMin);
    for (const [index, { firstMembers }] of groups.entries()) {
      const begins = `group ${FIRST_KEYED_GROUP + index} begins with ${showDisks(firstMembers)}`;
      if (new Set(firstMembers.map(({ node }) => node)).size < membersMin)
        this.#report("N1", `${begins}, although group 1 has always had ${membersMin} voters or more`);
      else if (countZones(firstMembers) < zonesMin)
        this.#report("N1", `${begins}, which are in ${countZones(firstMembers)} zones instead of ${zonesMin}`);
    }
  }
}

function isSameDisk(one: NodeDisk, other: NodeDisk): boolean {
  return one.node === other.node && one.incarnation === other.incarnation;
}

function showDisks(disks: readonly NodeDisk[]): string {
  return `[${disks.map(({ node, incarnation }) => `node ${node} (disk ${incarnation})`).join(", ")}]`;
}

function showGroups(groups: readonly CatalogGroup[]): string {
  return groups.map(({ firstMembers }) => showDisks(firstMembers)).join(" ");
}
