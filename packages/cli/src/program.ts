import { type Argument, Command, Help, type Option } from "commander";
import { hideCredentials, nearestName } from "@quorate/base";
import { allCommands, pathOf } from "./shared/command-tree.ts";
import { refuseMissingValues } from "./shared/missing-values.ts";
import { explainEtcdFlag } from "./start/serve/etcd-flags.ts";

/**
 * Adds a command to the program. `withCommon` adds the options that all commands for a cluster
 * share, such as `--endpoints`.
 */
type AddCommand = (program: Command, withCommon: (command: Command) => Command) => void;

interface CommandEntry {
  readonly name: string;
  readonly summary: string;
  /** Imports only the modules that this command needs, so that each command starts quickly. */
  readonly load: () => Promise<AddCommand>;
}

/**
 * All commands, by their heading in the help, which is also the name of their folder. Shell completion and
 * `docs/reference/commands.md` are generated from this list, too.
 */
const COMMANDS: Readonly<Record<string, readonly CommandEntry[]>> = {
  Start: [
    {
      name: "up",
      summary: "start a cluster of three nodes on this machine",
      load: async () => (await import("./start/up/up.ts")).addUp,
    },
    {
      name: "init",
      summary: "write a small application with a test",
      load: async () => (await import("./start/init.ts")).addInit,
    },
    { name: "serve", summary: "run one node", load: async () => (await import("./start/serve/serve.ts")).addServe },
  ],
  Replicate: [
    {
      name: "machine",
      summary: "list, read, call and export your state machines, and show their last commands",
      load: async () => (await import("./replicate/machine/machine.ts")).addMachine,
    },
    {
      name: "log",
      summary: "append to, print and trim a log; check the data folder of a stopped node",
      load: async () => (await import("./replicate/log.ts")).addLog,
    },
    {
      name: "store",
      summary: "show the replicas of a store, save a snapshot, and skip a command that halts them",
      load: async () => (await import("./replicate/store.ts")).addStore,
    },
  ],
  Coordinate: [
    {
      name: "kv",
      summary: "read, write and watch keys",
      load: async () => (await import("./coordinate/kv/kv.ts")).addKv,
    },
    {
      name: "lock",
      summary: "run commands under a lock, take leases, show and release locks",
      load: async () => (await import("./coordinate/lock/lock.ts")).addLock,
    },
    {
      name: "elect",
      summary: "run a command on one machine at a time",
      load: async () => (await import("./coordinate/lock/lock.ts")).addElect,
    },
    {
      name: "session",
      summary: "show the sessions of clients",
      load: async () => (await import("./coordinate/session.ts")).addSession,
    },
    {
      name: "etcd",
      summary: "move in from etcd, or back",
      load: async () => (await import("./coordinate/etcd/etcd.ts")).addEtcd,
    },
  ],
  Applications: [
    {
      name: "deploy",
      summary: "put an application into the running cluster, and show which one is in force",
      load: async () => (await import("./applications/deploy.ts")).addDeploy,
    },
    {
      name: "room",
      summary: "list, read, call, watch, export and import rooms",
      load: async () => (await import("./applications/room.ts")).addRoom,
    },
    {
      name: "table",
      summary: "list, read, correct, export and import the records of tables",
      load: async () => (await import("./applications/table/table.ts")).addTable,
    },
    {
      name: "queue",
      summary: "show queues, and retry or delete their jobs",
      load: async () => (await import("./applications/queue.ts")).addQueue,
    },
    {
      name: "keyspace",
      summary: "list keyspaces and their tenants",
      load: async () => (await import("./applications/keyspace.ts")).addKeyspace,
    },
    {
      name: "register",
      summary: "read, write and repair keys that several clusters store without a leader",
      load: async () => (await import("./applications/register.ts")).addRegister,
    },
    {
      name: "effect",
      summary: "show, retry and drop the effects of rooms that were not delivered",
      load: async () => (await import("./applications/effect.ts")).addEffect,
    },
    {
      name: "date",
      summary: "correct the date of rooms",
      load: async () => (await import("./applications/date.ts")).addDate,
    },
  ],
  Operate: [
    {
      name: "status",
      summary: "show role, progress and log size of each node",
      load: async () => (await import("./operate/status.ts")).addStatus,
    },
    {
      name: "snapshot",
      summary: "back up the whole state, and create a cluster from a backup",
      load: async () => (await import("./operate/snapshot.ts")).addSnapshot,
    },
    {
      name: "verify",
      summary: "read all data of a running cluster; fails if a group does not answer, or an index is wrong",
      load: async () => (await import("./operate/verify.ts")).addVerify,
    },
    {
      name: "upgrade",
      summary: "show the versions of state machines, and use new ones",
      load: async () => (await import("./operate/upgrade.ts")).addUpgrade,
    },
  ],
  Topology: [
    {
      name: "node",
      summary: "list, add, drain and remove nodes",
      load: async () => (await import("./topology/node/node.ts")).addNode,
    },
    {
      name: "member",
      summary: "choose which nodes vote in the main group (key-value store and locks)",
      load: async () => (await import("./topology/member.ts")).addMember,
    },
    {
      name: "group",
      summary: "show and add the groups that share keyspaces and rooms",
      load: async () => (await import("./topology/group.ts")).addGroup,
    },
    {
      name: "range",
      summary: "show, split and merge the ranges of keyspaces and rooms",
      load: async () => (await import("./topology/range.ts")).addRange,
    },
    {
      name: "placement",
      summary: "explain which nodes have and lead the data of rooms and keyspaces",
      load: async () => (await import("./topology/placement.ts")).addPlacement,
    },
    {
      name: "site",
      summary: "spread a cluster over data centres, and show which failures it survives",
      load: async () => (await import("./topology/site/site.ts")).addSite,
    },
  ],
  Security: [
    {
      name: "certs",
      summary: "make the certificates of a cluster",
      load: async () => (await import("./security/certs.ts")).addCerts,
    },
    {
      name: "token",
      summary: "make, extend, show and remove the tokens of clients",
      load: async () => (await import("./security/token.ts")).addToken,
    },
  ],
  Tools: [
    {
      name: "bench",
      summary: "measure how fast your cluster is",
      load: async () => (await import("./tools/bench/bench.ts")).addBench,
    },
    {
      name: "check",
      summary: "check whether recorded histories are consistent",
      load: async () => (await import("./tools/check.ts")).addCheckCommand,
    },
    {
      name: "simulate",
      summary: "search your simulations for failures, on all cores",
      load: async () => (await import("./tools/simulate/simulate.ts")).addSimulate,
    },
    {
      name: "completion",
      summary: "print the completion script for a shell",
      load: async () => {
        const { addCompletion } = await import("./tools/completion.ts");
        return (program) => addCompletion(program, () => createProgram("all"));
      },
    },
    {
      name: "version",
      summary: "print the version",
      load: async () => (await import("./tools/version.ts")).addVersion,
    },
  ],
};

const DESCRIPTION = `Quorate keeps data safe on several machines. There are three ways to begin:

  keys, locks and elections       quorate up, then quorate kv or quorate lock
  rooms, tables and queues        quorate init, then quorate up --app app.ts
  a state machine of your own     quorate up --machine FILE`;

const standardHelp = new Help();

/** Changes how help texts show default values. */
const HELP: Partial<Help> = {
  optionDescription: (option: Option) => withReadableDefault(standardHelp.optionDescription(option)),
  argumentDescription: (argument: Argument) => withReadableDefault(standardHelp.argumentDescription(argument)),
};

/**
 * Rewrites the default value in a help text. Removes a default that tells the user nothing, such as
 * `false`, and shows a list as the user would write it.
 */
function withReadableDefault(description: string): string {
  return description
    .replace(/ \(default: (?:false|none|""|\[\]|\{\})\)$/, "")
    .replace(/(?<=\(default: )\[.*\]/, (list) => list.replaceAll(/[[\]"]/g, ""));
}

/**
 * Creates the program with one command loaded, or with all of them if `loaded` is `all`. Commands
 * that are not loaded have only a name and a summary.
 */
export async function createProgram(loaded: string): Promise<Command> {
  const program = new Command("quorate")
    .description(DESCRIPTION)
    .usage("<command> [options]")
    .helpCommand(false)
    .showHelpAfterError(false);
  for (const [heading, commands] of Object.entries(COMMANDS)) {
    program.commandsGroup(`${heading}:`);
    for (const { name, summary, load } of commands) {
      if (loaded === "all" || loaded === name) {
        const [add, { withCommon }] = await Promise.all([load(), import("./shared/options.ts")]);
        add(program, withCommon);
        program.commands.at(-1)!.description(summary);
      } else program.command(name).description(summary);
    }
  }
  for (const command of allCommands(program)) {
    command
      .exitOverride()
      .showSuggestionAfterError(false)
      .configureHelp(HELP)
      .configureOutput({ outputError: (text, write) => write(usageLine(text, command)) })
      .helpOption("-h, --help", "show this help");
    refuseMissingValues(command);
    // A command group without a subcommand, such as `quorate kv`, is a usage error.
    if (command.commands.length > 0) requireSubcommand(command);
  }
  return program;
}

function requireSubcommand(command: Command): void {
  command.allowExcessArguments(true).action(() => {
    const [unknown] = command.args;
    if (unknown === undefined) return command.error("error: no command given");
    const meant = nearestName(
      unknown,
      command.commands.map((child) => child.name()),
    );
    return command.error(
      `error: unknown command "${unknown}"${meant === undefined ? "" : ` (did you mean ${meant}?)`}`,
    );
  });
}

function usageLine(text: string, command: Command): string {
  const why = hideCredentials(text)
    .trim()
    .replace(/^error: /, "")
    .replaceAll("\n", " ")
    // The value may be the password for another tool, as in --user=root:secret.
    .replace(/^(unknown option '--[^=']+)=.*'/, "$1'");
  const ofEtcd = command.name() === "serve" ? explainEtcdFlag(why) : null;
  if (ofEtcd !== null) return `quorate: ${ofEtcd}\n`;
  const subcommands = command.commands.map((child) => child.name()).join(" | ");
  return `quorate: ${why}${hintOnFlag(why, command)}; usage: ${pathOf(command)} ${subcommands === "" ? command.usage() : subcommands} (--help)\n`;
}

/** Names the flag that is nearest to the unknown one in a message of commander. */
function hintOnFlag(message: string, command: Command): string {
  const unknown = /^unknown option '--?([^=']+)/.exec(message)?.[1];
  const known = command.options.flatMap(({ long }) => long?.slice(2) ?? []);
  const meant = unknown === undefined ? undefined : nearestName(unknown, known);
  return meant === undefined ? "" : ` (did you mean --${meant}?)`;
}
