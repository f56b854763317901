import { readableText } from "@quorate/base";
import { type Command, KV_NAME, type StoreShape, toPlainCommand } from "@quorate/kv";
import { LOCK_MACHINE, type LockCommand } from "@quorate/lock";
import {
  decodeBatch,
  type MachineDefinition,
  machineNameOf,
  plainCommandOf,
  SESSION_MACHINE,
  sessionCommands,
  type Shape,
} from "@quorate/machine";
import { decodeMembers, type Entry, type Member } from "@quorate/paxos";

/** The content of an entry, in words. */
export interface DescribedEntry {
  /** For example `put greeting = hello, and 3 more`. */
  readonly words: string;
  /** The keys that the first commands of the entry change. */
  readonly keys: readonly string[];
}

/** A command of a batch, in words. */
interface DescribedCommand {
  readonly words: string;
  /** The key that the command changes; empty if there is none, or several. */
  readonly key: string;
}

/** Describes the content of an entry. */
export type DescribeEntry = (entry: Entry) => DescribedEntry;

/** Maximum number of commands that are described for each batch. The others are only counted. */
const COMMANDS_MAX = 4;
/** Longest key, value or other part of a description, in characters. */
const TEXT_LENGTH_MAX = 48;

/** Returns a function that describes entries with commands of these state machines. */
export function entryDescriber(definitions: readonly MachineDefinition<Shape>[]): DescribeEntry {
  const machines = new Map(definitions.map((definition) => [definition.name, definition]));
  return ({ kind, bytes }) => {
    if (kind === "noop") return { words: "nothing, to fill a gap", keys: [] };
    if (kind === "members") return { words: describeMembers(bytes), keys: [] };
    const { commands, activations } = decodeBatch(bytes);
    const activated = activations.map(({ machine, version }) => {
      return { words: `${machine}: activate version ${version}`, key: "" };
    });
    const describedCommands = commands.slice(0, COMMANDS_MAX).map(({ machine, command }) => {
      const name = machineNameOf(machine);
      return describeCommand(name, machines.get(name), plainCommandOf(machine, command));
    });
    const [first] = [...activated, ...describedCommands];
    const furtherCount = activations.length + commands.length - 1;
    return {
      words:
        first === undefined
          ? "the clock moves on"
          : `${first.words}${furtherCount === 0 ? "" : `, and ${furtherCount} more`}`,
      keys: describedCommands.flatMap(({ key }) => (key === "" ? [] : [key])),
    };
  };
}

function describeMembers(bytes: Uint8Array): string {
  const formatNodes = (members: readonly Member[]): string => members.map(({ node }) => node).join(", ");
  const members = decodeMembers(bytes);
  if (members === null) return "members: unreadable";
  const { voters, nonVoters } = members;
  const nonVotersText = nonVoters.length === 0 ? "" : `; without a vote: ${formatNodes(nonVoters)}`;
  return `members: voters ${formatNodes(voters)}${nonVotersText}`;
}

function describeCommand(
  machine: string,
  definition: MachineDefinition<Shape> | undefined,
  bytes: Uint8Array,
): DescribedCommand {
  try {
    if (machine === SESSION_MACHINE) return { words: `${machine}: ${sessionCommands.decode(bytes).kind}`, key: "" };
    if (definition !== undefined) {
      const command: unknown = definition.codecs.command.decode(bytes);
      if (machine === KV_NAME) return describeStore(command as StoreShape["command"]);
      if (machine === LOCK_MACHINE) return { words: `${machine}: ${describeLock(command as LockCommand)}`, key: "" };
      return { words: `${machine}: ${shorten(JSON.stringify(command) ?? String(command))}`, key: "" };
    }
  } catch {
    // The command cannot be decoded. The state machine refuses it, but the log still contains it.
  }
  return { words: `${machine}: ${bytes.length} bytes`, key: "" };
}

function describeStore(command: StoreShape["command"]): DescribedCommand {
  if (command.kind !== "etcd") return describeKv(command);
  const { body } = command;
  const { words, key } =
    "operation" in body
      ? describeKv(toPlainCommand(command)!)
      : { words: "id" in body ? `${body.kind} a lease` : body.kind, key: "" };
  return { words: `etcd: ${words}`, key };
}

function describeKv(command: Command): DescribedCommand {
  switch (command.kind) {
    case "put":
    case "compareAndSet": {
      const { kind, key, value } = command;
      const verb = kind === "put" ? "put" : value === null ? "compare and delete" : "compare and set";
      return { words: `${verb} ${shorten(key)}${value === null ? "" : ` = ${show(value)}`}`, key };
    }
    case "delete": {
      const { kind, from, end } = command.range;
      if (kind === "key") return { words: `delete ${shorten(from)}`, key: from };
      return { words: `delete ${shorten(from)}${kind === "prefix" ? "*" : ` … ${shorten(end)}`}`, key: "" };
    }
    case "increment":
      return { words: `add ${command.by} to ${shorten(command.key)}`, key: command.key };
    case "append":
      return { words: `append ${show(command.tail)} to ${shorten(command.key)}`, key: command.key };
    case "transaction": {
      const { when, operations } = command;
      return { words: `transaction with ${when.length} conditions, ${operations.length} operations`, key: "" };
    }
    case "range":
      return { words: "read a range", key: "" };
    case "compact":
      return { words: `drop the history up to revision ${command.revision}`, key: "" };
  }
}

/** The words must never contain the secret of a lease. */
function describeLock(command: LockCommand): string {
  switch (command.kind) {
    case "acquire": {
      const names = shorten(command.wants.map(({ lock }) => lock).join(", "));
      return `acquire ${command.deadline?.secret ? "a lease of " : ""}${names} for ${show(command.value)}`;
    }
    case "extend":
      return `extend the lease of ${shorten(command.lease.locks.join(", "))}`;
    case "release-lease":
      return `release the lease of ${shorten(command.lease.locks.join(", "))}`;
    case "force":
      return `force the release of ${shorten(command.lock)}`;
    case "confirm":
    case "dequeue":
      return `${command.kind} ${command.claims.length === 1 ? "a claim" : `${command.claims.length} claims`}`;
    default:
      return `${command.kind} claim ${command.claim}`;
  }
}

function show(value: Uint8Array): string {
  const text = readableText(value);
  return text === null ? `${value.length} bytes` : shorten(text);
}

function shorten(text: string): string {
  const line = text.replace(/\p{Cc}/gu, " ");
  return line.length <= TEXT_LENGTH_MAX ? line : `${line.slice(0, TEXT_LENGTH_MAX - 1)}…`;
}
