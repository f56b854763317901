import { QuorateError } from "@quorate/machine";

/** Prints a value as one line of JSON to standard output. */
export function printJson(value: unknown): void {
  process.stdout.write(`${JSON.stringify(value)}\n`);
}

/** Prints one line to standard output. */
export function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Prints a message to standard error, so that it does not mix with the result of the command. */
export function printMessage(line: string): void {
  process.stderr.write(`quorate: ${line}\n`);
}

/** Prints a table with a header row and aligned columns. */
export function printTable(columns: readonly string[], rows: readonly (readonly (string | number)[])[]): void {
  const cells = [columns, ...rows].map((row) => row.map(String));
  const widths = columns.map((_, column) => Math.max(...cells.map((row) => row[column]!.length)));
  for (const row of cells)
    print(
      row
        .map((cell, column) => cell.padEnd(widths[column]!))
        .join("  ")
        .trimEnd(),
    );
}

/** Prints an error to standard error, as one line of text or JSON. */
export function printError(error: unknown, json: boolean): void {
  const code = error instanceof QuorateError ? error.code : "";
  const message = error instanceof Error ? error.message : String(error);
  const outcome = error instanceof QuorateError ? error.outcome : "";
  if (json) process.stderr.write(`${JSON.stringify({ error: code, outcome, message })}\n`);
  else process.stderr.write(`quorate: ${message}${code === "" ? "" : ` (${code})`}\n`);
}
