import type { Command } from "commander";

import { nameNodes, showBytes } from "@quorate/base";
import type { EndpointStatus } from "@quorate/client";
import { type ClusterView, groupsOn, readAvailableView } from "@quorate/cluster";
import { allowFewerOption, type FewerOptions } from "../change.ts";
import { addNodeToCluster } from "./node-add.ts";
import { drainNode, removeNode } from "./node-leave.ts";
import { type CommonOptions, timeoutOf, wholeNumber, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../../shared/output.ts";

const LIST_HELP = `
The column "zone" begins with the site, if the node has one.
The column "data" has the size of the newest snapshots, with an estimate of the changes since.`;

const ADD_HELP = `
Start the new node first, with an empty folder and the addresses of the running nodes and its own:
  quorate serve --join --cluster <name> --id <node> --data <folder> --peers 1=host:port,2=host:port,…
The command says which data of keyed state machines will move to the node, or why none will. The node does
not vote in the main group, which has the key-value store and the locks. To let it vote there, run:
quorate member add

You can also use this command for a node that has lost its disk, and to cancel a drain or a removal. If
the lost disk had a vote in the main group, the command waits until the new disk votes there.`;

const DRAIN_HELP = `
After the restart, the node can lead again. If you do not restart it, run: quorate node add <node>`;

const REMOVE_HELP = `
You can interrupt this command: the data continues to move. To see the progress, run it again. To cancel
the removal, run: quorate node add <node>`;

/** Adds the commands `quorate node list`, `add`, `drain` and `remove`. */
export function addNode(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("node");
  withCommon(group.command("list"))
    .description("show all nodes, and how much data each of them has")
    .addHelpText("after", LIST_HELP)
    .action(list);
  const addNodeCommand = (
    name: string,
    description: string,
    help: string,
    run: (node: number, options: FewerOptions) => Promise<string>,
  ): Command =>
    withCommon(group.command(name).description(description))
      .argument("<node>", "id of the node", wholeNumber(1, 1023))
      .addHelpText("after", help)
      .action(async (node: number, options: FewerOptions) => {
        const done = await run(node, options);
        if (options.json) printJson({ node, message: done });
        else print(done);
      });
  addNodeCommand(
    "add",
    "add a node to the cluster, or add it again after it has lost its disk",
    ADD_HELP,
    addNodeToCluster,
  );
  addNodeCommand(
    "drain",
    "let other nodes take over what this node leads, before you restart it",
    DRAIN_HELP,
    drainNode,
  );
  addNodeCommand(
    "remove",
    "move all data of a node to other nodes, before you stop it permanently",
    REMOVE_HELP,
    removeNode,
  ).addOption(allowFewerOption());
}

/** One line of `quorate node list`. */
export interface NodeRow {
  readonly node: number;
  readonly state: string;
  readonly zone: string;
  /** Missing if it is not set. */
  readonly site?: string;
  /** Number of groups that have a replica on the node. */
  readonly replicas: number;
  /** Number of groups that the node leads. */
  readonly leads: number;
  readonly bytes: number;
  readonly endpoint: string;
}

async function list(options: CommonOptions): Promise<void> {
  const rows = await withCluster(options, async (quorate) => {
    const cluster = await readAvailableView(quorate, timeoutOf(options), printMessage);
    return toNodeRows(cluster, quorate.client.endpoints());
  });
  if (options.json) return printJson(rows);
  printTable(
    ["node", "state", "zone", "replicas", "leads", "data", "endpoint"],
    rows.map((row) => [
      row.node,
      row.state,
      [row.site ?? "", row.zone].filter((name) => name !== "").join("/") || "-",
      row.replicas,
      row.leads,
      row.bytes === 0 ? "-" : showBytes(row.bytes),
      row.endpoint || "-",
    ]),
  );
  const waiting = rows.filter(({ state }) => state === WAITING).map(({ node }) => node);
  if (waiting.length > 0) print(`${nameNodes(waiting)} can be added: quorate node add ${waiting[0]}`);
}

const WAITING = "waits to be added";

/** Returns a line for each node that is not removed, and for each one that waits to be added. */
export function toNodeRows(
  { view, groups }: Pick<ClusterView, "view" | "groups">,
  endpoints: readonly Pick<EndpointStatus, "node" | "endpoint">[],
): readonly NodeRow[] {
  const registered = view.nodes.filter(({ state }) => state !== "removed");
  const others = endpoints.filter(({ node }) => node > 0 && view.nodes.every((each) => each.node !== node));
  const endpointOf = (node: number): string => endpoints.find((each) => each.node === node)?.endpoint ?? "";
  const rows = registered.map(({ node, state, zone, site, report }) => ({
    node,
    state: report !== null ? state : state === "up" ? "does not answer" : `${state}, does not answer`,
    zone,
    ...(site === undefined ? {} : { site }),
    replicas: groupsOn(groups, node).length,
    leads: groups.filter(({ leader }) => leader === node).length,
    bytes: report?.groups.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0,
    endpoint: endpointOf(node),
  }));
  const waiting = [...new Set(others.map(({ node }) => node))].map((node) => {
    return { node, state: WAITING, zone: "", replicas: 0, leads: 0, bytes: 0, endpoint: endpointOf(node) };
  });
  return [...rows, ...waiting].sort((one, other) => one.node - other.node);
}
