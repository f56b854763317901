import type { Command } from "commander";

import type { MemberChange } from "@quorate/client";
import { changeMember, describeMembers, NodeAccess, reportsOf, untilCaughtUp } from "@quorate/cluster";
import { type CommonOptions, wholeNumber, withCluster } from "../shared/options.ts";
import { print, printJson, printTable } from "../shared/output.ts";
import { allowFewerOption, type FewerOptions, refuseFewer, taskOf, withChange } from "./change.ts";

const ADD_HELP = `
Start the new node first, with an empty folder and the addresses of the running nodes and its own:
  quorate serve --join --cluster <name> --id <node> --data <folder> --peers 1=host:port,2=host:port,…
It can vote once it has all data.`;

interface ChangeOptions extends FewerOptions {
  readonly force: boolean;
}

/** Adds the commands `quorate member list`, `add`, `replace`, `remove`, `transfer` and `wait`. */
export function addMember(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("member");
  withCommon(
    group.command("list").description("show all members of the main group, and nodes that wait to be added"),
  ).action(list);
  const addChangeCommand = (
    name: string,
    action: MemberChange["action"],
    description: string,
    doneText: string,
  ): Command =>
    withCommon(group.command(name).description(description))
      .argument("<node>", "id of the node", wholeNumber(1, 1023))
      .option("--force", "make the change even if too few running nodes would remain to accept writes", false)
      .action((node: number, options: ChangeOptions) =>
        runChange({ action, node, force: options.force }, doneText, options),
      );
  addChangeCommand("add", "add", "let a node vote in the main group", "is a voter now").addHelpText("after", ADD_HELP);
  addChangeCommand(
    "replace",
    "add",
    "let a node vote again after it has lost its disk",
    "is a voter again",
  ).addHelpText("after", ADD_HELP);
  addChangeCommand(
    "remove",
    "remove",
    "remove a node from the main group; to remove all its data, use: quorate node remove",
    "is no longer a member: stop it now",
  ).addOption(allowFewerOption());
  addChangeCommand("transfer", "transfer", "make another node the leader of the main group", "is the leader now");
  withCommon(group.command("wait").description("wait until a node has all data and serves clients"))
    .argument("<node>", "id of the node", wholeNumber(1, 1023))
    .action(waitForNode);
}

async function list(options: CommonOptions): Promise<void> {
  const reports = await withCluster(options, ({ client }) => reportsOf(new NodeAccess(client), taskOf(options)));
  const rows = describeMembers(reports);
  if (options.json) printJson(rows);
  else
    printTable(
      ["node", "member", "state", "endpoint"],
      rows.map((row) => [row.node, row.member ? "yes" : "no", row.state, row.endpoint || "-"]),
    );
}

export async function waitForNode(node: number, options: CommonOptions): Promise<void> {
  await withChange(options, "group list", (quorate) => untilCaughtUp(quorate, node, taskOf(options)));
  if (options.json) printJson({ node });
  else print(`node ${node} serves`);
}

async function runChange(change: MemberChange, doneText: string, options: ChangeOptions): Promise<void> {
  const { node } = change;
  const confirmFewer = (fewer: string): void => {
    if (!options.allowFewer) refuseFewer(fewer, `To let another node take its place, run quorate node remove ${node}`);
  };
  const { isChanged, remainingGroups } = await withChange(options, "member list", (quorate) =>
    changeMember(quorate, change, { ...taskOf(options), nodes: new NodeAccess(quorate.client), confirmFewer }),
  );
  if (options.json) printJson({ ...change, isChanged, remainingGroups });
  else if (remainingGroups > 0) print(describeRemainingGroups(node, remainingGroups));
  else if (!isChanged) print(`node ${node} has this role already: nothing was changed`);
  else print(`node ${node} ${doneText}`);
}

/** Says that a node still has replicas of keyed groups, although it left the main group. */
function describeRemainingGroups(node: number, groups: number): string {
  return (
    `node ${node} is no longer a member of the main group, but has replicas of ${groups} other groups. ` +
    `Before you stop it, run: quorate node remove ${node}`
  );
}
