import { readableText } from "@quorate/base";
import { showMachineValue } from "@quorate/io";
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

/** Describes the content of an entry, for example as `put greeting = hello, and 3 more`. */
export type DescribeEntry = (entry: Entry) => string;

/** Longest key, value or other part of a description, in characters. */
const TEXT_LENGTH_MAX = 48;

/** Returns a function that describes entries with commands of these state machines. */
export function entryDescriber(definitions: readonly MachineDefinition<Shape>[]): DescribeEntry {
  const machines = new Map(definitions.map((definition) => [definition.name, definition]));
  return ({ kind, bytes }) => {
    if (kind === "noop") return "nothing, to fill a gap";
    if (kind === "members") return describeMembers(bytes);
    const { commands, activations } = decodeBatch(bytes);
    const furtherCount = activations.length + commands.length - 1;
    const rest = furtherCount === 0 ? "" : `, and ${furtherCount} more`;
    const [[activation], [first]] = [activations, commands];
    if (activation !== undefined) return `${activation.machine}: activate version ${activation.version}${rest}`;
    if (first === undefined) return "the clock moves on";
    const name = machineNameOf(first.machine);
    return describeCommand(name, machines.get(name), plainCommandOf(first.machine, first.command)) + rest;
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

function describeCommand(machine: string, definition: MachineDefinition<Shape> | undefined, bytes: Uint8Array): string {
  try {
    if (machine === SESSION_MACHINE) return `${machine}: ${sessionCommands.decode(bytes).kind}`;
    if (definition !== undefined) {
      const command: unknown = definition.codecs.command.decode(bytes);
      if (machine === KV_NAME) return describeStore(command as StoreShape["command"]);
      if (machine === LOCK_MACHINE) return `${machine}: ${describeLock(command as LockCommand)}`;
      return `${machine}: ${shorten(showMachineValue(command))}`;
    }
  } catch {
    // The command cannot be decoded. The state machine refuses it, but the log still contains it.
  }
  return `${machine}: ${bytes.length} bytes`;
}

function describeStore(command: StoreShape["command"]): string {
  if (command.kind !== "etcd") return describeKv(command);
  const { body } = command;
  if ("operation" in body) return `etcd: ${describeKv(toPlainCommand(command)!)}`;
  return `etcd: ${"id" in body ? `${body.kind} a lease` : body.kind}`;
}

function describeKv(command: Command): string {
  switch (command.kind) {
    case "put":
    case "compareAndSet": {
      const { kind, key, value } = command;
      const verb = kind === "put" ? "put" : value === null ? "compare and delete" : "compare and set";
      return `${verb} ${shorten(key)}${value === null ? "" : ` = ${show(value)}`}`;
    }
    case "delete": {
      const { kind, from, end } = command.range;
      if (kind === "key") return `delete ${shorten(from)}`;
      return `delete ${shorten(from)}${kind === "prefix" ? "*" : ` … ${shorten(end)}`}`;
    }
    case "increment":
      return `add ${command.by} to ${shorten(command.key)}`;
    case "append":
      return `append ${show(command.tail)} to ${shorten(command.key)}`;
    case "transaction": {
      const { when, operations } = command;
      return `transaction with ${when.length} conditions, ${operations.length} operations`;
    }
    case "range":
      return "read a range";
    case "compact":
      return `drop the history up to revision ${command.revision}`;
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
    case "withdraw":
      return `withdraw a request for ${shorten(command.locks.join(", "))}`;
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
