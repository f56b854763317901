/** The parts of `quorate machine` that ask the groups which machines they have stopped. */
import { hasCode } from "@quorate/base";
import { findStops, readStops, resumeMachine } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { type CallOptions, describeGroupStop, NO_KEEPER } from "@quorate/machine";
import { nameGroups } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import { MachineReader, type Quorate } from "@quorate/sdk";
import { type CommonOptions, timeoutOf, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../../shared/output.ts";

export async function listMachines(options: CommonOptions): Promise<void> {
  const { machines, stops, failures } = await withCluster(options, async (quorate) => {
    const all = await new MachineReader(quorate.client, timeoutOf(options)).list();
    const hasKeyed = all.some(({ kind }) => kind === "keyed");
    return { machines: all, ...(await findStops(quorate, hasKeyed, timeoutOf(options))) };
  });
  const listed = machines.map((each) => {
    const own = stops.filter(({ machine }) => machine === each.machine);
    const isKnown = each.kind === "keyed" ? failures.size === 0 : !failures.has(MAIN_GROUP);
    if (own.length > 0) return { ...each, state: "stopped", stops: own };
    return { ...each, state: isKnown ? "running" : "unknown" };
  });
  for (const [group, { message }] of failures) printMessage(`group ${group} does not answer: ${message}`);
  if (options.json) return listed.forEach((each) => printJson({ ...each, answersQueries: undefined }));
  if (listed.length === 0) return printMessage("the nodes have no machines of yours. Start them with --machine FILE");
  printTable(
    ["machine", "kind", "version", "state", "commands", "queries"],
    listed.map(({ machine, kind, version, state, commands, queries }) => [
      machine,
      kind,
      version || "-",
      state,
      commands.join(",") || "-",
      queries.join(",") || "-",
    ]),
  );
  for (const stop of stops) printMessage(describeGroupStop(stop));
}

export async function resumeAndReport(
  machine: string,
  options: CommonOptions & { readonly acceptLoss: boolean },
): Promise<void> {
  const stops = await withCluster(options, (quorate) =>
    resumeMachine(quorate, createNodeClock(), machine, options.acceptLoss, timeoutOf(options)),
  );
  if (options.json) return printJson({ machine, resumed: stops });
  if (stops.length === 0) return print(`machine "${machine}" is not stopped`);
  print(`machine "${machine}" runs again in ${nameGroups(stops.map(({ group }) => group)).toLowerCase()}`);
  for (const { group, keeper, revisionFrom, revisionTo } of stops) {
    const loss = keeper === NO_KEEPER ? ", and the acknowledged state was given up" : "";
    print(`group ${group}: its results from revision ${revisionFrom} to ${revisionTo} were in doubt${loss}`);
  }
}

/** Whether the main group has stopped `machine`. False for a token that may not ask: it cannot read a stopped machine. */
export async function isStopped(quorate: Quorate, machine: string, limit: CallOptions): Promise<boolean> {
  try {
    return (await readStops(quorate, MAIN_GROUP, limit)).stops.some((stop) => stop.machine === machine);
  } catch (error) {
    if (hasCode(error, "DENIED")) return false;
    throw error;
  }
}
