import { decodeWithMaps } from "@quorate/base";
import { machineJson, showMachineValue } from "@quorate/io";
import type { MachineDescription, MachineReader } from "@quorate/sdk";
import { printMessage } from "../../shared/output.ts";
import { writeLines } from "../../shared/write-lines.ts";

interface LogOptions {
  readonly json: boolean;
  readonly after: number;
  readonly limit?: number;
}

type Message = { readonly name: string; readonly argument: unknown } | { readonly command: unknown };

export async function printLog(
  reader: MachineReader,
  description: MachineDescription,
  { json, after, limit }: LogOptions,
): Promise<void> {
  const onGap = (revision: number): void =>
    printMessage(`the log no longer has all commands up to revision ${revision}`);
  async function* lines(): AsyncGenerator<string> {
    let count = 0;
    for await (const { bytes, ...facts } of reader.readLog(description.machine, after, onGap)) {
      const message = decodeMessage(description, bytes);
      const { revision, session, logTimeMs, outcome } = facts;
      yield json
        ? JSON.stringify({ ...facts, ...toJson(message) })
        : [revision, session, Math.floor(logTimeMs), outcome, show(message)].join(" ");
      if (++count === limit) return;
    }
  }
  await writeLines("-", lines());
}

function decodeMessage({ kind, commands }: MachineDescription, bytes: Uint8Array): Message {
  if (kind !== "reducer") return { command: bytes };
  const command = decodeWithMaps(bytes);
  const name = Array.isArray(command) && command.length <= 2 ? commands.find((each) => each === command[0]) : undefined;
  return name === undefined ? { command } : { name, argument: (command as readonly unknown[])[1] };
}

function toJson(message: Message): object {
  if ("command" in message) return { command: machineJson(message.command) };
  return { name: message.name, ...(message.argument === undefined ? {} : { argument: machineJson(message.argument) }) };
}

function show(message: Message): string {
  if ("command" in message) return showMachineValue(message.command);
  return message.argument === undefined ? message.name : `${message.name} ${showMachineValue(message.argument)}`;
}
