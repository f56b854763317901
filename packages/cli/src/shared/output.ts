import { hideCredentials, QuorateError } from "@quorate/base";
import { showTable } from "@quorate/base/table";
import { escapeControls, machineJson, showMachineValue } from "@quorate/io";

/**
 * Keys, values and names come from other users. A terminal gets their control characters escaped,
 * so that they cannot steer it or forge a line. A pipe gets the text unchanged.
 */
function safeFor(stream: NodeJS.WriteStream, text: string): string {
  return stream.isTTY ? escapeControls(text) : text;
}

function writeLine(stream: NodeJS.WriteStream, line: string): void {
  stream.write(`${safeFor(stream, line)}\n`);
}

/** Prints a value as one line of JSON to standard output. */
export function printJson(value: unknown): void {
  print(JSON.stringify(value));
}

/** Prints one line to standard output. */
export function print(line: string): void {
  writeLine(process.stdout, line);
}

/** Prints one line of cells that tabs separate. */
export function printRow(...cells: readonly string[]): void {
  process.stdout.write(`${cells.map((cell) => safeFor(process.stdout, cell)).join("\t")}\n`);
}

/** Prints a message to standard error, so that it does not mix with the result of the command. */
export function printMessage(line: string): void {
  writeLine(process.stderr, `quorate: ${line}`);
}

/** Prints a further line of a message. */
export function printDetail(line: string): void {
  writeLine(process.stderr, `  ${line}`);
}

/** Prints a table with a header row and aligned columns. */
export function printTable(columns: readonly string[], rows: readonly (readonly (string | number)[])[]): void {
  const cells = [columns, ...rows].map((row) => row.map((cell) => safeFor(process.stdout, String(cell))));
  process.stdout.write(`${showTable(cells)}\n`);
}

/** Prints an error to standard error, as one line of text or JSON. */
export function printError(error: unknown, json: boolean): void {
  const code = error instanceof QuorateError ? error.code : "";
  const message =
    error instanceof QuorateError
      ? error.message
      : hideCredentials(error instanceof Error ? error.message : String(error));
  const outcome = error instanceof QuorateError ? error.outcome : "";
  const refused = error instanceof QuorateError ? error.refused : undefined;
  if (json) {
    const ofRefusal = refused === undefined ? {} : { refused: machineJson(refused) };
    return writeLine(process.stderr, JSON.stringify({ error: code, outcome, message, ...ofRefusal }));
  }
  const data = refused?.data === undefined ? "" : ` ${showMachineValue(refused.data)}`;
  printMessage(
    `${message}${code === "" ? "" : ` (${code}${refused === undefined ? "" : `: ${refused.code}${data}`})`}`,
  );
}
