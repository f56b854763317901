import type { Command } from "commander";

import { cborWithMaps, QuorateError } from "@quorate/base";
import { machineJson, showMachineValue } from "@quorate/io";
import { type MachineDefinition, type Shape } from "@quorate/machine";
import {
  type MachineClient,
  machineClient,
  type MachineDescription,
  MachineReader,
  type MachineImage,
  type Quorate,
  readingStopped,
  type ReducerState,
} from "@quorate/sdk";
import { noteStop, noteStopOnce } from "../../shared/note-stop.ts";
import { type CommonOptions, parsePath, timeoutOf, wholeNumber, withCluster } from "../../shared/options.ts";
import { print, printJson, printMessage } from "../../shared/output.ts";
import { parseMessage } from "./parse-message.ts";

interface CallOptions extends CommonOptions {
  readonly idempotencyKey?: string;
}

interface ExportOptions extends CommonOptions {
  readonly backup?: string;
  readonly machine?: string;
}

interface LogOptions extends CommonOptions {
  readonly after: number;
  readonly limit?: number;
}

/** JSON can be several times as long as the state, and must fit in one string. */
const PRINTED_BYTES_MAX = 64 << 20;

const HELP = `
If the reducer has "commands" or "queries", give the name and then the argument:
  quorate machine call bank deposit '{"account":"ann","cents":5}'
If it has "apply" or "query", give only JSON: quorate machine call counter 5
In place of JSON, - reads it from standard input. For keyed machines, see: quorate room --help`;

/** Adds the commands of `quorate machine`. What only one of them needs is imported late, so that a call starts quickly. */
export function addMachine(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("machine").addHelpText("after", HELP);
  const add = (usage: string, description: string): Command =>
    withCommon(group.command(usage).description(description));
  add("list", "list the state machines of the application, whether they run, and their commands and queries").action(
    list,
  );
  add("read <machine> [query] [argument]", "print the answer to a query, or without one the whole state").action(read);
  add("call <machine> <command> [argument]", "send a command, and print its result")
    .option("--idempotency-key <key>", "apply the command only once, however often it is sent with this key")
    .action(call);
  add("export <machine> <file>", "write the state to a new file, as lines of JSON; - is standard output")
    .option("--backup <file>", "read the state from this backup, without a cluster", parsePath)
    .option("--machine <file>", "with --backup: first upgrade the state to the machine in this file", parsePath)
    .action(exportTo);
  add("log <machine>", "print the commands that the log still has: revision, session, log time, outcome, command")
    .option("--after <revision>", "begin after this revision", wholeNumber(0, Number.MAX_SAFE_INTEGER), 0)
    .option("--limit <count>", "print at most this many commands", wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .action(log);
  add("resume <machine>", "let a machine run again that was stopped because its replicas differ")
    .option("--accept-loss", "also if no replica has the acknowledged state, which is then LOST", false)
    .action(resume);
}

/** A machine that is not keyed, in a cluster. */
interface Target {
  readonly quorate: Quorate;
  readonly reader: MachineReader;
  readonly description: MachineDescription;
}

/** @param instead - the command of `quorate room` that does the same for a keyed machine. */
function withMachine<T>(
  machine: string,
  instead: string,
  options: CommonOptions,
  work: (target: Target) => Promise<T>,
): Promise<T> {
  return withCluster(options, async (quorate) => {
    const reader = new MachineReader(quorate.client, timeoutOf(options));
    const description = await reader.describe(machine);
    if (description.kind !== "keyed") return work({ quorate, reader, description });
    const message = `machine "${machine}" is keyed: it has a state for each room. Use: quorate room ${instead}`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine } });
  });
}

function requireReducer({ machine, kind }: MachineDescription): void {
  if (kind === "reducer") return;
  const message = `machine "${machine}" is hand-written, so only its own code knows its encodings. Use q.machine(…) in a program, or write its image to a file: quorate machine export ${machine} FILE`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine } });
}

/** All reducers encode alike, and the log finds the version that a command needs. */
function clientOf({ quorate, description }: Target): MachineClient<Shape> {
  const any = cborWithMaps((value) => value);
  const codecs = { command: any, result: any, query: any, answer: any, watch: any, event: any };
  return machineClient(readingStopped(quorate.client, noteStopOnce()), {
    name: description.machine,
    version: 1,
    codecs,
  } as MachineDefinition<Shape>);
}

async function list(options: CommonOptions): Promise<void> {
  const { listMachines } = await import("./stops.ts");
  await listMachines(options);
}

async function resume(machine: string, options: CommonOptions & { readonly acceptLoss: boolean }): Promise<void> {
  const { resumeAndReport } = await import("./stops.ts");
  await resumeAndReport(machine, options);
}

/** A download does not say whether its machine is stopped. */
async function noteIfStopped({ quorate, description }: Target, options: CommonOptions): Promise<void> {
  const { isStopped } = await import("./stops.ts");
  if (await isStopped(quorate, description.machine, timeoutOf(options))) noteStop(description.machine);
}

async function read(
  machine: string,
  first: string | undefined,
  second: string | undefined,
  options: CommonOptions,
): Promise<void> {
  await withMachine(machine, `get ${machine} KEY`, options, async (target) => {
    const { reader, description } = target;
    requireReducer(description);
    if (first !== undefined) {
      const query = await parseMessage(description, "query", first, second);
      return printValue({}, "answer", await clientOf(target).read(query, timeoutOf(options)), options);
    }
    const { state, ...origin } = await reader.readState(description, PRINTED_BYTES_MAX);
    await noteIfStopped(target, options);
    printValue(origin, "state", state, options);
  });
}

async function call(machine: string, first: string, second: string | undefined, options: CallOptions): Promise<void> {
  const { idempotencyKey } = options;
  const result = await withMachine(machine, `call ${machine} KEY COMMAND`, options, async (target) => {
    requireReducer(target.description);
    const command = await parseMessage(target.description, "command", first, second);
    const key = idempotencyKey === undefined ? {} : { idempotencyKey };
    return clientOf(target).call(command, { ...timeoutOf(options), ...key });
  });
  printValue({}, "result", result, options);
}

async function exportTo(machine: string, file: string, options: ExportOptions): Promise<void> {
  const { backup, machine: code } = options;
  if (backup === undefined && code !== undefined)
    throw new QuorateError("BAD_OPTION", "--machine needs --backup. Make one: quorate snapshot save FILE", {
      outcome: "not-applied",
    });
  const { exportState, readBackup } = await import("./export-state.ts");
  const readCluster = async (target: Target): Promise<ReducerState | MachineImage> => {
    const { reader, description } = target;
    const found = await (description.kind === "reducer"
      ? reader.readState(description)
      : reader.readImage(description));
    await noteIfStopped(target, options);
    return found;
  };
  const summary = await exportState(parsePath(file), () =>
    backup === undefined
      ? withMachine(machine, `export ${machine} FILE`, options, readCluster)
      : readBackup(backup, machine, code),
  );
  const line = `exported the state of ${machine}${summary.entries === 0 ? "" : ` with ${summary.entries} map entries`}`;
  if (file === "-") printMessage(line);
  else print(options.json ? JSON.stringify(summary) : line);
}

async function log(machine: string, options: LogOptions): Promise<void> {
  const { printLog } = await import("./print-log.ts");
  await withMachine(machine, `watch ${machine}`, options, ({ reader, description }) =>
    printLog(reader, description, options),
  );
}

function printValue(fields: object, field: string, value: unknown, { json }: CommonOptions): void {
  if (json) printJson({ ...fields, [field]: machineJson(value) });
  else print(showMachineValue(value));
}
