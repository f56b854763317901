import type { Command } from "commander";

import { nameNodes, QuorateError, showBytes, showDuration } from "@quorate/base";
import { type CatalogState, rangesOf } from "@quorate/catalog";
import { type GroupState, lacksVoters, type MemberState } from "@quorate/placement";
import { FIRST_KEYED_GROUP, GROUPS_MAX, initialPositions } from "@quorate/ranges";
import type { ClusterView } from "@quorate/cluster";
import { readAvailableView } from "@quorate/cluster";
import { type CommonOptions, timeoutOf, wholeNumber, withCluster } from "../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../shared/output.ts";
import { operate, withOperator } from "./range.ts";
import { showShare } from "../shared/units.ts";

/** The argument `<group>` of commands for one group. */
export const GROUP_ARGUMENT: readonly [name: string, description: string, parse: (text: string) => number] = [
  "<group>",
  "number of the group",
  wholeNumber(1, 2 ** 32 - 1),
];

const LIST_HELP = `
The size is that of the newest snapshot, with an estimate of the changes since.`;

/** Adds the commands `quorate group list`, `show`, `add`, `merge` and `recreate`. */
export function addGroup(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("group");
  withCommon(group.command("list"))
    .description("show all groups, with their leaders and the nodes that have their data")
    .addHelpText("after", LIST_HELP)
    .action(async (options: CommonOptions) => {
      const { groups } = await readView(options);
      if (options.json) return printJson(groups.map(groupToJson));
      printTable(
        ["group", "leader", "voters", "size", "commands/s", "state"],
        groups.map((each) => [
          each.group,
          each.leader === 0 ? "-" : each.leader,
          nodesOf(each.voters),
          each.bytes === 0 ? "-" : showBytes(each.bytes),
          each.commandsPerSecond.toFixed(1),
          describeState(each),
        ]),
      );
    });
  withCommon(group.command("show").description("show which nodes have the data of one group, and which keys it owns"))
    .argument(...GROUP_ARGUMENT)
    .action(async (number: number, options: CommonOptions) => {
      const { groups, catalog } = await readView(options);
      const shown = findGroup(groups, number);
      if (options.json) return printJson(groupToJson(shown));
      const leader = shown.leader === 0 ? "no node leads it" : `node ${shown.leader} leads it`;
      print(`group ${number}: ${leader}${shown.leader === 0 ? "" : `, for ${showDuration(shown.leadingMs)}`}`);
      if (lacksVoters(shown)) print(`only ${shown.voters.length} of ${shown.wantedVoters} copies exist`);
      print(`keys: ${describeKeys(number, catalog)}`);
      printTable(
        ["node", "member", "state"],
        [...shown.voters, ...shown.nonVoters].map((member) => [
          member.member.node,
          shown.voters.includes(member) ? "voter" : "non-voter",
          describeMember(member),
        ]),
      );
    });
  withCommon(group.command("add").description("add keyed groups, each of which takes half of a largest group"))
    .option("--count <count>", "number of new groups", wholeNumber(1, GROUPS_MAX), 1)
    .action((options: CommonOptions & { readonly count: number }) =>
      operate(options, async (operator) => {
        const added = await operator.addGroups(options.count);
        for (const machine of added.fixed)
          printMessage(`the rooms of ${machine} stay until: quorate range allow-moves ${machine}`);
        return [added, `added ${options.count === 1 ? "group" : "groups"} ${added.groups.join(", ")}`];
      }),
    );
  withCommon(group.command("merge").description("move all keys into fewer keyed groups, and drop all manual cuts"))
    .option(
      "--count <count>",
      "number of groups that keep keys (default: one per three nodes, or more for much data)",
      wholeNumber(1, GROUPS_MAX),
    )
    .action((options: CommonOptions & { readonly count?: number }) =>
      operate(options, async (operator) => {
        const merged = await operator.mergeGroups(options.count);
        return [
          merged,
          `all keys are in ${merged.groups.length === 1 ? "group" : "groups"} ${merged.groups.join(", ")}`,
        ];
      }),
    );
  addRecreate(withCommon(group.command("recreate")));
}

function addRecreate(command: Command): void {
  command
    .description(
      "give new members to the groups that can never elect their first leader; their replaced disks must never run again",
    )
    .option("--accept-loss", "also if they own keys, and disks that are gone may have had data of them")
    .action(async (options: CommonOptions & { readonly acceptLoss?: boolean }) => {
      const groups = await withOperator(options, (operator) => operator.recreateGroups(options.acceptLoss === true));
      if (options.json) printJson({ groups });
      else print(`created ${groups.length === 1 ? "group" : "groups"} ${groups.join(", ")} anew`);
    });
}

function readView(options: CommonOptions): Promise<ClusterView> {
  return withCluster(options, (quorate) => readAvailableView(quorate, timeoutOf(options), printMessage));
}

/**
 * Returns the group with this number.
 *
 * @throws QuorateError `BAD_OPTION` if no node reports a replica of it.
 */
export function findGroup(groups: readonly GroupState[], number: number): GroupState {
  const found = groups.find(({ group }) => group === number);
  if (found !== undefined) return found;
  const message = `no node reports a replica of group ${number}. To see all groups: quorate group list`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

function nodesOf(members: readonly MemberState[]): string {
  return members.map(({ member }) => member.node).join(" ");
}

function groupToJson({ group, leader, bytes, commandsPerSecond, voters, nonVoters, wantedVoters }: GroupState): object {
  const memberToJson = ({ member, health, hasCaughtUp, arriving }: MemberState): object => {
    return { node: member.node, health, hasCaughtUp, receivedBytes: arriving[0], totalBytes: arriving[1] };
  };
  return {
    group,
    leader,
    bytes,
    commandsPerSecond,
    wantedVoters,
    voters: voters.map(memberToJson),
    nonVoters: nonVoters.map(memberToJson),
  };
}

/** Returns the problems of a group in a few words, or `ok` if it has none. */
export function describeState({ leader, voters, nonVoters, wantedVoters }: GroupState): string {
  const missing = voters.filter(({ health }) => health !== "running").map(({ member }) => member.node);
  const copies = [...voters, ...nonVoters]
    .filter(({ health, hasCaughtUp }) => health === "running" && !hasCaughtUp)
    .map(({ member, arriving, isDiskStalled }) =>
      isDiskStalled
        ? `the disk of node ${member.node} is stalled`
        : `node ${member.node} gets its data${arriving[1] > 0 ? ` (${showShare(arriving)})` : ""}`,
    );
  const words = [
    ...(leader === 0 ? ["no leader"] : []),
    ...(voters.length < wantedVoters ? [`only ${voters.length} of ${wantedVoters} copies`] : []),
    ...(missing.length > 0 ? [`no replica runs on ${nameNodes(missing)}`] : []),
    ...copies,
  ];
  return words.length === 0 ? "ok" : words.join("; ");
}

function describeMember({ health, hasCaughtUp, arriving, isLeaving, isDiskStalled }: MemberState): string {
  if (isDiskStalled) return "its disk is stalled";
  const state =
    health === "lost"
      ? "lost"
      : health === "silent"
        ? "does not answer"
        : hasCaughtUp
          ? "has all data"
          : `gets its data${arriving[1] > 0 ? `: ${showBytes(arriving[0])} of ${showBytes(arriving[1])}` : ""}`;
  return isLeaving ? `${state}; the node is leaving` : state;
}

function describeKeys(group: number, catalog: CatalogState): string {
  if (group < FIRST_KEYED_GROUP) return "the key-value store, the locks, and all machines that are not keyed";
  const { initialCount, changedAt } = rangesOf(catalog);
  if (changedAt > 0 || group >= FIRST_KEYED_GROUP + initialCount) return "see quorate range list";
  const { from, end } = initialPositions(group, initialCount);
  return `positions ${from} to ${end - 1} of all keyed machines`;
}
